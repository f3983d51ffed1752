// Tags: own-process
/**
 * Tests overwrites on NFSv4 by a server that may not keep a file's group. The native calls are
 * real, but use an attribute that a local file system can store.
 */

import { assertEquals, assertMatch } from "@std/assert";
import { Buffer } from "node:buffer";
import { diskFiles } from "../../src/base/disk/files.ts";
import { openFileStore } from "../../src/standalone/file_store.ts";
import { describeLostAcls } from "../../src/standalone/files/foreign_acls.ts";
import { BUCKET, put } from "../contract/object_store/support.ts";
import { TempDir } from "../support/temp_dir.ts";

/** Only root can give a file a foreign group, and set an attribute in the trusted namespace. */
const ignore = Deno.build.os !== "linux" || Deno.uid() !== 0;
const FAMILY = 4242;
const NAME = Buffer.from("system.nfs4_acl\0");
const STAND_IN = Buffer.from("trusted.nfs4_acl\0");
const [ALLOW, DENY] = [0, 1];

/** The mode that the server derives from the ACL of the running test. */
let modeOfAcl: number;
const { call } = Deno.UnsafeFnPointer.prototype;
Deno.UnsafeFnPointer.prototype.call = function (...values) {
  const [path, name, ...rest] = values;
  if (!(name instanceof Uint8Array) || !NAME.equals(name)) return call.apply(this, values);
  const isSetter = values.length === 5;
  if (isSetter) Deno.chmodSync(Buffer.from(path).toString().slice(0, -1), modeOfAcl);
  return call.call(this, path, STAND_IN, ...rest);
};

function setAcl(path: string, value: Buffer): void {
  const libc = Deno.dlopen("libc.so.6", {
    setxattr: { parameters: ["buffer", "buffer", "buffer", "usize", "i32"], result: "i32" },
  });
  const cPath = Buffer.from(`${path}\0`);
  assertEquals(libc.symbols.setxattr(cPath, STAND_IN, value, BigInt(value.length), 0), 0);
  libc.close();
}

function encodeAcl(entries: [type: number, who: string][]): Buffer {
  const word = (value) => Buffer.from([0, 0, 0, value]);
  const padded = (who) => Buffer.from(who.padEnd(4 * Math.ceil(who.length / 4), "\0"));
  return Buffer.concat([
    word(entries.length),
    ...entries.flatMap(([type, who]) => [...[type, 0, 1, who.length].map(word), padded(who)]),
  ]);
}

const PRIVATE = [[ALLOW, "OWNER@"], [ALLOW, "GROUP@"]];
const PUBLIC = [...PRIVATE, [ALLOW, "EVERYONE@"]];
const CASES = {
  "a private file closes": { mode: 0o640, acl: PRIVATE, expected: 0o600 },
  "a public file stays readable": { mode: 0o664, acl: PUBLIC, expected: 0o644 },
  "a denied user stays out": { mode: 0o644, acl: [...PUBLIC, [DENY, "bob"]], expected: 0o600 },
  "an ignored chgrp closes the file": { mode: 0o640, acl: PRIVATE, expected: 0o600, setOwner() {} },
  "a kept group keeps the ACL": {
    mode: 0o640,
    acl: PRIVATE,
    expected: 0o640,
    setOwner: diskFiles.setOwner,
  },
};

function refuse(): never {
  throw new Deno.errors.PermissionDenied("chown");
}

for (const [name, { mode, acl, expected, setOwner = refuse }] of Object.entries(CASES)) {
  Deno.test(`in an overwrite on NFSv4, ${name}`, { ignore }, async () => {
    await using temp = await TempDir.make();
    const dataDir = `${temp.path}/data`;
    const path = `${temp.path}/photos`;
    for (const folder of [dataDir, path]) Deno.mkdirSync(folder);
    Deno.writeTextFileSync(`${path}/key`, "old");
    Deno.chownSync(`${path}/key`, null, FAMILY);
    Deno.chmodSync(`${path}/key`, modeOfAcl = mode);
    setAcl(`${path}/key`, encodeAcl(acl));
    const folders = new Map([[BUCKET, { path, isReadOnly: false }]]);
    const files = { ...diskFiles, setOwner };
    await using store = await openFileStore({ dataDir, folders, files, durability: "relaxed" });
    await put(store, "key", "new");
    const stat = Deno.statSync(`${path}/key`);
    const isKept = setOwner === diskFiles.setOwner;
    const hasAcl = diskFiles.copyForeignAcls(`${path}/key`, `${path}/key`).length > 0;
    assertEquals([stat.mode & 0o777, stat.gid === FAMILY, hasAcl], [expected, isKept, isKept]);
    assertMatch(describeLostAcls(diskFiles, dataDir).join(), isKept ? /^$/ : /their NFSv4 ACL/);
  });
}
