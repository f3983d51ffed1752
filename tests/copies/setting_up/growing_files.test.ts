// Tags: slow

/** Tests that every kind of copy keeps up with a file that another program appends to. */

import { assert, assertEquals, assertLess } from "@std/assert";
import { LIMITS, MiB } from "../../../src/base/limits.ts";
import { md5, patternBytes } from "../../support/bytes.ts";
import { openGrowingLog } from "../../support/copies/growing_log.ts";
import { untilCopied } from "../../support/copies/until_copied.ts";

const VERSIONING = "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>";

/** Waits for the copy while the log grows, and asserts that it has a state from that time. */
async function assertKeepsUp(log): Promise<void> {
  const { size } = Deno.statSync(log.file);
  {
    using _appending = log.keepAppending();
    await untilCopied(log.server);
  }
  const copy = await log.restore();
  assert(copy.length >= size, `the copy has ${copy.length} of ${size} bytes`);
  assertEquals(md5(copy), md5(Deno.readFileSync(log.file).subarray(0, copy.length)));
  assertEquals((await log.server.status()).replication[0].failures, []);
}

for (const kind of ["mirror", "plain", "encrypted", "single-bucket"] as const) {
  Deno.test(`${kind}: the copy gets exact states of a log that never rests`, async () => {
    await using log = await openGrowingLog(kind, 1.5 * MiB);
    await log.add();
    await assertKeepsUp(log);
    log.append();
    await assertKeepsUp(log);
    await log.settle();
    assertEquals(md5(await log.restore()), md5(Deno.readFileSync(log.file)));
  });
}

for (const kind of ["plain", "encrypted"] as const) {
  Deno.test(`${kind}: a longer rewrite during the copy is not taken for an append`, async () => {
    await using log = await openGrowingLog(kind, 1.5 * MiB);
    await log.add();
    await log.settle();
    const rewritten = patternBytes(2 * MiB, 2);
    const rewrite = (request, next) => {
      if (request.key.includes("zs3/buckets/") || request.key.includes("app.log")) {
        log.provider.faults.delete(rewrite);
        Deno.writeFileSync(log.file, rewritten);
      }
      return next(request);
    };
    log.append();
    log.provider.faults.add(rewrite);
    await log.untilStatus(({ replication }) => {
      assertEquals(replication[0].failures, []);
      return !log.provider.faults.has(rewrite);
    });
    assertEquals((await log.settle()).problems, []);
    assertEquals(md5(await log.restore()), md5(rewritten));
  });
}

for (const kind of ["mirror", "encrypted"] as const) {
  Deno.test(`${kind}: a log in a versioned bucket is copied while it grows`, async () => {
    await using log = await openGrowingLog(kind, 1.5 * MiB);
    await log.server.must("PUT", "/photos?versioning", VERSIONING);
    await log.add();
    await assertKeepsUp(log);
  });
}

Deno.test("an encrypted copy receives only the changed chunks", async () => {
  await using log = await openGrowingLog("encrypted", 4.5 * MiB);
  await log.add();
  await log.settle();
  log.append();
  assertLess(await log.countSent(), MiB);
  assertEquals(md5(await log.restore()), md5(Deno.readFileSync(log.file)));
  // A greater size proves nothing.
  Deno.writeFileSync(log.file, patternBytes(5 * MiB, 2));
  await log.settle();
  assertEquals(md5(await log.restore()), md5(Deno.readFileSync(log.file)));
});

Deno.test("status does not call the pause of a busy key a slow target", async () => {
  await using log = await openGrowingLog("single-bucket", 0);
  await log.add();
  const put = (extra: number) =>
    log.server.must("PUT", "/photos/db", patternBytes(4 * MiB + extra));
  for (const extra of [1, 2]) await put(extra).then(log.settle);
  await put(3);
  const { replicationLagMsMax } = LIMITS;
  using restored = new DisposableStack();
  restored.defer(() => Object.assign(LIMITS, { replicationLagMsMax }));
  Object.assign(LIMITS, { replicationLagMsMax: 0 });
  const status = await log.untilStatus(({ replication: [it] }) => it.lagSeconds > 0.6);
  assertEquals([status.replication[0].state, status.problems], ["copying", []]);
  await log.settle();
  const { bytes } = await log.direct.must("GET", "/copy/db");
  assertEquals(md5(bytes), md5(patternBytes(4 * MiB + 3)));
});
