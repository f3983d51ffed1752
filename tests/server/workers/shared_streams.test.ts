import { assertEquals, assertRejects } from "@std/assert";
import {
  type ByteStream,
  openShared,
  SharedStreams,
  type StreamMethods,
} from "../../../src/server/workers/shared_streams.ts";
import { BODY_READ_BUFFER_BYTES } from "../../../src/base/memory.ts";

function shareEndless() {
  const streams = new SharedStreams();
  const cancelled = Promise.withResolvers<void>();
  const source: ByteStream = new ReadableStream({
    pull: (controller) => controller.enqueue(new Uint8Array(10)),
    cancel: () => cancelled.resolve(),
  });
  const id = streams.share(source);
  const call = async (name: keyof StreamMethods, id: number) =>
    (await streams.methods[name](id))?.value;
  const opened = openShared({ call } as Parameters<typeof openShared>[0], id);
  return { streams, id, cancelled: cancelled.promise, reader: opened.getReader() };
}

Deno.test("a stream fails once its request has ended, so a truncated body does not look complete", async () => {
  const { streams, id, cancelled, reader } = shareEndless();
  assertEquals((await reader.read()).value?.length, 10);
  streams.forget(id);
  await cancelled;
  await assertRejects(() => reader.read(), Error, "the request has ended");
});

Deno.test("a partly read stream is cancelled, so that its file is closed", async () => {
  const unread = shareEndless();
  unread.streams.forget(unread.id);
  await unread.cancelled;
  const left = shareEndless();
  await left.reader.read();
  await left.reader.cancel();
  await left.cancelled;
  left.streams.forget(left.id);
});

Deno.test("a pending read fails when its request ends", async () => {
  const streams = new SharedStreams();
  const id = streams.share(new ReadableStream());
  const read = streams.methods.readStream(id);
  streams.forget(id);
  await assertRejects(() => read, Error, "the request has ended");
});

Deno.test("a forwarded body is read in the same size as any other body on its connection", async () => {
  for (const chunkBytes of [10, BODY_READ_BUFFER_BYTES]) {
    const asked: number[] = [];
    const streams = new SharedStreams();
    const id = streams.share(
      new ReadableStream({
        type: "bytes",
        autoAllocateChunkSize: 64 * 1024, // as in Deno 2.9.6
        pull({ byobRequest }) {
          const size = byobRequest?.view?.byteLength ?? 0;
          asked.push(size);
          byobRequest?.respond(Math.min(size, chunkBytes));
        },
      }),
    );
    const { value, buffers } = await streams.methods.readStream(id);
    assertEquals(asked, [BODY_READ_BUFFER_BYTES]);
    assertEquals([value?.length, buffers[0]?.byteLength], [chunkBytes, chunkBytes]);
    streams.forget(id);
  }
});
