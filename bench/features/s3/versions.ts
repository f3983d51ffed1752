/** Changes and reads in a versioned bucket. */

import { KiB } from "../../../src/base/limits.ts";
import { singleServers } from "../deployments.ts";
import type { Suite } from "../operation.ts";
import {
  requireBytes,
  requireElements,
  requireHeader,
  type Session,
  textPayload,
} from "../session.ts";
import { atTwoSizes, formatSize, READ_SIZES } from "../sizes.ts";
import { deleteObjects, storeSmall } from "./transfers.ts";

const DELETED_KEYS = 1000;

export const VERSIONS: Suite = {
  deployment: singleServers(),
  operations: [
    {
      name: "s3-versions-overwrite",
      title: "Versioned: overwriting 1 KiB",
      count: 500,
      async prepare(session) {
        const keys = await storeVersions(session, session.count);
        const payload = session.payload(KiB);
        return keys.map((key) => async () =>
          requireHeader(await session.send("PUT", key, { payload }), "x-amz-version-id")
        );
      },
    },
    {
      name: "s3-versions-marker",
      title: "Versioned: a delete marker",
      count: 500,
      async prepare(session) {
        const keys = await storeVersions(session, session.count);
        return keys.map((key) => async () =>
          requireHeader(await session.send("DELETE", key), "x-amz-delete-marker", "true")
        );
      },
    },
    {
      name: "s3-versions-delete-objects",
      title: "Versioned: DeleteObjects of 1,000 keys",
      count: 2,
      async prepare(session) {
        const keys = await storeVersions(session, session.count * DELETED_KEYS);
        return Array.from({ length: session.count }, () => keys.splice(0, DELETED_KEYS))
          .map((batch) => () => deleteObjects(session, batch));
      },
    },
    ...atTwoSizes({
      name: "s3-versions-get",
      title: (size) => `Versioned: GET of a noncurrent version of ${formatSize(size)}`,
      ...READ_SIZES,
      async prepare(session, sizeBytes) {
        const [key = ""] = await storeVersions(session, 1);
        const payload = session.payload(sizeBytes);
        const { headers } = await session.send("PUT", key, { payload });
        await storeSmall(session, [key]);
        const query = [["versionId", headers.get("x-amz-version-id") ?? ""]] as const;
        return session.repeat(async () =>
          requireBytes(await session.send("GET", key, { query }), payload.bytes)
        );
      },
    }),
    ...atTwoSizes({
      name: "s3-versions-list",
      title: (size) => `Versioned: listing ${size} keys with two versions each`,
      sizes: [40, 400],
      counts: [200, 30],
      isRead: true,
      async prepare(session, size) {
        const keys = await storeSmall(
          session,
          await storeVersions(session, session.population(size).length),
        );
        const query = [["versions", ""]] as const;
        return session.repeat(async () =>
          requireElements(await session.ask("GET", "", { query }), "Version", 2 * keys.length)
        );
      },
    }),
  ],
};

/** Enables versioning, and returns the keys of new objects. */
async function storeVersions(session: Session, count: number): Promise<string[]> {
  const enabled = "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>";
  await session.send("PUT", "", { query: [["versioning", ""]], payload: textPayload(enabled) });
  return await storeSmall(session, session.names(count));
}
