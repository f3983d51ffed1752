/**
 * Implements `deno task cluster`, which starts a trial cluster on this machine. Each node has its
 * own port and a data directory that persists across runs. Ctrl-C stops all nodes. Credentials and
 * the cluster secret come from the usual environment variables.
 *
 *     deno task cluster [--nodes=3] [--port=9000] [--data-dir=data-cluster] [-- NODE_FLAGS]
 *
 * `deno task scale` starts a cluster with a PostgreSQL index. It starts a database in the data
 * directory unless `--index=URL` names an existing one.
 */

import { parseArgs } from "@std/cli/parse-args";
import { printLine } from "../src/cli/print.ts";
import { HEAP_FLAG } from "./build/compile.ts";
import { findPostgres, LocalPostgres, POSTGRES_MISSING } from "./local_postgres.ts";

const MAIN = new URL("../main.ts", import.meta.url).href;
const HOST = "127.0.0.1";
const NODES_MAX = 16;

interface ClusterOptions {
  readonly nodes: number;
  /**
   * The first node's port. The other nodes use the following ports, and the console uses the next
   * one.
   */
  readonly port: number;
  readonly dataDir: string;
  /** Whether the index is stored in PostgreSQL. */
  readonly isScale: boolean;
  /** The URL of an existing PostgreSQL database, if any. */
  readonly index: string | undefined;
  /** Additional flags for every node. */
  readonly flags: readonly string[];
}

/** Throws TypeError for unknown or invalid arguments. */
function parseOptions(words: readonly string[]): ClusterOptions {
  const isScale = words.includes("--scale");
  const dir = isScale ? "data-scale" : "data-cluster";
  const { nodes, port, "data-dir": dataDir, index, "--": flags, _: others } = parseArgs(
    [...words],
    {
      string: ["nodes", "port", "data-dir", ...(isScale ? ["index"] : [])],
      boolean: ["scale"],
      default: { nodes: "3", port: "9000", "data-dir": dir },
      "--": true,
      unknown: (word: string) => {
        throw new TypeError(`unknown argument ${word}: flags for the nodes come after --`);
      },
    },
  );
  if (others.length > 0) throw new TypeError(`unknown argument ${others[0]}`);
  const options = {
    nodes: Number(nodes),
    port: Number(port),
    dataDir,
    isScale,
    index: index === undefined ? undefined : String(index),
    flags,
  };
  const isValid = Number.isInteger(options.nodes) && options.nodes >= 1 &&
    options.nodes <= NODES_MAX &&
    Number.isInteger(options.port) && options.port >= 1 && options.port + options.nodes <= 65_535;
  if (isValid && dataDir !== "") return options;
  throw new TypeError(
    `--nodes must be 1 to ${NODES_MAX}, --port must leave room for one port per node and one for the console, and --data-dir must not be empty`,
  );
}

/**
 * A node that runs as a child process. Its log lines are forwarded with the node's number as a
 * prefix.
 */
class Node {
  readonly number: number;
  readonly url: string;
  /** Resolves when the node is ready for requests, and rejects if it exits first. */
  readonly ready: Promise<void>;
  /** Resolves with the exit code. */
  readonly ended: Promise<number>;
  /** The example command from the node's startup banner. */
  tryLine = "";
  /** The command that restarts this node from another terminal. */
  readonly command: string;
  readonly #process: Deno.ChildProcess;

  constructor({ nodes, port, dataDir, index, flags }: ClusterOptions, number: number) {
    const own = port + number - 1;
    this.number = number;
    this.url = `http://${HOST}:${own}`;
    // Every node names all nodes, so that an empty replacement never founds a second cluster.
    const bootstrap = Array.from({ length: nodes }, (_, other) => `${HOST}:${port + other}`);
    const words = [
      "--distributed",
      `--host=${HOST}`,
      `--port=${own}`,
      `--data-dir=${dataDir}/node-${number}`,
      "--discovery=off",
      // The default console port would collide with the second node. One console is enough, because
      // it shows the whole cluster.
      `--console-port=${number === 1 ? port + nodes : "off"}`,
      ...(nodes === 1 || index !== undefined ? [] : [`--bootstrap=${bootstrap.join()}`]),
      ...flags,
    ];
    const database = index === undefined ? "" : "ZS3_INDEX=URL ";
    this.command = `${database}deno -A ${HEAP_FLAG} main.ts ${words.join(" ")}`;
    this.#process = new Deno.Command(Deno.execPath(), {
      args: ["run", "-A", HEAP_FLAG, MAIN, ...words],
      env: index === undefined ? {} : { ZS3_INDEX: index },
      stdin: "null",
      stdout: "piped",
      stderr: "piped",
      // Only this process receives Ctrl-C and forwards it. A node that received two signals would
      // skip its graceful shutdown.
      detached: true,
    }).spawn();
    const ready = Promise.withResolvers<void>();
    this.ready = ready.promise;
    const read = Promise.all([
      eachLine(this.#process.stdout, (line) => {
        this.#take(line);
        if (line.startsWith("zs3 ready ")) ready.resolve();
      }),
      eachLine(this.#process.stderr, (line) => printLine(Deno.stderr, `${number}: ${line}`)),
    ]);
    this.ended = Promise.all([this.#process.status, read]).then(([{ code }]) => {
      ready.reject(new Error(`node ${number} exited before it was ready`));
      return code;
    });
  }

  get pid(): number {
    return this.#process.pid;
  }

  /** Sends a signal. Does nothing if the node has already exited. */
  signal(signal: Deno.Signal): void {
    try {
      this.#process.kill(signal);
    } catch (error) {
      if (!(error instanceof TypeError)) throw error;
    }
  }

  #take(line: string): void {
    const tried = /^ {2}try +(.+)$/.exec(line)?.[1];
    if (tried !== undefined) this.tryLine = tried;
  }
}

/** Runs the cluster, starting PostgreSQL first if necessary. Returns the exit code. */
async function runWithDatabase(options: ClusterOptions): Promise<number> {
  if (!options.isScale || options.index !== undefined) return await run(options);
  if (findPostgres() === undefined) {
    throw new TypeError(`${POSTGRES_MISSING}, or name a database with --index=URL`);
  }
  await Deno.mkdir(options.dataDir, { recursive: true });
  const dataDir = `${await Deno.realPath(options.dataDir)}/postgres`;
  await using postgres = await LocalPostgres.start({ dataDir, isDurable: true });
  printLine(Deno.stdout, `PostgreSQL is ready: psql ${postgres.url()}`);
  return await run({ ...options, index: postgres.url() });
}

/** Runs the nodes until all have exited. Returns 0 if they all exited cleanly, and 1 otherwise. */
async function run(options: ClusterOptions): Promise<number> {
  const nodes = Array.from({ length: options.nodes }, (_, index) => new Node(options, index + 1));
  using _signals = forwardSignals(nodes);
  for (const node of nodes) {
    node.ended.then((code) => {
      const end = `node ${node.number} exited with status ${code}`;
      printLine(Deno.stdout, code === 0 ? end : `${end}. To restart it: ${node.command}`);
    });
  }
  try {
    await Promise.all(nodes.map((node) => node.ready));
    for (const line of usage(nodes, options)) printLine(Deno.stdout, line);
  } catch (error) {
    printLine(Deno.stderr, error instanceof Error ? error.message : String(error));
    for (const node of nodes) node.signal("SIGTERM");
    await Promise.all(nodes.map((node) => node.ended));
    return 1;
  }
  const codes = await Promise.all(nodes.map((node) => node.ended));
  return codes.every((code) => code === 0) ? 0 : 1;
}

/**
 * Forwards SIGINT and SIGTERM to the nodes until disposed. A second signal makes the nodes exit
 * immediately.
 */
function forwardSignals(nodes: readonly Node[]): Disposable {
  const signals = ["SIGINT", "SIGTERM"] as const;
  const listener = () => {
    for (const node of nodes) node.signal("SIGTERM");
  };
  for (const signal of signals) Deno.addSignalListener(signal, listener);
  return {
    [Symbol.dispose]: () => {
      for (const signal of signals) Deno.removeSignalListener(signal, listener);
    },
  };
}

function usage(nodes: readonly Node[], { port, dataDir }: ClusterOptions): string[] {
  const last = nodes.at(-1);
  return [
    `${nodes.length} nodes are ready: ${nodes.map((node) => node.url).join(" ")}`,
    `  each with its data in ${dataDir}/node-N`,
    ...nodes.slice(0, 2).map((node) => `  try       ${node.tryLine}`),
    `  status    deno -A main.ts status --port=${port}`,
    ...(last === undefined ? [] : [`  fail      kill -9 ${last.pid} kills node ${last.number}`]),
    `  console   http://${HOST}:${port + nodes.length}`,
    "  stop      Ctrl-C stops all nodes",
  ];
}

async function eachLine(
  stream: ReadableStream<Uint8Array<ArrayBuffer>>,
  take: (line: string) => void,
): Promise<void> {
  let rest = "";
  for await (const text of stream.pipeThrough(new TextDecoderStream())) {
    const lines = (rest + text).split("\n");
    rest = lines.pop() ?? "";
    for (const line of lines) take(line);
  }
  if (rest !== "") take(rest);
}

async function main(words: readonly string[]): Promise<number> {
  try {
    return await runWithDatabase(parseOptions(words));
  } catch (error) {
    if (!(error instanceof TypeError)) throw error;
    printLine(Deno.stderr, error.message);
    return 2;
  }
}

if (import.meta.main) Deno.exit(await main(Deno.args));
