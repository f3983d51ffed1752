// Tags: slow, soak-only
// A takeover on real nodes. Instead, CI runs copies/setting_up/replication_job, on clusters in one
// process.

/** Kills the node that replicates a bucket, in both kinds of cluster. */

import { PutObjectCommand } from "@aws-sdk/client-s3";
import { assert, assertEquals } from "@std/assert";
import { AwsClient } from "../../support/clients/aws_client.ts";
import { LocalCluster } from "../../support/cluster/local_cluster.ts";
import { openTestDatabase } from "../../support/cluster/postgres.ts";
import { Program } from "../../support/programs/program.ts";
import { openRemote, startZs3 } from "../../support/copies/remote_targets.ts";
import { until } from "../../support/until.ts";
import { letCopiesRun } from "../../support/copies/held_copies.ts";

type Start = (flags: string[], stack: AsyncDisposableStack) => Promise<Program[]>;

const CLUSTERS: Record<string, Start> = {
  peers: async (flags, stack) => stack.use(await LocalCluster.start({ nodes: 3, flags })).programs,
};
const url = await openTestDatabase();
if (url !== undefined) {
  CLUSTERS["PostgreSQL"] = async (flags, stack) => {
    const options = { flags: ["--distributed", ...flags], environment: { ZS3_INDEX: url } };
    const programs = [];
    while (programs.length < 3) programs.push(stack.use(await Program.start(options)));
    return programs;
  };
}

const readStatus = async ({ url }: Program) => await (await fetch(`${url}/_zs3/status`)).json();

async function put(program: Program, Key: string) {
  using client = new AwsClient(program, { maxAttempts: 5 });
  await client.send(new PutObjectCommand({ Bucket: "photos", Key, Body: Key }));
}

for (const [name, start] of Object.entries(CLUSTERS)) {
  Deno.test(`${name}: another node takes over the replication of a killed node`, async () => {
    using _copies = letCopiesRun();
    await using stack = new AsyncDisposableStack();
    const target = stack.use(await startZs3({ buckets: ["copy"] }));
    const remote = stack.use(openRemote(target, "copy"));
    const address = target.url.replace("://", `://${target.accessKey}:${target.secretKey}@`);
    await target.inject({ fault: "ServiceUnavailable" });
    const nodes = await start(["--buckets=photos", `--replicate=photos=${address}/copy`], stack);
    // A change that precedes the target is not queued, but left to the first comparison.
    await until(async () => {
      const statuses = await Promise.all(nodes.map(readStatus));
      return statuses.every((each) => each.replication?.[0]?.state === "down");
    }, "all nodes to know the target");

    // Only the responsible node counts the waiting changes as the backlog of its job.
    let busy: Program[] = [];
    let writes = 0;
    for (const node of nodes) await put(node, `before-${writes++}`);
    await until(async () => {
      const statuses = await Promise.all(nodes.map(readStatus));
      busy = nodes.filter((_, index) =>
        statuses[index].jobs.some((job: { name: string; backlog: number }) =>
          job.name === "replication" && job.backlog > 0
        )
      );
      return busy.length === 1 && statuses.every((each) => each.replication?.[0].state === "down");
    }, "one responsible node, and all nodes to report the outage");
    await busy[0]?.stop("SIGKILL");
    const [survivor] = nodes.filter((node) => !busy.includes(node));
    assert(survivor);
    await put(survivor, "after");
    await target.reset();
    await until(
      async () => (await readStatus(survivor)).replication?.[0].state === "current",
      "the takeover",
    );
    const keys = (await Array.fromAsync(remote.list(""))).map(({ key }) => key);
    assertEquals(keys, ["after", "before-0", "before-1", "before-2"]);
  });
}
