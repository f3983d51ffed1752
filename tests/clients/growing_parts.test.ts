/** Tests that real servers copy the parts which a grown file already has there. */

import { assertEquals, assertGreater, assertLess } from "@std/assert";
import { MiB } from "../../src/base/limits.ts";
import { REMOTE_PART_BYTES } from "../../src/copies/remote/source_bytes.ts";
import { md5, patternBytes } from "../support/bytes.ts";
import { openGrowingLog } from "../support/copies/growing_log.ts";
import { findTarget } from "../support/copies/remote_targets.ts";

const CASES = [["zs3", "single-bucket"], ["MinIO", "plain"], ["Garage", "single-bucket"]] as const;

for (const [name, kind] of CASES) {
  const start = findTarget(name);
  if (start === undefined) continue;

  Deno.test(`${name} copies the unchanged part of a grown file, and no other`, async () => {
    await using log = await openGrowingLog(kind, REMOTE_PART_BYTES + MiB, await start());
    const assertCopied = async () =>
      assertEquals(md5(await log.restore()), md5(Deno.readFileSync(log.file)));
    await log.add();
    await log.settle();
    log.append();
    assertLess(await log.countSent(), 2 * MiB);
    await assertCopied();
    Deno.writeFileSync(log.file, patternBytes(REMOTE_PART_BYTES + 2 * MiB, 2));
    assertGreater(await log.countSent(), REMOTE_PART_BYTES + 2 * MiB);
    await assertCopied();
  });
}
