/** Buckets, their settings, and the requests that those settings affect. */

import { KiB } from "../../../src/base/limits.ts";
import { signHeaders, targetOf } from "../../harness/requests.ts";
import { singleServers } from "../deployments.ts";
import type { Operation, Suite } from "../operation.ts";
import { drawPolicy } from "../policies.ts";
import {
  documentFor,
  requireBytes,
  requireText,
  runTasks,
  type Session,
  textOf,
} from "../session.ts";
import { atTwoSizes, type Feature, namesOf } from "../sizes.ts";
import { roundTrip, taggingOf } from "./object_settings.ts";

/** The time within which an event must arrive. */
const EVENT_MS_MAX = 30_000;

export const BUCKETS: Suite = {
  deployment: singleServers(),
  operations: [
    ...atTwoSizes({
      name: "s3-buckets-list",
      title: (size) => `Listing ${size} buckets`,
      sizes: [30, 300],
      counts: [500, 100],
      isRead: true,
      async prepare(session, size) {
        const names = await createBuckets(session, size);
        return session.repeat(async () =>
          requireText(textOf(await session.request({ method: "GET", path: "/" })), ...names)
        );
      },
    }),
    {
      name: "s3-bucket-create",
      title: "Creating and deleting a bucket",
      count: 100,
      prepare: (session) =>
        session.names().map((name) => async () => {
          await session.request({ method: "PUT", path: `/${name}` });
          await session.request({ method: "DELETE", path: `/${name}` }, { status: 204 });
        }),
    },
    ...settingRows("tagging", "bucket tags", taggingOf),
    ...settingRows("lifecycle", "lifecycle rules", lifecycleOf),
    ...settingRows("cors", "CORS rules, to as many bucket tags", corsOf, {
      reference: namesOf("s3-tagging"),
    }),
    ...atTwoSizes({
      name: "s3-policy-put",
      title: (size) => `Writing and reading a bucket policy of ${size} statements`,
      sizes: [4, 40],
      counts: [150, 150],
      connections: 1,
      prepare: (session, size) =>
        Array.from({ length: session.count }, () => {
          const { json, folders } = drawPolicy(session, size, "*");
          return roundTrip(session, "", "policy", json, folders);
        }),
    }),
    ...atTwoSizes({
      name: "s3-policy-get",
      title: (size) => `An anonymous GET under a policy of ${size} statements`,
      sizes: [4, 40],
      counts: [2000, 2000],
      isRead: true,
      async prepare(session, size) {
        const { json, folders } = drawPolicy(session, size, "*");
        await session.send("PUT", "", documentFor("policy", json));
        const payload = session.payload(KiB);
        const keys = folders.map((folder) => `${folder}/file`);
        await session.putAll(keys, { payload });
        return Array.from({ length: session.count }, () => session.random.pick(keys))
          .map((key) => async () =>
            requireBytes(await session.fetch(`/${session.bucket}/${key}`, {}), payload.bytes)
          );
      },
    }),
    ...atTwoSizes({
      name: "s3-events",
      title: (size) => `PUT of 1 KiB, with its event read by ${size} listeners`,
      sizes: [2, 8],
      counts: [200, 200],
      connections: 1,
      async prepare(session, size) {
        const listeners = await Promise.all(Array.from({ length: size }, () => listen(session)));
        const payload = session.payload(KiB);
        return session.names().map((key) => async () => {
          await session.send("PUT", key, { payload });
          for (const untilEvent of listeners) await untilEvent(key);
        });
      },
    }),
  ],
};

/** Creates about `size` buckets, which are deleted after the row, and returns their names. */
export async function createBuckets(session: Session, size: number): Promise<string[]> {
  const names = session.population(size);
  const sendAll = (method: "PUT" | "DELETE") =>
    runTasks(names.map((name) => () => session.request({ method, path: `/${name}` })));
  await sendAll("PUT");
  session.cleanup.defer(() => sendAll("DELETE"));
  return names;
}

/** Returns the rows that replace a setting of the bucket, and read it back. */
function settingRows(
  subresource: string,
  items: string,
  documentOf: (names: readonly string[]) => string,
  options: Pick<Feature, "reference"> = {},
): Operation[] {
  return atTwoSizes({
    name: `s3-${subresource}`,
    title: (size) => `Writing and reading ${size} ${items}`,
    sizes: [4, 40],
    counts: [150, 150],
    connections: 1,
    ...options,
    prepare: (session, size) =>
      Array.from({ length: session.count }, () => session.names(session.around(size)))
        .map((names) => roundTrip(session, "", subresource, documentOf(names), names)),
  });
}

function lifecycleOf(names: readonly string[]): string {
  const rules = names.map((name) =>
    `<Rule><ID>${name}</ID><Status>Enabled</Status><Filter><Prefix>${name}/</Prefix></Filter>` +
    "<Expiration><Days>30</Days></Expiration></Rule>"
  );
  return `<LifecycleConfiguration>${rules.join("")}</LifecycleConfiguration>`;
}

function corsOf(names: readonly string[]): string {
  const rules = names.map((name) =>
    `<CORSRule><AllowedOrigin>https://${name}.example</AllowedOrigin>` +
    "<AllowedMethod>GET</AllowedMethod></CORSRule>"
  );
  return `<CORSConfiguration>${rules.join("")}</CORSConfiguration>`;
}

/** Subscribes to the bucket's events, and returns a function that waits for the event of a key. */
async function listen(session: Session): Promise<(key: string) => Promise<void>> {
  // MinIO sends the response's headers with its first keep-alive message.
  const query = [["events", "s3:ObjectCreated:*"], ["ping", "1"]] as const;
  const draft = session.draft("GET", "", { query });
  const headers = signHeaders(draft, session.subject);
  const response = await fetch(session.subject.url + targetOf(draft), { headers });
  if (!response.ok || response.body === null) throw new Error(await response.text());
  const reader = response.body.pipeThrough(new TextDecoderStream()).getReader();
  session.cleanup.defer(() => reader.cancel());
  return async (key) => {
    const timer = setTimeout(() => reader.cancel(), EVENT_MS_MAX);
    for (let received = ""; !received.includes(key);) {
      const { done, value } = await reader.read();
      if (done) throw new Error(`${session.subject.name} sent no event for ${key}`);
      received += value;
    }
    clearTimeout(timer);
  };
}
