import { assertEquals, assertRejects } from "@std/assert";
import {
  type Handler,
  HttpPort,
  LEAVE_PORT_MS,
  OLD_SERVER_MS_MAX,
  OLD_SERVER_MS_MIN,
} from "../../../src/base/http/http_port.ts";
import { settle, StepTimers } from "../../support/step_timers.ts";
import { RESTART_BACKOFF_MS_MAX } from "../../../src/base/async/backoff.ts";
import { catchStrayErrors } from "../../../src/server/log/stray_errors.ts";

const INFO: Deno.ServeHandlerInfo<Deno.NetAddr> = {
  remoteAddr: { transport: "tcp", hostname: "127.0.0.1", port: 1 },
  completed: Promise.resolve(),
};

/** Imitates the behavior of `Deno.serve` that `HttpPort` depends on. */
class FakeServer {
  readonly addr: Deno.NetAddr;
  readonly #end = Promise.withResolvers<void>();
  readonly finished = this.#end.promise;
  readonly signal: AbortSignal;
  readonly handler: Handler;
  hasLeft = false;

  constructor(port: number, signal: AbortSignal, handler: Handler) {
    this.addr = { transport: "tcp", hostname: "127.0.0.1", port: port === 0 ? 12_345 : port };
    this.signal = signal;
    this.handler = handler;
  }

  shutdown(): Promise<void> {
    this.hasLeft = true;
    this.#end.resolve();
    return this.finished;
  }

  async fail(): Promise<void> {
    this.hasLeft = true;
    this.#end.reject(new Error("Too many open files"));
    await settle();
  }

  async answer(): Promise<Response> {
    return await this.handler(new Request("http://localhost/", { method: "PUT" }), INFO);
  }
}

function world({ isShared = true, handler = () => Promise.resolve(new Response()) }: {
  readonly isShared?: boolean;
  readonly handler?: Handler;
} = {}) {
  const servers: FakeServer[] = [];
  const faults: unknown[] = [];
  const timers = new StepTimers();
  /** The error to throw when a server is started, if any. */
  const world = { obstacle: undefined as Error | undefined };
  const port = new HttpPort({
    serve: (port, signal, handler) => {
      const isTaken = !isShared && servers.some(({ hasLeft }) => !hasLeft);
      if (isTaken) throw new Deno.errors.AddrInUse();
      if (world.obstacle !== undefined) throw world.obstacle;
      const server = new FakeServer(port, signal, handler);
      servers.push(server);
      return server;
    },
    port: 0,
    handler,
    isShared,
    onFault: (error) => faults.push(error),
    timers,
  });
  return Object.assign(world, { port, servers, faults, timers });
}

function at<T>(items: readonly T[], index: number): T {
  const item = items[index];
  if (item === undefined) throw new Error(`there is no item ${index} of ${items.length}`);
  return item;
}

Deno.test("a new server starts on the port before the old one stops", async () => {
  const { port, servers, timers } = world();
  const replaced = port.replace();
  assertEquals(servers.map(({ addr, hasLeft }) => [addr.port, hasLeft]), [
    [12_345, false],
    [12_345, false],
  ]);
  assertEquals((await at(servers, 0).answer()).headers.get("connection"), "close");
  assertEquals((await at(servers, 1).answer()).headers.get("connection"), null);
  await timers.pass(OLD_SERVER_MS_MIN);
  await replaced;
  assertEquals(servers.map(({ hasLeft }) => hasLeft), [true, false]);
  await port.shutdown();
  assertEquals(servers.map(({ hasLeft }) => hasLeft), [true, true]);
});

Deno.test("a port that cannot be shared is closed before its replacement opens", async () => {
  const { port, servers, timers } = world({ isShared: false });
  const replaced = port.replace();
  assertEquals(servers.length, 1);
  await timers.pass(OLD_SERVER_MS_MIN);
  await replaced;
  assertEquals(servers.map(({ hasLeft }) => hasLeft), [true, false]);
});

Deno.test("a replaced server keeps running while a request is in flight", async () => {
  const reply = Promise.withResolvers<Response>();
  const { port, servers, timers } = world({ handler: () => reply.promise });
  const old = at(servers, 0);
  const answer = old.answer();
  const replaced = port.replace();
  await timers.pass(OLD_SERVER_MS_MIN);
  await timers.pass(OLD_SERVER_MS_MAX - 1);
  assertEquals(old.hasLeft, false);
  reply.resolve(new Response());
  await answer;
  await replaced;
  assertEquals(old.hasLeft, true);
});

Deno.test("a replaced server eventually stops, even with requests in flight", async () => {
  const { port, servers, timers } = world({ handler: () => new Promise(() => {}) });
  void at(servers, 0).answer();
  const replaced = port.replace();
  await timers.pass(OLD_SERVER_MS_MIN);
  await timers.pass(OLD_SERVER_MS_MAX);
  await replaced;
  assertEquals(at(servers, 0).hasLeft, true);
});

Deno.test("when a server stops unexpectedly, its connections close and a new server starts", async () => {
  const world_ = world();
  const { port, servers, faults, timers } = world_;
  world_.obstacle = new Error("Too many open files");
  await at(servers, 0).fail();
  assertEquals([at(servers, 0).signal.aborted, faults.length, servers.length], [true, 1, 1]);
  await timers.pass(RESTART_BACKOFF_MS_MAX);
  world_.obstacle = undefined;
  await timers.pass(RESTART_BACKOFF_MS_MAX);
  assertEquals(servers.map(({ addr, hasLeft }) => [addr.port, hasLeft]), [
    [12_345, true],
    [12_345, false],
  ]);
  await port.shutdown();
});

Deno.test("a port that is shut down starts no server", async () => {
  const world_ = world();
  const { port, servers, timers } = world_;
  world_.obstacle = new Error("Too many open files");
  await at(servers, 0).fail();
  await port.shutdown();
  world_.obstacle = undefined;
  await timers.pass(RESTART_BACKOFF_MS_MAX);
  assertEquals(servers.length, 1);
});

Deno.test("Deno.serve: a request's body survives a replacement, and the fakes' assumptions hold", async () => {
  const timers = new StepTimers();
  const begun = Promise.withResolvers<void>();
  const received = Promise.withResolvers<string>();
  const port = new HttpPort({
    serve: (port, signal, handler) => {
      const options = { hostname: "127.0.0.1", port, signal, onListen: () => {} };
      return Deno.serve(options, handler);
    },
    port: 0,
    handler: async (request) => {
      begun.resolve();
      const text = await request.text();
      received.resolve(text);
      return new Response(text);
    },
    isShared: false,
    onFault: (error) => received.reject(error),
    timers,
  });
  const url = `http://127.0.0.1:${port.addr.port}/`;
  const body = new TransformStream<Uint8Array, Uint8Array>();
  const writer = body.writable.getWriter();
  const reply = fetch(url, { method: "PUT", body: body.readable });
  await writer.write(new TextEncoder().encode("one "));
  await begun.promise;
  const replaced = port.replace();
  await timers.pass(OLD_SERVER_MS_MIN);
  await writer.write(new TextEncoder().encode("piece"));
  await writer.close();
  assertEquals(await (await reply).text(), "one piece");
  assertEquals(await received.promise, "one piece");
  const passing = setInterval(() => void timers.pass(LEAVE_PORT_MS), 1);
  await replaced;
  assertEquals(await (await fetch(url, { method: "PUT", body: "new" })).text(), "new");
  await port.shutdown();
  clearInterval(passing);
  await assertRejects(() => fetch(url));
});

Deno.test("a new server starts on the port after connections are force-closed", async () => {
  const { port, servers } = world();
  port.cutConnections();
  await settle();
  assertEquals(servers.map(({ addr, signal }) => [addr.port, signal.aborted]), [
    [12_345, true],
    [12_345, false],
  ]);
  await port.shutdown();
});

Deno.test("Deno.serve: force-closing connections during and after a shutdown raises no error", async () => {
  const faults: unknown[] = [];
  using _ = catchStrayErrors({ fault: (_id, error) => faults.push(error) });
  const port = new HttpPort({
    serve: (port, signal, handler) =>
      Deno.serve({ hostname: "127.0.0.1", port, signal, onListen: () => {} }, handler),
    port: 0,
    handler: () => Promise.resolve(new Response()),
    isShared: false,
    onFault: (error) => faults.push(error),
    timers: new StepTimers(),
  });
  await Promise.all([port.shutdown(), port.cutConnections()]);
  await port.cutConnections();
  assertEquals(faults, []);
  await assertRejects(() => fetch(`http://127.0.0.1:${port.addr.port}/`));
});
