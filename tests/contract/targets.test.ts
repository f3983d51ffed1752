// Tags: soak
/** The contract of replication targets, which all kinds pass. */

import { assert, assertEquals, assertMatch, assertRejects } from "@std/assert";
import { hash } from "node:crypto";
import { COMMAND_HEADER } from "../../src/api/admin/admin_request.ts";
import { encodeWord } from "../../src/base/http/encoded_words.ts";
import { toHeaderText } from "../../src/base/http/header_text.ts";
import { runInProcess } from "../support/programs/run_in_process.ts";
import { flipByte } from "../support/disks/flip_byte.ts";
import { until } from "../support/until.ts";
import {
  describePhotos,
  findFile,
  LINE_KINDS,
  openTargetWorld,
  SEALED_KIND,
  TARGET_KINDS,
} from "./target_world.ts";

const VERSIONING = "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>";
const SSE = "x-amz-server-side-encryption";
const CUSTOMER_KEY = new Uint8Array(32).fill(1);
const SSE_C = {
  [`${SSE}-customer-algorithm`]: "AES256",
  [`${SSE}-customer-key`]: CUSTOMER_KEY.toBase64(),
  [`${SSE}-customer-key-md5`]: hash("md5", CUSTOMER_KEY, "base64"),
};

/** Returns unique content that is too large for a server to keep in memory. */
const contentOf = (name: string): string => name.padEnd(200_000, ".");

/** Writes one object of every kind below a prefix. */
async function writeObjects({ must }, prefix: string, settle = async () => {}): Promise<void> {
  const put = (name: string, headers = {}, content = contentOf(prefix + name)) =>
    must("PUT", `/photos/${prefix}${name}`, content, headers);
  await put("plain");
  await put("empty", {}, "");
  await put("folder/", {}, "");
  await put("%C3%A9%20%2B//odd", {}, "odd");
  await put("described", { "content-type": "a/b", "x-amz-meta-a": "b", "x-amz-tagging": "c=d" });
  await put("titled", { "x-amz-meta-title": encodeWord(toHeaderText("Köln".repeat(30))) }, "t");
  await put("public", { "x-amz-acl": "public-read" }, "public");
  await put("sse-s3", { [SSE]: "AES256" });
  await put("replaced");
  await put("deleted");
  // An object enters the past of a copy only if it was copied before it is replaced.
  await settle();
  await put("replaced", {}, "newer");
  await must("DELETE", `/photos/${prefix}deleted`);
  const path = `/photos/${prefix}parts`;
  const [, id] = /<UploadId>(.*?)</.exec((await must("POST", `${path}?uploads`)).text);
  const { headers } = await must("PUT", `${path}?uploadId=${id}&partNumber=1`, contentOf(path));
  const part = `<Part><PartNumber>1</PartNumber><ETag>${headers.get("etag")}</ETag></Part>`;
  await must(
    "POST",
    `${path}?uploadId=${id}`,
    `<CompleteMultipartUpload>${part}</CompleteMultipartUpload>`,
  );
}

for (const kind of [...TARGET_KINDS, SEALED_KIND, ...LINE_KINDS]) {
  Deno.test(`the copy of ${kind.name}`, async ({ step }) => {
    await using world = await openTargetWorld(kind);
    const { source, dataDir, copyDir } = world;
    const assertVerified = async (...flags: string[]) => {
      await world.settle();
      assertMatch((await world.verify(...flags)).output, /: no problems/);
    };
    const assertFound = async (keys: string[], ...flags: string[]) => {
      const found = await world.verify(...flags);
      assertEquals([found.code, found.keys], [1, keys], found.output);
      return found.output;
    };

    await step("receives existing objects, although the target is busy at first", async () => {
      await writeObjects(source, "old/");
      await Deno.mkdir(`${dataDir}/photos/before`);
      await Deno.writeTextFile(`${dataDir}/photos/before/file`, "by hand");
      await world.remote?.direct.inject({ fault: "SlowDown", times: 1 });
      await world.add(["--deletions"]);
      await assertVerified();
    });

    await step("follows a rename with a past, and else waits for --delete-extra", async () => {
      await Deno.rename(`${dataDir}/photos/before`, `${dataDir}/photos/after`);
      await source.must("GET", "/photos/after/file");
      await world.settle();
      if (kind.name.endsWith("in a directory")) {
        await source.send("HEAD", "/photos/before/file");
        return await assertVerified();
      }
      if (!kind.holdsVersions) {
        assertMatch((await world.verify("--delete-extra")).output, /^nothing was deleted/);
        await assertVerified();
        // Only a deletion through S3 removes the copy.
        await source.must("PUT", "/photos/before/file", "again");
        await source.must("DELETE", "/photos/before/file");
        return await assertVerified();
      }
      assertMatch(await assertFound(["before/file"]), /^extra: .* --delete-extra/m);
      assertMatch(
        (await world.verify("--delete-extra")).output,
        /^deleted: before\/file\n.*no problems/,
      );
      await assertVerified();
    });

    await step("deletes nothing while the bucket's directory is missing", async () => {
      await findFile(dataDir, "newer");
      await Deno.rename(`${dataDir}/photos`, `${dataDir}.away`);
      await assertRejects(() => world.verify("--delete-extra"))
        .finally(() => Deno.rename(`${dataDir}.away`, `${dataDir}/photos`));
      await assertVerified();
    });

    let beforeReplacement;
    await step("receives new objects and their versions", async () => {
      await source.must("PUT", "/photos?versioning", VERSIONING);
      await writeObjects(source, "new/", async () => {
        await world.settle();
        beforeReplacement = new Date().toISOString();
        await world.settle();
      });
      await assertVerified("--read");
    });

    const keys = kind.holdsVersions ? ["new/deleted", "new/replaced", "old/plain"] : ["old/plain"];
    const findCopies = () => Promise.all(keys.map((key) => world.findCopy(contentOf(key))));

    await step("verify --read finds damaged versions, which are sent again", async () => {
      for (const path of await findCopies()) await flipByte(path, 100);
      const output = await assertFound(keys, "--read");
      assertEquals(output.match(/is now intact/g)?.length, keys.length, output);
      assert((await source.status()).replication.every((it) => !it.hasFailedDrill));
      await assertVerified("--read");
    });

    if (kind.name.endsWith("in a directory")) {
      await step("the past has the repaired content of a version", async () => {
        const to = `${dataDir}.past`;
        const flags = [`--at=${beforeReplacement}`, `--from=${copyDir}`, `--to=${to}`];
        // The server locks the mirror until a few seconds after its last use.
        let result;
        await until(async () => {
          result = await runInProcess(["restore", "photos/new/replaced", ...flags], {}).catch((
            error,
          ) => ({ output: String(error) }));
          return result.code === 0;
        }, () => `the restore: ${result.output}`);
        assertEquals(await Deno.readTextFile(`${to}/new/replaced`), contentOf("new/replaced"));
      });
    }

    await step("verify finds lost versions, which are sent again", async () => {
      for (const path of await findCopies()) await Deno.remove(path);
      await assertFound(keys);
      await assertVerified("--read");
    });

    let customerVersion;
    await step("holds an SSE-C object, or says that it cannot", async () => {
      const { headers } = await source.must("PUT", "/photos/sse-c", contentOf("sse-c"), SSE_C);
      customerVersion = headers.get("x-amz-version-id");
      if (kind.holdsVersions) await assertVerified("--read");
      else assertMatch(await assertFound(["sse-c"]), /^uncopyable: .*SSE-C/);
    });

    await step("repairs damaged objects on the server", async () => {
      const damaged = {
        "new/plain": {},
        "new/sse-s3": {},
        ...(kind.holdsVersions && { "sse-c": SSE_C }),
      };
      const keys = Object.keys(damaged);
      for (const key of keys) await flipByte(`${dataDir}/photos/${key}`, 100);
      await source.must("POST", "/_zs3/scrub", "{}", { [COMMAND_HEADER]: "1" });
      await until(
        async () => (await source.status()).scrub.repairedCount === keys.length,
        "the repairs",
      );
      for (const key of keys) {
        const { text } = await source.must("GET", `/photos/${key}`, undefined, damaged[key]);
        assert(text === contentOf(key), key);
      }
      await source.must("DELETE", `/photos/sse-c?versionId=${customerVersion}`);
      await assertVerified();
    });

    await step("restores everything that it holds", async () => {
      const heldOf = (photos) =>
        kind.holdsVersions ? photos : photos.versions.filter(({ IsLatest }) => IsLatest)
          .map(({ VersionId: _, ...version }) => version);
      const expected = await describePhotos(source.url);
      assertEquals(heldOf(await world.restore()), heldOf(expected));
    });
  });

  if (kind.line) continue;

  Deno.test(`all buckets share the bandwidth limit of the copy of ${kind.name}`, async () => {
    await using world = await openTargetWorld(kind);
    const buckets = ["one", "two", "three", "four", "five", "six"];
    for (const bucket of buckets) await world.source.must("PUT", `/${bucket}`);
    for (const bucket of kind.isWhole ? [""] : buckets) {
      await world.add(["--bandwidth=600K"], bucket);
    }
    await world.settle();
    const startedMs = performance.now();
    await Promise.all(buckets.map((it) => world.source.must("PUT", `/${it}/${it}`, contentOf(it))));
    for (const bucket of buckets) await world.findCopy(contentOf(bucket));
    // This is a lower bound, which a slow machine cannot break. The limit implies 1.95 seconds.
    assert(performance.now() - startedMs > 1800);
  });
}
