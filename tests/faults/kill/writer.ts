/** A client that applies every kind of write to random keys until the server dies. */

import {
  AbortMultipartUploadCommand,
  CompleteMultipartUploadCommand,
  CopyObjectCommand,
  CreateMultipartUploadCommand,
  DeleteObjectCommand,
  PutObjectCommand,
  UploadPartCommand,
} from "@aws-sdk/client-s3";
import { assertEquals } from "@std/assert";
import { createHash } from "node:crypto";
import type { AwsClient } from "../../support/clients/aws_client.ts";
import { md5, patternBytes, sha256 } from "../../support/bytes.ts";
import type { SeededRandom } from "../../support/seed.ts";
import type { Version } from "./history.ts";
import { BUCKET, type Part, type Upload, versionOf, type World } from "./world.ts";

const PART_BYTES_MIN = 5 * 1024 * 1024;
const APPENDED_SIZES = [1, 100, 100, 5000, 5000, 40_000, 70_000, 600_000];
const LOG_BYTES_MAX = 1_000_000;

type Action = (writer: Writer, key: string) => Promise<void>;

const ACTIONS: readonly Action[] = [
  (writer, key) => writer.put(key),
  (writer, key) => writer.put(key),
  (writer, key) => writer.put(key),
  (writer, key) => writer.delete(key),
  (writer, key) => writer.copy(key),
  (writer, key) => writer.upload(key),
  (writer, key) => writer.append(key),
  (writer, key) => writer.append(key),
];

export class Writer {
  readonly #world: World;
  readonly #client: AwsClient;
  readonly #random: SeededRandom;

  constructor(world: World, client: AwsClient, random: SeededRandom) {
    this.#world = world;
    this.#client = client;
    this.#random = random;
  }

  /**
   * Calls `onDone` after each acknowledged action. Throws the error of the first action that fails.
   */
  async run(onDone: () => void): Promise<never> {
    for (;;) {
      await this.#random.pick(ACTIONS)(this, this.#random.pick(this.#world.keys));
      onDone();
    }
  }

  async put(key: string): Promise<void> {
    const body = this.#world.newBody(this.#random);
    const version = versionOf(this.#world.newVersionId(), body);
    const acknowledge = this.#world.history(key).begin(version);
    const { ETag } = await this.#client.send(
      new PutObjectCommand({ ...at(key), Body: body, Metadata: { version: version.id } }),
    );
    assertEquals(ETag, `"${version.etag}"`);
    acknowledge();
  }

  /** Extends a log that has no change in flight, or else uploads `otherKey`. */
  async append(otherKey: string): Promise<void> {
    const key = this.#world.logs.find((log) => this.#world.history(log).possible().length === 1);
    if (key === undefined) return await this.put(otherKey);
    const history = this.#world.history(key);
    const [old] = history.possible();
    const { id = this.#world.newVersionId(), size = 0 } = old ?? {};
    if (size > LOG_BYTES_MAX) return await this.delete(key);
    // A longer pattern starts with the shorter one of its seed.
    const bytes = patternBytes(size + this.#random.pick(APPENDED_SIZES), Number(id.slice(1)));
    const version = { ...versionOf(id, bytes), etag: md5(bytes) + (old ? "-1" : "") };
    const acknowledge = history.begin(version);
    const { ETag } = await this.#client.send(
      new PutObjectCommand({
        ...at(key),
        Body: bytes.subarray(size),
        WriteOffsetBytes: size,
        Metadata: { version: id },
      }),
    );
    assertEquals(ETag, `"${version.etag}"`);
    acknowledge();
  }

  async delete(key: string): Promise<void> {
    const acknowledge = this.#world.history(key).begin(undefined);
    await this.#client.send(new DeleteObjectCommand(at(key)));
    acknowledge();
  }

  async copy(key: string): Promise<void> {
    const source = this.#random.pick(this.#world.sources);
    const version = { ...source.version, id: this.#world.newVersionId() };
    const acknowledge = this.#world.history(key).begin(version);
    await this.#client.send(
      new CopyObjectCommand({
        ...at(key),
        CopySource: `${BUCKET}/${source.key}`,
        MetadataDirective: "REPLACE",
        Metadata: { version: version.id },
      }),
    );
    acknowledge();
  }

  /** Starts a multipart upload, then completes it, aborts it, or leaves it unfinished. */
  async upload(key: string): Promise<void> {
    const id = this.#world.newVersionId();
    const Metadata = { version: id };
    const { UploadId = "" } = await this.#client.send(
      new CreateMultipartUploadCommand({ ...at(key), Metadata }),
    );
    const upload: Upload = { key, id, parts: new Map(), isEnding: false };
    this.#world.uploads.set(UploadId, upload);
    const sizes = this.#random.oneIn(4) ? [PART_BYTES_MIN, 1000] : [70_000];
    for (const [index, size] of sizes.entries()) {
      await this.#putPart(upload, UploadId, index + 1, patternBytes(size, this.#random.below(1e9)));
    }
    if (this.#random.oneIn(4)) return;
    upload.isEnding = true;
    if (this.#random.oneIn(4)) await this.#abort(upload, UploadId);
    else await completeUpload(this.#world, this.#client, upload, UploadId);
  }

  async #putPart(
    { key, parts }: Upload,
    UploadId: string,
    PartNumber: number,
    bytes: Uint8Array<ArrayBuffer>,
  ): Promise<void> {
    const { ETag } = await this.#client.send(
      new UploadPartCommand({ ...at(key), UploadId, PartNumber, Body: bytes }),
    );
    assertEquals(ETag, `"${md5(bytes)}"`);
    parts.set(PartNumber, { bytes, etag: md5(bytes) });
  }

  async #abort({ key }: Upload, UploadId: string): Promise<void> {
    await this.#client.send(new AbortMultipartUploadCommand({ ...at(key), UploadId }));
    this.#world.uploads.delete(UploadId);
  }
}

/** Completes an upload from its acknowledged parts. */
export async function completeUpload(
  world: World,
  client: AwsClient,
  { key, id, parts }: Upload,
  UploadId: string,
): Promise<void> {
  const version = joinedVersion(id, [...parts.values()]);
  const acknowledge = world.history(key).begin(version);
  const Parts = [...parts].map(([PartNumber, { etag }]) => ({ PartNumber, ETag: etag }));
  const { ETag } = await client.send(
    new CompleteMultipartUploadCommand({ ...at(key), UploadId, MultipartUpload: { Parts } }),
  );
  assertEquals(ETag, `"${version.etag}"`);
  acknowledge();
  world.uploads.delete(UploadId);
}

function joinedVersion(id: string, parts: readonly Part[]): Version {
  const digests = createHash("md5");
  for (const { etag } of parts) digests.update(etag, "hex");
  const bytes = new Uint8Array(parts.reduce((sum, part) => sum + part.bytes.length, 0));
  let end = 0;
  for (const part of parts) {
    bytes.set(part.bytes, end);
    end += part.bytes.length;
  }
  const etag = `${digests.digest("hex")}-${parts.length}`;
  return { id, size: bytes.length, sha256: sha256(bytes), etag };
}

function at(key: string): { Bucket: string; Key: string } {
  return { Bucket: BUCKET, Key: key };
}
