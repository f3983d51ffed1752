// Tags: slow

/** Tests a mirror whose source is killed, and whose disk is unmounted or full. */

import * as s3 from "@aws-sdk/client-s3";
import { assert, assertEquals } from "@std/assert";
import { describeServer } from "../../support/releases/describe_server.ts";
import { mayMount, Mount } from "../../support/disks/mount.ts";
import { ObjectClient } from "../../support/clients/object_client.ts";
import { Program, runProgram } from "../../support/programs/program.ts";
import { runInProcess } from "../../support/programs/run_in_process.ts";
import { environmentNumber, withSeed } from "../../support/seed.ts";
import { TempDir } from "../../support/temp_dir.ts";
import { findTool, runTool } from "../../support/clients/tools.ts";
import { until } from "../../support/until.ts";
import { untilCopied } from "../../support/copies/until_copied.ts";
import { letCopiesRun } from "../../support/copies/held_copies.ts";

const Bucket = "photos";
const exists = (path: string) => Deno.stat(path).then(Boolean, () => false);

async function awaitReport({ url }: Program, isWanted: (report) => boolean): Promise<void> {
  let output = "";
  await until(async () => {
    const words = ["replication", "status", "--json", `--port=${new URL(url).port}`];
    ({ output } = await runInProcess(words));
    return JSON.parse(output).some(isWanted);
  }, () => `another status than ${output}`);
}

Deno.test("zs3 starts on the mirror of a server that was killed while it copied", () =>
  withSeed(import.meta.url, async (random) => {
    using _copies = letCopiesRun();
    await using temp = await TempDir.make();
    const [dataDir, mirror, copy] = ["data", "mirror", "copy"].map((it) => `${temp.path}/${it}`);
    const flags = [`--buckets=${Bucket}`, `--replicate=*=${mirror}`, "--threads=1"];
    for (let kills = environmentNumber("ZS3_TEST_MIRROR_KILLS", 1); kills > 0; kills--) {
      await using source = await Program.start({ dataDir, flags });
      using client = new ObjectClient(source);
      const VersioningConfiguration = { Status: random.below(3) ? "Enabled" : "Suspended" };
      await client.send(new s3.PutBucketVersioningCommand({ Bucket, VersioningConfiguration }));
      await client.put(Bucket, `round ${kills}`, "text");
      let isKilled = false;
      const writers = Array.from({ length: 3 }, async () => {
        while (!isKilled) {
          const key = `k${random.below(20)}`;
          if (random.below(4) === 0) await client.delete(Bucket, key);
          else {await client.put(
              Bucket,
              key,
              new Uint8Array(1 + random.below(2) * 99_999).fill(kills),
            );}
          await new Promise((resolve) => setTimeout(resolve, 20));
        }
      });
      await until(() => exists(`${mirror}/${Bucket}/round ${kills}`), "the copying");
      await new Promise((resolve) => setTimeout(resolve, random.below(500)));
      await source.stop("SIGKILL");
      isKilled = true;
      await Promise.all(writers);

      await runTool(findTool("cp"), ["-a", mirror, copy]);
      await using promoted = await Program.start({ dataDir: copy, flags: ["--threads=1"] });
      using reader = new ObjectClient(promoted);
      assert((await describeServer(reader))[Bucket].versions.length > 0);
      await promoted.stop();
      const { code, stdout } = await runProgram(["check", `--data-dir=${copy}`]);
      assertEquals(code, 0, stdout);
      await Deno.remove(copy, { recursive: true });
    }
    await using source = await Program.start({ dataDir, flags });
    await untilCopied(source.url);
    using client = new ObjectClient(source);
    const expected = await describeServer(client);
    await source.stop("SIGKILL");
    await using promoted = await Program.start({ dataDir: mirror, flags });
    using reader = new ObjectClient(promoted);
    assertEquals(await describeServer(reader), expected);
  }));

Deno.test({
  name: "a mirror waits while its disk is unmounted or full",
  ignore: !await mayMount(),
  async fn() {
    await using temp = await TempDir.make();
    const disk = `${temp.path}/disk`;
    const mirror = `${temp.path}/mirror`;
    for (const path of [disk, mirror]) await Deno.mkdir(path);
    await using real = await Mount.at(disk, ["-t", "tmpfs", "-o", "size=8m", "zs3-test"]);
    await using mount = await Mount.at(mirror, ["--bind", disk]);
    const flags = [`--buckets=${Bucket}`, `--replicate=${Bucket}=${mirror}`, "--threads=1"];
    await using source = await Program.start({ flags });
    using client = new ObjectClient(source);
    await client.put(Bucket, "first", "text");
    await untilCopied(source.url);
    await until(() => mount.unmount().then(() => true, () => false), "the mirror to be closed");
    await client.put(Bucket, "large", new Uint8Array(10_000_000));
    await awaitReport(source, ({ state, backlog }) => state === "down" && backlog === 1);
    assertEquals(await Array.fromAsync(Deno.readDir(mirror)), []);
    await mount.again();
    await awaitReport(source, ({ problems }) => /full|space|storage/i.test(problems.join()));
    await real.remount("size=64m");
    await untilCopied(source.url);
    assertEquals((await Deno.stat(`${mirror}/${Bucket}/large`)).size, 10_000_000);
  },
});
