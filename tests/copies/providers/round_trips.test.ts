/** Tests that the small files of an off-site copy take one request each, and share round trips. */

import { assertEquals, assertLess } from "@std/assert";
import { type ProviderMock, startProviderMock } from "../../support/copies/provider_mock.ts";
import { createRemoteBucket } from "../../support/copies/remote_targets.ts";
import { letCopiesRun } from "../../support/copies/held_copies.ts";
import { restoreAll, startSource } from "../../support/copies/whole_server.ts";
import { TempDir } from "../../support/temp_dir.ts";
import { until } from "../../support/until.ts";

const FILES = 60;
const OVERLAPPED = 48;
const OF_KEY = /^own\/|\/(?:past|keys)\//;

/** Runs `work`, and withholds the requests for keys until enough of them are in flight. */
async function expectOverlap<T>(target: ProviderMock, method: string, work: () => Promise<T>) {
  const released = Promise.withResolvers<void>();
  let waiting = 0;
  target.requests.length = 0;
  target.faults.clear();
  target.faults.add(async (request, next) => {
    if (request.method === method && OF_KEY.test(request.key)) {
      waiting++;
      await released.promise;
    }
    return await next(request);
  });
  const overlap = until(() => waiting >= OVERLAPPED, () => `more than ${waiting} requests at once`);
  const [result] = await Promise.all([work(), overlap.finally(released.resolve)]);
  const { length } = target.requests.filter(({ key }) => OF_KEY.test(key));
  assertLess(length, 2 * FILES);
  return result;
}

for (const flags of [[], ["--encrypt"]]) {
  Deno.test(`small files are copied and restored many at a time ${flags}`.trim(), async () => {
    using _copies = letCopiesRun();
    await using temp = await TempDir.make();
    await using target = await startProviderMock();
    await createRemoteBucket(target, "copy");
    const url = `${target.url}/copy`;
    for (let at = 0; at < FILES; at++) {
      Deno.mkdirSync(`${temp.path}/folder/${at}`, { recursive: true });
      Deno.writeTextFileSync(`${temp.path}/folder/${at}/file`, `${at}`);
    }
    const buckets = [`own:dir=${temp.path}/folder`];
    await using source = await startSource({ dataDir: `${temp.path}/data`, buckets });
    const sheet = await expectOverlap(target, "PUT", async () => {
      const { output } = await source.replication(target, "add", "--all", `--to=${url}`, ...flags);
      await source.settle();
      return output;
    });

    const key = /^recovery key +(\S+)/m.exec(sheet)?.[1];
    const words = [`--from=${url}`, `--data-dir=${temp.path}/new`, "--detached"];
    const restore = () => restoreAll(target, words, key ? { ZS3_RECOVERY_KEY: key } : {});
    const { code, output } = await expectOverlap(target, "GET", restore);
    assertEquals(code, 0, output);
    for (let at = 0; at < FILES; at++) {
      assertEquals(Deno.readTextFileSync(`${temp.path}/new/own/${at}/file`), `${at}`);
    }
  });
}
