/** Measures CopyObject. */

import { Connection } from "../harness/connection.ts";
import { syncDisks } from "../harness/disk.ts";
import { median } from "../harness/median.ts";
import { type ObjectSet, pathOf, putObjects } from "../harness/objects.ts";
import { BUCKET } from "../harness/subject.ts";
import type { Measure } from "./bench.ts";

/** The number of requests per round. The round's result is their median. */
const REPEATS = 3;

/** Measures the milliseconds that CopyObject takes. */
export function copyObject(objects: ObjectSet): Measure {
  return async (bench, name) => {
    const subject = await bench.use(name);
    await bench.once(`objects ${objects.folder} in ${name}`, () => putObjects(objects, subject));
    const headers = [["x-amz-copy-source", pathOf(objects, 0)]] as const;
    const times: number[] = [];
    await syncDisks();
    using connection = await Connection.open(subject);
    for (let n = 0; n < REPEATS; n++) {
      const start = performance.now();
      const path = `/${BUCKET}/copied/${n}`;
      const reply = await connection.ask({ method: "PUT", path, headers });
      times.push(performance.now() - start);
      if (!reply.includes("CopyObjectResult")) throw new Error(reply);
    }
    return { value: median(times) };
  };
}
