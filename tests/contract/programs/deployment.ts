/** Starts the servers for a set of random programs, with a bucket for each program. */

import { parseConfig } from "../../../src/server/config/config.ts";
import { startServer } from "../../../src/server/start_server.ts";
import { emptyDatabase } from "../../support/cluster/postgres.ts";
import { mayMount, Mount } from "../../support/disks/mount.ts";
import { Program } from "../../support/programs/program.ts";
import { TempDir } from "../../support/temp_dir.ts";
import { until } from "../../support/until.ts";
import { ADMIN, type Connection, send, USER } from "./client.ts";
import type { Engine, Features } from "./features.ts";
import { letCopiesRun } from "../../support/copies/held_copies.ts";

export interface Topology {
  readonly engine: Engine;
  /** The number of threads of each node. */
  readonly threads: readonly number[];
  /** An environment from `largeMachine`, whose default threads replace `threads`. */
  readonly defaultsOf?: Readonly<Record<string, string>> | undefined;
  /** The URL of the database, for the engine "postgres". It is emptied first. */
  readonly database?: string | undefined;
  /** The `main.ts` of an earlier release to run instead. */
  readonly main?: string | undefined;
}

export interface Deployment extends AsyncDisposable {
  /** The connections, which together reach each thread of each node. */
  readonly connections: readonly Connection[];
  /** The server that receives the copies of buckets. */
  readonly remote: Connection | undefined;
  /** The S3 event records that the webhook has received, by bucket. */
  readonly events: ReadonlyMap<string, readonly EventRecord[]>;
  /** Returns the directory with the files of a served folder, or of a bucket in the mirror. */
  directoryOf(place: "folder" | "disk" | "mirror", bucket: string): string;
  /** Returns the end of each node's log. */
  logs(): string;
}

export interface EventRecord {
  readonly eventName: string;
  readonly s3: {
    bucket: { name: string };
    object: { key: string; eTag?: string; versionId?: string };
  };
}

/** Without the right to mount, the extra disk is only another directory. */
const MAY_MOUNT = await mayMount();
const LOG_CHARS_SHOWN = 3_000;
/** The length of the request id prefix that identifies a thread. */
const THREAD_ID_CHARS = 8;
const NO_POOL = { poolMaxIdlePerHost: 0 };
const CREDENTIALS = { ZS3_ACCESS_KEY: ADMIN.accessKey, ZS3_SECRET_KEY: ADMIN.secretKey };
const ENVIRONMENT = {
  ...CREDENTIALS,
  ZS3_ACL: `user:${USER.accessKey}:${USER.secretKey}`,
  ZS3_ENCRYPTION_KEYS: `key:${new Uint8Array(32).toBase64()}`,
  ZS3_LOG_LEVEL: "error",
  // With such short days, the lifecycle rules run every second.
  ZS3_LIFECYCLE_DAY: "10s",
};

export async function startDeployment(
  { engine, threads, defaultsOf, database, main }: Topology,
  programs: readonly Features[],
): Promise<Deployment> {
  await using stack = new AsyncDisposableStack();
  stack.use(letCopiesRun()); // The copies must race with the requests.
  const temp = stack.use(await TempDir.make()).path;
  await Deno.mkdir(`${temp}/disk`);
  if (MAY_MOUNT) stack.use(await Mount.at(`${temp}/disk`, ["-t", "tmpfs", "zs3-test"]));
  const directoryOf = (place: string, bucket: string) => `${temp}/${place}/${bucket}`;
  const events = new Map<string, EventRecord[]>();
  const webhook = stack.use(startWebhook(events));
  const copied = programs.filter(({ copy }) => copy === "bucket").map(({ bucket }) => bucket);
  const remote = copied.length === 0 ? undefined : stack.use(await startRemote(temp, copied));
  await Deno.mkdir(`${temp}/mirror`);
  const buckets = programs.map(({ bucket, place }) => {
    if (place === "data") return bucket;
    Deno.mkdirSync(directoryOf(place, bucket), { recursive: true });
    return `${bucket}:dir=${directoryOf(place, bucket)}`;
  });
  const remoteUrl = remote?.url.replace("//", `//${ADMIN.accessKey}:${ADMIN.secretKey}@`);
  const targets = programs.filter(({ copy }) => copy !== "off").map(({ bucket, copy }) =>
    copy === "mirror" ? `${bucket}=${temp}/mirror` : `${bucket}=${remoteUrl}/${bucket};deletions`
  );
  const environment = {
    ...ENVIRONMENT,
    ...defaultsOf,
    ZS3_BUCKETS: buckets.join(),
    ZS3_REPLICATE: targets.join(),
    ZS3_WEBHOOKS: `hook=http://127.0.0.1:${webhook.addr.port}/`,
    ...engine !== "standalone" && { ZS3_CLUSTER_SECRET: crypto.randomUUID() },
    ...engine === "postgres" && { ZS3_INDEX: database },
  };
  if (engine === "postgres") await emptyDatabase(database);
  const nodes: Program[] = [];
  const connections: Connection[] = [];
  for (const [index, count] of threads.entries()) {
    const flags = defaultsOf === undefined ? [`--threads=${count}`] : [];
    if (engine !== "standalone") flags.push("--distributed", "--discovery=off");
    if (engine === "peers" && index > 0) flags.push(`--bootstrap=${new URL(nodes[0].url).host}`);
    if (index === 1) {
      const blockDirs = [directoryOf("folder", "blocks"), directoryOf("disk", "blocks")];
      for (const path of blockDirs) await Deno.mkdir(path, { recursive: true });
      flags.push(`--block-dirs=${blockDirs}`);
    }
    const dataDir = `${temp}/node-${index}`;
    nodes.push(stack.use(await Program.start({ main, flags, environment, dataDir })));
  }
  for (const [index, { url }] of nodes.entries()) {
    if (threads[index] === 1) connections.push({ url });
    else if (engine !== "peers") connections.push(...await connect(url, threads[index], stack));
    // A peer's responses do not identify the worker, so each request gets a new connection.
    else connections.push({ url, client: stack.use(Deno.createHttpClient(NO_POOL)) });
  }
  const started = stack.move();
  return {
    connections,
    remote: remote && { url: remote.url },
    events,
    directoryOf,
    logs: () => nodes.map(({ stderr }) => stderr.slice(-LOG_CHARS_SHOWN)).join("\n"),
    [Symbol.asyncDispose]: () => started.disposeAsync(),
  };
}

/** Starts the server for the copies in this process, which is cheaper than another program. */
function startRemote(temp: string, buckets: readonly string[]) {
  const flags = [
    "--host=127.0.0.1",
    "--port=0",
    "--console-port=off",
    "--threads=1",
    "--durability=relaxed",
    "--log-level=error",
  ];
  return startServer(
    parseConfig([...flags, `--data-dir=${temp}/remote`, `--buckets=${buckets}`], CREDENTIALS),
  );
}

function startWebhook(events: Map<string, EventRecord[]>): Deno.HttpServer<Deno.NetAddr> {
  return Deno.serve({ hostname: "127.0.0.1", port: 0, onListen() {} }, async (request) => {
    // A server that is killed leaves a body incomplete.
    const { Records = [] } = await request.json().catch(() => ({}));
    for (const record of Records as EventRecord[]) {
      const { name } = record.s3.bucket;
      events.set(name, events.get(name) ?? []).get(name)?.push(record);
    }
    return new Response();
  });
}

/** Opens connections until one leads to each thread. The kernel chooses the thread. */
async function connect(url: string, threads: number, stack: AsyncDisposableStack) {
  const found = new Map<string, Connection>();
  await until(async () => {
    const connection = { url, client: stack.use(Deno.createHttpClient({})) };
    const { headers } = await send(connection, "no-such-bucket", { method: "GET", key: "key" });
    found.set(headers.get("x-amz-request-id")?.slice(0, THREAD_ID_CHARS) ?? "", connection);
    return found.size === threads;
  }, () => `${threads} threads, of which ${found.size} answer`);
  return [...found.values()];
}
