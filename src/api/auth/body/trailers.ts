/** Parses the trailers of a chunked body and verifies their names and signature. */

import { S3Error } from "../../../base/errors.ts";
import type { ChunkSignatures } from "./chunk_signatures.ts";

export type Trailers = ReadonlyMap<string, string>;

const SIGNATURE_NAME = "x-amz-trailer-signature";

/**
 * Parses `name:value` lines. Throws MalformedTrailerError unless there is exactly one line for each
 * announced name, plus the signature if the body is signed. Throws SignatureDoesNotMatch.
 *
 * Lines may end in CRLF or LF, and empty lines are ignored, because minio-go uses LF and puts an
 * empty line before the signature.
 */
export function parseTrailers(
  text: string,
  announced: readonly string[],
  signatures: ChunkSignatures | undefined,
): Trailers {
  const trailers = splitLines(text);
  if (signatures !== undefined) checkSignature(trailers, signatures);
  const isAsAnnounced = trailers.size === announced.length &&
    announced.every((name) => trailers.has(name));
  if (!isAsAnnounced) throw new S3Error("MalformedTrailerError");
  return trailers;
}

function splitLines(text: string): Map<string, string> {
  const trailers = new Map<string, string>();
  for (const ended of text.split("\n")) {
    const line = ended.endsWith("\r") ? ended.slice(0, -1) : ended;
    if (line === "") continue;
    const colon = line.indexOf(":");
    const name = line.slice(0, Math.max(colon, 0)).toLowerCase();
    if (name === "" || trailers.has(name)) throw new S3Error("MalformedTrailerError");
    trailers.set(name, line.slice(colon + 1).trim());
  }
  return trailers;
}

/** Removes the signature from `trailers` and verifies it over the other lines, sorted by name. */
function checkSignature(trailers: Map<string, string>, signatures: ChunkSignatures): void {
  const given = trailers.get(SIGNATURE_NAME);
  if (given === undefined) throw new S3Error("MalformedTrailerError");
  trailers.delete(SIGNATURE_NAME);
  const lines = [...trailers].map(([name, value]) => `${name}:${value}\n`);
  signatures.checkTrailer(lines.sort().join(""), given);
}
