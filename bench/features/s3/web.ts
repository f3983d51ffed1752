/** Downloads that do not carry a Signature Version 4 header: websites, links and ZIP files. */

import { COMMAND_HEADER } from "../../../src/api/admin/admin_request.ts";
import { KiB } from "../../../src/base/limits.ts";
import { authorizationV2 } from "../../../tests/support/clients/sign_v2.ts";
import { singleServers } from "../deployments.ts";
import type { Suite } from "../operation.ts";
import {
  documentFor,
  requireBytes,
  requireText,
  type Session,
  textOf,
  textPayload,
} from "../session.ts";
import { atTwoSizes, formatSize, namesOf, READ_SIZES } from "../sizes.ts";
import { presign } from "./objects.ts";
import { gets, storeObject, storeSmall } from "./transfers.ts";

const DOMAIN = "web.localhost";
const WEBSITE = "<WebsiteConfiguration><IndexDocument><Suffix>index.html</Suffix></IndexDocument>" +
  "</WebsiteConfiguration>";
const FILES = { sizes: [10 * KiB, 100 * KiB], counts: [1500, 1000], isRead: true } as const;

export const WEB: Suite = {
  deployment: singleServers({ environment: { ZS3_WEBSITE_DOMAIN: DOMAIN } }),
  operations: [
    ...atTwoSizes({
      name: "s3-signature-v2",
      title: (size) => `GET of ${formatSize(size)} with Signature Version 2`,
      ...READ_SIZES,
      async prepare(session, sizeBytes) {
        const { key, bytes } = await storeObject(session, sizeBytes);
        const { accessKey: accessKeyId, secretKey } = session.subject.credentials;
        const resource = `/${session.bucket}/${key}`;
        const date = new Date().toUTCString();
        const authorization = authorizationV2({ accessKeyId, secretKey, date, resource });
        return session.repeat(async () =>
          requireBytes(await session.fetch(resource, { headers: { date, authorization } }), bytes)
        );
      },
    }),
    ...atTwoSizes({
      name: "s3-web-plain",
      title: (size) => `GET of ${formatSize(size)}`,
      ...FILES,
      prepare: (session, sizeBytes) => gets(sizeBytes, 1)(session),
    }),
    ...atTwoSizes({
      name: "s3-web-site",
      title: (size) => `A website's index page of ${formatSize(size)}, to that GET`,
      ...FILES,
      reference: namesOf("s3-web-plain"),
      async prepare(session, sizeBytes) {
        const payload = session.payload(sizeBytes);
        await session.send("PUT", "index.html", { payload });
        await session.send("PUT", "", documentFor("website", WEBSITE));
        await session.send("PUT", "", documentFor("policy", publicPolicyOf(session.bucket)));
        const headers = { host: `${session.bucket}.${DOMAIN}` };
        return session.repeat(async () =>
          requireBytes(await session.fetch("/", { headers }), payload.bytes)
        );
      },
    }),
    ...atTwoSizes({
      name: "s3-web-link",
      title: (size) => `A file of ${formatSize(size)} from a shared folder, to that GET`,
      ...FILES,
      reference: namesOf("s3-web-plain"),
      async prepare(session, sizeBytes) {
        const { key, bytes } = await storeObject(session, sizeBytes);
        const payload = textPayload(
          JSON.stringify({ bucket: session.bucket, path: "", seconds: 3600 }),
        );
        const headers = [[COMMAND_HEADER, "share"]] as const;
        const link = await session.request({
          method: "POST",
          path: "/_zs3/share",
          headers,
          payload,
        });
        const target = JSON.parse(textOf(link)).path + key;
        return session.repeat(async () => requireBytes(await session.fetch(target, {}), bytes));
      },
    }),
    ...atTwoSizes({
      name: "s3-web-zip",
      title: (size) => `A ZIP file of ${size} files of 1 KiB, to a GET of 10 KiB`,
      sizes: [50, 500],
      counts: [40, 5],
      isRead: true,
      reference: "s3-web-plain-small",
      async prepare(session, size) {
        const keys = await storeSmall(session, session.population(size));
        const payload = textPayload(await manifestOf(session, keys));
        return session.repeat(async () => {
          const zip = textOf(await session.request({ method: "POST", path: "/_zs3/zip", payload }));
          if (zip.includes("_MISSING_FILES")) throw new Error("the ZIP file is incomplete");
          requireText(zip, ...keys.slice(-1));
        });
      },
    }),
  ],
};

function publicPolicyOf(bucket: string): string {
  const Resource = `arn:aws:s3:::${bucket}/*`;
  const Statement = [{ Effect: "Allow", Principal: "*", Action: "s3:GetObject", Resource }];
  return JSON.stringify({ Version: "2012-10-17", Statement });
}

async function manifestOf(session: Session, keys: readonly string[]): Promise<string> {
  const objects = [];
  for (const key of keys) {
    const [, query] = (await presign(session, "GET", key)).split("?");
    objects.push([key, query]);
  }
  return JSON.stringify({
    name: "all.zip",
    bucket: session.bucket,
    prefix: "",
    query: "",
    objects,
  });
}
