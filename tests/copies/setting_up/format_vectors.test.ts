/** Checks the manual's test vectors for an encrypted copy against zs3's own implementation. */

import { Buffer } from "node:buffer";
import { hash } from "node:crypto";
import { assertEquals } from "@std/assert";
import { originOf } from "../../../src/copies/remote/marker.ts";
import { deriveKey, findRecoveryKey } from "../../../src/copies/remote/seal/recovery_key.ts";
import { Seal } from "../../../src/copies/remote/seal/seal.ts";
import { SealedNames } from "../../../src/copies/remote/seal/sealed_names.ts";
import { HistoryFolder } from "../../../src/copies/replication/format/history_folder.ts";
import { nextRevision } from "../../../src/copies/replication/format/revisions.ts";
import {
  decryptChunk,
  encryptedSize,
  piecesOf,
} from "../../../src/store/encryption/chunk_format.ts";
import { EtagHash } from "../../../src/store/etag_hash.ts";
import { chunkDigestOf } from "../../../src/copies/replication/format/send_chunks.ts";

const page = Deno.readTextFileSync(new URL("../../../src/manual/formats.md", import.meta.url));
const section = page.split("### Test vectors")[1].split("###")[0].replace(/\n {22}/g, "");
const vectors = Object.fromEntries(
  section.matchAll(/^ {4}(.{18})(.+)$/gm).map(([, name, value]) => [name.trim(), value]),
);
const bytesOf = (name: string) => Buffer.from(vectors[name], "hex");

Deno.test("the manual's keys, names and records are those of zs3", () => {
  const recoveryKey = findRecoveryKey(vectors["recovery key"]);
  const seal = new Seal(recoveryKey, "");
  assertEquals(seal.keyId, vectors["key id"]);
  assertEquals(deriveKey(recoveryKey, "name mac").toHex(), vectors.macKey);
  assertEquals(deriveKey(recoveryKey, "name cipher").toHex(), vectors.cipherKey);

  const key = "2026/é.txt";
  const timeMs = 1767225600000;
  const origin = originOf({ name: "photos", createdMs: timeMs });
  const folder = new HistoryFolder({ isSealed: true }, "photos", origin);
  const info = { key, modifiedMs: timeMs, size: 5, etag: hash("md5", "hello"), meta: {} };
  const history = folder.place.path + folder.nameOf(key);
  const [chunk] = folder.listChunks({ kind: "object", info });
  const revision = nextRevision(history, [], true);
  for (const [label, name] of Object.entries({ history, chunk, revision })) {
    assertEquals(name, vectors[`${label} name`]);
    assertEquals(new SealedNames(recoveryKey).seal(name), vectors[`${label} stored`]);
  }
  const content = seal.openRecord(chunk, bytesOf("chunk record"));
  assertEquals(Buffer.from(content).toString(), "hello");
  assertEquals(chunkDigestOf(content), vectors["chunk digest"]);
  assertEquals(seal.openRecord(revision, bytesOf("revision record"))?.length, 0);
});

Deno.test("the manual's encrypted multipart object decrypts, and has its hash", async () => {
  const open = async (key: Uint8Array, position, block: Uint8Array) => {
    return Buffer.from(await decryptChunk(key, position, block));
  };
  const wrapped = Buffer.from(vectors.wrappedKey, "base64");
  const key = await open(bytesOf("master key"), { part: 0, index: 0, isLast: true }, wrapped);
  const parts = [{ number: 1, size: 3 }, { number: 3, size: 2 }];
  const stored = Buffer.concat(
    parts.flatMap(({ number }) => [bytesOf(`block of part ${number}`), Buffer.alloc(384)]),
  );
  let text = "";
  for (const piece of piecesOf(parts, { start: 0, end: 4 })) {
    text += await open(key, piece, stored.subarray(piece.at, piece.at + piece.storedBytes));
  }
  assertEquals(text, "hello");
  const saved = new EtagHash(parts.map(({ size }) => encryptedSize(size)));
  saved.update(stored);
  assertEquals(saved.digest(), vectors.savedHash);
});
