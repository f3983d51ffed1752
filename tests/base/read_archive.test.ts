/** Tests the reader of tar archives where the order of its streams' events matters. */

import { assertRejects } from "@std/assert";
import { packTar } from "modern-tar";
import { gzipSync } from "node:zlib";
import { readArchive, skipEntry } from "../../src/base/archive/read_archive.ts";
import { S3Error } from "../../src/base/errors.ts";

Deno.test("a truncation is reported alike if it is noticed before its entry is skipped", async () => {
  const data = crypto.getRandomValues(new Uint8Array(60_000));
  const whole = await packTar([{ header: { type: "file", name: "a", size: data.length }, data }]);
  const started = Promise.withResolvers<void>();
  async function* input() {
    yield gzipSync(whole).subarray(0, 30_000);
    await started.promise;
  }
  const read = async () => {
    for await (const { body } of readArchive(input(), 1e6)) {
      started.resolve();
      await body.pipeTo(new WritableStream()).catch(() => {});
      await skipEntry(body);
    }
  };
  await assertRejects(read, S3Error, "not a complete tar archive");
});
