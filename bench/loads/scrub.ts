/** Measures a load while the server scrubs its data. */

import type { Status } from "../../src/api/admin/status.ts";
import { Connection } from "../harness/connection.ts";
import { delay } from "../harness/delay.ts";
import { putObjects } from "../harness/objects.ts";
import type { Endpoint } from "../harness/requests.ts";
import type { Measure } from "./bench.ts";

/** The MiB of data per second of load. The default scrub rate cannot read that much. */
const BALLAST_PER_SECOND = 100;
const POLL_MS = 100;

/** Runs `measure` during a pass, and fails if the pass does not outlast it. */
export function duringScrub(measure: Measure): Measure {
  return async (bench, name) => {
    const subject = await bench.use(name);
    const count = BALLAST_PER_SECOND * (bench.options.seconds + 1);
    const ballast = { folder: "ballast", count, sizeBytes: 1024 * 1024 };
    await bench.once(`ballast in ${name}`, () => putObjects(ballast, subject));
    // The first run uploads its objects and warms up, which would outlast the pass.
    await measure(bench, name);
    using connection = await Connection.open(subject);
    await connection.ask({
      method: "POST",
      path: "/_zs3/scrub",
      headers: [["x-zs3-command", "1"]],
    });
    while (await findScrubbedBytes(subject) === 0) await delay(POLL_MS);
    const figure = await measure(bench, name);
    if (await findScrubbedBytes(subject) === undefined) {
      throw new Error("the scrub ended too early");
    }
    while (await findScrubbedBytes(subject) !== undefined) await delay(10 * POLL_MS);
    return figure;
  };
}

/** Returns the bytes that the running pass has read, or undefined if none is running. */
async function findScrubbedBytes({ port }: Endpoint): Promise<number | undefined> {
  const status: Status = await (await fetch(`http://127.0.0.1:${port}/_zs3/status`)).json();
  return status.scrub?.running?.bytes;
}
