import { Buffer } from "node:buffer";
import { createCipheriv } from "node:crypto";
import { assert, assertEquals, assertNotEquals, assertRejects } from "@std/assert";
import { Seal } from "../../../src/copies/remote/seal/seal.ts";
import { SealedNames } from "../../../src/copies/remote/seal/sealed_names.ts";
import {
  findFolderEnd,
  sealedNameOf,
  sealedPrefixOf,
} from "../../../src/copies/replication/format/sealed_history.ts";

const KEY = "A".repeat(40);
const FOLDER = ".zs3/buckets/photos/0123456789ab/";
const KEYS = ["a", "a/", "a/b", "/a", "a//b", "ag", "é".repeat(49) + "/€", "x/".repeat(60), "a?b"];
const names = new SealedNames(KEY);
const storedOf = (key: string) => names.seal(FOLDER + sealedNameOf(key));

Deno.test("every name is recovered, and lies in the folder of each of its prefixes", () => {
  for (const key of KEYS) {
    const stored = storedOf(key);
    assertEquals(new SealedNames(KEY).open(stored), FOLDER + sealedNameOf(key));
    assert(stored.length <= 402, key);
    for (let length = 0; length <= key.length; length++) {
      const prefix = key.slice(0, length);
      assert(stored.startsWith(names.sealFolder(FOLDER + sealedPrefixOf(prefix))), key);
    }
  }
});

Deno.test("the position after a folder passes over that folder alone", () => {
  for (const folder of ["a/", "x/".repeat(8), "x/".repeat(9)]) {
    const position = names.sealPosition(FOLDER + findFolderEnd(folder));
    const parent = names.sealFolder(FOLDER + sealedPrefixOf(folder));
    // A folder that is too deep to have a stored one is listed again.
    assertEquals(position, folder.length > 16 ? parent : `${parent}~`);
  }
  assertEquals(names.sealPosition(`${FOLDER}\u{10fffd}`), `${names.sealFolder(FOLDER)}~`);
});

Deno.test("a changed or moved name does not decrypt, but can continue a listing", () => {
  const inner = storedOf("a/b");
  const outer = storedOf("a");
  const moved = outer.replace(/[^/]*$/, inner.split("/").at(-1));
  for (const stored of [moved, `${inner}A`, `${inner}/`, ".zs3/buckets/other/name"]) {
    assert(names.open(stored).includes("?"), stored);
    assertEquals(names.sealPosition(names.open(stored)), stored);
  }
  assertNotEquals(new SealedNames("B".repeat(40)).seal(FOLDER + sealedNameOf("a")), outer);
});

Deno.test("the seal sends no request that it cannot encrypt", async () => {
  const body = new Uint8Array(1);
  const requests = [
    { method: "PUT", key: "copy/photos/a", body },
    { method: "PUT", key: "elsewhere/.zs3/a", body },
    { method: "POST", key: `copy/${FOLDER}a`, query: { uploads: "" } },
    { method: "PUT", key: `copy/${FOLDER}a`, query: { tagging: "" }, body: "<Tagging/>" },
    { method: "PUT", key: `copy/${FOLDER}a`, body: { size: 1, open: () => [body] } },
  ];
  for (const request of requests) {
    const sending = () => new Seal(KEY, "copy/").send(request, () => Promise.reject(Error("sent")));
    await assertRejects(sending, Error, "cannot be encrypted");
  }
});

Deno.test("the counter of AES-CTR has 128 bits, as the format requires", () => {
  const streamOf = (iv: string, blocks: number) => {
    const counter = Buffer.from(iv.padStart(32, "0"), "hex");
    const cipher = createCipheriv("aes-256-ctr", Buffer.alloc(32), counter);
    return Buffer.concat([cipher.update(Buffer.alloc(16 * blocks)), cipher.final()]).subarray(-16);
  };
  assertEquals(streamOf("f".repeat(16), 2), streamOf(`1${"0".repeat(16)}`, 1));
});
