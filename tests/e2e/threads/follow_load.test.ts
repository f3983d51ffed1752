// Tags: soak

/** Tests the default threads of an eight-core machine, with clients that never retry. */

import { assert, assertEquals } from "@std/assert";
import { BUSY_MS_MIN } from "../../../src/server/workers/follow_load.ts";
import { administrator, endpointOf } from "../../support/clients/actions.ts";
import { RawClient } from "../../support/clients/raw_client.ts";
import { IS_EXHAUSTIVE } from "../../support/exhaustive.ts";
import {
  CAN_FAKE_CORES,
  countWorkers,
  largeMachine,
} from "../../support/programs/large_machine.ts";
import { Program } from "../../support/programs/program.ts";
import { TempDir } from "../../support/temp_dir.ts";
import { until } from "../../support/until.ts";

const KEYS = { accessKeyId: "minioadmin", secretKey: "minioadmin" };
const CLIENTS = 16;
/** The length of the request id prefix that identifies a thread. */
const THREAD_ID_CHARS = 8;
/** The pause between two rounds of requests, which bounds the test's CPU time. */
const PAUSE_MS = IS_EXHAUSTIVE ? 0 : 40;

/** Writes and reads one key. It reconnects only after a response with `Connection: close`. */
class Client implements Disposable {
  /** The thread that sent the latest response. */
  thread = "";
  #connection: RawClient | undefined;
  #round = 0;
  #targets: Record<string, string> = {};

  constructor(readonly program: Program, readonly path: string) {}

  async writeAndRead(): Promise<void> {
    const body = `${this.path} ${this.#round++} ${"x".repeat(2000)};`;
    await this.#send("PUT", body);
    assertEquals(await this.#send("GET", ""), body);
  }

  async #send(method: string, body: string): Promise<string> {
    const user = administrator(endpointOf(this.program), KEYS);
    const target = this.#targets[method] ??= await user.presign(this.path, method);
    const connection = this.#connection ??= await RawClient.open(this.program);
    const { host } = new URL(this.program.url);
    await connection.send(
      `${method} ${target} HTTP/1.1\r\nhost: ${host}\r\ncontent-length: ${body.length}\r\n\r\n${body}`,
    );
    const head = await connection.readTo("\r\n\r\n");
    assert(head.startsWith("HTTP/1.1 200 "), head);
    this.thread = /^x-amz-request-id: (\S+)/im.exec(head)[1].slice(0, THREAD_ID_CHARS);
    const content = method === "GET" ? await connection.readTo(";") : "";
    if (/^connection: close/im.test(head)) this[Symbol.dispose]();
    return content;
  }

  [Symbol.dispose](): void {
    this.#connection?.[Symbol.dispose]();
    this.#connection = undefined;
  }
}

/** Lets the clients work concurrently until the condition holds. */
async function runUntil(clients: Client[], condition: () => boolean, what: string): Promise<void> {
  let isRunning = true;
  const work = async (group: Client[]) => {
    while (isRunning) {
      await Promise.all(group.map((client) => client.writeAndRead()));
      if (PAUSE_MS > 0) await new Promise((resolve) => setTimeout(resolve, PAUSE_MS));
    }
  };
  const groups = PAUSE_MS > 0 ? [clients] : clients.map((client) => [client]);
  const working = Promise.all(groups.map(work));
  await Promise.race([working, until(() => !isRunning || condition(), what)])
    .finally(() => isRunning = false);
  await working;
}

/** Lets the clients work for longer than it takes to add a worker. */
function runForAWhile(clients: Client[]): Promise<void> {
  const endMs = performance.now() + 2 * BUSY_MS_MIN;
  return runUntil(clients, () => performance.now() > endMs, "the time to pass");
}

function openClients(program: Program, bucket: string, stack: DisposableStack): Client[] {
  return Array.from(
    { length: CLIENTS },
    (_, n) => stack.use(new Client(program, `/${bucket}/${n}`)),
  );
}

for (const isTls of IS_EXHAUSTIVE ? [false, true] : [false]) {
  Deno.test({
    name: `concurrent clients get workers without an error, over ${isTls ? "HTTPS" : "HTTP"}`,
    ignore: !CAN_FAKE_CORES,
  }, async () => {
    await using temp = await TempDir.make();
    const environment = await largeMachine(temp.path);
    // The smaller budget allows three threads.
    const threads = IS_EXHAUSTIVE ? 8 : 3;
    const flags = [
      "--buckets=bkt,limited:size=1G",
      "--log-level=error",
      ...IS_EXHAUSTIVE ? [] : ["--max-body-memory=48M"],
    ];
    await using program = await Program.start({ flags, environment, isTls });
    using stack = new DisposableStack();
    const clients = openClients(program, "bkt", stack);

    await runForAWhile([clients[0]]);
    assertEquals(countWorkers(program), 0, "one client needs no worker");
    const mainThread = clients[0].thread;
    await runForAWhile(openClients(program, "limited", stack));
    assertEquals(countWorkers(program), 0, "a worker would forward these requests");

    // All clients connect before the first worker listens, so they reach it only if they are moved.
    const reached = new Set<string>();
    await runUntil(clients, () => {
      for (const { thread } of clients) if (thread !== "") reached.add(thread);
      return reached.size === threads && clients.some(({ thread }) => thread !== mainThread);
    }, `responses from ${threads} threads`);
    await runForAWhile(clients);
    assertEquals(countWorkers(program), threads - 1);

    const lone = clients.find(({ thread }) => thread !== mainThread) ?? clients[0];
    await runUntil([lone], () => lone.thread === mainThread, "a return to the main thread");
    stack.dispose();
    const { code, stderr } = await program.stop();
    assertEquals([code, / fault: /.test(stderr)], [0, false], stderr);
  });
}
