/** The tags, attributes, ACLs and locks of objects. */

import { hash } from "node:crypto";
import { KiB } from "../../../src/base/limits.ts";
import type { Header } from "../../../tests/support/clients/raw_request.ts";
import { singleServers } from "../deployments.ts";
import type { Operation, Suite } from "../operation.ts";
import {
  documentFor,
  requireElements,
  requireHeader,
  requireText,
  type Session,
  type Task,
} from "../session.ts";
import { atTwoSizes, formatSize, READ_SIZES, UPLOAD_SIZES } from "../sizes.ts";
import { storeObject, storeSmall } from "./transfers.ts";

const RETAINED_UNTIL = "2099-01-01T00:00:00Z";

export const OBJECT_SETTINGS: Suite = {
  deployment: singleServers(),
  operations: [
    ...atTwoSizes({
      name: "s3-tags-put",
      title: (size) => `Writing and reading the tags of an object that has ${size}`,
      sizes: [1, 9],
      counts: [300, 300],
      async prepare(session, size) {
        const names = session.names(session.around(size));
        const keys = await storeSmall(session, session.names());
        return keys.map((key) => roundTrip(session, key, "tagging", taggingOf(names), names));
      },
    }),
    ...atTwoSizes({
      name: "s3-attributes",
      title: (size) => `GetObjectAttributes of ${formatSize(size)}`,
      ...READ_SIZES,
      counts: [1500, 1500],
      async prepare(session, sizeBytes) {
        const { key, bytes } = await storeObject(session, sizeBytes);
        const request = {
          query: [["attributes", ""]],
          headers: [["x-amz-object-attributes", "ETag,Checksum,ObjectParts,ObjectSize"]],
        } as const;
        return session.repeat(async () =>
          requireText(await session.ask("GET", key, request), `<ObjectSize>${bytes.length}<`)
        );
      },
    }),
    {
      name: "s3-acl",
      title: "GetObjectAcl",
      count: 1500,
      isRead: true,
      async prepare(session) {
        const { key } = await storeObject(session, KiB);
        return session.repeat(async () =>
          requireElements(await session.ask("GET", key, { query: [["acl", ""]] }), "Grant", 1)
        );
      },
    },
    ...atTwoSizes({
      name: "s3-lock-put",
      title: (size) => `PUT of ${formatSize(size)} with a retention`,
      ...UPLOAD_SIZES,
      async prepare(session, sizeBytes) {
        await enableLocks(session);
        const payload = session.payload(sizeBytes);
        const headers: Header[] = [
          ["content-md5", hash("md5", payload.bytes, "base64")],
          ["x-amz-object-lock-mode", "GOVERNANCE"],
          ["x-amz-object-lock-retain-until-date", RETAINED_UNTIL],
        ];
        return session.names().map((key) => async () =>
          requireHeader(await session.send("PUT", key, { payload, headers }), "x-amz-version-id")
        );
      },
    }),
    {
      name: "s3-lock-retention",
      title: "Writing and reading a retention",
      count: 300,
      prepare: locks(
        "retention",
        `<Retention><Mode>GOVERNANCE</Mode><RetainUntilDate>${RETAINED_UNTIL}</RetainUntilDate></Retention>`,
        "2099-01-01",
      ),
    },
    {
      name: "s3-lock-legal-hold",
      title: "Writing and reading a legal hold",
      count: 300,
      prepare: locks("legal-hold", "<LegalHold><Status>ON</Status></LegalHold>", ">ON<"),
    },
  ],
};

/** Returns a task that writes a subresource, and requires `expected` when it reads it back. */
export function roundTrip(
  session: Session,
  key: string,
  subresource: string,
  document: string,
  expected: readonly string[],
): Task {
  return async () => {
    await session.send("PUT", key, documentFor(subresource, document));
    requireText(await session.ask("GET", key, { query: [[subresource, ""]] }), ...expected);
  };
}

export function taggingOf(names: readonly string[]): string {
  const tags = names.map((name) => `<Tag><Key>${name}</Key><Value>${name}</Value></Tag>`);
  return `<Tagging><TagSet>${tags.join("")}</TagSet></Tagging>`;
}

function locks(subresource: string, document: string, expected: string): Operation["prepare"] {
  return async (session) => {
    await enableLocks(session);
    const keys = await storeSmall(session, session.names());
    return keys.map((key) => roundTrip(session, key, subresource, document, [expected]));
  };
}

/** Creates the bucket again, because MinIO enables object lock only in a new one. */
async function enableLocks(session: Session): Promise<void> {
  await session.send("DELETE", "");
  await session.send("PUT", "", { headers: [["x-amz-bucket-object-lock-enabled", "true"]] });
}
