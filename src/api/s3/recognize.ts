/**
 * Routes a request. The path (`/bucket/key`) or Host (`bucket.domain/key`) gives an address. The
 * address, method, query and copy source header then select a row of operations.ts.
 */

import { invalidRequest, notImplemented, S3Error } from "../../base/errors.ts";
import {
  findQuery,
  type IncomingRequest,
  percentDecode,
} from "../../base/http/incoming_request.ts";
import { memoizeLast } from "../../base/memoize_last.ts";
import { checkKey, invalidBucketName, isOperatorBucketName } from "../../store/names.ts";
import { checkBlankVersion, findBlankVersion } from "./blank_version.ts";
import type { Call } from "./call.ts";
import { readParameters } from "./parameters.ts";
import { refuseMinioHeaders } from "./minio_headers.ts";
import type { Address, Need, Operation } from "../protocol/operation.ts";
import {
  BUCKET_OPERATIONS,
  COPIES,
  EMULATED_BUCKET_OPERATIONS,
  EMULATED_OBJECT_OPERATIONS,
  type Entry,
  type ImplementedEntry,
  OBJECT_OPERATIONS,
  SERVICE_OPERATIONS,
} from "./operations.ts";
import { REFUSALS } from "./refusals.ts";
import { refuseStrayHeaders } from "./stray_headers.ts";
import type { Reply } from "../protocol/reply.ts";
import { checkVersionId } from "../protocol/headers/version_id.ts";

// The characters of reg-names and IP literals (RFC 3986 §3.2). A "/" or "?" in the host would shift
// the start of the path.
const HOST = /^[A-Za-z0-9._~%!$&'()*+;=:[\]-]*$/;

/**
 * Parses the request's address. `hostBucket` is the bucket of a virtual-hosted request. Keys are
 * decoded once and not normalized. Throws InvalidURI (bad percent-encoding), InvalidBucketName and
 * the errors of `checkKey`.
 */
export function parseAddress(
  { rawPath }: IncomingRequest,
  hostBucket: string | undefined,
): Address {
  const path = rawPath.slice(1);
  if (hostBucket !== undefined) return address(hostBucket, path);
  // A client that joins an endpoint with a final slash and the path "/" sends "//".
  if (path === "" || path === "/") return { kind: "service" };
  const slash = path.indexOf("/");
  if (slash === -1) return address(percentDecode(path), "");
  return address(percentDecode(path.slice(0, slash)), path.slice(slash + 1));
}

function address(bucket: string, rawKey: string): Address {
  if (!isOperatorBucketName(bucket)) throw invalidBucketName(bucket);
  if (rawKey === "") return { kind: "bucket", bucket };
  const key = percentDecode(rawKey);
  checkKey(key);
  return { kind: "object", bucket, key };
}

/**
 * Returns the bucket of a virtual-hosted request, or undefined unless the Host is a subdomain of
 * one of `domains`. Throws InvalidRequest for an invalid Host.
 */
export function findHostBucket(
  request: IncomingRequest,
  domains: readonly string[],
): string | undefined {
  const host = request.headers.get("host") ?? "";
  if (!isHost(host)) {
    throw invalidRequest("The Host header is not valid.");
  }
  return bucketOfHost(host, domains);
}

const isHost = memoizeLast((text: string) => HOST.test(text));

/** Returns the part of `host` before one of `domains`, which must be lowercase and have no port. */
export function bucketOfHost(host: string, domains: readonly string[]): string | undefined {
  if (domains.length === 0) return undefined;
  const name = host.replace(/:\d*$/, "").toLowerCase();
  // If one domain is below another, the longer one applies.
  let domain = "";
  for (const candidate of domains) {
    if (name === candidate) return undefined;
    if (candidate.length > domain.length && name.endsWith(`.${candidate}`)) domain = candidate;
  }
  return domain === "" ? undefined : name.slice(0, -domain.length - 1);
}

const NO_SUB_RESOURCE = "";

/** Entries indexed by sub-resource and then by method. */
type Table<O extends Operation> = ReadonlyMap<string, ReadonlyMap<string, Entry<O>>>;

const SERVICE = tabulate(SERVICE_OPERATIONS);
const ORDINARY = {
  bucket: tabulate(BUCKET_OPERATIONS),
  object: tabulate(OBJECT_OPERATIONS),
  objectWithSource: tabulate([...OBJECT_OPERATIONS, ...COPIES]),
};
const EMULATED = {
  ...ORDINARY,
  bucket: tabulate([...BUCKET_OPERATIONS, ...EMULATED_BUCKET_OPERATIONS]),
  object: tabulate([...OBJECT_OPERATIONS, ...EMULATED_OBJECT_OPERATIONS]),
};

/** Indexes the entries. A later entry replaces one with the same method and sub-resource. */
function tabulate<O extends Operation>(entries: readonly Entry<O>[]): Table<O> {
  const table = new Map<string, Map<string, Entry<O>>>();
  for (const entry of entries) {
    const methods = table.get(entry.subResource) ?? new Map<string, Entry<O>>();
    table.set(entry.subResource, methods.set(entry.method, entry));
  }
  return table;
}

export interface Recognized {
  readonly operation: Operation;
  readonly need: Need;
  /** The request with only the parameters that the operation reads. */
  readonly request: IncomingRequest;
  handle(call: Omit<Call, "operation">): Promise<Reply>;
}

/**
 * Returns the request's operation and handler. Throws NotImplemented for an unimplemented operation
 * or an unknown parameter that could select one, MethodNotAllowed (with an Allow header) for an
 * unsupported method, and InvalidArgument for conflicting parameters.
 */
export function recognizeOperation(
  sent: IncomingRequest,
  address: Address,
  isTolerant: boolean,
  emulatesOperations = false,
): Recognized {
  const tables = emulatesOperations ? EMULATED : ORDINARY;
  switch (address.kind) {
    case "service":
      // An SDK would read the list of buckets as an empty list of objects.
      if (findQuery(sent, "list-type") && findHostBucket(sent, ["localhost"])) {
        throw invalidRequest("A listing of objects needs a bucket in its path.");
      }
      return bind(sent, SERVICE, isTolerant, (name) => ({ ...address, name }));
    case "bucket":
      return bind(sent, tables.bucket, isTolerant, (name) => ({ ...address, name }));
    case "object": {
      const table = sent.headers.has("x-amz-copy-source") ? tables.objectWithSource : tables.object;
      const recognized = bind(sent, table, isTolerant, (name, request) => {
        const versionId = findQuery(request, "versionId");
        if (!versionId || request.method === "OPTIONS") return { ...address, name };
        return { ...address, name, versionId: checkVersionId(versionId) };
      });
      return sent.method === "OPTIONS" ? recognized : guardBlankVersion(recognized, address.bucket);
    }
  }
}

/** Defers the check to the handler, because only an authorized caller may learn its result. */
function guardBlankVersion(recognized: Recognized, bucket: string): Recognized {
  const blank = findBlankVersion(recognized.request, bucket);
  if (blank === undefined) return recognized;
  const { operation } = recognized;
  const isDeletion = operation.kind === "object" && operation.name === "DeleteObject";
  const deletedKey = isDeletion ? operation.key : undefined;
  return {
    ...recognized,
    request: blank.request,
    async handle(call) {
      await checkBlankVersion(call.services, blank.bucket, call.request.method, deletedKey);
      return await recognized.handle(call);
    },
  };
}

function bind<O extends Operation>(
  sent: IncomingRequest,
  table: Table<O>,
  isTolerant: boolean,
  describe: (name: string, request: IncomingRequest) => O,
): Recognized {
  const entry = findEntry(sent, table);
  // A preflight carries the query of the request that it announces.
  const isPlain = sent.query.length === 0 || sent.method === "OPTIONS";
  const request = isPlain ? sent : { ...sent, query: readParameters(sent, entry, isTolerant) };
  const operation = describe(entry.name, request);
  const { need, handler } = entry.implementation;
  return { operation, need, request, handle: (call) => handler({ ...call, operation }) };
}

function findEntry<O extends Operation>(
  request: IncomingRequest,
  table: Table<O>,
): ImplementedEntry<O> {
  const { method, query } = request;
  const isPlain = query.length === 0 || method === "OPTIONS";
  const subResource = isPlain ? NO_SUB_RESOURCE : findSubResource(request, table);
  const entry = table.get(subResource)?.get(method);
  if (entry === undefined) {
    throw new S3Error("MethodNotAllowed", {
      details: { Method: method, ...(subResource && { ResourceType: subResource }) },
      headers: { allow: [...table.get(subResource)?.keys() ?? []].join(", ") },
    });
  }
  if (entry.implementation === undefined) {
    const message = `The operation ${entry.name} is not implemented. ${
      REFUSALS[entry.subResource]
    }`;
    throw notImplemented(message, { Operation: entry.name });
  }
  if (request.hasMinioHeaders) refuseMinioHeaders(request.headers, entry.name);
  refuseStrayHeaders(request.headers, entry.name);
  return entry;
}

/** Returns the request's sub-resource, or "" for none. Throws InvalidArgument if it has several. */
function findSubResource(request: IncomingRequest, table: Table<never>): string {
  const found = new Set<string>();
  for (const { name } of request.query) {
    if (name !== NO_SUB_RESOURCE && table.has(name)) found.add(name);
  }
  if (found.size > 1) {
    throw new S3Error("InvalidArgument", {
      message: `Conflicting query string parameters: ${[...found].join(", ")}`,
      details: { ResourceType: [...found].join(", ") },
    });
  }
  const [subResource = NO_SUB_RESOURCE] = found;
  return subResource;
}
