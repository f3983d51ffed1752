/** The ways in which a client can send the body of an object. */

import { hash } from "node:crypto";
import { crc32 } from "node:zlib";
import { crc32 as crc32With, crc64, sha256 } from "hash-wasm";
import { KiB, MiB } from "../../../src/base/limits.ts";
import { amzDate, scopeOf, signerOf } from "../../../tests/contract/http_store/signer.ts";
import { type Header, joinBytes, latin1 } from "../../../tests/support/clients/raw_request.ts";
import { NO_PAYLOAD, signHeaders } from "../../harness/requests.ts";
import { singleServers } from "../deployments.ts";
import type { Suite } from "../operation.ts";
import { etagOf, requireHeader, type Session, type Task } from "../session.ts";
import { atTwoSizes, formatSize, UPLOAD_SIZES } from "../sizes.ts";
import { puts, putsOf } from "./transfers.ts";

const CHUNK_BYTES = 8 * KiB;
const POLICY_MS = 900_000;
const CRLF = latin1("\r\n");
/** The checksums in hex, other than the trailer's CRC32. The polynomials are in reversed form. */
const CHECKSUMS: Readonly<Record<string, (bytes: Uint8Array) => Promise<string>>> = {
  crc32c: (bytes) => crc32With(bytes, 0x82f63b78),
  crc64nvme: (bytes) => crc64(bytes, "9a6c9329ac4bc9b5"),
  sha256,
};

export const BODIES: Suite = {
  deployment: singleServers(),
  operations: [
    { name: "s3-put-large", title: "PUT of 8 MiB", count: 20, prepare: puts(8 * MiB) },
    ...atTwoSizes({
      name: "s3-post",
      title: (size) => `A browser's POST of ${formatSize(size)}`,
      ...UPLOAD_SIZES,
      prepare: posts,
    }),
    ...atTwoSizes({
      name: "s3-chunks-trailer",
      title: (size) => `${formatSize(size)} in chunks of 8 KiB, with a trailer`,
      ...UPLOAD_SIZES,
      prepare: putsWithTrailer,
    }),
    ...atTwoSizes({
      name: "s3-chunks-signed",
      title: (size) => `${formatSize(size)} in signed chunks of 8 KiB`,
      ...UPLOAD_SIZES,
      prepare: putsOfSignedChunks,
    }),
    ...Object.entries(CHECKSUMS).flatMap(([algorithm, sum]) =>
      atTwoSizes({
        name: `s3-checksum-${algorithm}`,
        title: (size) => `PUT of ${formatSize(size)} with ${algorithm.toUpperCase()}`,
        ...UPLOAD_SIZES,
        async prepare(session, sizeBytes) {
          const payload = session.payload(sizeBytes);
          const value = Uint8Array.fromHex(await sum(payload.bytes)).toBase64();
          return putsOf(session, payload, [[`x-amz-checksum-${algorithm}`, value]]);
        },
      })
    ),
  ],
};

/** Sends the form as Chromium does, with the key taken from the file's name. */
function posts(session: Session, sizeBytes: number): Task[] {
  const { bucket, subject: { credentials } } = session;
  const now = new Date();
  const signed = {
    "x-amz-algorithm": "AWS4-HMAC-SHA256",
    "x-amz-credential": `${credentials.accessKey}/${scopeOf(credentials, now)}`,
    "x-amz-date": amzDate(now),
  };
  const exact = Object.entries({ bucket, ...signed }).map(([name, value]) => ({ [name]: value }));
  const policy = btoa(JSON.stringify({
    expiration: new Date(now.getTime() + POLICY_MS),
    conditions: [...exact, ["starts-with", "$key", ""]],
  }));
  const signature = signerOf(credentials, now)(policy);
  const fields = { key: "${filename}", ...signed, policy, "x-amz-signature": signature };
  const { bytes } = session.payload(sizeBytes);
  const etag = etagOf(bytes);
  return session.names().map((key) => {
    const boundary = `----WebKitFormBoundary${session.name().padEnd(16, "A").slice(0, 16)}`;
    const start = `--${boundary}\r\nContent-Disposition: form-data; name=`;
    const head = Object.entries(fields).map(([name, value]) => `${start}"${name}"\r\n\r\n${value}`)
      .concat(`${start}"file"; filename="${key}"\r\n\r\n`).join("\r\n");
    const headers = { "content-type": `multipart/form-data; boundary=${boundary}` };
    const pieces = [latin1(head), bytes, latin1(`\r\n--${boundary}--\r\n`)];
    return async () => {
      const init = { method: "POST", headers, body: joinBytes(pieces) };
      requireHeader(await session.fetch(`/${bucket}`, init), "etag", etag);
    };
  });
}

function putsWithTrailer(session: Session, sizeBytes: number): Task[] {
  const { bytes } = session.payload(sizeBytes);
  const etag = etagOf(bytes);
  const sum = Uint8Array.fromHex(crc32(bytes).toString(16).padStart(8, "0")).toBase64();
  const pieces = chunksOf(bytes).flatMap((chunk) => frame(chunk));
  const payload = {
    bytes: joinBytes([...pieces, latin1(`0\r\nx-amz-checksum-crc32:${sum}\r\n\r\n`)]),
    sha256: "STREAMING-UNSIGNED-PAYLOAD-TRAILER",
  };
  const headers: Header[] = [...chunkedHeaders(bytes), ["x-amz-trailer", "x-amz-checksum-crc32"]];
  return session.names().map((key) => async () =>
    requireHeader(await session.send("PUT", key, { payload, headers }), "etag", etag)
  );
}

function putsOfSignedChunks(session: Session, sizeBytes: number): Task[] {
  const { subject } = session;
  const { bytes } = session.payload(sizeBytes);
  const etag = etagOf(bytes);
  const chunks = [...chunksOf(bytes), NO_PAYLOAD.bytes];
  const hashes = chunks.map((chunk) => hash("sha256", chunk));
  const encode = (signatureOf: (index: number) => string) =>
    joinBytes(chunks.flatMap((chunk, at) => frame(chunk, `;chunk-signature=${signatureOf(at)}`)));
  // The request's signature covers only the length of the body.
  const payload = {
    bytes: encode(() => NO_PAYLOAD.sha256),
    sha256: "STREAMING-AWS4-HMAC-SHA256-PAYLOAD",
  };
  return session.names().map((key) => async () => {
    const now = new Date();
    const draft = session.draft("PUT", key, { payload, headers: chunkedHeaders(bytes) });
    const headers = signHeaders(draft, subject, now);
    const sign = signerOf(subject.credentials, now);
    const start = `AWS4-HMAC-SHA256-PAYLOAD\n${amzDate(now)}\n${scopeOf(subject.credentials, now)}`;
    let last = headers["authorization"]?.split("Signature=")[1];
    const body = encode((at) =>
      last = sign([start, last, NO_PAYLOAD.sha256, hashes[at]].join("\n"))
    );
    requireHeader(await session.fetch(draft.path, { method: "PUT", headers, body }), "etag", etag);
  });
}

function chunksOf(bytes: Uint8Array): Uint8Array[] {
  return Array.from(
    { length: Math.ceil(bytes.length / CHUNK_BYTES) },
    (_, index) => bytes.subarray(index * CHUNK_BYTES, (index + 1) * CHUNK_BYTES),
  );
}

function frame(chunk: Uint8Array, extension = ""): Uint8Array[] {
  return [new TextEncoder().encode(`${chunk.length.toString(16)}${extension}\r\n`), chunk, CRLF];
}

function chunkedHeaders(bytes: Uint8Array): Header[] {
  return [["content-encoding", "aws-chunked"], ["x-amz-decoded-content-length", `${bytes.length}`]];
}
