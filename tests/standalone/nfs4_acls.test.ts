// Tags: slow
/**
 * Tests overwrites on NFSv4 by a server that may not keep a file's group. The native calls are
 * real, but use an attribute that a local file system can store.
 */

import { assertEquals, assertMatch } from "@std/assert";
import { Buffer } from "node:buffer";
import { createAclCalls } from "../../src/base/disk/acl_calls.ts";
import { diskFiles } from "../../src/base/disk/files.ts";
import { openFileStore } from "../../src/standalone/file_store.ts";
import { describeLostAcls } from "../../src/standalone/files/foreign_acls.ts";
import { BUCKET, put } from "../contract/object_store/support.ts";
import { runTool } from "../support/clients/tools.ts";
import { TempDir } from "../support/temp_dir.ts";

/** Only root can give a file a foreign group, and set an attribute in the trusted namespace. */
const ignore = Deno.build.os !== "linux" || Deno.uid() !== 0;
const FAMILY = 4242;
const STAND_IN = "trusted.nfs4";
const ALLOW = 0;
const DENY = 1;

/** The module's own calls with another attribute. A disk's thread evaluates their text too. */
const calls = new Function(
  `return ${createAclCalls}`.replace('"system.nfs4_acl"', `"${STAND_IN}"`),
)()();

async function setAcl(path: string, value: Buffer): Promise<void> {
  const script =
    "import os, sys; os.setxattr(sys.argv[1], sys.argv[2], bytes.fromhex(sys.argv[3]))";
  const words = ["-c", script, path, STAND_IN, value.toString("hex")];
  await runTool({ path: "python3", version: "" }, words);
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
    Deno.chmodSync(`${path}/key`, mode);
    await setAcl(`${path}/key`, encodeAcl(acl));
    const folders = new Map([[BUCKET, { path, isReadOnly: false }]]);
    const copyForeignAcls = (from, to) => {
      const copies = calls.copyForeign(from, to);
      // An NFS server derives the mode from the ACL.
      if (copies[0]?.isCopied) Deno.chmodSync(to, mode);
      return copies;
    };
    const files = { ...diskFiles, setOwner, copyForeignAcls };
    await using store = await openFileStore({ dataDir, folders, files, durability: "relaxed" });
    await put(store, "key", "new");
    const stat = Deno.statSync(`${path}/key`);
    const isKept = setOwner === diskFiles.setOwner;
    const hasAcl = calls.listForeign(`${path}/key`).length > 0;
    assertEquals([stat.mode & 0o777, stat.gid === FAMILY, hasAcl], [expected, isKept, isKept]);
    assertMatch(describeLostAcls(diskFiles, dataDir).join(), isKept ? /^$/ : /their NFSv4 ACL/);
  });
}
