/** Sends the calls of a random program as S3 requests, and never retries one. */

import { Buffer } from "node:buffer";
import { hash } from "node:crypto";
import { amzDate, authorization, encode, queryString } from "../http_store/signer.ts";
import { decodeName } from "../http_store/xml.ts";
import type { Attributes, Call, Conditions, Contents, Outcome, Target } from "./calls.ts";
import { DUE_LIFECYCLE, type Features, LIFECYCLE, settingsOf, versioningXml } from "./features.ts";

/** A connection to one thread of one server. */
export interface Connection {
  readonly url: string;
  readonly client?: Deno.HttpClient;
}

export interface Reply {
  readonly status: number;
  readonly headers: Headers;
  readonly bytes: Uint8Array;
  /** The XML body, or an empty string for the bytes of an object. */
  readonly text: string;
}

interface Request {
  readonly method: string;
  readonly key?: string;
  readonly query?: Readonly<Record<string, string | undefined>>;
  readonly headers?: Readonly<Record<string, string | undefined>>;
  readonly body?: string | Uint8Array<ArrayBuffer>;
}

export const ADMIN = { accessKey: "admin", secretKey: "admin-secret", region: "us-east-1" };
export const USER = { accessKey: "user", secretKey: "user-secret", region: "us-east-1" };
const RETAIN_UNTIL = "2100-01-01T00:00:00Z";

export class Client {
  readonly #features: Features;
  readonly #contents: Contents;
  /** The server's version ids by their names in the program, and the reverse. */
  readonly #ids = new Map([["null", "null"]]);
  readonly #names = new Map([["null", "null"]]);
  readonly #uploadIds = new Map<number, string>();

  constructor(features: Features, contents: Contents) {
    this.#features = features;
    this.#contents = contents;
  }

  /** Applies the features' settings to the bucket, which must exist. */
  async configure(connection: Connection): Promise<void> {
    for (const [name, body] of settingsOf(this.#features)) {
      const request = { method: "PUT", query: { [name]: "" }, body };
      const { status, text } = await send(connection, this.#features.bucket, request);
      if (status >= 300) throw new Error(`PUT ?${name} answered ${status}: ${text}`);
    }
  }

  async send(connection: Connection, call: Call): Promise<{ reply: Reply; outcome: Outcome }> {
    const { bucket, hasPolicy } = this.#features;
    const reply = await send(connection, bucket, this.#requestOf(call), hasPolicy ? USER : ADMIN);
    const error = findError(call, reply);
    return { reply, outcome: error === undefined ? this.#outcomeOf(call, reply) : { error } };
  }

  /** Returns the program's name for a version id. Names are assigned in order of appearance. */
  nameOf(id: string): string {
    let name = this.#names.get(id);
    if (name === undefined) {
      name = `v${this.#names.size}`;
      this.#names.set(id, name);
      this.#ids.set(name, id);
    }
    return name;
  }

  #requestOf(call: Call): Request {
    const key = "key" in call ? call.key : undefined;
    const versionId = "version" in call ? this.#idOf(call) : undefined;
    const uploadId = "upload" in call ? this.#uploadIds.get(call.upload) : undefined;
    const bypass = { "x-amz-bypass-governance-retention": "bypass" in call && call.bypass };
    switch (call.do) {
      case "put": {
        const headers = { ...attributeHeaders(call), ...conditionHeaders(call) };
        return { method: "PUT", key, headers, body: this.#contents.get(call.etag).bytes };
      }
      case "append": {
        const { headers, ...put } = this.#requestOf({ ...call, do: "put" });
        return { ...put, headers: { ...headers, "x-amz-write-offset-bytes": `${call.offset}` } };
      }
      case "copy": {
        const headers = {
          ...attributeHeaders(call),
          ...conditionHeaders(call),
          "x-amz-copy-source": this.#sourceOf(call.from),
          "x-amz-metadata-directive": call.label && "REPLACE",
          "x-amz-tagging-directive": call.tag && "REPLACE",
        };
        return { method: "PUT", key, headers };
      }
      case "get":
      case "head": {
        const headers = { range: call.range && `bytes=${call.range.join("-")}` };
        return { method: call.do.toUpperCase(), key, query: { versionId }, headers };
      }
      case "delete": {
        const headers = { ...conditionHeaders(call), ...bypass };
        return { method: "DELETE", key, query: { versionId }, headers };
      }
      case "deleteMany": {
        const objects = call.entries.map((entry) =>
          xml("Object", { Key: entry.key, VersionId: this.#idOf(entry), ETag: entry.ifMatch })
        );
        const body = `<Delete>${objects.join("")}</Delete>`;
        return { method: "POST", query: { delete: "" }, headers: bypass, body };
      }
      case "rename": {
        const source = { "x-amz-rename-source": this.#sourceOf(call.from) };
        const headers = { ...source, ...conditionHeaders(call) };
        return { method: "PUT", key, query: { renameObject: "" }, headers };
      }
      case "putTag": {
        const body = xml("Tagging", { TagSet: xml("Tag", { Key: "tag", Value: call.tag }) });
        return { method: "PUT", key, query: { tagging: "", versionId }, body };
      }
      case "getTag":
        return { method: "GET", key, query: { tagging: "", versionId } };
      case "hold": {
        const body = xml("LegalHold", { Status: call.isHeld ? "ON" : "OFF" });
        return { method: "PUT", key, query: { "legal-hold": "", versionId }, body };
      }
      case "createUpload":
        return { method: "POST", key, query: { uploads: "" }, headers: attributeHeaders(call) };
      case "putPart": {
        const query = { uploadId, partNumber: String(call.number) };
        return { method: "PUT", key, query, body: this.#contents.get(call.etag).bytes };
      }
      case "copyPart": {
        const headers = { "x-amz-copy-source": this.#sourceOf(call.from) };
        return { method: "PUT", key, query: { uploadId, partNumber: `${call.number}` }, headers };
      }
      case "complete": {
        const parts = call.parts.map((it) => xml("Part", { PartNumber: it.number, ETag: it.etag }));
        const body = `<CompleteMultipartUpload>${parts.join("")}</CompleteMultipartUpload>`;
        return { method: "POST", key, query: { uploadId }, headers: conditionHeaders(call), body };
      }
      case "abort":
        return { method: "DELETE", key, query: { uploadId } };
      case "listParts":
        return { method: "GET", key, query: { uploadId } };
      case "list":
        return { method: "GET", query: { "list-type": "2", "encoding-type": "url" } };
      case "listVersions":
        return { method: "GET", query: { versions: "", "encoding-type": "url" } };
      case "versioning":
        return { method: "PUT", query: { versioning: "" }, body: versioningXml(call.status) };
      case "expire":
        return { method: "PUT", query: { lifecycle: "" }, body: DUE_LIFECYCLE };
      case "renewRules":
        // A new id changes the bucket while other requests use it.
        return {
          method: "PUT",
          query: { lifecycle: "" },
          body: LIFECYCLE.replace("<ID>rest", `<ID>${crypto.randomUUID()}`),
        };
    }
  }

  #outcomeOf(call: Call, { headers, bytes, text }: Reply): Outcome {
    const header = (name: string) => headers.get(name) ?? undefined;
    const version = this.nameOf(header("x-amz-version-id") ?? "null");
    const etag = etagOf(header("etag") ?? findText(text, "ETag"));
    const isEncrypted = flag(header("x-amz-server-side-encryption"));
    switch (call.do) {
      case "put":
      case "complete":
        return { version, etag };
      case "append":
        return { version, etag, size: Number(header("x-amz-object-size")) };
      case "copy":
      case "copyPart": {
        const sourceVersion = this.nameOf(header("x-amz-copy-source-version-id") ?? "null");
        return { ...call.do === "copy" && { version }, sourceVersion, etag };
      }
      case "get":
      case "head": {
        if (call.do === "get") {
          const [first, last] = call.range ?? [0, Infinity];
          const expected = this.#contents.get(etag ?? "").bytes.subarray(first, last + 1);
          if (Buffer.compare(bytes, expected) !== 0) return { error: "the bytes of another ETag" };
        }
        return {
          version,
          etag,
          size: Number(header("content-range")?.split("/")[1] ?? header("content-length")),
          label: header("x-amz-meta-label"),
          isEncrypted,
          isHeld: flag(header("x-amz-object-lock-legal-hold") === "ON"),
          isRetained: flag(header("x-amz-object-lock-mode")),
          expires: flag(header("x-amz-expiration")),
        };
      }
      case "delete":
        return { version, isMarker: flag(header("x-amz-delete-marker")) };
      case "deleteMany":
        return { entries: elements(text, "Deleted|Error").map((it) => this.#deletionOf(it)) };
      case "getTag":
        return { tag: findText(text, "Value") };
      case "createUpload":
        this.#uploadIds.set(call.upload, findText(text, "UploadId") ?? "");
        return {};
      case "putPart":
        return { etag };
      case "listParts":
        return {
          parts: elements(text, "Part").map((it) => ({
            number: Number(findText(it, "PartNumber")),
            etag: etagOf(findText(it, "ETag")) ?? "",
          })),
        };
      case "list":
        return { listed: elements(text, "Contents").map(listedOf) };
      case "listVersions":
        return {
          listed: elements(text, "Version|DeleteMarker").map((it) => ({
            ...listedOf(it),
            version: this.nameOf(findText(it, "VersionId") ?? ""),
            isLatest: findText(it, "IsLatest") === "true",
          })),
        };
      default:
        return {};
    }
  }

  #deletionOf(entry: string): Outcome {
    const error = findText(entry, "Code");
    if (error !== undefined) return { error };
    const id = findText(entry, "DeleteMarkerVersionId") ?? findText(entry, "VersionId") ?? "null";
    return { version: this.nameOf(id), isMarker: flag(findText(entry, "DeleteMarker")) };
  }

  #idOf({ version }: Target): string | undefined {
    return version === undefined ? undefined : this.#ids.get(version);
  }

  #sourceOf(target: Target): string {
    const id = this.#idOf(target);
    return pathOf(this.#features.bucket, target.key) + (id ? `?versionId=${encode(id)}` : "");
  }
}

/** Signs and sends one request. Entries without a value are left out of its query and headers. */
export async function send(
  { url, client }: Connection,
  bucket: string,
  { method, key, query: parameters = {}, headers: given = {}, body }: Request,
  credentials = ADMIN,
): Promise<Reply> {
  const now = new Date();
  const payloadHash = "UNSIGNED-PAYLOAD";
  const query = Object.entries(parameters).filter(([, value]) => value !== undefined);
  const headers = Object.fromEntries(Object.entries(given).filter(([, value]) => value));
  if (typeof body === "string") headers["content-md5"] = hash("md5", body, "base64");
  Object.assign(headers, { "x-amz-date": amzDate(now), "x-amz-content-sha256": payloadHash });
  for (const name in headers) headers[name] = String(headers[name]);
  const rawPath = pathOf(bucket, key);
  const signed = { ...headers, host: url.slice("http://".length) };
  const signable = { method, rawPath, query, headers: signed, payloadHash };
  headers.authorization = authorization(signable, credentials, now);
  const target = url + rawPath + (query.length === 0 ? "" : `?${queryString(query)}`);
  const response = await fetch(target, { method, headers, body, client });
  const bytes = await response.bytes();
  const isObject = method === "GET" && response.ok && response.headers.has("etag");
  const text = isObject ? "" : new TextDecoder().decode(bytes);
  return { status: response.status, headers: response.headers, bytes, text };
}

/** Returns the content of each element whose name matches the pattern `names`. */
export function elements(text: string, names: string): string[] {
  return Array.from(text.matchAll(new RegExp(`<(${names})>(.*?)</\\1>`, "g")), (it) => it[2]);
}

export function listedOf(entry: string): { key: string; etag?: string; size?: number } {
  const size = findText(entry, "Size");
  return {
    key: decodeName(findText(entry, "Key") ?? ""),
    etag: etagOf(findText(entry, "ETag")),
    size: size === undefined ? undefined : Number(size),
  };
}

/** Returns the error code, which a copy or a completion may also report after the status 200. */
function findError(call: Call, { status, text }: Reply): string | undefined {
  if (status < 300 && (call.do === "deleteMany" || !text.includes("<Error>"))) return undefined;
  if (call.do !== "head") return findText(text, "Code") ?? String(status);
  if (status === 404) return call.version === undefined ? "NoSuchKey" : "NoSuchVersion";
  return status === 405 ? "MethodNotAllowed" : String(status);
}

function attributeHeaders({ label, tag, isEncrypted, isHeld, isRetained }: Attributes) {
  return {
    "x-amz-meta-label": label,
    "x-amz-tagging": tag && `tag=${tag}`,
    "x-amz-server-side-encryption": isEncrypted && "AES256",
    "x-amz-object-lock-legal-hold": isHeld && "ON",
    "x-amz-object-lock-mode": isRetained && "GOVERNANCE",
    "x-amz-object-lock-retain-until-date": isRetained && RETAIN_UNTIL,
  };
}

function conditionHeaders({ ifAbsent, ifMatch }: Conditions) {
  return { "if-none-match": ifAbsent && "*", "if-match": ifMatch && `"${ifMatch}"` };
}

function pathOf(bucket: string, key: string | undefined): string {
  return `/${bucket}` + (key === undefined ? "" : `/${key.split("/").map(encode).join("/")}`);
}

function xml(name: string, children: Record<string, unknown>): string {
  const present = Object.entries(children).filter(([, value]) => value !== undefined);
  return `<${name}>${present.map(([it, value]) => `<${it}>${value}</${it}>`).join("")}</${name}>`;
}

function findText(text: string, name: string): string | undefined {
  const start = text.indexOf(`<${name}>`);
  return start < 0 ? undefined : text.slice(start + name.length + 2, text.indexOf("</", start));
}

function etagOf(quoted: string | undefined): string | undefined {
  return quoted?.replace(/"|&\w+;|&#\w+;/g, "");
}

function flag(value: unknown): true | undefined {
  return value ? true : undefined;
}
