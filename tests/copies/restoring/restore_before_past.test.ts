// Tags: slow

/** Tests that `restore --all --at` gives no later content where the past begins after that time. */

import { assertEquals, assertMatch } from "@std/assert";
import { existsSync } from "node:fs";
import { remoteCredentials, startZs3 } from "../../support/copies/remote_targets.ts";
import { untilCopied } from "../../support/copies/until_copied.ts";
import { ADMIN, startSource } from "../../support/copies/whole_server.ts";
import { runInProcess } from "../../support/programs/run_in_process.ts";
import { takeAtFlag } from "../../support/take_time.ts";
import { TempDir } from "../../support/temp_dir.ts";

const VERSIONING = "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>";
const EDITED = ["young/edited", "versioned/edited"];
const FILES = ["old/edited", "young/new", "versioned/new", ...EDITED];

Deno.test("a restore of the server to a time before a bucket's past", async (t) => {
  await using temp = await TempDir.make();
  await using target = await startZs3({ buckets: ["copy"] });
  const copies = { mirror: `${temp.path}/mirror`, offsite: `${target.url}/copy` };
  const restore = async (name: string, from: string, ...words: string[]) => {
    const dataDir = `${temp.path}/${name}`;
    const flags = ["--all", "--detached", "--yes", `--data-dir=${dataDir}`, `--from=${from}`];
    const { code, output } = await runInProcess(["restore", ...flags, ...words], {
      ...remoteCredentials(target),
      ZS3_ACCESS_KEY: ADMIN.accessKeyId,
      ZS3_SECRET_KEY: ADMIN.secretAccessKey,
    });
    const read = (path: string) => existsSync(path) ? Deno.readTextFileSync(path) : "-";
    return { code, output, files: FILES.map((it) => read(`${dataDir}/${it}`)).join(" ") };
  };

  const beforeServer = await takeAtFlag();
  await using server = await startSource({ dataDir: `${temp.path}/data`, buckets: ["old"] });
  await server.must("PUT", "/old?versioning", VERSIONING);
  await server.must("PUT", "/old/edited", "good");
  const beforeCopies = await takeAtFlag();
  for (const to of Object.values(copies)) {
    await server.replication(target, "add", "--all", `--to=${to}`);
  }
  await untilCopied(server);
  const beforeBuckets = await takeAtFlag();
  for (const path of ["/young", "/versioned"]) await server.must("PUT", path);
  await server.must("PUT", "/versioned?versioning", VERSIONING);
  for (const path of FILES.slice(1)) await server.must("PUT", `/${path}`, "good");
  await untilCopied(server);

  await t.step("the new files of a later bucket return if the past covers the time", async () => {
    for (const [name, from] of Object.entries(copies)) {
      const { code, output, files } = await restore(`new ${name}`, from, beforeBuckets);
      assertEquals([code, files], [0, "good good good good good"], output);
    }
  });

  for (const path of ["old/edited", ...EDITED]) await server.must("PUT", `/${path}`, "junk");
  await untilCopied(server);

  await t.step("its overwritten files stay out, until a restore without --at", async () => {
    for (const [name, from] of Object.entries(copies)) {
      const first = await restore(`edited ${name}`, from, beforeBuckets);
      assertEquals([first.code, first.files], [1, "good good good - -"], first.output);
      assertMatch(first.output, /^young\/edited: the copy began after that time.*--at=/m);
      assertMatch(first.output, /^young: .* 1 file .* repeat the restore without --at$/m);
      const second = await restore(`edited ${name}`, from);
      assertEquals([second.code, second.files], [0, "good good good junk junk"], second.output);
    }
  });

  await t.step("all later content stays out if the whole copy began later", async () => {
    const beside = await restore("beside", copies.mirror, beforeCopies);
    assertEquals([beside.code, beside.files], [1, "good - - - -"], beside.output);
    const alone = await restore("alone", copies.mirror, beforeServer);
    assertEquals([alone.code, alone.files], [1, "- - - - -"], alone.output);
  });
});
