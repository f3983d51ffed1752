// Tags: slow

/** Restores from a target that changes or refuses objects in ways that no probe finds. */

import { assertEquals, assertMatch } from "@std/assert";
import { runInProcess } from "../../support/programs/run_in_process.ts";
import { startProviderMock } from "../../support/copies/provider_mock.ts";
import { errorReply } from "../../support/copies/provider_quirks.ts";
import { createRemoteBucket, remoteCredentials } from "../../support/copies/remote_targets.ts";
import { ADMIN, restoreAll, startSource } from "../../support/copies/whole_server.ts";
import { TempDir } from "../../support/temp_dir.ts";
import { until } from "../../support/until.ts";
import { untilCopied } from "../../support/copies/until_copied.ts";

/** The headers of each object. The target changes "Mixed", drops "lost" and refuses "bad". */
const ALTERED = {
  "changed-header": { "content-language": "Mixed" },
  "changed-type": { "content-type": "Mixed" },
  "changed-value": { "x-amz-meta-a": "Mixed" },
  "lost-entry": { "x-amz-meta-a": "kept", "x-amz-meta-b": "lost" },
};
const INTACT = {
  "expiring": { "x-amz-meta-a": "kept", "expires": "Thu, 01 Jan 2099 00:00:00 GMT" },
  "plain": {},
};
const REFUSED = {
  "refused": { "x-amz-meta-a": "bad" },
  // The entries that zs3 adds no longer fit into S3's limit.
  "too-large": { "x-amz-meta-a": "v".repeat(2040) },
};

async function openWorld() {
  const stack = new AsyncDisposableStack();
  const target = stack.use(await startProviderMock(["ownExpires"]));
  const { path } = stack.use(await TempDir.make());
  await createRemoteBucket(target.direct, "copy");
  target.faults.add(async (request, next) => {
    if (request.headers["x-amz-meta-a"] === "bad") return errorReply(400, "InvalidArgument");
    const entries = Object.entries(request.headers).filter(([, value]) => value !== "lost")
      .map(([name, value]) => [name, value === "Mixed" ? "mixed" : value]);
    return await next({ ...request, headers: Object.fromEntries(entries) });
  });
  const source = stack.use(await startSource({ dataDir: `${path}/old`, buckets: ["docs"] }));
  const url = `${target.url}/copy`;
  return { target, source, path, url, [Symbol.asyncDispose]: () => stack.disposeAsync() };
}

async function assertObjects(server, objects: Record<string, Record<string, string>>) {
  for (const [key, sent] of Object.entries(objects)) {
    const { text, headers } = await server.must("GET", `/docs/${key}`);
    assertEquals(text, "text", key);
    for (const [name, value] of Object.entries({ expires: null, ...sent })) {
      assertEquals(headers.get(name), value, `${name} of ${key}`);
    }
  }
}

Deno.test("a copy of the whole server holds what its target alters or refuses", async (t) => {
  await using world = await openWorld();
  const { target, source, url } = world;
  const objects = { ...ALTERED, ...INTACT, ...REFUSED };
  await source.must("PUT", "/docs/refused", "an earlier object that the target accepts");
  await source.replication(target, "add", "--all", `--to=${url}`);
  await source.settle();
  for (const [key, headers] of Object.entries(objects)) {
    await source.must("PUT", `/docs/${key}`, "text", headers);
  }
  await source.settle();

  await t.step("verify finds no difference", async () => {
    for (const flags of [[], ["--read"]]) {
      const { output } = await source.replication(target, "verify", "--all", ...flags);
      assertMatch(output, /: no problems/);
    }
  });

  await t.step("in the restore of the server", async () => {
    const dataDir = `${world.path}/new`;
    const words = [`--from=${url}`, `--data-dir=${dataDir}`, "--detached"];
    assertMatch((await restoreAll(target, words)).output, /no problems/);
    await using restored = await startSource({ dataDir });
    await assertObjects(restored, objects);
  });

  await t.step("in the restore of replaced objects from the past", async () => {
    const atMs = Date.now();
    await until(() => Date.now() > atMs);
    for (const key of Object.keys(objects)) await source.must("PUT", `/docs/${key}`, "newer");
    await source.settle();
    const at = `--at=${new Date(atMs).toISOString()}`;
    const { output } = await runInProcess(
      ["restore", "docs", at, "--yes", `--port=${new URL(source.url).port}`],
      { ZS3_ACCESS_KEY: ADMIN.accessKeyId, ZS3_SECRET_KEY: ADMIN.secretAccessKey },
    );
    assertMatch(output, /no problems/);
    await assertObjects(source, objects);
  });
});

Deno.test("the restore of one bucket names each object whose metadata was altered", async () => {
  await using world = await openWorld();
  const { target, source, url } = world;
  for (const [key, headers] of Object.entries({ ...ALTERED, ...INTACT })) {
    await source.must("PUT", `/docs/${key}`, "text", headers);
  }
  await source.replication(target, "add", "docs", `--to=${url}`);
  await untilCopied(source);
  const dataDir = `${world.path}/new`;
  const { output } = await runInProcess(
    ["replication", "restore", "docs", `--from=${url}`, `--data-dir=${dataDir}`],
    remoteCredentials(target),
  );
  const lines = output.matchAll(/docs\/(\S+): not verified: the target has changed its headers/g);
  assertEquals(Array.from(lines, ([, key]) => key).sort(), Object.keys(ALTERED), output);
  await using restored = await startSource({ dataDir });
  await assertObjects(restored, INTACT);
});
