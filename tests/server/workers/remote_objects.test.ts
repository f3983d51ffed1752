import { assertEquals } from "@std/assert";
import { RemoteObjects } from "../../../src/server/workers/remote_objects.ts";

Deno.test("functions, iterables and disposals reach the other thread within plain data", async () => {
  const { port1, port2 } = new MessageChannel();
  const disposed = Promise.withResolvers<void>();
  const data = { list: [{ size: 1, tags: JSON.parse('{"__proto__":"a"}') }], none: null };
  new RemoteObjects(port2, () => ({
    data,
    nested: [{ double: (n: number) => 2 * n }],
    names: { [Symbol.asyncIterator]: () => ReadableStream.from(["a", "b"]).values() },
    file: { [Symbol.dispose]: disposed.resolve },
    view: { bytes: new Uint8Array([1, 2, 3]).subarray(1) },
  }));
  const objects = new RemoteObjects(port1, () => {});
  using ports = new DisposableStack();
  for (const port of [port1, port2]) ports.adopt(port, () => port.close()).start();
  const received = await objects.callRoot();
  assertEquals(JSON.stringify(received.data), JSON.stringify(data));
  assertEquals(await received.nested[0].double(2), 4);
  assertEquals(await Array.fromAsync(received.names), ["a", "b"]);
  assertEquals(new Uint8Array(received.view.bytes.buffer), new Uint8Array([2, 3]));
  received.file[Symbol.dispose]();
  await disposed.promise;
  await received.nested[0].double(0); // The answer to the disposal precedes this one.
});

Deno.test("a small body crosses in one call, and an abandoned long one is closed", async () => {
  const { port1, port2 } = new MessageChannel();
  let isOpen = false;
  async function* chunks(count: number, size: number) {
    const buffer = new Uint8Array(size);
    try {
      isOpen = true;
      for (let n = 0; n < count; n++) yield buffer.fill(n);
    } finally {
      isOpen = false;
    }
  }
  new RemoteObjects(port2, chunks);
  const objects = new RemoteObjects(port1, () => {});
  using ports = new DisposableStack();
  for (const port of [port1, port2]) ports.adopt(port, () => port.close()).start();
  const small = await objects.callRoot(3, 10);
  let messages = 0;
  port2.addEventListener("message", () => messages++);
  assertEquals(await Array.fromAsync(small, (chunk) => chunk[0]), [0, 1, 2]);
  assertEquals(messages, 1);
  const long = await Array.fromAsync(await objects.callRoot(5, 40_000), (chunk) => chunk[0]);
  assertEquals(long, [0, 1, 2, 3, 4]);
  for await (const _ of await objects.callRoot(5, 100_000)) break;
  assertEquals(isOpen, false);
});
