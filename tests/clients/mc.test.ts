// Tags: soak

/**
 * Tests mc, MinIO's command-line client: mirroring, pipes, copies, tags, sharing and forced bucket
 * removal.
 */

import { assertEquals, assertMatch, assertRejects } from "@std/assert";
import { patternBytes, sha256 } from "../support/bytes.ts";
import { findMc, Mc } from "../support/clients/mc.ts";
import type { Program } from "../support/programs/program.ts";
import { type Running, testOverBothSchemes } from "../support/clients/schemes.ts";
import { TempDir } from "../support/temp_dir.ts";
import { assertSameTree, assertSameTreeSoon, makeTree, SMALL_TREE } from "../support/disks/tree.ts";
import { openFetch } from "../support/clients/trusting_fetch.ts";
import { until } from "../support/until.ts";

const MiB = 1024 * 1024;
const found = findMc();

testOverBothSchemes("mc", async ({ program, step }) => {
  if (found === undefined) return;
  await using temp = await TempDir.make();
  await makeTree(`${temp.path}/tree`, SMALL_TREE);
  await trust(program, temp.path);
  const mc = new Mc(found, temp.path, { z: { url: program.url } });
  await mirrorUpAndDown(mc, program, step);
  await workOnObjects(mc, program, step);
}, {
  ignore: found === undefined,
  usual: "https",
  flags: ["--buckets=assets:public", "--webhooks=hook=http://127.0.0.1:1/"],
});

/**
 * Returns the first output of `mc watch`. The object is written repeatedly, because mc does not
 * signal when it has subscribed.
 */
async function firstEvent(mc: Mc, target: string, object: string): Promise<string> {
  await using watch = mc.spawn("watch", target);
  const lines = watch.stdout.values();
  const first = lines.next();
  let hasEvent = false;
  first.finally(() => hasEvent = true);
  await until(
    () => mc.pipe(new Uint8Array(1), "pipe", object).then(() => hasEvent),
    `an event of ${object}`,
  );
  const { value } = await first;
  await lines.return?.();
  return new TextDecoder().decode(value);
}

async function trust({ authorityFile }: Program, dir: string): Promise<void> {
  if (authorityFile === undefined) return;
  await Deno.mkdir(`${dir}/config/certs/CAs`, { recursive: true });
  await Deno.copyFile(authorityFile, `${dir}/config/certs/CAs/authority.pem`);
}

async function mirrorUpAndDown(mc: Mc, program: Program, step: Running["step"]): Promise<void> {
  await step("mirror up stores plain files", async () => {
    await mc.run("mb", "z/tree");
    await mc.run("mirror", "--quiet", "tree", "z/tree/up");
    await assertSameTreeSoon(`${program.dataDir}/tree/up`, `${mc.dir}/tree`);
  });

  await step("mirror down restores every byte", async () => {
    await mc.run("mirror", "--quiet", "z/tree/up", "down");
    await assertSameTree(`${mc.dir}/down`, `${mc.dir}/tree`);
  });

  await step("a second mirror in either direction transfers nothing", async () => {
    for (const [from, to] of [["tree", "z/tree/up"], ["z/tree/up", "down"]] as const) {
      const said = await mc.run("mirror", "--json", from, to);
      assertEquals(said.match(/"source"/g), null, said);
    }
  });

  await step("mirror --remove propagates a change and a removal", async () => {
    await Deno.writeTextFile(`${mc.dir}/tree/sizes/0.bin`, "changed");
    await Deno.remove(`${mc.dir}/tree/sizes/1.bin`);
    await mc.run("mirror", "--quiet", "--overwrite", "--remove", "tree", "z/tree/up");
    await assertSameTreeSoon(`${program.dataDir}/tree/up`, `${mc.dir}/tree`);
  });

  await step("mirror --watch keeps two buckets in sync", async () => {
    const copy = `${program.dataDir}/copy`;
    const expected = `${mc.dir}/expected`;
    const isCopied = () => assertSameTreeSoon(copy, expected);
    await mc.run("mb", "z/live", "z/copy");
    await Deno.mkdir(expected);
    await Deno.writeTextFile(`${expected}/first`, "1");
    await mc.run("cp", "--quiet", "expected/first", "z/live/first");
    {
      await using mirror = mc.spawn("mirror", "--watch", "--remove", "z/live", "z/copy");
      mirror.stdout.pipeTo(new WritableStream());
      await isCopied();
      await Deno.writeTextFile(`${expected}/later`, "2");
      await mc.run("cp", "--quiet", "expected/later", "z/live/later");
      await isCopied();
      await Deno.remove(`${expected}/first`);
      await mc.run("rm", "--quiet", "z/live/first");
      await isCopied();
    }
    await mc.run("rb", "--force", "z/live", "z/copy");
  });
}

async function workOnObjects(mc: Mc, program: Program, step: Running["step"]): Promise<void> {
  await step("mc ready, as used in Compose health checks", async () => {
    assertMatch(await mc.run("ready", "z"), /is ready/);
    assertMatch(await mc.run("ready", "z", "--cluster-read"), /is ready/);
  });

  await step("piped data round-trips", async () => {
    const bytes = patternBytes(18 * MiB);
    await mc.pipe(bytes, "pipe", "z/tree/piped");
    await mc.run("cp", "--quiet", "z/tree/piped", "piped");
    assertEquals(sha256(await Deno.readFile(`${mc.dir}/piped`)), sha256(bytes));
  });

  await step("copies, moves and metadata", async () => {
    await mc.run("cp", "--quiet", "z/tree/piped", "z/tree/copied");
    await mc.run("mv", "--quiet", "z/tree/copied", "z/tree/moved");
    const stat = JSON.parse(await mc.run("stat", "--json", "z/tree/moved"));
    assertEquals(stat.size, 18 * MiB);
    await mc.run("tag", "set", "z/tree/moved", "a=b&c=d");
    const tags = JSON.parse(await mc.run("tag", "list", "--json", "z/tree/moved"));
    assertEquals(tags.tagset, { a: "b", c: "d" });
  });

  await step("the settings of an unconfigured bucket", async () => {
    const { metadata, ...stat } = JSON.parse(await mc.run("stat", "--json", "z/tree"));
    assertEquals(stat.status, "success", JSON.stringify(metadata));
    assertMatch(await mc.run("version", "info", "z/tree"), /un-versioned/);
  });

  await step("a lifecycle expiration rule", async () => {
    await mc.run("ilm", "rule", "add", "z/tree", "--expire-days", "7");
    assertMatch(await mc.run("ilm", "rule", "export", "z/tree"), /"Expiration":\{"Days":7\}/);
    await mc.run("ilm", "rule", "rm", "--all", "--force", "z/tree");
  });
  await step("a quota set through MinIO's admin API", async () => {
    await mc.run("quota", "set", "z/tree", "--size", "64MiB");
    assertMatch(await mc.run("quota", "info", "z/tree"), /hard quota of 64 MiB/);
    await mc.run("quota", "clear", "z/tree");
    assertMatch(await mc.run("quota", "info", "z/tree"), /quota of 0 B/);
  });
  await step("events: added, listed, removed, and watched", async () => {
    const event = ["z/tree", "arn:minio:sqs::hook:webhook", "--event", "put", "--suffix", ".jpg"];
    await mc.run("event", "add", ...event);
    await mc.run("event", "add", "--ignore-existing", ...event);
    assertMatch(await mc.run("event", "list", "z/tree"), /hook:webhook +s3:ObjectCreated:\*/);
    await mc.run("event", "remove", ...event);
    assertEquals(await mc.run("event", "list", "z/tree"), "");
    assertMatch(
      await firstEvent(mc, "z/tree", "z/tree/watched/x"),
      /ObjectCreated:Put.*watched\/x/,
    );
  });
  await step("a version under retention cannot be deleted", async () => {
    await mc.run("mb", "--with-lock", "z/locked");
    await mc.run("retention", "set", "--default", "GOVERNANCE", "30d", "z/locked");
    await mc.run("cp", "--quiet", "tree/names/with space.txt", "z/locked/file");
    assertMatch(await mc.run("retention", "info", "z/locked/file"), /GOVERNANCE/);
    const remove = ["rm", "--recursive", "--versions", "--force", "z/locked"];
    await assertRejects(() => mc.run(...remove), Error, "object lock");
    await mc.run("legalhold", "set", "z/locked/file");
    await assertRejects(() => mc.run(...remove, "--bypass"), Error, "object lock");
    await mc.run("legalhold", "clear", "z/locked/file");
    await mc.run(...remove, "--bypass");
    await mc.run("rb", "z/locked");
  });
  await step("public access is granted and revoked", async () => {
    assertMatch(await mc.run("anonymous", "get", "z/assets"), /is `download`/);
    await mc.run("anonymous", "set", "private", "z/assets");
    assertMatch(await mc.run("anonymous", "get", "z/assets"), /is `private`/);
    using plain = openFetch(program);
    assertEquals((await plain.text(`${program.url}/assets`)).status, 403);
    await mc.run("anonymous", "set", "download", "z/assets");
    assertEquals((await plain.text(`${program.url}/assets`)).status, 200);
    await mc.run("anonymous", "set", "public", "z/assets/shared");
    assertMatch(await mc.run("anonymous", "list", "z/assets"), /assets\/shared\* => readwrite/);
    await mc.run("rb", "z/assets");
  });

  await step("a shared URL works without credentials", async () => {
    using plain = openFetch(program);
    const said = await mc.run("share", "download", "--json", "z/tree/up/names/with space.txt");
    assertEquals(await plain.text(JSON.parse(said).share), { status: 200, text: "with space.txt" });
  });

  await step("rb --force removes a bucket", async () => {
    assertMatch(await mc.run("ls", "z"), / tree\/\n$/);
    await mc.run("rb", "--force", "z/tree");
    assertEquals(await mc.run("ls", "z"), "");
  });
}
