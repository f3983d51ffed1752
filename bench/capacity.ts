/**
 * Measures what one server needs for many small objects: memory, inodes and the catalog's size.
 * The figures at a tenth of the count show which of them grow. The data set takes 5 GB.
 */

import { randomBytes } from "node:crypto";
import { eachLimited } from "../src/base/async/concurrency.ts";
import { catalogPath } from "../src/base/disk/data_dir.ts";
import { BUILD_FLAGS } from "./harness/builds.ts";
import { clientOf } from "./harness/client.ts";
import { Connection } from "./harness/connection.ts";
import { toPayload } from "./harness/requests.ts";
import type { Benchmark } from "./harness/run.ts";
import { BUCKET, startZs3, type Subject } from "./harness/subject.ts";
import { memoryMb } from "./harness/usage.ts";

const PAYLOAD = toPayload(new Uint8Array(randomBytes(1024)));
const HEADERS = [["content-type", "image/jpeg"]] as const;
const FOLDER_OBJECTS = 1000;
const CLIENTS = 16;

export const benchmark: Benchmark = {
  flags: { ...BUILD_FLAGS, objects: 1_000_000 },
  async measure(run): Promise<void> {
    const folders = Math.ceil(run.flags.count("objects") / FOLDER_OBJECTS);
    await run.interleave(run.builds, async ({ name, command }, dir) => {
      let stored = 0;
      for (const wanted of [Math.ceil(folders / 10), folders]) {
        // Syncing does not affect any of the figures.
        await using writer = await startZs3(name, [...command, "--durability=relaxed"], dir);
        if (stored === 0) await writer.makeBucket();
        await storeFolders(writer, wanted - stored);
        stored = wanted;
        const uploadPeakMb = memoryMb(writer.pid, "VmHWM");
        await writer.stop();

        const objects = stored * FOLDER_OBJECTS;
        await using reader = await startZs3(name, command, dir);
        const startedMb = memoryMb(reader.pid, "VmRSS");
        await listAll(reader, objects);
        run.report(name, `${objects} objects`, {
          uploadPeakMb,
          startedMb,
          listingPeakMb: memoryMb(reader.pid, "VmHWM"),
          catalogMb: Deno.statSync(catalogPath(`${dir}/data`)).size / 1e6,
          inodes: countEntries(`${dir}/data`),
        });
        await reader.stop();
      }
    });
  },
};

/** Fills new folders. Each key has 45 characters. */
async function storeFolders(server: Subject, count: number): Promise<void> {
  const drawName = (bytes: number): string => randomBytes(bytes).toString("hex");
  await eachLimited(Array.from({ length: count }, () => drawName(8)), CLIENTS, async (folder) => {
    using connection = await Connection.open(server);
    for (let index = 0; index < FOLDER_OBJECTS; index++) {
      const path = `/${BUCKET}/${folder}/${drawName(12)}.jpg`;
      await connection.ask({ method: "PUT", path, headers: HEADERS, payload: PAYLOAD });
    }
  });
}

/** Throws unless a listing of the whole bucket has `count` objects. */
async function listAll(server: Subject, count: number): Promise<void> {
  const send = clientOf(server);
  let listed = 0;
  for (let after: string | undefined = ""; after !== undefined;) {
    const page: string = await send("GET", `/${BUCKET}?list-type=2&start-after=${after}`);
    const keys = Array.from(page.matchAll(/<Key>(.*?)<\/Key>/g), ([, key]) => key);
    listed += keys.length;
    after = keys.at(-1);
  }
  if (listed !== count) throw new Error(`the listing has ${listed} of ${count} objects`);
}

function countEntries(dir: string): number {
  let count = 1;
  for (const { name, isDirectory } of Deno.readDirSync(dir)) {
    count += isDirectory ? countEntries(`${dir}/${name}`) : 1;
  }
  return count;
}
