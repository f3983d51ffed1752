/** Verifies the length, hash, checksum and trailers of a body while it streams. */

import {
  type ChecksumAlgorithm,
  checksumHeaderName,
  type Digest,
  openDigest,
  parseChecksumValue,
} from "../../../base/hashes/checksum.ts";
import { S3Error } from "../../../base/errors.ts";
import { AwsChunkedReader, type Trailers } from "./aws_chunked.ts";
import type { ByteSource } from "./byte_source.ts";
import type { DeclaredBody, PayloadMode } from "./declared_body.ts";
import type { ChunkSignatures } from "./chunk_signatures.ts";
import type { DeclaredChecksum } from "./declared_checksum.ts";
import type { ChecksumValue } from "../../../store/object_store.ts";

/** A source of the raw body, which enforces its Content-Length and a timeout. */
export type WireReader = ByteSource & (Disposable | AsyncDisposable);

/**
 * Yields the decoded bytes, and ends normally only if the length, trailers, hash and checksum are
 * as declared. Throws IncompleteBody, XAmzContentSHA256Mismatch, BadDigest, InvalidRequest (a
 * malformed checksum trailer), and the errors of the WireReader and AwsChunkedReader.
 *
 * `openWire` is called on the first `next`, and its reader is disposed of at the end. `onVerified`
 * is awaited before the end. It receives the declared checksum, or else a checksum in the `wanted`
 * algorithm, if any. The consumer may pass a consumed chunk to `next` to let its buffer be reused.
 */
export async function* verifiedBytes(
  openWire: () => WireReader,
  declared: DeclaredBody,
  signatures: ChunkSignatures | undefined,
  wanted: ChecksumAlgorithm | undefined,
  onVerified: (checksum: ChecksumValue | undefined) => Promise<void>,
): AsyncGenerator<Uint8Array, void, Uint8Array | undefined> {
  await using wire = openWire();
  const { mode, trailerNames } = declared;
  const chunked = mode.kind === "chunked"
    ? new AwsChunkedReader(wire, { signatures, hasTrailer: mode.hasTrailer, trailerNames })
    : undefined;
  const source = chunked ?? wire;
  const digests = openDigests(declared, wanted);
  let values: DigestValues | undefined;
  let size = 0;
  let spare: Uint8Array | undefined;
  for (let data = await source.read(); data !== undefined; data = await source.read(spare)) {
    size += data.byteLength;
    if (size > (declared.length ?? size)) throw new S3Error("IncompleteBody");
    for (const digest of digests.values()) digest.update(data);
    // Finalizes before yielding, so that the shared hasher need not save this body's state.
    if (size === declared.length) values = valuesOf(digests);
    spare = yield data;
  }
  if (size < (declared.length ?? size)) throw new S3Error("IncompleteBody");
  values ??= valuesOf(digests);
  await onVerified(checkDigests(declared, wanted, values, chunked?.trailers() ?? new Map()));
}

type Digests = ReadonlyMap<ChecksumAlgorithm, Digest>;

/** Opens one digest per algorithm, so SHA-256 is computed once if it is both hash and checksum. */
function openDigests(
  { mode, checksum }: DeclaredBody,
  wanted: ChecksumAlgorithm | undefined,
): Digests {
  const needed = new Set<ChecksumAlgorithm>();
  if (mode.kind === "plain" && mode.sha256 !== undefined) needed.add("SHA256");
  const algorithm = checksum?.algorithm ?? wanted;
  if (algorithm !== undefined) needed.add(algorithm);
  return new Map([...needed].map((algorithm) => [algorithm, openDigest(algorithm)]));
}

/** The base64 digests, by algorithm. */
type DigestValues = ReadonlyMap<ChecksumAlgorithm, string>;

function valuesOf(digests: Digests): DigestValues {
  return new Map(Array.from(digests, ([algorithm, digest]) => [algorithm, digest.base64()]));
}

/** Returns the declared or wanted checksum. Throws if a digest differs from its declared value. */
function checkDigests(
  { mode, checksum }: DeclaredBody,
  wanted: ChecksumAlgorithm | undefined,
  values: DigestValues,
  trailers: Trailers,
): ChecksumValue | undefined {
  checkPayloadHash(mode, values.get("SHA256"));
  const algorithm = checksum?.algorithm ?? wanted;
  const value = algorithm && values.get(algorithm);
  if (algorithm === undefined || value === undefined) return undefined;
  if (checksum !== undefined) checkChecksum(algorithm, declaredValue(checksum, trailers), value);
  return { algorithm, value };
}

function checkPayloadHash(mode: PayloadMode, computed: string | undefined): void {
  if (mode.kind !== "plain" || mode.sha256 === undefined) return;
  if (computed === Uint8Array.fromHex(mode.sha256).toBase64()) return;
  throw new S3Error("XAmzContentSHA256Mismatch", {
    message: "The provided 'x-amz-content-sha256' header does not match what was computed.",
    details: {
      ClientComputedContentSHA256: mode.sha256,
      S3ComputedContentSHA256: Uint8Array.fromBase64(computed ?? "").toHex(),
    },
  });
}

/** Returns the declared checksum value. Throws InvalidRequest if the trailer is malformed. */
function declaredValue({ algorithm, value }: DeclaredChecksum, trailers: Trailers): string {
  if (value !== undefined) return value;
  return parseChecksumValue(algorithm, trailers.get(checksumHeaderName(algorithm)) ?? "");
}

/** Throws BadDigest if the two base64 checksums differ. */
export function checkChecksum(algorithm: ChecksumAlgorithm, sent: string, computed: string): void {
  if (sent === computed) return;
  throw new S3Error("BadDigest", {
    message: `The ${algorithm} you specified did not match the calculated checksum.`,
  });
}
