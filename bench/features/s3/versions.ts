/** Changes in a versioned bucket. */

import { hash } from "node:crypto";
import { KiB } from "../../../src/base/limits.ts";
import { singleServers } from "../deployments.ts";
import type { Suite } from "../operation.ts";
import { requireElements, type Session, textPayload } from "../session.ts";

const DELETED_KEYS = 1000;

export const VERSIONS: Suite = {
  deployment: singleServers(),
  operations: [{
    name: "versions-overwrite",
    title: "Versioned: overwriting 1 KiB",
    count: 500,
    async prepare(session) {
      const keys = await storeVersions(session, session.count);
      const payload = session.payload(KiB);
      return keys.map((key) => () => session.send("PUT", key, { payload }));
    },
  }, {
    name: "versions-marker",
    title: "Versioned: a delete marker",
    count: 500,
    async prepare(session) {
      const keys = await storeVersions(session, session.count);
      return keys.map((key) => () => session.send("DELETE", key));
    },
  }, {
    name: "versions-delete-objects",
    title: "Versioned: DeleteObjects of 1,000 keys",
    count: 1,
    async prepare(session) {
      const keys = await storeVersions(session, session.count * DELETED_KEYS);
      return Array.from({ length: session.count }, () => keys.splice(0, DELETED_KEYS))
        .map((batch) => () => deleteObjects(session, batch));
    },
  }],
};

/** Enables versioning, and returns the keys of new objects. */
async function storeVersions(session: Session, count: number): Promise<string[]> {
  const enabled = "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>";
  await session.send("PUT", "", { query: [["versioning", ""]], payload: textPayload(enabled) });
  const keys = session.names(count);
  await session.putAll(keys, { payload: session.payload(KiB) });
  return keys;
}

async function deleteObjects(session: Session, keys: readonly string[]): Promise<void> {
  const objects = keys.map((key) => `<Object><Key>${key}</Key></Object>`);
  const payload = textPayload(`<Delete>${objects.join("")}</Delete>`);
  const xml = await session.ask("POST", "", {
    query: [["delete", ""]],
    headers: [["content-md5", hash("md5", payload.bytes, "base64")]],
    payload,
  });
  requireElements(xml, "Deleted", keys.length);
}
