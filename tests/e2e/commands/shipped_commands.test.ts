/**
 * Runs every action of the command table as users do: as a process of the program under test, with
 * the shipped permissions, and not as root. The last step fails if an action has never succeeded.
 */

import { existsSync } from "node:fs";
import { assertEquals, assertMatch, assertStringIncludes } from "@std/assert";
import { VERSION_NUMBER } from "../../../src/base/version.ts";
import { parseArguments } from "../../../src/server/config/arguments.ts";
import { type Action, COMMAND_TABLE } from "../../../src/server/config/commands.ts";
import { writeFiles } from "../../cli/import/minio/support.ts";
import { allow, endpointOf, policy, TestUser } from "../../support/clients/actions.ts";
import { AlertReceiver } from "../../support/services/alert_receiver.ts";
import { md5 } from "../../support/bytes.ts";
import { ChildOutput } from "../../support/programs/child.ts";
import { flipByte } from "../../support/disks/flip_byte.ts";
import { type Outcome, Program, runProgram } from "../../support/programs/program.ts";
import { remoteCredentials, startZs3 } from "../../support/copies/remote_targets.ts";
import { TempDir } from "../../support/temp_dir.ts";
import {
  canRunUnprivileged,
  UNPRIVILEGED,
  unprivilegedCommand,
} from "../../support/programs/unprivileged.ts";
import { until } from "../../support/until.ts";
import { untilCopied } from "../../support/copies/until_copied.ts";
import { ADMIN, clientOf } from "../../support/copies/whole_server.ts";

const TEXT = "sand and sea";
const ETAG = md5(new TextEncoder().encode(TEXT));
const read = (path: string) => Deno.readTextFileSync(path);

interface Extras {
  readonly successCodes?: readonly number[];
  /** A line for standard input. */
  readonly input?: string;
  readonly variables?: Readonly<Record<string, string>>;
}

/** Runs commands against the server that was started last, and records the successful actions. */
class Shell {
  readonly succeeded = new Set<Action>();
  #port = "0";

  constructor(readonly environment: Readonly<Record<string, string>>) {}

  async serve(dataDir: string, ...flags: string[]): Promise<Program> {
    const { environment } = this;
    const program = await Program.start({ dataDir, flags, environment, launcher: UNPRIVILEGED });
    this.#port = new URL(program.url).port;
    this.succeeded.add(parseArguments([]).action);
    return program;
  }

  /** Splits the line at spaces. A plus sign stands for a space within a word. */
  async attempt(
    line: string,
    { successCodes = [0], input, variables }: Extras = {},
  ): Promise<Outcome> {
    const words = line.split(" ").map((word) => word.replace("+", " "));
    const environment = {
      ...this.environment,
      ...variables,
      ZS3_HOST: "127.0.0.1",
      ZS3_PORT: this.#port,
    };
    const piping = input === undefined ? [] : ["/bin/sh", "-c", 'echo "$0" | "$@"', input];
    const outcome = await runProgram(words, environment, [...piping, ...UNPRIVILEGED]);
    if (successCodes.includes(outcome.code)) this.succeeded.add(parseArguments(words).action);
    return outcome;
  }

  /** Returns the output of a command that must succeed. */
  async run(line: string, extras?: Extras): Promise<string> {
    const { code, stdout, stderr } = await this.attempt(line, extras);
    assertEquals(code, 0, `zs3 ${line}: ${stdout}${stderr}`);
    return stdout;
  }
}

Deno.test("every command works as it is shipped", { ignore: !canRunUnprivileged() }, async (t) => {
  await using temp = await TempDir.make();
  await using target = await startZs3({ buckets: ["copy", "photos", "sealed"] });
  const dir = temp.path;
  const zs3 = new Shell({
    ...remoteCredentials(target),
    ZS3_ACCESS_KEY: ADMIN.accessKeyId,
    ZS3_SECRET_KEY: ADMIN.secretAccessKey,
  });
  await using server = await zs3.serve(`${dir}/data`, "--buckets=photos");
  await clientOf(server.url).must("PUT", "/photos/beach", TEXT);

  await t.step("help, version and config", async () => {
    assertMatch(await zs3.run("help replication"), /zs3 replication add --all/);
    assertStringIncludes(await zs3.run("version"), `zs3 ${VERSION_NUMBER}`);
    assertMatch(await zs3.run("config --region=moon"), /region.*moon/);
  });
  await t.step("monitoring and links", () => testMonitoring(zs3, server));
  await t.step("users, keys and policies", () => testUsers(zs3, server, dir));
  await t.step("caches", () => testCaches(zs3, server));
  await t.step("backup, check, index and import", () => testStoredData(zs3, server, dir));
  await t.step("replication and restores", () => testReplication(zs3, server, dir, target.url));
  await t.step("MinIO's volume", () => testVolume(zs3, dir));
  await t.step("repair", () => testRepair(zs3, dir));
  await t.step("rekey", async () => {
    const keys = ["new", "old"].map((name) => `${name}:${btoa(name.padEnd(32))}`);
    await using keyed = await zs3.serve(
      `${dir}/keyed`,
      "--buckets=photos",
      `--encryption-keys=${keys}`,
    );
    await clientOf(keyed.url).must("PUT", "/photos/beach", TEXT, {
      "x-amz-server-side-encryption": "aws:kms",
      "x-amz-server-side-encryption-aws-kms-key-id": "old",
    });
    assertMatch(await zs3.run("rekey old"), /^moved 1 version from old to new\nremove old, /);
  });
  await t.step("nodes", () => testNodes(zs3, dir));

  await t.step("no action lacks a test", () => {
    const untested = Object.entries(COMMAND_TABLE).flatMap(([name, { actions }]) =>
      actions.filter((action) => !zs3.succeeded.has(action)).map(({ usage }) => `${name} ${usage}`)
    );
    assertEquals(untested, []);
  });
});

async function testMonitoring(zs3: Shell, { url, dataDir }: Program): Promise<void> {
  assertMatch(await zs3.run("status"), /in 1 bucket[^]*\nnothing needs attention\n$/);
  const health = `${url}/_zs3/health`;
  assertEquals(
    (await zs3.run(`health ${health}`)).trim(),
    (await (await fetch(health)).text()).trim(),
  );
  // The exit code depends on the machine: the test's files may be in memory, which is a problem.
  const { stdout } = await zs3.attempt(`doctor --data-dir=${dataDir} --port=0`, {
    successCodes: [0, 1],
  });
  assertMatch(stdout, /^ +ok +buckets .*all writable$[^]* memory /m);
  assertEquals(stdout.match(/^ +bad +(?! |file system +tmpfs).*/gm), null);
  assertMatch(await zs3.run("scrub"), /^the scrub has started/);
  await until(async () => (await clientOf(url).status()).scrub.lastPass, "the scrub to finish");
  await using receiver = new AlertReceiver();
  await zs3.run(`alert test --alert-url=${receiver.url}`);
  assertMatch(receiver.messages.join(), /Alerts reach you here/);
  assertEquals(await (await fetch(await zs3.run("share photos/beach"))).text(), TEXT);
}

async function testUsers(zs3: Shell, program: Program, dir: string): Promise<void> {
  const server = endpointOf(program);
  const run = async (line: string) => {
    const { code, stdout, stderr } = await zs3.attempt(line);
    return code === 0 ? stdout : `${code} ${stderr}`;
  };
  const file = `${dir}/policy.json`;
  await Deno.writeTextFile(file, JSON.stringify(policy(allow("s3:ListAllMyBuckets"))));
  assertMatch(await run("user list"), /^there is no user/);
  assertMatch(await run("user add ann"), /^created user ann/);
  assertMatch(await run(`policy put buckets ${file}`), /^created policy buckets/);
  assertMatch(await run(`policy put buckets ${file}`), /^updated policy buckets/);
  assertMatch(await run("policy attach buckets ann"), /^user ann has policy buckets/);
  const [{ key: accessKeyId, secret: secretKey }] = JSON.parse(await run("key add ann --json"));
  assertMatch(await run("user list"), /^user +created +groups +policies\nann .*buckets\n$/);
  assertMatch(await run("key list ann"), new RegExp(`\n${accessKeyId} +Active`));
  assertMatch(await run("policy show buckets"), /"s3:ListAllMyBuckets"/);
  const ann = new TestUser(server, { accessKeyId, secretKey });
  assertEquals((await ann.s3("GET", "/")).status, 200);
  assertMatch(await run(`key disable ann ${accessKeyId}`), /is disabled/);
  assertEquals((await ann.s3("GET", "/")).status, 403);
  await zs3.run(`key enable ann ${accessKeyId}`);
  assertEquals((await ann.s3("GET", "/")).status, 200);
  await zs3.run(`key remove ann ${accessKeyId}`);
  assertEquals((await ann.s3("GET", "/")).status, 403);
  assertMatch(await run("policy list"), /^buckets\b/m);
  assertMatch(await run("key add ann chosen its-secret"), /\nchosen +its-secret\n/);
  const chosen = new TestUser(server, { accessKeyId: "chosen", secretKey: "its-secret" });
  assertEquals((await chosen.s3("GET", "/")).status, 200);
  assertMatch(await run("policy attach readwrite ann"), /^user ann has policy readwrite/);
  assertEquals((await chosen.s3("PUT", "/made-by-ann")).status, 200);
  await zs3.run("policy detach readwrite ann");
  assertEquals((await chosen.s3("PUT", "/denied")).status, 403);
  assertMatch(await zs3.run("user password ann", { input: "a long password" }), /sign in as ann/);
  assertMatch(await run("policy remove buckets"), /^1 zs3: .*attached/);
  assertMatch(await run("user remove ann"), /^removed user ann/);
  assertMatch(await run("policy remove buckets"), /^policy buckets is removed/);
  assertMatch(await run("key add ann"), /^1 zs3: .*ann cannot be found/);
  assertMatch(await run("key add"), /^2 zs3: usage: zs3 key list \[USER\]/);
  assertMatch(await run("user add Ann+Lee"), /`zs3 key add 'Ann Lee'`/);
  assertMatch(await run(`policy put staff/all:ro ${file}`), /^created policy staff\/all:ro/);
  assertMatch(await run("policy attach staff/all:ro Ann+Lee"), /^user Ann Lee has policy/);
  assertMatch(await run("user list"), /\nAnn Lee .* staff\/all:ro\n$/);
  assertMatch(await run("user remove Ann+Lee"), /^removed user Ann Lee/);
  assertMatch(await run("policy remove staff/all:ro"), /is removed/);
}

async function testCaches(zs3: Shell, { url }: Program): Promise<void> {
  const { must, send } = clientOf(url);
  await zs3.run("cache create builds --size=100M");
  await must("PUT", "/builds/entry", TEXT);
  assertMatch(await zs3.run("cache list"), /^builds /m);
  assertEquals(JSON.parse(await zs3.run("cache stats builds --json")).caches[0].bucket, "builds");
  assertMatch(await zs3.run("cache clear builds"), /^deleted 1 entry/);
  assertEquals((await send("GET", "/builds/entry")).status, 404);
  await zs3.run("cache remove builds");
  assertEquals((await send("HEAD", "/builds")).status, 404);
  assertMatch(await zs3.run("artifacts create builds --days=30"), /=artifacts-builds-write /);
  assertMatch(await zs3.run("artifacts list"), /^builds .* expire after 30 days/m);
  await zs3.run("user add app --can-write=builds");
  assertMatch(await zs3.run("user renew app"), /^renewed the policy of app for builds/);
  await zs3.run("user remove app");
  await must("DELETE", "/builds");
  for (const access of ["write", "read"]) await zs3.run(`user remove artifacts-builds-${access}`);
}

async function testErasing(zs3: Shell, { url }: Program): Promise<void> {
  const { must } = clientOf(url);
  await must("PUT", "/photos/diary", "private");
  await untilCopied(clientOf(url));
  await must("DELETE", "/photos/diary");
  await untilCopied(clientOf(url));
  assertMatch(await zs3.run("replication erase photos/diary --yes"), /erased 1 earlier object/);
}

async function testRecoveryKey(zs3: Shell, to: string): Promise<void> {
  const keyOf = (sheet: string) => /^ *recovery key +(\S+)$/m.exec(sheet)[1];
  const key = keyOf(await zs3.run(`replication add --all --to=${to} --encrypt`));
  assertEquals(keyOf(await zs3.run("replication sheet")), key);
  assertMatch(await zs3.run("replication wait --timeout=2m"), /^every copy of the server is up/m);
  const variables = { ZS3_RECOVERY_KEY: key };
  assertMatch(await zs3.run("replication check-key", { variables }), /is right/);
  await zs3.run(`replication remove --all --to=${to}`);
}

async function testReplication(
  zs3: Shell,
  server: Program,
  dir: string,
  targetUrl: string,
): Promise<void> {
  const copies = [["photos", `${targetUrl}/photos`], ["--all", `${targetUrl}/copy`], [
    "--all",
    `${dir}/mirror`,
  ]];
  for (const [scope, to] of copies) await zs3.run(`replication add ${scope} --to=${to}`);
  await untilCopied(clientOf(server.url));
  const listed = await zs3.run("replication list");
  assertMatch(await zs3.run(`restore ${server.dataDir}/photos/beach --list`), /bytes \(current\)/);
  assertMatch(await zs3.run("replication status"), /current/);
  assertMatch(await zs3.run("replication accept"), /nothing to accept/);
  assertMatch(await zs3.run("replication expire --all"), /there is nothing to expire/);
  await testErasing(zs3, server);
  for (const [scope, to] of copies) {
    assertStringIncludes(listed, to);
    assertMatch(
      await zs3.run(`replication verify ${scope} --to=${to} --read`),
      /of 1 key .*: no problems/,
    );
    assertStringIncludes(await zs3.run(`replication remove ${scope} --to=${to}`), `removed ${to}`);
  }
  await zs3.run(`replication add photos --to=${dir}/own`);
  assertMatch(await zs3.run("replication expire photos"), /there is nothing to expire/);
  await zs3.run("replication remove photos");
  await testRecoveryKey(zs3, `${targetUrl}/sealed`);
  await server.stop();
  const commands = copies.map(([scope, from]) =>
    `${
      scope === "--all" ? "restore --all --detached" : `replication restore ${scope}`
    } --from=${from}`
  );
  await zs3.run(`restore photos --from=${targetUrl}/photos --to=${dir}/plain`);
  assertEquals(read(`${dir}/plain/beach`), TEXT);
  for (const [index, line] of [...commands, `import --from=${targetUrl}/photos`].entries()) {
    await zs3.run(`${line} --data-dir=${dir}/restored-${index}`);
    assertEquals(read(`${dir}/restored-${index}/photos/beach`), TEXT);
  }
}

async function testStoredData(zs3: Shell, { dataDir }: Program, dir: string): Promise<void> {
  await zs3.run(`backup --data-dir=${dataDir} --to=${dir}/backup`);
  assertEquals(read(`${dir}/backup/photos/beach`), TEXT);
  assertMatch(
    await zs3.run(`check --data-dir=${dir}/backup --repair`),
    /^checked 1 object .*: no problems/,
  );
  assertStringIncludes(
    await zs3.run(`index --data-dir=${dir}/backup`),
    `photos/beach → ${ETAG}, 12\n`,
  );
  assertMatch(
    await zs3.run(`import --from=${dir}/backup --data-dir=${dir}/node`),
    /^imported 1 object/m,
  );
}

async function testVolume(zs3: Shell, dir: string): Promise<void> {
  const volume = `${dir}/volume`;
  await writeFiles(volume, {
    ".minio.sys/format.json": btoa('{"format":"fs"}'),
    ".minio.sys/buckets/photos/beach/fs.json": btoa(JSON.stringify({ meta: { etag: ETAG } })),
    "photos/beach": btoa(TEXT),
  });
  const words = ["minio", "server", "--host=127.0.0.1", "--port=0", volume];
  await using server = unprivilegedCommand(words).spawn();
  const output = new ChildOutput(server, /^zs3 ready /m);
  await output.ready;
  server.kill("SIGTERM");
  await Promise.all([server.status, output.ended]);
  await zs3.run(`rm-minio --data-dir=${volume}`);
  assertEquals([existsSync(`${volume}/photos`), read(`${volume}/.zs3-data/photos/beach`)], [
    false,
    TEXT,
  ]);
}

async function testRepair(zs3: Shell, dir: string): Promise<void> {
  const path = `${dir}/folder/beach`;
  await Deno.mkdir(`${dir}/folder`);
  const serve = () => zs3.serve(`${dir}/served`, `--buckets=photos:dir=${dir}/folder`);
  await using first = await serve();
  await clientOf(first.url).must("PUT", "/photos/beach", TEXT);
  await first.stop();
  await flipByte(path, 0);
  const edited = await Deno.readFile(path);
  assertEquals((await zs3.attempt(`check --data-dir=${dir}/served`)).code, 1);
  await using second = await serve();
  await zs3.run("repair photos/beach --keep=file");
  assertEquals((await clientOf(second.url).must("GET", "/photos/beach")).bytes, edited);
}

async function testNodes(zs3: Shell, dir: string): Promise<void> {
  const flags = [
    "--distributed",
    "--discovery=off",
    "--gossip-interval-ms=500",
    `--cluster-secret=${crypto.randomUUID()}`,
  ];
  await using first = await zs3.serve(`${dir}/node`, ...flags);
  const handOver = `nodes hand-over ${first.url} --data-dir=${dir}/node`;
  assertMatch(await zs3.run(handOver), /^copied 0 objects: no problems \([1-9]/m);
  const { host } = new URL(first.url);
  await using _second = await zs3.serve(`${dir}/node-2`, ...flags, `--bootstrap=${host}`);
  await using third = await zs3.serve(`${dir}/node-3`, ...flags, `--bootstrap=${host}`);
  const { must, send } = clientOf(third.url);
  const ask = () => send("GET", `/_zs3/nodes/safe-to-stop?node=${host}`);
  await until(async () => /"isSafe": ?true/.test((await ask()).text), "the data to be replicated");
  assertMatch(
    await zs3.run(`nodes safe-to-stop ${host}`),
    RegExp(`^it is safe to stop ${host}\n- `),
  );
  assertMatch(await zs3.run("nodes confirm"), /^nothing was accepted/);
  await zs3.run(`nodes remove ${host} --force`);
  const health = () => fetch(`${first.url}/_zs3/health`, { method: "HEAD" });
  await until(async () => (await health()).status === 503, "the node to leave");
  assertEquals((await must("GET", "/photos/beach")).text, TEXT);
}
