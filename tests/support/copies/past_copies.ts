/** Reads the past of the two kinds of copy, and verifies the content as a restore does. */

import { fail } from "@std/assert";
import { Buffer } from "node:buffer";
import { ContentCheck } from "../../../src/copies/import/source_content.ts";
import { openMirrorPast } from "../../../src/copies/replication/mirror/mirror_past.ts";
import type { CopyReader } from "../../../src/copies/replication/past/copy_reader.ts";
import { openRemotePast } from "../../../src/copies/replication/server/remote_past.ts";
import { openStoreSnapshot } from "../../../src/standalone/store_snapshot.ts";
import type { OtherServer } from "../services/other_servers.ts";
import { openRemote } from "./remote_targets.ts";
import { until } from "../until.ts";
import { untilCopied } from "./until_copied.ts";

/** Returns the setting `replicate` for a mirror and for a copy in the bucket `copy`. */
export function bothCopies(target: OtherServer, mirror: string, options = ""): string {
  const url = target.url.replace("//", `//${target.accessKey}:${target.secretKey}@`);
  return `*=${url}/copy${options},*=${mirror}${options}`;
}

/** Waits until both copies have everything, and returns a time that precedes any later change. */
export async function settleCopies(client, isWanted = (_report) => true): Promise<number> {
  await untilCopied(client);
  return await untilBothCopies(client, isWanted);
}

/** Works like `settleCopies` for a release that has no `zs3 replication wait`. */
export function settleReleasedCopies(client): Promise<number> {
  return untilBothCopies(client, ({ state }) => state === "current");
}

async function untilBothCopies(client, isWanted): Promise<number> {
  let reports;
  await until(async () => {
    ({ serverTargets: reports = [] } = await client.status());
    return reports.filter((it) => it.problems.length === 0 && isWanted(it)).length === 2;
  }, () => `two copies without problems: ${JSON.stringify(reports)}`);
  const nowMs = Date.now();
  await until(() => Date.now() > nowMs, "the next millisecond");
  return nowMs;
}

/** Yields the bucket in the mirror, and then on the target. The server must have stopped. */
export async function* openPasts(target: OtherServer, mirror: string, bucket: string) {
  await using snapshot = await openStoreSnapshot({ dataDir: mirror, encryptionKeys: [] });
  yield await openMirrorPast(snapshot.store, mirror, bucket, Infinity);
  const info = await snapshot.store.findBucket(bucket);
  if (info === undefined) return;
  using root = openRemote(target, "copy");
  using remote = openRemote(target, `copy/${bucket}`, { sharesWith: root });
  yield await openRemotePast(root, remote, info);
}

/**
 * Returns the trimmed content of each key, its ETag if encrypted, "notKept" or "uncertain". Without
 * `takesOlder`, only the exact state counts as kept.
 */
export async function readPast(
  source: CopyReader,
  prefix: string,
  atMs: number,
  takesOlder = false,
) {
  const found: Record<string, string> = {};
  for await (const { key, at } of source.listKeys(prefix, fail)) {
    const entry = { key, ...await at(atMs) };
    if (entry.kind === "notKept") found[key] = entry.isUncertain ? "uncertain" : entry.kind;
    if (entry.kind !== "object") continue;
    if (entry.knownMs !== undefined && !takesOlder) {
      found[key] = "notKept";
      continue;
    }
    using object = await entry.open();
    const body = object.body();
    const bytes = Buffer.concat(body instanceof Uint8Array ? [body] : await Array.fromAsync(body));
    await new ContentCheck(object).drain(() => bytes);
    found[entry.key] = object.info.meta.encryption ? object.info.etag : bytes.toString().trim();
  }
  return found;
}
