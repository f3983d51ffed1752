/**
 * A bucket with a webhook, a lifecycle rule and an off-site copy, for tests of operators' actions.
 */

import { assert, assertEquals } from "@std/assert";
import { eachLimited } from "../../../src/base/async/concurrency.ts";
import { Program, runProgram } from "../programs/program.ts";
import { openRemote, startZs3 } from "../copies/remote_targets.ts";
import { TempDir } from "../temp_dir.ts";
import { until } from "../until.ts";
import { ADMIN, clientOf } from "../copies/whole_server.ts";

const NOTIFICATION = "<NotificationConfiguration><QueueConfiguration>" +
  "<Event>s3:ObjectCreated:*</Event><Queue>arn:minio:sqs::hook:webhook</Queue>" +
  "</QueueConfiguration></NotificationConfiguration>";
const LIFECYCLE = "<LifecycleConfiguration><Rule><Status>Enabled</Status>" +
  "<Filter><Prefix>temporary/</Prefix></Filter><Expiration><Days>1</Days></Expiration>" +
  "</Rule></LifecycleConfiguration>";

/** Returns content that is too large to be stored inline. */
export const bodyOf = (key: string) => key.padEnd(5000);
export const hostOf = ({ url }: Program) => new URL(url).host;

export async function openSite() {
  await using opened = new AsyncDisposableStack();
  const dir = opened.use(await TempDir.make()).path;
  const target = opened.use(await startZs3({ buckets: ["copy"] }));
  const copy = opened.use(openRemote(target, "copy"));
  const webhook = { isUp: true, keys: new Set<string>() };
  const receiver = opened.use(
    Deno.serve({ hostname: "127.0.0.1", port: 0, onListen() {} }, async (request) => {
      const { Key = "" } = await request.json().catch(() => ({}));
      if (webhook.isUp) webhook.keys.add(Key.replace("bkt/", ""));
      return new Response(null, { status: webhook.isUp ? 200 : 503 });
    }),
  );
  const environment = {
    ZS3_ACCESS_KEY: ADMIN.accessKeyId,
    ZS3_SECRET_KEY: ADMIN.secretAccessKey,
    ZS3_WEBHOOKS: `hook=http://127.0.0.1:${receiver.addr.port}/`,
  };
  const kept = opened.move();
  return {
    dir,
    target,
    webhook,
    environment,
    start: async (name: string, ...flags: string[]) =>
      kept.use(await Program.start({ dataDir: `${dir}/${name}`, flags, environment })),
    async configure({ url }: Program): Promise<void> {
      const { must, replication } = clientOf(url);
      await must("PUT", "/bkt");
      await must("PUT", "/bkt?notification", NOTIFICATION);
      await must("PUT", "/bkt?lifecycle", LIFECYCLE);
      const to = `--to=${target.url}/copy`;
      const added = await replication(target, "add", "--all", to, "--deletions");
      assertEquals(added.code, 0, JSON.stringify(added));
    },
    async command({ url }: Program, ...words: string[]) {
      const outcome = await runProgram([...words, `--port=${new URL(url).port}`], environment);
      assertEquals(outcome.code, 0, JSON.stringify(outcome));
      return outcome;
    },
    listCopied: async () =>
      (await Array.fromAsync(copy.list("bkt/"))).map(({ key }) => key.slice(4)),
    [Symbol.asyncDispose]: () => kept.disposeAsync(),
  };
}

/** Repeats a request until it is acknowledged, as a client does while the cluster changes. */
export async function insist(node: Program, method: string, key: string, body?: BodyInit) {
  const path = `/bkt/${key.split("/").map(encodeURIComponent).join("/")}`;
  let reply;
  await until(
    async () => (reply = await clientOf(node.url).send(method, path, body)).status !== 503,
    () => `${method} ${key}: ${reply.text}`,
  );
  assert(reply.status < 300 || method === "GET", `${method} ${key}: ${reply.text}`);
  return reply;
}

/** Returns the kinds of the problems, apart from the small size of a test cluster. */
export async function listProblems({ url }: Program): Promise<string[]> {
  const { status, text } = await clientOf(url).send("GET", "/_zs3/status");
  if (status !== 200) return ["no status"];
  return JSON.parse(text).problemDetails.map(({ kind }) => kind).filter((kind) =>
    kind !== "too-few-nodes"
  );
}

/** Waits until the cluster has this many nodes, and every block has all of its copies. */
export async function untilRepaired({ url }: Program, nodes: number): Promise<void> {
  let status;
  await until(async () => {
    status = await clientOf(url).status();
    return status.nodes.filter(({ state }) => state === "settled").length === nodes &&
      status.underReplicatedBlocks === 0 && status.nodes.every((node) =>
        !node.underReplicatedBlocks
      );
  }, () => `${nodes} repaired nodes: ${JSON.stringify(status)}`);
}

/** Writes objects in the background, and deletes every third one again. */
export function startWriter(pick: (turn: number) => Program) {
  const kept: string[] = [];
  const deleted: string[] = [];
  let isStopped = false;
  const running = (async () => {
    for (let turn = 0; !isStopped; turn++) {
      const key = `written/${turn}`;
      await insist(pick(turn), "PUT", key, bodyOf(key));
      if (turn % 3 === 2) await insist(pick(turn + 1), "DELETE", key);
      (turn % 3 === 2 ? deleted : kept).push(key);
      await new Promise((resolve) => setTimeout(resolve, 100));
    }
  })();
  running.catch(() => {}); // `stop` reports the failure.
  const stop = () => (isStopped = true, running);
  return {
    kept,
    stop,
    async verify(node: Program): Promise<void> {
      await assertReadable(node, kept);
      for (const key of deleted) assertEquals((await insist(node, "GET", key)).status, 404, key);
    },
    [Symbol.asyncDispose]: stop,
  };
}

export function assertReadable(node: Program, keys: readonly string[]): Promise<void> {
  return eachLimited(keys, 8, async (key) => {
    assertEquals((await insist(node, "GET", key)).text, bodyOf(key), key);
  });
}
