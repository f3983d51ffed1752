/** The most expensive requests that the limits in `limits.ts` allow. */

import { Buffer } from "node:buffer";
import { hash } from "node:crypto";
import { gzipSync } from "node:zlib";
import { BinaryWriter, WireType } from "@bufbuild/protobuf/wire";
import { GiB, LIMITS } from "../../src/base/limits.ts";
import { readElement } from "../harness/client.ts";
import { mirroredFolder } from "./mirrored_folder.ts";
import {
  callIam,
  command,
  deleteAll,
  get,
  makePublic,
  put,
  type ScenarioContext,
  type Step,
  type Steps,
  tar,
  times,
} from "./steps.ts";

export interface Scenario {
  /** The name of the scenario and of its bucket. */
  readonly name: string;
  /** Makes the bucket a served folder, next to the data directory or on an extra disk. */
  readonly place?: "folder" | "disk";
  readonly steps: (bucket: string, context: ScenarioContext) => Steps;
}

export const SCENARIOS: readonly Scenario[] = [
  { name: "deep", steps: deepKeys },
  { name: "deep-folder", place: "folder", steps: deepKeys },
  { name: "deep-disk", place: "disk", steps: deepKeys },
  { name: "deep-versions", steps: deepVersions },
  { name: "deep-batch", steps: deepBatch },
  { name: "xml", steps: xmlDocuments },
  { name: "lifecycle", steps: lifecycleRules },
  { name: "parts", steps: parts },
  { name: "batch", steps: batches },
  { name: "policy", steps: policies },
  { name: "settings", steps: settings },
  { name: "heads", steps: heads },
  { name: "archive", steps: archives },
  { name: "rules", steps: rules },
  { name: "form", steps: form },
  { name: "zip", steps: zipDownloads },
  { name: "bazel", steps: bazelAction },
  { name: "restore", steps: restores },
  { name: "mirrored", place: "folder", steps: mirroredFolder },
  { name: "identities", steps: identities },
  { name: "buckets", steps: buckets },
];

/** The name of the server's only webhook. */
export const WEBHOOK = "hook";
const LEVELS = 510;
const RULE = "<Rule><Status>Enabled</Status><Expiration><Days>9</Days></Expiration></Rule>";
const VERSIONING = "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>";
const EXTRACT = { "x-amz-meta-snowball-auto-extract": "true" };

function* deepKeys(bucket: string): Steps {
  const keys = ["a/", "B/", "c/"].map((level) => `${level.repeat(LEVELS)}x`);
  for (const [at, key] of keys.entries()) {
    yield { ...put(`${bucket}/${key}`, "x"), ...at === 0 && { title: "PUT" } };
  }
  yield { title: "list", ...get(`${bucket}?list-type=2`) };
  yield { title: "list after a key", ...get(`${bucket}?list-type=2&start-after=${keys[1]}`) };
  yield { title: "list versions", ...get(`${bucket}?versions&delimiter=x`) };
  yield { title: "GET", ...get(`${bucket}/${keys[0]}`) };
  yield { title: "overwrite", ...put(`${bucket}/${keys[0]}`, "x".repeat(100_000)) };
  const renamed = `${bucket}/${"d/".repeat(LEVELS)}x?renameObject`;
  const headers = { "x-amz-rename-source": `${bucket}/${keys[2]}` };
  yield { title: "rename", ...put(renamed, ""), headers, status: 501 };
  yield { title: "DELETE", method: "DELETE", path: `${bucket}/${keys[0]}` };
  yield { title: "list after DELETE", ...get(`${bucket}?list-type=2`) };
}

function* deepVersions(bucket: string): Steps {
  yield put(`${bucket}?versioning`, VERSIONING);
  const path = `${bucket}/${"a/".repeat(LEVELS)}x`;
  yield put(path, "x".repeat(100_000));
  yield { title: "overwrite", ...put(path, "y".repeat(100_000)) };
  yield { title: "DELETE", method: "DELETE", path };
  const listing = yield { title: "list", ...get(`${bucket}?versions`) };
  const versions = listing.match(/<Key>.*?<\/VersionId>/g) ?? [];
  yield { title: "delete the versions", ...deleteAll(bucket, versions) };
}

function* deepBatch(bucket: string): Steps {
  const keys = times(LIMITS.deleteKeysMax, (n) => `${"a/".repeat(LEVELS)}${n}`);
  const deletion = deleteAll(bucket, keys.map((key) => `<Key>${key}</Key>`));
  yield { title: "delete missing keys", ...deletion };
  yield { title: "extract", ...put(`${bucket}/all.tar`, tar(keys)), headers: EXTRACT };
  yield { title: "list", ...get(`${bucket}?list-type=2`) };
  yield { title: "delete", ...deletion };
}

function* xmlDocuments(bucket: string): Steps {
  const contents = {
    "unknown elements": "<x/>".repeat(190_000),
    "distinct elements": times(190_000, (n) => `<x${n}/>`).join(""),
    "attributes": `<x ${times(190_000, (n) => `x${n}=""`).join(" ")}/>`,
    "references": `<x>${"&#1;".repeat(190_000)}</x>`,
    "line breaks": `<x>😀${"\r".repeat(2_000_000)}</x>`,
    "a long name": `<${"x-".repeat(1_000_000)}/>`,
    "repeated filters": RULE.replace(
      "<Status>",
      `<Filter>${"<Prefix/>".repeat(190_000)}</Filter>$&`,
    ),
  };
  for (const [title, content] of Object.entries(contents)) {
    const body = `<LifecycleConfiguration>${RULE}${content}</LifecycleConfiguration>`;
    yield { title, ...put(`${bucket}?lifecycle`, body), status: 400 };
  }
}

function* lifecycleRules(bucket: string): Steps {
  const tags = times(10, (n) => `<Tag><Key>k${n}</Key><Value>${"v".repeat(100)}</Value></Tag>`);
  const filter = `<Filter><And><Prefix>p</Prefix>${tags.join("")}</And></Filter>`;
  const rules = RULE.replace("<Status>", `${filter}$&`).repeat(LIMITS.lifecycleRulesMax);
  const path = `${bucket}?lifecycle`;
  yield { title: "PUT", ...put(path, `<LifecycleConfiguration>${rules}</LifecycleConfiguration>`) };
  yield { title: "GET", ...get(path) };
  yield { title: "PUT an object", ...put(`${bucket}/p`, "x") };
}

function* parts(bucket: string): Steps {
  const created = yield { method: "POST", path: `${bucket}/key?uploads` };
  const path = `${bucket}/key?uploadId=${readElement(created, "UploadId")}`;
  for (let n = 1; n <= LIMITS.partNumberMax; n++) yield put(`${path}&partNumber=${n}`, "x");
  yield { title: "list", ...get(path) };
  const part = (n: number) =>
    `<Part><PartNumber>${n + 1}</PartNumber><ETag>&quot;${"0".repeat(32)}&quot;</ETag>` +
    "<ChecksumCRC32>AAAAAA==</ChecksumCRC32></Part>";
  const list = times(LIMITS.partNumberMax, part).join("");
  const body = `<CompleteMultipartUpload>${list}</CompleteMultipartUpload>`;
  // Parts of the minimum size would take 50 GiB, so the request fails after its list has been read.
  yield { title: "complete", method: "POST", path, body, status: 400 };
  yield { title: "abort", method: "DELETE", path };
}

function* batches(bucket: string): Steps {
  const keys = times(LIMITS.listKeysMax, (n) => `${n}${"é%".repeat(330)}`);
  yield { title: "extract", ...put(`${bucket}/all.tar`, tar(keys)), headers: EXTRACT };
  yield { title: "list", ...get(`${bucket}?list-type=2&encoding-type=url&metadata=true`) };
  yield { title: "list versions", ...get(`${bucket}?versions`) };
  yield { title: "delete", ...deleteAll(bucket, keys.map((key) => `<Key>${key}</Key>`)) };
}

function* policies(bucket: string): Steps {
  const arn = `arn:aws:s3:::${bucket.slice(1)}`;
  const Resource = times(35, (n) => `${arn}/*${"a?".repeat(250)}b${n}*`);
  const Statement = [{ Effect: "Allow", Principal: "*", Action: "s3:*", Resource }];
  yield { title: "PUT", ...put(`${bucket}?policy`, JSON.stringify({ Statement })) };
  const key = "a".repeat(1000);
  const anonymous = { isAnonymous: true, status: 403 };
  yield { title: "GET an object", ...get(`${bucket}/${key}`), ...anonymous };
  const objects = times(LIMITS.deleteKeysMax, (n) => `<Key>${key}${n}</Key>`);
  yield { title: "delete", ...deleteAll(bucket, objects), ...anonymous };
}

function* settings(bucket: string): Steps {
  const allowed = times(14, (n) => `<AllowedHeader>h*${n}</AllowedHeader>`).join("");
  const rule = "<CORSRule><AllowedOrigin>*</AllowedOrigin><AllowedMethod>GET</AllowedMethod>" +
    `${allowed}</CORSRule>`;
  const cors = `<CORSConfiguration>${rule.repeat(LIMITS.corsRulesMax)}</CORSConfiguration>`;
  yield { title: "CORS rules", ...put(`${bucket}?cors`, cors) };
  const headers = {
    origin: "http://localhost",
    "access-control-request-method": "GET",
    "access-control-request-headers": `${
      times(LIMITS.preflightHeadersMax - 1, (n) => `h${n}13`)
    },x`,
  };
  yield { title: "preflight", method: "OPTIONS", path: bucket, headers, status: 403 };
  const tag = (n: number) =>
    `<Tag><Key>${`${n}`.padEnd(LIMITS.tagKeyCharsMax, "é")}</Key>` +
    `<Value>${"é".repeat(LIMITS.tagValueCharsMax)}</Value></Tag>`;
  const tags = `<Tagging><TagSet>${times(LIMITS.bucketTagsMax, tag).join("")}</TagSet></Tagging>`;
  yield { title: "tags", ...put(`${bucket}?tagging`, tags) };
}

function* heads(bucket: string): Steps {
  const query = times(LIMITS.queryParametersMax, (n) => `p${n}=%20`).join("&");
  yield { title: "parameters", ...get(`${bucket}?${query}`) };
  const headers = Object.fromEntries(times(100, (n) => [`x-amz-meta-${n}`, "a, b"]));
  yield { title: "headers", ...put(`${bucket}/key`, "x"), headers };
}

function* archives(bucket: string): Steps {
  const small = tar(times(LIMITS.archiveEntriesMax, (n) => `${n % 100}/${n}`));
  yield { title: "small files", ...put(`${bucket}/all.tar`, small), headers: EXTRACT };
  const zeros = new Uint8Array(gzipSync(tar(["zeros"], 128 << 20)));
  yield { title: "compressed zeros", ...put(`${bucket}/all.tar.gz`, zeros), headers: EXTRACT };
}

function* rules(bucket: string): Steps {
  const prefix = (n: number) => `${n}-`.padStart(1000, "p");
  const routes = times(
    LIMITS.routingRulesMax,
    (n) =>
      `<RoutingRule><Condition><KeyPrefixEquals>${prefix(n)}</KeyPrefixEquals></Condition>` +
      `<Redirect><ReplaceKeyWith>${prefix(n)}</ReplaceKeyWith></Redirect></RoutingRule>`,
  );
  const website = "<WebsiteConfiguration><IndexDocument><Suffix>i</Suffix></IndexDocument>" +
    `<RoutingRules>${routes.join("")}</RoutingRules></WebsiteConfiguration>`;
  yield { title: "website", ...put(`${bucket}?website`, website) };
  const queues = times(
    LIMITS.notificationsMax,
    (n) =>
      `<QueueConfiguration><Queue>arn:minio:sqs::${WEBHOOK}:webhook</Queue>` +
      "<Event>s3:ObjectCreated:*</Event><Filter><S3Key><FilterRule><Name>prefix</Name>" +
      `<Value>${prefix(n)}</Value></FilterRule></S3Key></Filter></QueueConfiguration>`,
  );
  const events = `<NotificationConfiguration>${queues.join("")}</NotificationConfiguration>`;
  yield { title: "notifications", ...put(`${bucket}?notification`, events) };
  yield { title: "PUT an object", ...put(`${bucket}/${prefix(0)}`, "x") };
}

function* form(bucket: string): Steps {
  yield makePublic(bucket);
  const field = (name: string) =>
    `--b\r\nContent-Disposition: form-data; name="${name}"\r\n\r\nx\r\n`;
  const count = Math.floor(LIMITS.postFieldsBytesMax / field("x-ignore-000").length) - 2;
  const names = ["key", ...times(count, (n) => `x-ignore-${n}`), "file"];
  const body = `${names.map(field).join("")}--b--\r\n`;
  const headers = { "content-type": "multipart/form-data; boundary=b" };
  yield { title: "POST", method: "POST", path: bucket, body, headers, isAnonymous: true };
}

function* zipDownloads(bucket: string): Steps {
  const key = `${"é. /".repeat(48)}x`;
  yield makePublic(bucket);
  yield put(`${bucket}/${key}`, "x");
  const keys = { "colliding names": () => key, "missing objects": (n: number) => key + n };
  for (const [title, keyOf] of Object.entries(keys)) {
    const objects = times(LIMITS.zipEntriesMax, (n) => [keyOf(n), ""]);
    const manifest = { name: "all.zip", bucket: bucket.slice(1), prefix: "", query: "", objects };
    yield {
      title,
      method: "POST",
      path: "/_zs3/zip",
      body: `manifest=${JSON.stringify(manifest)}`,
      isComplete: (zip) => zip.includes("_MISSING_FILES.txt") === (title === "missing objects"),
    };
  }
}

function* bazelAction(bucket: string): Steps {
  const quota = `<Quota><StorageQuota>${GiB}</StorageQuota><WhenFull>evict</WhenFull></Quota>`;
  yield put(`${bucket}?quota`, quota);
  yield makePublic(bucket);
  yield callIam({ Action: "CreateUser", UserName: "bazel" });
  const keys = yield callIam({ Action: "CreateAccessKey", UserName: "bazel" });
  const token = `${readElement(keys, "AccessKeyId")}:${readElement(keys, "SecretAccessKey")}`;
  const name = hash("sha1", "x");
  yield put(`${bucket}/cas/${name}`, "x");
  const { LengthDelimited, Varint } = WireType;
  const outputFile = new BinaryWriter().tag(2, LengthDelimited).fork().tag(2, LengthDelimited)
    .fork()
    .tag(1, LengthDelimited).string(name).tag(2, Varint).int64(1).join().join().finish();
  const size = LIMITS.bazelMessageBytesMax - LIMITS.bazelMessageBytesMax % outputFile.length;
  yield put(`${bucket}/ac/${name}`, Buffer.alloc(size, outputFile));
  const headers = { authorization: `Bearer ${token}` };
  yield { title: "hit", ...get(`${bucket}/ac/${name}`), headers, isAnonymous: true };
}

function* restores(bucket: string): Steps {
  yield put(`${bucket}?versioning`, VERSIONING);
  yield { ...put(`${bucket}/all.tar`, tar(times(20_000, String))), headers: EXTRACT };
  const count = Math.floor(LIMITS.restoreOrderBytesMax / '{"path":"000000"},'.length);
  const entries = times(count, (n) => ({ path: `${n}` }));
  const call = (name: string, fields: object): Step => ({
    ...command(name, { bucket: bucket.slice(1), path: "", ...fields }),
    isComplete: (events) => /"kind":"(?:done|listed)"/.test(events),
  });
  const preview = (entries?: readonly object[]): Step =>
    call("restore", { atMs: Date.now(), isDryRun: true, entries });
  // Previewing all entries would take minutes, so an invalid last one ends the request early.
  yield { title: "parse", ...preview([...entries, {}]), status: 400 };
  yield { title: "preview of entries", ...preview(entries.slice(19_500, 20_500)) };
  yield { title: "preview of a bucket", ...preview() };
  yield { title: "list the past", ...call("restore/list", { depth: "all" }) };
  yield { title: "list the moments", ...call("restore/moments", {}) };
}

/** Runs last, because it leaves no room for another bucket. */
function* buckets(bucket: string): Steps {
  const listed = (yield get("/")).match(/<Bucket>/g)?.length ?? 0;
  const count = LIMITS.bucketsMax - listed - 1; // The system bucket counts too.
  for (let n = 1; n < count; n++) yield put(`${bucket}-${n}`, "");
  yield { title: "create the last", ...put(`${bucket}-last`, "") };
  yield { title: "list", ...get("/") };
  yield { title: "status", ...get("/_zs3/status") };
}

/** Fills the stored document of all users, which every change rewrites. */
function* identities(bucket: string): Steps {
  const statement = (n: number) => (
    { Effect: "Allow", Action: "s3:Get*", Resource: `arn:aws:s3:::${bucket.slice(1)}/${n}*` }
  );
  for (let n = 0; n < 180; n++) {
    const Statement = times(240, (at) => statement(1000 * n + at));
    const PolicyDocument = JSON.stringify({ Version: "2012-10-17", Statement });
    yield callIam({ Action: "CreatePolicy", PolicyName: `policy${n}`, PolicyDocument });
  }
  yield { title: "create a user", ...callIam({ Action: "CreateUser", UserName: "last" }) };
  yield { title: "list policies", ...callIam({ Action: "ListPolicies", MaxItems: "1000" }) };
}
