/** The ways in which a client can send the body of an object. */

import { hash } from "node:crypto";
import { crc32 } from "node:zlib";
import { KiB, MiB } from "../../../src/base/limits.ts";
import { amzDate, scopeOf, signerOf } from "../../../tests/contract/http_store/signer.ts";
import { type Header, joinBytes, latin1 } from "../../../tests/support/clients/raw_request.ts";
import { NO_PAYLOAD, signHeaders } from "../../harness/requests.ts";
import { singleServers } from "../deployments.ts";
import type { Suite } from "../operation.ts";
import type { Session, Task } from "../session.ts";
import { puts } from "./transfers.ts";

const BODY_BYTES = 8 * MiB;
const CHUNK_BYTES = 8 * KiB;
const POLICY_MS = 900_000;
const CRLF = latin1("\r\n");

export const BODIES: Suite = {
  deployment: singleServers(),
  operations: [
    { name: "put-large", title: "PUT of 8 MiB", count: 20, prepare: puts(BODY_BYTES) },
    { name: "post", title: "A browser's POST of 8 MiB", count: 20, prepare: posts },
    {
      name: "chunks-trailer",
      title: "8 MiB in chunks of 8 KiB, with a trailer",
      count: 20,
      prepare: putsWithTrailer,
    },
    {
      name: "chunks-signed",
      title: "8 MiB in signed chunks of 8 KiB",
      count: 20,
      prepare: putsOfSignedChunks,
    },
  ],
};

/** Sends the form as Chromium does, with the key taken from the file's name. */
function posts(session: Session): Task[] {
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
  const { bytes } = session.payload(BODY_BYTES);
  return session.names().map((key) => {
    const boundary = `----WebKitFormBoundary${session.name().padEnd(16, "A").slice(0, 16)}`;
    const start = `--${boundary}\r\nContent-Disposition: form-data; name=`;
    const head = Object.entries(fields).map(([name, value]) => `${start}"${name}"\r\n\r\n${value}`)
      .concat(`${start}"file"; filename="${key}"\r\n\r\n`).join("\r\n");
    const headers = { "content-type": `multipart/form-data; boundary=${boundary}` };
    const pieces = [latin1(head), bytes, latin1(`\r\n--${boundary}--\r\n`)];
    return () => session.fetch(`/${bucket}`, { method: "POST", headers, body: joinBytes(pieces) });
  });
}

function putsWithTrailer(session: Session): Task[] {
  const { bytes } = session.payload(BODY_BYTES);
  const sum = Uint8Array.fromHex(crc32(bytes).toString(16).padStart(8, "0")).toBase64();
  const pieces = chunksOf(bytes).flatMap((chunk) => frame(chunk));
  const payload = {
    bytes: joinBytes([...pieces, latin1(`0\r\nx-amz-checksum-crc32:${sum}\r\n\r\n`)]),
    sha256: "STREAMING-UNSIGNED-PAYLOAD-TRAILER",
  };
  const headers: Header[] = [...chunkedHeaders(bytes), ["x-amz-trailer", "x-amz-checksum-crc32"]];
  return session.names().map((key) => () => session.send("PUT", key, { payload, headers }));
}

function putsOfSignedChunks(session: Session): Task[] {
  const { subject } = session;
  const { bytes } = session.payload(BODY_BYTES);
  const chunks = [...chunksOf(bytes), NO_PAYLOAD.bytes];
  const hashes = chunks.map((chunk) => hash("sha256", chunk));
  const encode = (signatureOf: (index: number) => string) =>
    joinBytes(chunks.flatMap((chunk, at) => frame(chunk, `;chunk-signature=${signatureOf(at)}`)));
  // The request's signature covers only the length of the body.
  const payload = {
    bytes: encode(() => NO_PAYLOAD.sha256),
    sha256: "STREAMING-AWS4-HMAC-SHA256-PAYLOAD",
  };
  return session.names().map((key) => () => {
    const now = new Date();
    const draft = session.draft("PUT", key, { payload, headers: chunkedHeaders(bytes) });
    const headers = signHeaders(draft, subject, now);
    const sign = signerOf(subject.credentials, now);
    const start = `AWS4-HMAC-SHA256-PAYLOAD\n${amzDate(now)}\n${scopeOf(subject.credentials, now)}`;
    let last = headers["authorization"]?.split("Signature=")[1];
    const body = encode((at) =>
      last = sign([start, last, NO_PAYLOAD.sha256, hashes[at]].join("\n"))
    );
    return session.fetch(draft.path, { method: "PUT", headers, body });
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
