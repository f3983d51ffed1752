import { assertEquals, assertMatch } from "@std/assert";
import { LineWriter, LOG_BACKLOG_BYTES_MAX } from "../../src/server/log/line_writer.ts";

/** A sink that accepts only a few bytes per write, like a full pipe. */
class SlowSink {
  text = "";
  writes = 0;
  write(bytes: Uint8Array): Promise<number> {
    const taken = bytes.subarray(0, Math.ceil(bytes.length / 2));
    this.text += new TextDecoder().decode(taken);
    this.writes++;
    return Promise.resolve(taken.length);
  }
}

Deno.test("lines arrive complete and in order despite partial writes", async () => {
  const sink = new SlowSink();
  {
    await using writer = new LineWriter(sink);
    for (let i = 0; i < 100; i++) writer.line(`line ${i}`);
  }
  assertEquals(sink.text, Array.from({ length: 100 }, (_, i) => `line ${i}\n`).join(""));
});

Deno.test("lines from one event loop turn are written together", async () => {
  const sizes: number[] = [];
  const sink = {
    write: (bytes: Uint8Array) => Promise.resolve(sizes[sizes.push(bytes.length) - 1] ?? 0),
  };
  {
    await using writer = new LineWriter(sink);
    writer.line("a");
    writer.line("b");
  }
  assertEquals(sizes, [4]);
});

Deno.test("the backlog is bounded, and the number of dropped lines is reported", async () => {
  const sink = new SlowSink();
  {
    await using writer = new LineWriter(sink);
    const line = "x".repeat(1024);
    for (let i = 0; i < 2 * LOG_BACKLOG_BYTES_MAX / line.length; i++) writer.line(line);
  }
  assertEquals(sink.text.length < LOG_BACKLOG_BYTES_MAX * 1.1, true);
  assertMatch(sink.text, /\n\(1024 log lines dropped\)\n$/);
});

Deno.test("a failing sink does not crash the program", async () => {
  const writer = new LineWriter({ write: () => Promise.reject(new Error("closed")) });
  writer.line("a");
  await writer[Symbol.asyncDispose]();
  writer.line("b");
  await writer[Symbol.asyncDispose]();
});
