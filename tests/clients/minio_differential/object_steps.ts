/** Random writes, copies and deletions of objects. MinIO may refuse any of them. */

import { createHmac } from "node:crypto";
import { checksumOf } from "../../../src/base/hashes/checksum.ts";
import { patternBytes } from "../../support/bytes.ts";
import { send, valuesOf } from "../minio_data_set.ts";
import { BUCKETS, KEY_NAME, type Run, type Steps } from "./run.ts";

const MiB = 1024 * 1024;
const KEYS = ["a", "b.log", "dir/", "dir/c.txt", "dir/sub/d", "e f+&%ü=", "tmp/g", "public/h"];
/** The sizes lie around the limits of an encrypted package, of inlined data and of a block. */
const SIZES = [0, 1, 7, 5000, 65_536, 65_537, 131_073, 300_001, MiB + 1];
const ALGORITHMS = ["CRC32", "CRC32C", "SHA1", "SHA256"];
export const SSE = "x-amz-server-side-encryption";
export const KMS_CONTEXT = {
  [SSE]: "aws:kms",
  [`${SSE}-aws-kms-key-id`]: KEY_NAME,
  [`${SSE}-context`]: btoa('{"team":"<a>"}'),
};

export const OBJECT_STEPS: Steps = {
  put: [8, (run) => {
    const body = bodyOf(run);
    const algorithm = run.random.oneIn(3) && run.random.pick(ALGORITHMS);
    const path = newPath(run);
    const headers = { ...headersOf(run, path), ...(algorithm && checksumHeader(algorithm, body)) };
    return send(run.url, "PUT", path, { body, headers, hasMd5: needsMd5(run, path) });
  }],
  putReplica: [1, (run) =>
    // A replica gets the ETag of its original, which is a UUID here.
    send(run.url, "PUT", newPath(run), {
      body: bodyOf(run),
      headers: {
        "x-amz-replication-status": "REPLICA",
        "x-minio-source-replication-request": "true",
        "x-minio-source-etag": run.random.bytes(16).with(6, 0x40).with(8, 0x80).toHex(),
      },
    })],
  // A copy retains its source's KMS context, with which MinIO can read only an SSE-S3 copy.
  // `pickVersion` therefore avoids these keys.
  putWithContext: [1, async (run) => {
    await send(run.url, "PUT", "/plain/context/a", { body: bodyOf(run), headers: KMS_CONTEXT });
    const headers = { "x-amz-copy-source": "/plain/context/a", [SSE]: "AES256" };
    return await send(run.url, "PUT", "/plain/context/b", { headers });
  }],
  postForm: [1, postForm],
  extractArchive: [1, extractArchive],
  multipart: [4, (run) => upload(run, true)],
  incompleteUpload: [1, (run) => upload(run, false)],
  copy: [4, async (run) => copy(run, await pickVersion(run), newPath(run))],
  copyOntoItself: [5, async (run) => {
    const source = await pickVersion(run);
    return copy(run, source, source.split("?")[0]);
  }],
  delete: [2, (run) => deleteObject(run, newPath(run))],
  deleteVersion: [
    1,
    async (run) =>
      deleteObject(run, await pickVersion(run), { "x-amz-bypass-governance-retention": "true" }),
  ],
  deleteMany: [1, ({ url, random }) => {
    const objects = ["a", "dir/", "tmp/g"].filter(() => random.oneIn(2))
      .map((key) => `<Object><Key>${key}</Key></Object>`);
    const body = `<Delete>${objects.join("")}</Delete>`;
    return send(url, "POST", `/${random.pick(BUCKETS)}?delete`, { body });
  }],
  deletePrefix: [1, ({ url, random }) =>
    send(url, "DELETE", `/${random.pick(BUCKETS)}/dir/sub`, {
      headers: { "x-minio-force-delete": "true" },
    })],
  putTags: [2, async (run) => {
    const tag = `<Tag><Key>a b</Key><Value>${run.random.pick(["", "x+y", "c:/d"])}</Value></Tag>`;
    const body = `<Tagging><TagSet>${tag}</TagSet></Tagging>`;
    return send(run.url, "PUT", withQuery(await pickVersion(run), "tagging"), { body });
  }],
  deleteTags: [
    1,
    async (run) => send(run.url, "DELETE", withQuery(await pickVersion(run), "tagging")),
  ],
  putRetention: [2, async (run) => {
    const until = "<RetainUntilDate>2098-01-02T03:04:05Z</RetainUntilDate>";
    const fields = run.random.oneIn(3) ? "" : `<Mode>${modeOf(run)}</Mode>${until}`;
    return send(run.url, "PUT", withQuery(await pickVersion(run, "locked"), "retention"), {
      body: `<Retention>${fields}</Retention>`,
      headers: { "x-amz-bypass-governance-retention": "true" },
    });
  }],
  putLegalHold: [1, async (run) => {
    const body = `<LegalHold><Status>${run.random.pick(["ON", "OFF"])}</Status></LegalHold>`;
    return send(run.url, "PUT", withQuery(await pickVersion(run, "locked"), "legal-hold"), {
      body,
    });
  }],
};

export function withQuery(path: string, query: string): string {
  return `${path}${path.includes("?") ? "&" : "?"}${query}`;
}

/** Returns the path of each version and delete marker, with its version id. */
export async function listVersionPaths(url: string, bucket: string): Promise<string[]> {
  const { text } = await send(url, "GET", `/${bucket}?versions`);
  const ids = valuesOf(text, "VersionId");
  return valuesOf(text, "Key").map((key, at) => `${pathOf(bucket, key)}?versionId=${ids[at]}`);
}

function pathOf(bucket: string, key: string): string {
  return `/${bucket}/${key.split("/").map(encodeURIComponent).join("/")}`;
}

function newPath({ random }: Run): string {
  return pathOf(random.pick(BUCKETS), random.pick(KEYS));
}

/** Returns the path of an existing version, or of its key. */
async function pickVersion(run: Run, bucket = run.random.pick(BUCKETS)): Promise<string> {
  const paths = (await listVersionPaths(run.url, bucket)).filter((path) => !/context/.test(path));
  const path = paths.length === 0 ? newPath(run) : run.random.pick(paths);
  return run.random.oneIn(2) ? path : path.split("?")[0];
}

function bodyOf({ random }: Run, size = random.pick(SIZES)): Uint8Array<ArrayBuffer> {
  const bytes = patternBytes(size, random.below(1e6));
  return random.oneIn(2) ? bytes : bytes.fill(65, size >> 3);
}

/** Without Content-MD5, MinIO may make up an ETag. Buckets with Object Lock require the header. */
function needsMd5({ random }: Run, path: string): boolean {
  return random.oneIn(4) || path.startsWith("/locked/");
}

function modeOf({ random }: Run): string {
  return random.pick(["GOVERNANCE", "GOVERNANCE", "COMPLIANCE"]);
}

function checksumHeader(algorithm: string, body: Uint8Array): Record<string, string> {
  return { [`x-amz-checksum-${algorithm.toLowerCase()}`]: checksumOf(algorithm, body) };
}

function headersOf(run: Run, path: string): Record<string, string> {
  const { random } = run;
  const groups = [
    { "content-type": random.pick(["text/plain", "application/json; charset=utf-8"]) },
    { "cache-control": "max-age=5", "content-language": "de", "content-encoding": "identity" },
    { "content-disposition": 'attachment; filename="a b"' },
    { "expires": "Wed, 21 Oct 2099 07:28:00 GMT" },
    { "x-amz-meta-color": random.pick(["red", "a, b", ""]), "x-amz-meta-under_score": "1" },
    { "x-amz-tagging": random.pick(["keep=yes", "a%20b=c%2Bd&e="]) },
    { "x-amz-storage-class": random.pick(["STANDARD", "REDUCED_REDUNDANCY"]) },
    { [SSE]: random.pick(["AES256", "aws:kms"]) },
    path.startsWith("/locked/") && {
      "x-amz-object-lock-mode": modeOf(run),
      "x-amz-object-lock-retain-until-date": "2097-01-01T00:00:00Z",
      "x-amz-object-lock-legal-hold": random.pick(["ON", "OFF"]),
    },
  ];
  return Object.assign({}, ...groups.filter(() => random.oneIn(3)));
}

function copy(run: Run, source: string, path: string) {
  const directive = () => run.random.pick(["COPY", "REPLACE", "REPLACE"]);
  const headers = {
    ...headersOf(run, path),
    "x-amz-copy-source": source,
    "x-amz-metadata-directive": directive(),
    "x-amz-tagging-directive": directive(),
  };
  return send(run.url, "PUT", path, { headers });
}

/**
 * Under a prefix that is excluded from versioning, MinIO's DeleteObject without a version id can
 * remove the data of a noncurrent null version and leave it listed. A second request removes that
 * entry. DeleteObjects does not have this fault.
 */
async function deleteObject({ url }: Run, path: string, headers = {}) {
  const reply = await send(url, "DELETE", path, { headers });
  const { text } = await send(url, "GET", "/history?versioning");
  const isExcluded = valuesOf(text, "Prefix").some((each) => path.startsWith(`/history/${each}`));
  if (isExcluded && !path.includes("?")) await send(url, "DELETE", `${path}?versionId=null`);
  return reply;
}

/** Uploads one or two parts, whose numbers may have gaps. The last part may be a copy. */
async function upload(run: Run, completes: boolean) {
  const { url, random } = run;
  const path = newPath(run);
  const algorithm = random.oneIn(3) && random.pick(ALGORITHMS);
  const headers = {
    ...headersOf(run, path),
    ...(algorithm && { "x-amz-checksum-algorithm": algorithm }),
  };
  const created = await send(url, "POST", `${path}?uploads`, { headers });
  const target = `${path}?uploadId=${valuesOf(created.text, "UploadId")[0]}`;
  const numbers = completes ? random.pick([[1], [1, 2], [1, 2], [2, 7]]) : [1];
  const lastBytes = random.pick(numbers.length > 1 ? SIZES : SIZES.filter((size) => size > 4096));
  let parts = "";
  for (const number of numbers) {
    const isLast = number === numbers.at(-1);
    const body = bodyOf(run, isLast ? lastBytes : 5 * MiB + random.below(2));
    const options = isLast && number > 1 && !algorithm && random.oneIn(3)
      ? { headers: { "x-amz-copy-source": await pickVersion(run) } }
      : {
        body,
        hasMd5: needsMd5(run, path),
        headers: algorithm && checksumHeader(algorithm, body),
      };
    const reply = await send(url, "PUT", `${target}&partNumber=${number}`, options);
    const etag = valuesOf(reply.text, "ETag")[0] ?? reply.headers.get("etag");
    const sum = algorithm &&
      `<Checksum${algorithm}>${checksumOf(algorithm, body)}</Checksum${algorithm}>`;
    parts += `<Part><PartNumber>${number}</PartNumber><ETag>${etag}</ETag>${sum || ""}</Part>`;
  }
  if (!completes) return random.oneIn(2) ? created : await send(url, "DELETE", target);
  const body = `<CompleteMultipartUpload>${parts}</CompleteMultipartUpload>`;
  return await send(url, "POST", target, { body });
}

/** Uploads with a browser's form, which is signed with Signature Version 2. */
async function postForm(run: Run) {
  const bucket = run.random.pick(BUCKETS);
  const fields = { key: run.random.pick(["a", "tmp/g"]), "x-amz-meta-origin": "form" };
  const conditions = Object.entries({ bucket, ...fields })
    .map(([name, value]) => ["eq", `$${name}`, value]);
  const policy = btoa(JSON.stringify({ expiration: "2099-01-01T00:00:00Z", conditions }));
  const signature = createHmac("sha1", "minioadmin").update(policy).digest("base64");
  const body = new FormData();
  const signed = { ...fields, policy, signature, AWSAccessKeyId: "minioadmin" };
  for (const [name, value] of Object.entries(signed)) body.set(name, value);
  body.set("file", new Blob([bodyOf(run)]), "name");
  const response = await fetch(`${run.url}/${bucket}`, { method: "POST", body });
  return { status: response.status, text: await response.text() };
}

/** Uploads a tar file, which MinIO extracts into an object with the file's own time. */
async function extractArchive(run: Run) {
  await Deno.writeFile(`${run.dir}/extracted`, bodyOf(run));
  // The times differ, because the order of versions with the same time is arbitrary.
  const seconds = 1.6e9 + run.random.below(1e8);
  await Deno.utime(`${run.dir}/extracted`, seconds, seconds);
  const args = ["c", "-C", run.dir, "extracted"];
  const { stdout: body } = await new Deno.Command("tar", { args }).output();
  const headers = { "x-amz-meta-snowball-auto-extract": "true" };
  return await send(run.url, "PUT", `/${run.random.pick(BUCKETS)}/all.tar`, { body, headers });
}
