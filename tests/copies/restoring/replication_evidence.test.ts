// Tags: slow, soak

/** Tests that a restore verifies a copy against what the source recorded, on any provider. */

import { assert, assertEquals, assertMatch } from "@std/assert";
import { MiB } from "../../../src/base/limits.ts";
import { readBackCurrent } from "../../../src/copies/restore/read_back.ts";
import { isOffline } from "../../../src/copies/remote/archived.ts";
import { copyObject } from "../../../src/copies/remote/copy_object.ts";
import { readSource, REMOTE_PART_BYTES } from "../../../src/copies/remote/source_bytes.ts";
import { uploadObject } from "../../../src/copies/remote/upload_object.ts";
import { openFileStore } from "../../../src/standalone/file_store.ts";
import { patternBytes } from "../../support/bytes.ts";
import { IS_EXHAUSTIVE } from "../../support/exhaustive.ts";
import { compareBucket } from "../../support/copies/inspect_copies.ts";
import { openLocalBucket } from "../../support/stores/local_bucket.ts";
import { type ProviderMock, startProviderMock } from "../../support/copies/provider_mock.ts";
import {
  createRemoteBucket,
  openRemote,
  remoteCredentials,
} from "../../support/copies/remote_targets.ts";
import { runInProcess } from "../../support/programs/run_in_process.ts";
import { TempDir } from "../../support/temp_dir.ts";

const SSE_S3 = { kind: "AES256" } as const;
const RESTORED_ONE = /^.* completeness is not verified\nimported 1 object .*: no problems/;
const CONTENT = patternBytes(REMOTE_PART_BYTES + 1);

/** Restores into a new data directory, which is returned with the command's result. */
async function restore(mock: ProviderMock, path: string) {
  const temp = await TempDir.make();
  const flags = [`--from=${mock.url}/${path}`, `--data-dir=${temp.path}`];
  const environment = { ...remoteCredentials(mock), ZS3_DURABILITY: "relaxed" };
  return Object.assign(
    temp,
    await runInProcess(["replication", "restore", "photos", ...flags], environment),
  );
}

Deno.test("a restore from a server whose HEAD has no partNumber", async ({ step }) => {
  await using mock = await startProviderMock(["ignoresPartNumber"]);
  await createRemoteBucket(mock.direct, "copy");
  await using local = await openLocalBucket();
  const { store, bucket } = local;
  const putParts = (sizes: number[]) => (key: string, bytes: Uint8Array) =>
    local.putParts(key, sizes.map((size) => bytes.subarray(0, size)), "CRC32");
  const cases = {
    "a large SSE-S3 object": (key: string, bytes: Uint8Array) => local.put(key, bytes, {}, SSE_S3),
    "a multipart object": putParts([5 * MiB, 100]),
    ...(IS_EXHAUSTIVE && {
      "an object with more part sizes than a marker holds": putParts(
        Array.from({ length: 7 }, (_, index) => 5 * MiB + index),
      ),
    }),
  };
  for (const [index, [name, put]] of Object.entries(cases).entries()) {
    await step(`verifies ${name}, and refuses it with a flipped bit`, async () => {
      const key = `key${index}`;
      const path = `copy/${index}`;
      using remote = openRemote(mock, path);
      await put(key, CONTENT);
      const info = await store.head({ bucket, key });
      await copyObject(store, { bucket, key }, remote);
      {
        await using restored = await restore(mock, path);
        assertMatch(restored.output, RESTORED_ONE);
        await using copy = await openFileStore({ dataDir: restored.path, durability: "relaxed" });
        assertEquals((await copy.head(info)).etag, info.etag);
        if (index === 1) assertEquals((await copy.findParts(info))?.[1].size, 100);
      }
      // The target's own ETag and checksum match the wrong bytes, so only the marker shows them.
      const { marker, etag } = await remote.head(key);
      await put("flipped", CONTENT.with(0, CONTENT[0] ^ 1));
      using flipped = await store.open({ bucket, key: "flipped" });
      const bytes = await readSource(store, flipped, remote.signal);
      await uploadObject(remote, { info, bytes, marker, replaces: etag });
      await using refused = await restore(mock, path);
      assertMatch(
        refused.output,
        /^.* has no manifest.*\nphotos\/key\d: its content is corrupt\nimported 0 objects/,
      );
    });
  }
});

Deno.test("features of AWS that affect a restore", async ({ step }) => {
  await using mock = await startProviderMock(["mfaDelete"]);
  for (const name of ["copy", "denied"]) await createRemoteBucket(mock.direct, name, true);
  await using local = await openLocalBucket();
  const { store, bucket } = local;
  using remote = openRemote(mock, "copy");
  await local.put("k", "text");
  await copyObject(store, { bucket, key: "k" }, remote);

  await step("MFA delete does not stop it", async () => {
    await using restored = await restore(mock, "copy");
    assertMatch(restored.output, RESTORED_ONE);
  });

  await step("an import of an account continues after a bucket that it cannot list", async () => {
    await using temp = await TempDir.make();
    await mock.direct.inject({ bucket: "denied", fault: "AccessDenied" });
    const words = ["import", `--from=${mock.url}`, `--data-dir=${temp.path}`];
    const { code, output } = await runInProcess(words, remoteCredentials(mock));
    assertEquals(code, 1);
    assertMatch(output, /^copy: its MFA delete setting is not imported/m);
    assertMatch(output, /^denied: the bucket cannot be listed[^]*^imported 1 object/m);
  });

  await step("a storage class that is only named Glacier does not stop it", async () => {
    assert(!await isOffline(remote, "k", { ...await remote.head("k"), isArchived: true }));
  });

  await step(
    "an object in Glacier fails verify and the drill, and restore explains it",
    async () => {
      mock.quirks.add("archived");
      const query = { prefix: "", depth: "hash" };
      const [batch] = await Array.fromAsync(compareBucket(store, bucket, remote, query));
      assertEquals([batch.verified, batch.differences[0]?.kind], [0, "archived"]);
      assertEquals((await readBackCurrent(remote, "k"))?.kind, "archived");
      await using restored = await restore(mock, "copy");
      assertEquals(restored.code, 1);
      assertMatch(restored.output, /^photos\/k.*Glacier.*aws s3api restore-object/m);
    },
  );
});

Deno.test("a restore does not take the copy of one key for that of a similar key", async () => {
  await using mock = await startProviderMock(["normalizesUnicode", "dropsLeadingSlash"]);
  await createRemoteBucket(mock.direct, "copy");
  await using local = await openLocalBucket();
  const { store, bucket } = local;
  // A restore writes no probes, so it does not know which keys the target confuses.
  using restoring = openRemote(mock, "copy");
  using remote = openRemote(mock, "copy");
  for (const [key, similar] of [["\u00e9", "e\u0301"], ["a", "/a"]]) {
    await local.put(key, key);
    await copyObject(store, { bucket, key }, remote);
    assert(await restoring.head(key));
    assertEquals(await restoring.head(similar), undefined);
  }
});
