/**
 * The HTTP calls behind the methods of both test libraries. `bench ready` and `bench python` time
 * the start of a server, and a whole suite.
 */

import { KiB } from "../../src/base/limits.ts";
import { testingServers } from "./deployments.ts";
import type { Suite } from "./operation.ts";
import { deleteObjects, gets, storeObject, storeSmall } from "./s3/transfers.ts";
import {
  documentFor,
  requireText,
  runTasks,
  type Session,
  type Task,
  textOf,
  textPayload,
} from "./session.ts";
import { atTwoSizes, namesOf } from "./sizes.ts";

/** Each task is one test, which stores objects and removes them again. */
const TESTS = { sizes: [10, 100], counts: [50, 10], connections: 1 } as const;
const EXPIRY = "<LifecycleConfiguration><Rule><Status>Enabled</Status><Filter/>" +
  "<Expiration><Days>1</Days></Expiration></Rule></LifecycleConfiguration>";

export const LIBRARY: Suite = {
  deployment: testingServers,
  operations: [
    ...atTwoSizes({
      name: "library-plain",
      title: (size) => `A test server: storing and deleting ${size} objects`,
      ...TESTS,
      prepare: (session, size) => tests(session, size, (keys) => deleteObjects(session, keys)),
    }),
    ...atTwoSizes({
      name: "library-reset",
      title: (size) => `Storing ${size} objects and \`reset\`, to deleting them`,
      ...TESTS,
      reference: namesOf("library-plain"),
      prepare: (session, size) =>
        tests(session, size, async () => {
          await control(session, "reset");
          await session.send("PUT", "");
        }),
    }),
    ...atTwoSizes({
      name: "library-clock",
      title: (size) => `Storing ${size} objects and \`advanceClock\`, to deleting them`,
      ...TESTS,
      reference: namesOf("library-plain"),
      async prepare(session, size) {
        await session.send("PUT", "", documentFor("lifecycle", EXPIRY));
        return tests(session, size, () => control(session, "advance-clock", { duration: "3d" }));
      },
    }),
    {
      name: "library-get",
      title: "A test server: GET of 1 KiB",
      count: 2000,
      isRead: true,
      prepare(session) {
        resetLater(session);
        return gets(KiB, 20)(session);
      },
    },
    ...atTwoSizes({
      name: "library-inject",
      title: (size) => `A GET that fails by one of ${size} injected rules, to that GET`,
      sizes: [5, 50],
      counts: [2000, 2000],
      isRead: true,
      reference: "library-get",
      async prepare(session, size) {
        resetLater(session);
        const keys = session.names(session.around(size));
        for (const keyPrefix of keys) {
          await control(session, "inject", { keyPrefix, fault: "SlowDown" });
        }
        return Array.from({ length: session.count }, () => session.random.pick(keys))
          .map((key) => () => session.request(session.draft("GET", key), { status: 503 }));
      },
    }),
    ...atTwoSizes({
      name: "library-requests",
      title: (size) => `\`requests\` with ${size} entries, to that GET`,
      sizes: [80, 800],
      counts: [500, 200],
      isRead: true,
      reference: "library-get",
      async prepare(session, size) {
        resetLater(session);
        const { key } = await storeObject(session, KiB);
        const reads = session.population(size).map(() => () => session.send("HEAD", key));
        await runTasks(reads);
        return session.repeat(async () => {
          const answer = await session.request({ method: "GET", path: "/_zs3/testing/requests" });
          const listed = textOf(answer).split('"HeadObject"').length - 1;
          if (listed !== reads.length) throw new Error(`${listed} of ${reads.length} are listed`);
        });
      },
    }),
  ],
};

/** Returns tasks that store about `size` objects, and require that `clear` removes all of them. */
function tests(
  session: Session,
  size: number,
  clear: (keys: string[]) => Promise<unknown>,
): Task[] {
  resetLater(session);
  return Array.from({ length: session.count }, () => session.population(size)).map(
    (keys) => async () => {
      await clear(await storeSmall(session, keys));
      requireText(await session.ask("GET", "", { query: [["list-type", "2"]] }), "<KeyCount>0<");
    },
  );
}

/** Keeps the row's rules, clock and recorded requests out of later rows. */
function resetLater(session: Session): void {
  session.cleanup.defer(() => control(session, "reset"));
}

async function control(session: Session, call: string, fields?: object): Promise<void> {
  const payload = textPayload(fields === undefined ? "" : JSON.stringify(fields));
  await session.request({ method: "POST", path: `/_zs3/testing/${call}`, payload });
}
