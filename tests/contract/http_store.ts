/**
 * Implements ObjectStore as an S3 client, so that the contract suite tests the whole request path.
 * It has its own signer, encoding and XML code, so that it cannot share a bug with the server.
 */

import type * as api from "../../src/store/object_store.ts";
import { HttpBuckets } from "./http_store/buckets.ts";
import { S3Connection } from "./http_store/connection.ts";
import { HttpLists } from "./http_store/lists.ts";
import { HttpObjects } from "./http_store/objects.ts";
import type { Credentials } from "./http_store/signer.ts";
import { HttpUploads } from "./http_store/uploads.ts";
import type { SuiteOptions } from "./object_store/support.ts";

/** The capabilities that the S3 protocol cannot express. */
export const HTTP_STORE_LACKS = {
  anyOwner: "a bucket or an upload belongs to whoever signs the request",
  opaqueSettings: "S3 understands CORS rules, policies and regions, and says them in its own words",
  uploadMeta: "S3 doesn't show the metadata of an unfinished upload",
  encryption: "it stands in headers, which have tests of their own",
  internals: "the S3 API does not expose them",
  pinnedRange: "a range is a request of its own",
  partDetails:
    "S3 renumbers an object's parts, and shows their checksums only for a composite checksum",
} as const satisfies SuiteOptions["lacks"];

export class HttpStore implements api.ObjectStore {
  readonly #connection: S3Connection;
  readonly #buckets: HttpBuckets;
  readonly #objects: HttpObjects;
  readonly #lists: HttpLists;
  readonly #uploads: HttpUploads;

  /**
   * The credentials need full access. The server's region must not be us-east-1 (see HttpBuckets).
   */
  constructor(baseUrl: string, credentials: Credentials) {
    this.#connection = new S3Connection(baseUrl, credentials);
    this.#buckets = new HttpBuckets(this.#connection);
    this.#objects = new HttpObjects(this.#connection);
    this.#lists = new HttpLists(this.#connection);
    this.#uploads = new HttpUploads(this.#connection, this.#objects);
  }

  /** Throws the server's error if there is an outage. */
  async findOutage(of: "reads" | "writes" | "buckets"): Promise<string | undefined> {
    const key = of === "reads" ? "health/cluster/read" : "health/cluster";
    const reply = await this.#connection.send({ method: "GET", bucket: "minio", key });
    await reply.text();
    return undefined;
  }

  listBuckets(): Promise<readonly api.BucketInfo[]> {
    return this.#buckets.listBuckets();
  }

  findBucket(bucket: string): Promise<api.BucketInfo | undefined> {
    return this.#buckets.findBucket(bucket);
  }

  knownPolicy(): undefined {
    return undefined; // The server evaluates policies itself.
  }

  knownSettings(): undefined {
    return undefined;
  }

  createBucket(bucket: string, init: api.BucketInit): Promise<void> {
    return this.#buckets.createBucket(bucket, init);
  }

  updateBucket(bucket: string, patch: api.BucketPatch): Promise<void> {
    return this.#buckets.updateBucket(bucket, patch);
  }

  deleteBucket(bucket: string): Promise<void> {
    return this.#buckets.deleteBucket(bucket);
  }

  head(target: api.VersionAddress): Promise<api.ObjectInfo> {
    return this.#objects.head(target);
  }

  open(target: api.VersionAddress): Promise<api.OpenObject> {
    return this.#objects.open(target);
  }

  findParts(target: api.VersionAddress): Promise<readonly api.ObjectPart[] | undefined> {
    return this.#objects.findParts(target);
  }

  put(request: api.PutRequest): Promise<api.ObjectInfo> {
    return this.#objects.put(request);
  }

  delete(target: api.VersionAddress, condition?: api.WriteCondition): Promise<api.Deletion> {
    return this.#objects.delete(target, condition);
  }

  copy(request: api.CopyRequest): Promise<api.ObjectInfo> {
    return this.#objects.copy(request);
  }

  update(target: api.VersionAddress, patch: api.ObjectPatch): Promise<api.ObjectInfo> {
    return this.#objects.update(target, patch);
  }

  list(bucket: string, query: api.ListQuery): Promise<api.ListPage> {
    return this.#lists.list(bucket, query);
  }

  listVersions(bucket: string, query: api.VersionQuery): Promise<api.VersionPage> {
    return this.#lists.listVersions(bucket, query);
  }

  createUpload(init: api.UploadInit): Promise<api.UploadInfo> {
    return this.#uploads.createUpload(init);
  }

  findUpload(target: api.UploadAddress): Promise<api.UploadInfo> {
    return this.#uploads.findUpload(target);
  }

  putPart(request: api.PutPartRequest): Promise<api.PartInfo> {
    return this.#uploads.putPart(request);
  }

  listParts(
    target: api.UploadAddress,
    after: number,
    limit: number,
  ): Promise<api.PartPage> {
    return this.#uploads.listParts(target, after, limit);
  }

  completeUpload(request: api.CompleteRequest): Promise<api.ObjectInfo> {
    return this.#uploads.completeUpload(request);
  }

  abortUpload(target: api.UploadAddress): Promise<void> {
    return this.#uploads.abortUpload(target);
  }

  listUploads(bucket: string, query: api.UploadQuery): Promise<api.UploadPage> {
    return this.#uploads.listUploads(bucket, query);
  }

  /** Closes the connections, and leaves the server's data in place. */
  [Symbol.asyncDispose](): Promise<void> {
    this.#connection[Symbol.dispose]();
    return Promise.resolve();
  }
}
