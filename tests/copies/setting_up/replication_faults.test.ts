// Tags: slow, soak

/**
 * Kills a replicating server at random moments under a random workload, while its target is
 * stopped, restarted and made to return errors. Afterwards both must hold the same objects.
 */

import { assert, assertEquals } from "@std/assert";
import { download } from "../../../src/copies/import/remote_read.ts";
import { RemoteBucket } from "../../../src/copies/remote/remote_bucket.ts";
import { RemoteError } from "../../../src/copies/remote/remote_error.ts";
import { md5, patternBytes } from "../../support/bytes.ts";
import { findFreePorts } from "../../support/programs/free_ports.ts";
import { readAll } from "../../support/stores/local_bucket.ts";
import { Program } from "../../support/programs/program.ts";
import { openRemote, remoteCredentials, startZs3 } from "../../support/copies/remote_targets.ts";
import { runInProcess } from "../../support/programs/run_in_process.ts";
import { roundsToRun } from "../../support/random_work.ts";
import { type SeededRandom, withSeed } from "../../support/seed.ts";
import { TempDir } from "../../support/temp_dir.ts";
import { until } from "../../support/until.ts";
import { expectFaults } from "../../support/internal_errors.ts";
import { letCopiesRun } from "../../support/copies/held_copies.ts";

const WRITERS = 4;
const FAULTS = ["InternalError", "SlowDown", { kind: "errorAfterWrite" }] as const;

/**
 * Makes one random change. Most keys belong to one round, so that a later write does not hide a
 * change that replication lost.
 */
async function change(source: RemoteBucket, round: number, random: SeededRandom): Promise<void> {
  const key = `${random.oneIn(4) ? random.below(round + 1) : round}/${random.below(16)}`;
  const note = String(random.below(1000));
  const headers = { "x-amz-meta-note": note };
  const size = random.oneIn(20) ? 1_100_000 : random.below(3000);
  const tagging =
    `<Tagging><TagSet><Tag><Key>k</Key><Value>${note}</Value></Tag></TagSet></Tagging>`;
  const selfCopy = { "x-amz-copy-source": `photos/${key}`, "x-amz-metadata-directive": "REPLACE" };
  const put = { method: "PUT", headers, body: patternBytes(size, random.below(1e6)) } as const;
  const request = random.pick(
    [
      ...[put, put, put, put],
      { method: "DELETE" },
      { method: "PUT", query: { tagging: "" }, body: tagging },
      { method: "PUT", headers: { ...headers, ...selfCopy } },
    ] as const,
  );
  await source.call(key, request).catch((error) => {
    if (!(error instanceof RemoteError && error.code === "NoSuchKey")) throw error;
  });
}

/** Reads a bucket in full, independently of the comparison that `verify` uses. */
async function contentOf(remote: RemoteBucket) {
  const objects = [];
  for await (const { key } of remote.list("")) {
    const copy = await remote.head(key);
    const hash = copy && md5(await readAll(download({ remote, key }, copy)));
    const user = (await remote.head(key))?.meta.user;
    objects.push({ key, hash, user, tags: await remote.findTags(key) });
  }
  return objects;
}

Deno.test("replication converges after kills of the source and outages of the target", async () => {
  using _copies = letCopiesRun();
  expectFaults(/target-access .* 500 InternalError/);
  await withSeed(import.meta.url, async (random) => {
    await using temp = await TempDir.make();
    const options = { port: findFreePorts(1), dataDir: `${temp.path}/target`, buckets: ["copy"] };
    let target = await startZs3(options);
    let isUp = true;
    await using _stop = { [Symbol.asyncDispose]: () => target.close() };
    const restartTarget = async (staysDown: boolean) => {
      if (isUp) await target.close();
      isUp = !staysDown;
      if (isUp) target = await startZs3(options);
    };
    const flags = ["--buckets=photos", "--log-level=error"];
    const startSource = () => Program.start({ dataDir: `${temp.path}/source`, flags });
    const open = ({ url }: Program) =>
      new RemoteBucket({
        url: `${url}/photos`,
        accessKeyId: "minioadmin",
        secretKey: "minioadmin",
      });
    const run = ({ url }: Program, ...words: string[]) =>
      runInProcess(
        ["replication", ...words, `--port=${new URL(url).port}`],
        remoteCredentials(target),
      );

    for (const round of roundsToRun(3)) {
      await using program = await startSource();
      using source = open(program);
      if (round === 0) {
        await run(program, "add", "photos", `--to=${target.url}/copy`, "--deletions");
      }
      // The rounds cycle through a target that returns errors, one that stops, and one that
      // returns.
      if (round % 3 === 0) {
        await target.inject({
          probability: 0.2,
          seed: random.below(1e6),
          fault: random.pick(FAULTS),
        });
      }
      const steps = 20 + random.below(100);
      const outageAt = round % 3 === 0 ? -1 : random.below(steps);
      let done = 0;
      let isKilled = false;
      // The target cannot be asked for its requests while it restarts.
      let isRestartPending = outageAt >= 0;
      const write = async () => {
        while (!isKilled) {
          await change(source, round, random).catch((error) => assert(isKilled, String(error)));
          if (done++ !== outageAt) continue;
          await restartTarget(round % 3 === 1);
          isRestartPending = false;
        }
      };
      const writers = Promise.all(Array.from({ length: WRITERS }, write));
      // While the target is up, the kill waits for a copy, so that it interrupts the replication.
      const isCopying = async () =>
        !isRestartPending &&
        (!isUp || (await target.requests()).some(({ method }) => method === "PUT"));
      await Promise.race([writers, until(async () => done > steps && await isCopying(), "writes")]);
      isKilled = true;
      await program.stop("SIGKILL");
      await writers;
      if (round % 3 !== 1) await restartTarget(false);
    }

    await restartTarget(false);
    await using program = await startSource();
    let status = "";
    await until(async () => {
      status = (await run(program, "status", "--json")).output;
      const [{ state, problems }] = JSON.parse(status);
      return state === "current" && problems.length === 0;
    }, () => `replication to catch up: ${status}`);
    const { code, output } = await run(program, "verify", "photos");
    assertEquals(code, 0, output);
    using source = open(program);
    using copy = openRemote(target, "copy");
    const expected = await contentOf(source);
    assert(expected.length > 0);
    assertEquals(await contentOf(copy), expected);
  });
});
