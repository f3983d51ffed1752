// Tags: soak-only
// This file starts a real Ceph. Instead, CI runs a mock of Ceph in copies/providers/providers.

/** Copies a server to a real Ceph, and restores it from there. */

import { gzipSync } from "node:zlib";
import { assertEquals, assertMatch } from "@std/assert";
import { patternBytes } from "../support/bytes.ts";
import { createRemoteBucket } from "../support/copies/remote_targets.ts";
import { ADMIN, restoreAll, startSource } from "../support/copies/whole_server.ts";
import { readAnswers } from "../support/releases/same_answers.ts";
import { hasCeph, startCeph } from "../support/services/ceph.ts";
import { TempDir } from "../support/temp_dir.ts";
import { startProviderMock } from "../support/copies/provider_mock.ts";
import { testSealedCopy } from "../support/copies/sealed_sample.ts";

const KEYS = ["a", "a/b", "/a", "e//f", "g h+%é", "back\\slash", "tab\t", "_a", "x".repeat(300)];
const HEADERS = {
  names: { "x-amz-meta-user_id": "1", "x-amz-meta-user-id": "2", "x-amz-meta-empty": "" },
  values: { "x-amz-meta-a": "two  spaces", "x-amz-meta-b": "=?UTF-8?B?w6k=?=" },
  typed: { "content-type": "text/plain; charset=UTF-8", "content-language": "de" },
  cached: { "cache-control": "max-age=5", "expires": "Thu, 01 Jan 2099 00:00:00 GMT" },
  attached: { "content-disposition": 'attachment; filename="a b.txt"' },
  redirect: { "x-amz-website-redirect-location": "/elsewhere" },
  compressed: { "content-encoding": "gzip" },
  tagged: { "x-amz-tagging": "a=b&c=d%20e" },
  public: { "x-amz-acl": "public-read" },
};
const VERSIONING = "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>";

Deno.test("a copy of the whole server on Ceph", { ignore: !hasCeph() }, async (t) => {
  await using target = await startCeph();
  const succeeds = ({ code, output }) => assertEquals(code, 0, output);

  await t.step("is encrypted, and restored with the recovery key", async () => {
    const shared = { ...target, [Symbol.asyncDispose]: () => Promise.resolve() };
    await using proxy = await startProviderMock([], shared);
    await testSealedCopy(proxy, "sealed", true);
  });

  for (const [bucket, hasLock] of [["ordinary", false], ["locked", true]] as const) {
    await t.step(`is verified and restored from the ${bucket} bucket`, async () => {
      await using temp = await TempDir.make();
      await createRemoteBucket(target, bucket, hasLock);
      const url = `${target.url}/${bucket}`;
      let expected;
      {
        const buckets = ["plain", "versioned"];
        await using source = await startSource({ dataDir: `${temp.path}/old`, buckets });
        await source.must("PUT", "/versioned?versioning", VERSIONING);
        succeeds(await source.replication(target, "add", "--all", `--to=${url}`));
        for (const round of [1, 2]) {
          for (const name of buckets) await fill(source, name, round);
          await source.settle();
        }
        await source.must("DELETE", "/versioned/a");
        await source.settle();
        succeeds(await source.replication(target, "verify", "--all", "--read"));
        expected = await readAnswers(source.url, ADMIN);
      }
      const dataDir = `${temp.path}/new`;
      const run = await restoreAll(target, [
        `--from=${url}`,
        `--data-dir=${dataDir}`,
        "--detached",
      ]);
      assertMatch(run.output, /: no problems \(/);
      await using restored = await startSource({ dataDir });
      const actual = await readAnswers(restored.url, ADMIN);
      for (const request of Object.keys({ ...expected, ...actual })) {
        assertEquals(actual[request], expected[request], request);
      }
    });
  }
});

async function fill({ must }, bucket: string, round: number): Promise<void> {
  for (const key of KEYS) {
    await must("PUT", `/${bucket}/${encodeURIComponent(key)}`, patternBytes(key.length, round));
  }
  for (const [key, headers] of Object.entries(HEADERS)) {
    await must("PUT", `/${bucket}/${key}`, gzipSync(`round ${round}`), headers);
  }
  await must("PUT", `/${bucket}/folder/`, "");
  // An object of this size is sent in parts.
  await must("PUT", `/${bucket}/large`, patternBytes(17 << 20, round));
}
