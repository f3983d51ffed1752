/** Keys in many folders. */

import { KiB } from "../../../src/base/limits.ts";
import { singleServers } from "../deployments.ts";
import type { Suite } from "../operation.ts";
import { etagOf, requireElements, requireHeader } from "../session.ts";
import { puts } from "./transfers.ts";

const PAGE_FOLDERS = 1000;

export const FOLDERS: Suite = {
  deployment: singleServers(),
  operations: [{ name: "s3-put-small", title: "PUT of 1 KiB", count: 1000, prepare: puts(KiB) }, {
    name: "s3-folders-put",
    title: "PUT of 1 KiB into five new folders",
    count: 400,
    prepare(session) {
      const payload = session.payload(KiB);
      const etag = etagOf(payload.bytes);
      return session.names().map((name) => [...session.names(5), name].join("/"))
        .map((key) => async () =>
          requireHeader(await session.send("PUT", key, { payload }), "etag", etag)
        );
    },
  }, {
    name: "s3-folders-page",
    title: "A page of 1,000 folders",
    count: 40,
    isRead: true,
    async prepare(session) {
      const keys = session.names(PAGE_FOLDERS).map((folder) => `${folder}/${session.name()}`);
      await session.putAll(keys, { payload: session.payload(KiB) });
      const query = [["list-type", "2"], ["delimiter", "/"]] as const;
      return session.repeat(async () =>
        requireElements(await session.ask("GET", "", { query }), "CommonPrefixes", PAGE_FOLDERS)
      );
    },
  }],
};
