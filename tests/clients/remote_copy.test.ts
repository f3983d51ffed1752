/** Tests copying, comparing and reading back against real zs3, MinIO and Garage servers. */

import { assert, assertEquals, assertObjectMatch, assertRejects } from "@std/assert";
import { checksumOf } from "../../src/base/hashes/checksum.ts";
import { toHeaderText } from "../../src/base/http/header_text.ts";
import { copyObject, deleteCopy } from "../../src/copies/remote/copy_object.ts";
import { download } from "../../src/copies/import/remote_read.ts";
import type { RemoteBucket } from "../../src/copies/remote/remote_bucket.ts";
import { RemoteError } from "../../src/copies/remote/remote_error.ts";
import { md5, patternBytes } from "../support/bytes.ts";
import { compareBucket } from "../support/copies/inspect_copies.ts";
import { openLocalBucket, readAll } from "../support/stores/local_bucket.ts";
import { findMc, Mc } from "../support/clients/mc.ts";
import type { OtherServer } from "../support/services/other_servers.ts";
import { createRemoteBucket, findTarget, openRemote } from "../support/copies/remote_targets.ts";
import { TempDir } from "../support/temp_dir.ts";
import type { Tool } from "../support/clients/tools.ts";
import { REMOTE_PART_BYTES } from "../../src/copies/remote/source_bytes.ts";

const MiB = 1024 * 1024;
const mcTool = findMc();

async function hashOfCopy(remote: RemoteBucket, key: string) {
  const copy = await remote.head(key);
  return copy && md5(await readAll(download({ remote, key }, copy)));
}

/** Opens a bucket with credentials that may only list, read and write objects. */
async function openLimited(mc: Tool, server: OtherServer, bucket: string) {
  await using dir = await TempDir.make();
  const keys = { accessKey: "limited-access", secretKey: "limited-secret" };
  const Action = ["s3:ListBucket", "s3:GetObject", "s3:PutObject"];
  const Statement = [{ Effect: "Allow", Action, Resource: ["arn:aws:s3:::*"] }];
  await Deno.writeTextFile(
    `${dir.path}/p.json`,
    JSON.stringify({ Version: "2012-10-17", Statement }),
  );
  await new Mc(mc, dir.path, { it: server }).run(
    ...["admin", "user", "svcacct", "add", "it", server.accessKey, "--policy=p.json"],
    ...[`--access-key=${keys.accessKey}`, `--secret-key=${keys.secretKey}`],
  );
  return openRemote({ ...server, ...keys }, bucket);
}

for (const name of ["zs3", "MinIO", "Garage"] as const) {
  const start = findTarget(name);
  if (start === undefined) continue;
  const isFull = name !== "Garage";
  const isMinio = name === "MinIO";

  Deno.test(`copies to ${name}`, async ({ step }) => {
    await using server = await start();
    await using local = await openLocalBucket({
      settings: { lock: "null" },
      versioning: "Enabled",
    });
    await createRemoteBucket(server, "offsite", isFull);
    using remote = openRemote(server, "offsite/my site");
    const { store, bucket } = local;
    const copy = async (key: string) => (await copyObject(store, { bucket, key }, remote)).outcome;
    const differences = async (prefix = "") =>
      (await Array.fromAsync(compareBucket(store, bucket, remote, { prefix, depth: "hash" })))
        .flatMap((batch) => batch.differences).map(({ key, kind }) => `${kind} ${key}`);

    await step("discovers the region and the features, and leaves nothing behind", async () => {
      const expected = { hasTags: isFull, hasLock: isFull, hasEncryption: isFull };
      const found = await remote.check();
      assertObjectMatch(found, { ...expected, isLockDenied: false });
      assertObjectMatch(found, { hasSlashKeys: !isMinio, hasNestedKeys: !isMinio });
      const query = { "list-type": "2" };
      const { text } = await remote.client.call({ method: "GET", bucket: "offsite", query });
      assert(!text.includes("<Key>"), text);
      assertEquals(await Array.fromAsync(remote.list("")), []);
    });

    await step("preserves keys, metadata, tags and checksums", async () => {
      const bytes = patternBytes(100);
      const meta = {
        headers: {
          "content-type": "text/x-test",
          "content-encoding": "gzip",
          "cache-control": "max-age=5",
          "content-disposition": toHeaderText('attachment; filename="à  la.txt"'),
        },
        user: { plain: "two  spaces", accented: toHeaderText("voilà ü"), empty: "" },
        tags: { "a b": "c+d=e" },
        checksum: { algorithm: "SHA256", value: checksumOf("SHA256", bytes), type: "FULL_OBJECT" },
      } as const;
      const keys = ["a b+c%20&?#'(é)😀", "dir/file", "dir-x", "\uff5e", "😀"];
      keys.push("a/./b//c", "line\nbreak\x01", "/dir/file", "x".repeat(300), "u__XLDIR__", "u/");
      for (const key of keys) {
        await local.put(key, bytes, meta);
        assertEquals([await copy(key), await copy(key)], ["copied", "unchanged"], key);
        assertEquals(await hashOfCopy(remote, key), md5(bytes));
      }
      const found = await remote.head("dir/file");
      assertEquals([found?.meta.headers, found?.hasChangedMetadata], [meta.headers, false]);
      assertEquals(found?.meta.user.accented, meta.user.accented);
      assertEquals(found?.meta.checksum, meta.checksum);
      assertEquals(await remote.findTags("dir/file"), isFull ? meta.tags : undefined);
      await local.put("empty", "");
      await local.put("folder/", "");
      for (const key of ["empty", "folder/"]) await copy(key);
      assertEquals(await differences(), []);
    });

    await step("never stores a copy without its marker", async () => {
      const key = "full metadata";
      await local.put(key, "x", { user: { a: "x".repeat(1990) } });
      if (isMinio) {
        await assertRejects(() => copy(key), RemoteError, "x-amz-meta-zs3-source");
        assertEquals(await remote.head(key), undefined);
      } else {
        await copy(key);
        assert((await remote.head(key))?.marker);
      }
      await store.delete({ bucket, key });
      assertEquals(
        await deleteCopy(store, { bucket, key }, remote),
        isMinio ? "absent" : "deleted",
      );
    });

    await step("lists a key together with the keys below it", async () => {
      for (const key of ["nest/a", "nest/a/b", "nest/c/d", "nest/c"]) {
        await local.put(key, key);
        await copy(key);
      }
      assertEquals(await differences("nest/"), []);
      using reader = openRemote(server, "offsite/my site");
      const listed = await Array.fromAsync(reader.list("nest/"), ({ key }) => key);
      assertEquals(listed, ["nest/a", "nest/a/b", "nest/c", "nest/c/d"]);
      await store.delete({ bucket, key: "nest/a/b" });
      await deleteCopy(store, { bucket, key: "nest/a/b" }, remote);
    });

    await step("lists the keys of a folder that has replaced a deleted file", async () => {
      await local.put("swap/a", "file");
      await copy("swap/a");
      await store.delete({ bucket, key: "swap/a" });
      await deleteCopy(store, { bucket, key: "swap/a" }, remote);
      await local.put("swap/a/b", "in a folder");
      await copy("swap/a/b");
      using reader = openRemote(server, "offsite/my site");
      assertEquals(await Array.fromAsync(reader.list("swap/"), ({ key }) => key), ["swap/a/b"]);
      assertEquals(await differences("swap/"), []);
    });

    await step("sends a change of tags, if possible without the bytes", async () => {
      for (const tags of [{ x: "1" }, {}]) {
        await store.update({ bucket, key: "dir/file" }, { tags });
        assertEquals(await differences(), ["different dir/file"]);
        assertEquals(await copy("dir/file"), isFull ? "updated" : "copied");
        assertEquals(await remote.findTags("dir/file"), isFull ? tags : undefined);
      }
    });

    await step("copies and extends retention and legal holds", async () => {
      const untilMs = Math.ceil(Date.now() / 1000) * 1000 + 3_600_000;
      await local.put("locked", "x", { lock: { retention: { mode: "GOVERNANCE", untilMs } } });
      await copy("locked");
      const first = (await remote.head("locked"))?.meta.lock?.retention?.untilMs;
      assertEquals(first, isFull ? untilMs : undefined);
      const lock = {
        retention: { mode: "GOVERNANCE", untilMs: untilMs + 5000 },
        isHeld: true,
      } as const;
      await store.update({ bucket, key: "locked" }, { lock });
      await copy("locked");
      assertEquals((await remote.head("locked"))?.meta.lock, isFull ? lock : undefined);
    });

    if (isFull) {
      await step("combines the stricter mode with the later date of a retention", async () => {
        const soonMs = Math.ceil(Date.now() / 1000) * 1000 + 3_600_000;
        const strict = { mode: "COMPLIANCE", untilMs: soonMs } as const;
        const long = { mode: "GOVERNANCE", untilMs: soonMs + 5000 } as const;
        for (const [ours, theirs] of [[strict, long], [long, strict]] as const) {
          const key = `retained/${ours.mode}`;
          await local.put(key, "x");
          await copy(key);
          const date = new Date(theirs.untilMs).toISOString();
          const body = `<Retention><Mode>${theirs.mode}</Mode>` +
            `<RetainUntilDate>${date}</RetainUntilDate></Retention>`;
          await remote.call(key, { method: "PUT", query: { retention: "" }, body });
          await store.update({ bucket, key }, { lock: { retention: ours } });
          assertEquals([await copy(key), await copy(key)], ["updated", "unchanged"]);
          const { retention } = (await remote.head(key))?.meta.lock ?? {};
          assertEquals(retention, { mode: "COMPLIANCE", untilMs: long.untilMs });
        }
      });
    }

    if (isMinio && mcTool) {
      await step("names the permissions that the credentials lack", async () => {
        using limited = await openLimited(mcTool, server, "offsite");
        const copyLimited = (key: string) => copyObject(store, { bucket, key }, limited);
        assertEquals((await limited.check()).isLockDenied, true);
        await local.put("limited/plain", "x");
        assertEquals((await copyLimited("limited/plain")).outcome, "copied");
        await local.put("limited/held", "x", { lock: { isHeld: true } });
        const permission = "s3:GetBucketObjectLockConfiguration";
        await assertRejects(() => copyLimited("limited/held"), RemoteError, permission);
        const [batch] = await Array.fromAsync(
          compareBucket(store, bucket, limited, { prefix: "limited/" }),
        );
        assertEquals(batch?.differences.map(({ reason }) => reason.includes(permission)), [true]);
        await store.update({ bucket, key: "limited/plain" }, { tags: { a: "b" } });
        await assertRejects(() => copyLimited("limited/plain"), RemoteError, "ObjectTagging");
      });
    }

    await step("sends large objects in parts, with their checksums", async () => {
      const large = patternBytes(REMOTE_PART_BYTES + 3);
      const value = checksumOf("CRC32", large);
      const checksum = { algorithm: "CRC32", value, type: "FULL_OBJECT" } as const;
      await local.put("large/one", large, { checksum });
      const parts = [large.subarray(0, 5 * MiB), large.subarray(5 * MiB, 5 * MiB + 9)];
      const joined = await local.putParts("large/parts", parts, "SHA256");
      await local.put("large/streamed", large.subarray(0, MiB + 1));
      for (const key of ["large/one", "large/parts", "large/streamed"]) {
        assertEquals([await copy(key), await copy(key)], ["copied", "unchanged"]);
      }
      assertEquals(await hashOfCopy(remote, "large/one"), md5(large));
      const one = await remote.head("large/one");
      const multi = await remote.head("large/parts");
      assert(one?.etag.endsWith("-2"));
      assertEquals(one?.meta.checksum, checksum);
      assertEquals(multi?.meta.checksum, joined.meta.checksum);
      if (isFull) assertEquals(multi?.etag, joined.etag);
    });

    await step("stores an encrypted object encrypted, or not at all", async () => {
      await local.put("secret", "classified", {}, { kind: "AES256" });
      if (isFull) {
        assertEquals([await copy("secret"), await copy("secret")], ["copied", "unchanged"]);
        assertEquals((await remote.head("secret"))?.isEncrypted, true);
        assertEquals(
          await hashOfCopy(remote, "secret"),
          md5(new TextEncoder().encode("classified")),
        );
      } else {
        const error = await assertRejects(() => copy("secret"), RemoteError);
        assertEquals([error.code, error.isRetryable], ["EncryptionUnsupported", false]);
        assertEquals(await differences("secret"), ["uncopyable secret"]);
      }
    });

    await step("keeps another writer's newer object, and replaces an older one", async () => {
      const write = (key: string) => remote.call(key, { method: "PUT", body: patternBytes(3) });
      await write("w/older");
      await local.put("w/older", "ours");
      const info = await local.put("w/newer", "ours");
      const old = { ...info, versionId: "null", modifiedMs: info.modifiedMs - 10_000 };
      await store.restore(old, undefined, ReadableStream.from([new TextEncoder().encode("ours")]));
      await write("w/newer");
      await write("w/theirs");
      await local.put("w/absent", "ours");
      assertEquals(await differences("w/"), [
        "missing w/absent",
        "newer w/newer",
        "different w/older",
      ]);
      assertEquals([await copy("w/newer"), await copy("w/older")], ["newer", "copied"]);
      assertEquals(await hashOfCopy(remote, "w/newer"), md5(patternBytes(3)));
    });

    await step("follows the source back to a noncurrent version", async () => {
      await local.put("undo", "first");
      const { versionId } = await local.put("undo", "second");
      await copy("undo");
      await store.delete({ bucket, key: "undo", versionId });
      assertEquals(await copy("undo"), "copied");
      assertEquals((await remote.head("undo"))?.size, "first".length);
    });

    await step("deletes only its own copy of a deleted object", async () => {
      const remove = (key: string) => deleteCopy(store, { bucket, key }, remote);
      assertEquals([await remove("undo"), await remove("w/theirs")], ["kept", "kept"]);
      await store.delete({ bucket, key: "undo" });
      assertEquals(await copy("undo"), "gone");
      assertEquals([await remove("undo"), await remove("undo")], ["deleted", "absent"]);
    });

    await step("treats wrong credentials and a missing bucket as temporary", async () => {
      using denied = openRemote({ ...server, secretKey: "wrong-secret" }, "offsite");
      using missing = openRemote(server, "no-such-bucket");
      for (const each of [denied, missing]) {
        const copying = () => copyObject(store, { bucket, key: "empty" }, each);
        const { isRetryable, message } = await assertRejects(copying, RemoteError);
        assert(isRetryable && !message.includes("wrong-secret"), message);
      }
    });
  });
}
