// Tags: slow, soak
/**
 * Loses, rolls back or clones each piece of a server's state, and then takes each natural next
 * step. CI runs a sample of the table, and the soak tier all of it.
 */

import { assert, assertEquals, assertMatch, assertStringIncludes } from "@std/assert";
import { splitInShell, WORD } from "../../support/advice.ts";
import { IS_EXHAUSTIVE } from "../../support/exhaustive.ts";
import { expectFaults } from "../../support/internal_errors.ts";
import { type Home, openHome } from "../../support/copies/home_server.ts";
import { until } from "../../support/until.ts";

/** Each loss happens while the server is stopped. */
const LOSSES: Record<string, (home: Home) => unknown> = {
  "the catalog is lost": (home) => home.lose("data/.index", { decays: true }),
  "the catalog is lost, and files are spoiled": (home) => {
    home.spoilFiles();
    return home.lose("data/.index");
  },
  "the catalog is lost, and that is accepted": (home) => continueWithout(home, "accept"),
  "the catalog is lost, and the off-site copy is taken over": (home) =>
    continueWithout(home, "add", "--all", "--take-over", `--to=${home.offsite}`),
  "the catalog is rolled back": (home) => home.rollBack("data/.index"),
  ".zs3 is lost": (home) => {
    expectFaults(/The bucket's directory is missing/);
    return home.lose("data/.zs3");
  },
  ".zs3 is rolled back": (home) => home.rollBack("data/.zs3"),
  ".zs3 is rolled back to a running state": (home) => home.rollBackRunning("data/.zs3"),
  "the data directory is lost": (home) => home.lose("data", { decays: true }),
  "the system is reinstalled with a configured mirror": (home) => {
    home.serverFlags.push(`--replicate=*=${home.mirror}`);
    return home.lose("data", { decays: true });
  },
  "the data directory is rolled back": (home) => home.rollBack("data"),
  "the data directory is rolled back to a running state": (home) => home.rollBackRunning("data"),
  "the data directory is put back from a backup": (home) => home.putBackupBack(),
  "the data directory is cloned": (home) => home.runClone(),
  "the master key is lost": (home) => home.lose("data/.encryption-keys"),
  "the served folder is lost": (home) => home.lose("photos", { isReplaced: true }),
  "the mirror is lost": (home) => home.lose("mirror", { isReplaced: true }),
  "the mirror is rolled back": (home) => home.rollBack("mirror"),
  "the off-site copy is lost": (home) => home.loseOffsite(),
  "the off-site copy is rolled back": (home) => home.rollBackOffsite(),
};

/** Each step returns whether it has claimed to make the server whole. */
const STEPS: Record<string, (home: Home) => Promise<boolean>> = {
  "start": (home) => home.start().then(() => false),
  "repeat the set-up": (home) => addBoth(home, []),
  "take over": (home) => addBoth(home, ["--take-over"]),
  "restore from the mirror": (home) => restore(home, home.mirror),
  "restore from the off-site copy": (home) => restore(home, home.offsite),
  "follow the advice": followAdvice,
};

const SAMPLE = [
  "the catalog is lost: follow the advice",
  "the catalog is lost: take over",
  "the data directory is lost: restore from the mirror",
  "the data directory is lost: restore from the off-site copy",
  "the data directory is lost: take over",
  "the data directory is rolled back to a running state: follow the advice",
  "the catalog is lost, and files are spoiled: restore from the mirror",
  "the catalog is lost, and the off-site copy is taken over: follow the advice",
  ".zs3 is rolled back to a running state: start",
  "the data directory is put back from a backup: take over",
];

for (const [loss, lose] of Object.entries(LOSSES)) {
  for (const [step, take] of Object.entries(STEPS)) {
    const name = `${loss}: ${step}`;
    if (!IS_EXHAUSTIVE && !SAMPLE.includes(name)) continue;
    Deno.test(name, async () => {
      await using home = await openHome();
      await lose(home);
      const isRestored = await take(home);
      const problems = await home.settle();
      const log = () => `\n${[...home.outputs, ...problems].join("\n")}`;

      if (step === "start" && loss.endsWith("running state")) {
        assertEquals(home.listSettledStates(), ["down", "down"], log());
      }
      if (step === "take over" && /accepted|taken over|backup|running/.test(loss)) {
        assertEquals(home.listSettledStates(), ["current", "current"], log());
      }
      if (step.startsWith("restore")) assertEquals(await home.listReplacedCopies(), [], log());
      for (const name of await home.listReplacedCopies()) {
        assert(
          home.isNamed(name, `replace ${name}`),
          `the copy of ${name} was replaced unannounced${log()}`,
        );
      }
      // An operator who accepts the loss has been told to set the policies again.
      const gainsAccess = !loss.endsWith("accepted") && await home.memberReads("private/tax");
      assert(!gainsAccess, `the member has gained access${log()}`);
      // After the choice to continue, the advice must preserve the work that has followed it.
      const hasContinued = /accepted|taken over/.test(loss) && step === "follow the advice";
      if (hasContinued) assert(await home.hasWork(), `later work was discarded${log()}`);
      else if (isRestored) assertEquals(await home.listLosses(), [], log());
      if (step === "follow the advice") assertEquals(problems, [], log());
      if (problems.length === 0 && await home.hasTargets()) {
        const unnamed = (await home.listLosses()).filter((name) =>
          !home.isNamed(name, `.*(${name}|(bucket|past of) ${name.split("/")[0]})`)
        );
        assertEquals(unnamed, [], `status is clean${log()}`);
        await home.assertProtected();
      }
    });
  }
}

Deno.test("a restore from a stale mirror leaves a later off-site copy alone", async () => {
  await using home = await openHome();
  await home.rollBack("mirror");
  await home.lose("data");
  await home.lose("photos", { isReplaced: true });
  assert(!await restore(home, home.mirror));
  assertMatch(home.outputs.join("\n"), /later content than the mirror, such as docs\/report/);
  await home.settle();
  assertEquals(await home.listReplacedCopies(), []);
});

Deno.test("a mirror is taken over only when no damaged file would replace its copy", async () => {
  await using home = await openHome();
  await home.lose("data/.index", { decays: true });
  Deno.truncateSync(`${home.dataDir}/docs/report`);
  await home.start();
  const accepted = await home.zs3("replication", "accept");
  assertMatch(accepted.output, /no bucket policy restricts docs, photos/);
  const takeOver = ["replication", "add", "--all", "--take-over", `--to=${home.mirror}`];
  const refusal = await home.zs3(...takeOver);
  assertEquals(refusal.code, 1);
  assertMatch(refusal.output, /photos\/decayed differs from its copy and is not newer/);
  assertEquals(await home.listReplacedCopies(), []);
  await home.put("photos/decayed");
  const { code, output } = await home.zs3(...takeOver);
  assertEquals(code, 0, home.outputs.join("\n"));
  assertMatch(output, /replace docs\/report: it is empty here, and its copy is not/);
  await home.settle();
  assertEquals(home.listSettledStates().sort(), ["current", "down"]);
});

Deno.test("a terminal is asked before a take-over and a restore", async () => {
  await using home = await openHome();
  await home.lose("data");
  await home.start();
  await using terminal = new DisposableStack();
  const questions = [];
  let answer = false;
  let isPiped = false;
  const fakes = [
    [Deno.stdin, "isTerminal", () => true],
    [Deno.stdout, "isTerminal", () => !isPiped],
    [globalThis, "confirm", (question) => questions.push(question) && answer],
  ];
  for (const [owner, name, fake] of fakes) {
    terminal.adopt(owner[name], (original) => owner[name] = original);
    owner[name] = fake;
  }
  const takeOver = ["replication", "add", "--all", "--take-over", `--to=${home.offsite}`];
  const restoring = ["restore", "--all", `--from=${home.mirror}`, ...home.flags];
  for (const words of [takeOver, [...takeOver, "--json"], restoring]) {
    assertMatch((await home.zs3(...words)).output, /^nothing was changed/);
  }
  assertEquals([questions.length, await home.hasTargets()], [3, false]);

  isPiped = true;
  const { takeOver: list } = JSON.parse((await home.zs3(...takeOver, "--json")).output);
  assertStringIncludes(list.join(), "drop the bucket docs");
  assertEquals([questions.length, await home.hasTargets()], [3, true]);

  await home.stop();
  await home.lose("data");
  await home.start();
  answer = true;
  assertMatch((await home.zs3(...takeOver)).output, /^taking over changes.*\n {2}drop/);
  assertEquals([questions.length, await home.hasTargets()], [4, true]);
});

Deno.test("a server without copies reports a lost master key, also if it has a new one", async () => {
  await using home = await openHome({ hasCopies: false });
  await home.lose("data/.encryption-keys");
  for (let starts = 0; starts < 2; starts++) {
    await home.start();
    assertMatch((await home.settle()).join(), /master key made-\S+ in .+ was lost/);
    await home.put("docs/secret");
    await home.stop();
  }
  await home.lose("data/.index/key-fingerprints");
  await home.start();
  assertEquals(await home.settle(), []);
});

Deno.test("a master key that is lost while the server runs is reported before a restart", async () => {
  await using home = await openHome();
  await home.start();
  await home.lose("data/.encryption-keys");
  const advice = (await home.settle()).join();
  assertMatch(advice, /master key made-\S+ in .+ was lost.*after the next restart/);
  const [from, to] = splitInShell(/`cp -p (.*?)`/.exec(advice)[1]);
  Deno.writeTextFileSync(to, "damaged");
  assertMatch((await home.settle()).join(), /^the encryption keys in .+ can't be read.*Repair/);
  Deno.copyFileSync(from, to);
  await until(async () => (await home.settle()).length === 0, "a clean status");
  assertEquals(await home.listLosses(), []);
});

Deno.test("with supplied keys, a lost master key is reported only while it is needed", async () => {
  await using home = await openHome({ hasCopies: false });
  const generated = Deno.readTextFileSync(`${home.dataDir}/.encryption-keys`).trim();
  const restart = async (...keys: string[]) => {
    await home.stop();
    home.serverFlags = [`--encryption-keys=${[`own:${btoa("k".repeat(32))}`, ...keys]}`];
    await home.start();
    return (await home.settle()).join();
  };
  await home.lose("data/.encryption-keys");
  assertMatch(await restart(), /master key made-\S+ in .+ was lost, so/);
  const namesake = `${generated.split(":")[0]}:${btoa("n".repeat(32))}`;
  assertMatch(await restart(namesake), /master key made-\S+ in .+ was lost, so/);
  assertEquals(await restart(generated), "");
  assertMatch(await restart(), /master key made-\S+ in .+ was lost, so/);

  Deno.writeTextFileSync(`${home.dataDir}/.encryption-keys`, generated);
  assertEquals(await restart(), "");
  assertEquals((await home.zs3("rekey", generated.split(":")[0])).code, 0, home.outputs.join("\n"));
  await home.stop();
  await home.lose("data/.encryption-keys");
  Deno.renameSync(`${home.dataDir}/docs`, `${home.dataDir}.docs`);
  assertMatch(await restart(), /unknown whether objects need it: the bucket docs is missing/);
  Deno.renameSync(`${home.dataDir}.docs`, `${home.dataDir}/docs`);
  await until(async () => (await home.settle()).length === 0, "a clean status");
  assertEquals(await restart(), "");
});

Deno.test("a server without copies can continue without .zs3, as status advises", async () => {
  await using home = await openHome({ hasCopies: false });
  await LOSSES[".zs3 is lost"](home);
  await home.start();
  assertMatch((await home.settle()).join(), /create the directory again/);
  Deno.mkdirSync(`${home.dataDir}/.zs3`);
  await until(async () => (await home.settle()).length === 0, "a clean status");
});

Deno.test("a server without copies reopens its buckets when the loss is accepted", async () => {
  await using home = await openHome({ hasCopies: false });
  await home.lose("data/.index");
  await home.start();
  assertMatch(
    (await home.settle()).join(),
    /catalog was lost.*zs3 replication accept --only=catalog-lost$/,
  );
  assert(!await home.memberReads("kept"));
  assertEquals((await home.zs3("replication", "accept")).code, 0);
  assertEquals(await home.settle(), []);
  assert(await home.memberReads("kept"));
});

Deno.test("a restore leaves a rebuilt bucket closed if the copy excludes it", async () => {
  await using home = await openHome({ hasCopies: false });
  await home.start();
  await home.zs3("replication", "add", "--all", "--exclude=photos", `--to=${home.mirror}`);
  await home.settle();
  await home.stop();
  await home.lose("data/.index");
  await home.start();
  await home.stop();
  const restored = await home.zs3(
    "restore",
    "--all",
    "--yes",
    `--from=${home.mirror}`,
    ...home.flags,
  );
  assertEquals(restored.code, 0, restored.output);
  await home.start();
  assertMatch(
    (await home.settle()).join(),
    /settings of photos.*zs3 replication accept --only=catalog-lost$/,
  );
  assert(!await home.memberReads("private/tax"));
  assertEquals((await home.zs3("replication", "accept")).code, 0);
  assertEquals(await home.settle(), []);
});

Deno.test("new credentials take a copy over with its --keep, and name what they drop", async () => {
  await using home = await openHome();
  await home.lose("data", { decays: true });
  home.secret = "the-secret-of-a-new-installation";
  await home.start();
  const add = ["replication", "add", "--all", `--to=${home.offsite}`];
  const refusal = await home.zs3(...add);
  assertEquals(refusal.code, 1);
  assertMatch(refusal.output, /zs3 restore --all --from=.+ --data-dir=.*--take-over --to=http/);
  const { output } = await home.zs3(...add, "--take-over");
  for (const line of ["drop all users", "drop the bucket docs", "keep photos/decayed"]) {
    assertStringIncludes(output, line);
  }
  await home.settle();
  assertEquals(await home.listReplacedCopies(), []);
  await home.assertKeepsAYear();
});

/** Loses the catalog, continues without a restore, and stores more. */
async function continueWithout(home: Home, ...words: string[]): Promise<void> {
  await home.lose("data/.index");
  await home.start();
  assertEquals((await home.zs3("replication", ...words)).code, 0);
  await home.work();
  await home.stop();
}

async function addBoth(home: Home, flags: readonly string[]): Promise<boolean> {
  await home.start();
  for (const to of [home.offsite, home.mirror]) {
    await home.zs3("replication", "add", "--all", `--to=${to}`, ...flags);
  }
  // A configured mirror has the default until it is restored from.
  if (home.serverFlags.length === 0) await home.assertKeepsAYear();
  return false;
}

async function restore(home: Home, from: string): Promise<boolean> {
  const { code, output } = await home.zs3(
    "restore",
    "--all",
    "--yes",
    `--from=${from}`,
    ...home.flags,
  );
  await home.start();
  return code === 0 && output.includes("no problems");
}

/** Runs the first command that status or a refused `add` prints, until nothing is left to do. */
async function followAdvice(home: Home): Promise<boolean> {
  await home.start();
  for (let round = 0; round < 4; round++) {
    let advice = (await home.settle()).join("\n");
    if (advice === "" && await home.hasTargets()) break;
    advice ||= (await home.zs3("replication", "add", "--all", `--to=${home.mirror}`)).output;
    const [, paths] = /`cp -p (.*?)`/.exec(advice) ?? [];
    if (paths !== undefined) {
      await home.stop();
      Deno.copyFileSync(...splitInShell(paths));
      await home.start();
      continue;
    }
    const command = RegExp(`zs3 (restore|replication add) [\\w-]+( --${WORD})*`).exec(advice)?.[0];
    assert(command !== undefined, `no command in: ${advice}`);
    const isOffline = command.startsWith("zs3 restore --all");
    if (isOffline) await home.stop();
    if (isOffline && advice.includes("move everything except")) home.emptyDataDir();
    await home.zs3(...splitInShell(command.replace(/[.,]$/, "")).slice(1), "--yes");
    if (isOffline) await home.start();
  }
  return true;
}
