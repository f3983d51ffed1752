// Tags: soak-only
// Operators on real nodes. Instead, CI runs the simulator, cluster/postgres/marks and
// registry_transport.

/** Follows the manual from one server to three and five peers, and reads every byte back. */

import { assertEquals } from "@std/assert";
import { eachLimited } from "../../src/base/async/concurrency.ts";
import { blake3Hex } from "../../src/base/hashes/blake3.ts";
import { environmentNumber } from "../support/seed.ts";
import { IS_EXHAUSTIVE } from "../support/exhaustive.ts";
import {
  hostOf,
  insist,
  listProblems,
  openSite,
  startWriter,
  untilRepaired,
} from "../support/cluster/operated_cluster.ts";
import { type Program, runProgram } from "../support/programs/program.ts";
import { clientOf, restoreAll } from "../support/copies/whole_server.ts";
import { filesBelow, makeTree } from "../support/disks/tree.ts";
import { until, untilFinished } from "../support/until.ts";
import { letCopiesRun } from "../support/copies/held_copies.ts";

const FILES = environmentNumber("ZS3_TEST_OBJECTS", IS_EXHAUSTIVE ? 20_000 : 200);
const PEER = ["--distributed", "--discovery=off"];
/** More requests than an idle copy sends within the timeout. */
const REQUESTS_PER_STEP = 200;

async function countRequests({ url, accessKey, secretKey }): Promise<number> {
  const { must } = clientOf(url, { accessKeyId: accessKey, secretAccessKey: secretKey });
  const { text } = await must("GET", "/_zs3/metrics");
  return text.matchAll(/^zs3_requests_total\{operation="\w+Object".* (\d+)$/gm)
    .reduce((sum, [, count]) => sum + Number(count), 0);
}

Deno.test(`a server with ${FILES} files grows to five nodes under writes`, async () => {
  using _copies = letCopiesRun();
  await using site = await openSite();
  const { dir, webhook, target } = site;
  await makeTree(`${dir}/tree`, { realFiles: FILES, largeFileBytes: [9_000_000], without: /^/ });
  const keys = await Array.fromAsync(filesBelow(`${dir}/tree`));
  const read = (key: string) => Deno.readFileSync(`${dir}/tree/${key}`);
  const readBack = (nodes: readonly Program[]) =>
    eachLimited([...keys.entries()], 8, async ([index, key]) => {
      const { status, bytes } = await insist(nodes[index % nodes.length], "GET", key);
      assertEquals([status, blake3Hex(bytes)], [200, blake3Hex(read(key))], key);
    });
  const untilSent = async (node: Program, sent: readonly string[]) => {
    const isDelivered = () => sent.every((key) => webhook.keys.has(key));
    await untilFinished(isDelivered, () => webhook.keys.size, "the events");
    // The import has queued every key again, and a busy cluster needs minutes to process them.
    let last = undefined;
    let changes = 0;
    let requests = 0;
    const isCopied = async () => {
      const before = last;
      const [report] = (await clientOf(node.url).status()).replication;
      last = report;
      if (report.backlog !== before?.backlog || report.failedObjects < before.failedObjects) {
        changes++;
      }
      requests = await countRequests(target);
      return report.state === "current" && report.problems.length === 0;
    };
    // A comparison that retries failures changes the report only at its end.
    const progress = () => changes + Math.floor(requests / REQUESTS_PER_STEP);
    await untilFinished(isCopied, progress, () => `the copy: ${JSON.stringify(last)}`);
    await clientOf(node.url).settle();
  };

  const server = await site.start("server");
  await site.configure(server);
  await eachLimited(keys, 8, (key) => insist(server, "PUT", key, read(key)));
  await untilSent(server, keys);
  const words = ["import", `--from=${server.dataDir}`, `--data-dir=${dir}/1`];
  assertEquals((await runProgram(words, site.environment)).code, 0);
  await server.stop();
  const imported = await runProgram([...words, "--delete"], site.environment);
  assertEquals(imported.code, 0, imported.stdout + imported.stderr);

  const nodes = [await site.start("1", ...PEER)];
  const join = (name: string) => site.start(name, ...PEER, `--bootstrap=${hostOf(nodes[0])}`);
  await using writer = startWriter((turn) => nodes[turn % nodes.length]);
  for (const names of [["2", "3"], ["4", "5"]]) {
    // A backlog of events is delivered while the new nodes are still empty.
    webhook.isUp = false;
    const before = writer.kept.length;
    await until(() => writer.kept.length > before + 20, "a backlog");
    webhook.isUp = true;
    nodes.push(...await Promise.all(names.map(join)));
    await untilRepaired(nodes[0], nodes.length);
  }
  await writer.stop();
  await untilSent(nodes[0], writer.kept);
  await until(async () => (await listProblems(nodes[0])).length === 0, "a clean status");

  await nodes.shift()?.stop("SIGKILL");
  await readBack(nodes);
  await writer.verify(nodes[3]);
  await Promise.all(nodes.map((node) => node.stop()));
  const from = `--from=${target.url}/copy`;
  const { code, output } = await restoreAll(target, [from, `--data-dir=${dir}/back`, "--detached"]);
  assertEquals(code, 0, output);
  const restored = await site.start("back");
  await readBack([restored]);
  await writer.verify(restored);
});
