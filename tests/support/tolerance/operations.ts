/** The common operations, each with the means to observe its effect. */

import { hash } from "node:crypto";
import type { Answer } from "../../faults/fuzz/exchange.ts";
import type { Header } from "../clients/raw_request.ts";
import type { Draft, Send } from "./session.ts";

export interface Operation {
  /** The request. KEY stands for a new key, and UPLOAD for the id of its upload. */
  readonly draft: Draft;
  /** The state that the request needs. The upload has one part. */
  readonly needs?: "bucket" | "object" | "upload";
  /** The request that shows the effect. By default, the operation's own response does. */
  readonly probe?: Draft;
  /** Matches the status and body that show success. */
  readonly shows: RegExp;
}

export const DATA = "data";
export const ETAG = `"${hash("md5", DATA)}"`;
export const SHA256 = hash("sha256", DATA, "base64");

const PLAIN = "/plain/KEY";
const VERSIONED = "/locked/KEY";
const UPLOAD: Header = ["uploadId", "UPLOAD"];
const WRITTEN = { probe: request("GET", PLAIN), shows: /^200 data$/ };
const GONE = { needs: "object", probe: request("GET", PLAIN), shows: /^404 / } as const;
const LISTED = { needs: "object", shows: /^200 .*<Key>key\d+<\/Key>/s } as const;
const PREFIX: Header = ["prefix", "KEY"];
const PARTS = request("GET", PLAIN, [UPLOAD]);
const UNTIL = new Date(Date.now() + 3_600_000).toISOString().replace(/\.\d+/, "");

export const OPERATIONS: Readonly<Record<string, Operation>> = {
  PutObject: { draft: request("PUT", PLAIN, [], DATA), ...WRITTEN },
  PresignedPut: { draft: { ...request("PUT", PLAIN, [], DATA), signing: "presigned" }, ...WRITTEN },
  PostObject: { draft: { ...request("POST", PLAIN, [], DATA), signing: "form" }, ...WRITTEN },
  EmptyPut: { draft: request("PUT", PLAIN), probe: request("GET", PLAIN), shows: /^200 $/ },
  LockedPut: {
    draft: {
      ...request("PUT", VERSIONED, [], DATA),
      headers: [
        ["x-amz-object-lock-mode", "GOVERNANCE"],
        ["x-amz-object-lock-retain-until-date", UNTIL],
      ],
    },
    probe: request("GET", VERSIONED, [["retention", ""]]),
    shows: /<Mode>GOVERNANCE</,
  },
  CopyObject: {
    draft: { ...request("PUT", PLAIN), headers: [["x-amz-copy-source", "/plain/source"]] },
    ...WRITTEN,
  },
  GetObject: { draft: request("GET", PLAIN), needs: "object", shows: /^200 data$/ },
  PresignedGet: {
    draft: { ...request("GET", PLAIN), signing: "presigned" },
    needs: "object",
    shows: /^200 data$/,
  },
  HeadObject: { draft: request("HEAD", PLAIN), needs: "object", shows: /^200 $/ },
  DeleteObject: { draft: request("DELETE", PLAIN), ...GONE },
  DeleteObjects: {
    draft: request(
      "POST",
      "/plain",
      [["delete", ""]],
      "<Delete><Object><Key>KEY</Key></Object></Delete>",
    ),
    ...GONE,
  },
  GetObjectAttributes: {
    draft: {
      ...request("GET", PLAIN, [["attributes", ""]]),
      headers: [["x-amz-object-attributes", "ETag"]],
    },
    needs: "object",
    shows: /^200 .*<ETag>/s,
  },
  ListObjects: { draft: request("GET", "/plain", [PREFIX]), ...LISTED },
  ListObjectsV2: { draft: request("GET", "/plain", [["list-type", "2"], PREFIX]), ...LISTED },
  ListObjectVersions: { draft: request("GET", "/plain", [["versions", ""], PREFIX]), ...LISTED },
  ListBuckets: { draft: request("GET", "/"), shows: /^200 .*<Name>plain</s },
  HeadBucket: { draft: request("HEAD", "/plain"), shows: /^200 $/ },
  CreateBucket: { draft: request("PUT", "/KEY"), probe: request("HEAD", "/KEY"), shows: /^200 $/ },
  CreateMultipartUpload: { draft: request("POST", PLAIN, [["uploads", ""]]), shows: /<UploadId>/ },
  UploadPart: {
    draft: request("PUT", PLAIN, [UPLOAD, ["partNumber", "2"]], DATA),
    needs: "upload",
    probe: PARTS,
    shows: /<PartNumber>2</,
  },
  ListParts: { draft: PARTS, needs: "upload", shows: /<PartNumber>1</ },
  CompleteMultipartUpload: {
    draft: request(
      "POST",
      PLAIN,
      [UPLOAD],
      "<CompleteMultipartUpload><Part><PartNumber>1</PartNumber>" +
        `<ETag>${ETAG}</ETag></Part></CompleteMultipartUpload>`,
    ),
    needs: "upload",
    ...WRITTEN,
  },
  AbortMultipartUpload: {
    draft: request("DELETE", PLAIN, [UPLOAD]),
    needs: "upload",
    probe: PARTS,
    shows: /^404 /,
  },
  PutObjectTagging: {
    ...setting(
      PLAIN,
      "tagging",
      "<Tagging><TagSet><Tag><Key>a</Key><Value>b</Value></Tag></TagSet></Tagging>",
      /<Key>a<\/Key><Value(?:>b?<|\/>)/,
    ),
    needs: "object",
  },
  PutBucketVersioning: {
    needs: "bucket",
    ...setting(
      "/KEY",
      "versioning",
      "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>",
      /<Status>Enabled</,
    ),
  },
  PutBucketLifecycle: setting(
    "/plain",
    "lifecycle",
    "<LifecycleConfiguration><Rule><ID>KEY</ID><Status>Enabled</Status>" +
      "<Filter><Prefix>tmp/</Prefix></Filter><Expiration><Days>7</Days></Expiration>" +
      "</Rule></LifecycleConfiguration>",
    /<ID>KEY<.*<Status>Enabled<.*<Prefix>tmp\/<.*<(?:Days>7<|Date>2099-01-01T)/s,
  ),
};

export function request(method: string, path: string, query: Header[] = [], body = ""): Draft {
  return { method, path, query, body };
}

function setting(path: string, name: string, document: string, shows: RegExp): Operation {
  const query: Header[] = [[name, ""]];
  return {
    draft: request("PUT", path, query, document),
    probe: request("GET", path, query),
    shows,
  };
}

/** Creates the buckets and the object that the operations assume. */
export async function prepareBuckets(send: Send): Promise<void> {
  await succeed(send, request("PUT", "/plain"));
  await succeed(send, request("PUT", "/plain/source", [], DATA));
  const headers: Header[] = [["x-amz-bucket-object-lock-enabled", "true"]];
  await succeed(send, { ...request("PUT", "/locked"), headers });
}

let keyCount = 0;

/**
 * Runs a variant of the operation on a new key. Returns its response, and whether it took effect.
 */
export async function perform(
  send: Send,
  operation: Operation,
  draft: Draft,
): Promise<{ readonly answer: Answer; readonly hasEffect: boolean }> {
  const key = `key${String(++keyCount).padStart(5, "0")}`;
  const path = PLAIN.replace("KEY", key);
  let uploadId = "";
  if (operation.needs === "bucket") await succeed(send, request("PUT", `/${key}`));
  if (operation.needs === "object") await succeed(send, request("PUT", path, [], DATA));
  if (operation.needs === "upload") {
    const { body } = await succeed(send, request("POST", path, [["uploads", ""]]));
    uploadId = /<UploadId>([^<]+)/.exec(body)?.[1] ?? "";
    const part = request("PUT", path, [["uploadId", uploadId], ["partNumber", "1"]], DATA);
    await succeed(send, { ...part, headers: [["x-amz-checksum-sha256", SHA256]] });
  }
  const fill = (template: Draft): Draft =>
    JSON.parse(JSON.stringify(template).replaceAll("KEY", key).replaceAll("UPLOAD", uploadId));
  const answer = await send(withMd5(fill(draft)));
  const shown = operation.probe === undefined ? answer : await send(fill(operation.probe));
  const pattern = new RegExp(operation.shows.source.replace("KEY", key), operation.shows.flags);
  return { answer, hasEffect: pattern.test(`${shown.status} ${shown.body}`) };
}

/** Adds the Content-MD5 that MinIO requires for documents and locked objects. */
function withMd5(draft: Draft): Draft {
  const { body = "", path, headers = [] } = draft;
  if (!body.includes("<") && !path.startsWith("/locked/")) return draft;
  return { ...draft, headers: [["content-md5", hash("md5", body, "base64")], ...headers] };
}

export async function succeed(send: Send, draft: Draft): Promise<Answer> {
  const answer = await send(draft);
  if (answer.status < 300) return answer;
  throw new Error(`${draft.method} ${draft.path}: ${answer.status} ${answer.body}`);
}
