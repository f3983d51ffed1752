/** Proves that a copy can be restored, with the steps of a restore but without storing it. */

import { messageOf } from "../../base/errors.ts";
import { ARCHIVED } from "../remote/archived.ts";
import type { Finding } from "../finding.ts";
import type { RemoteBucket } from "../remote/remote_bucket.ts";
import { RemoteError } from "../remote/remote_error.ts";
import type { RemoteObject } from "../remote/remote_object.ts";
import { type SourceObject, Unsupported } from "./import_contract.ts";
import { RemoteAttributes } from "./remote_attributes.ts";
import { describeRemote, NO_META } from "./remote_source.ts";
import { ContentCheck, ObjectProblem } from "./source_content.ts";

const NO_HASH = "its copy has no hash that a restore could verify";

/**
 * Reads the current copy of a key, and returns undefined if there is none. Throws RemoteError if
 * the target fails as a whole.
 */
export function readBack(remote: RemoteBucket, key: string): Promise<Finding | undefined> {
  return readBackObjects(() => remote.head(key), async function* (copy) {
    if (copy === undefined) return;
    const { size, etag, modifiedMs } = copy;
    const listed = { bucket: remote.bucket, key, size, etag, modifiedMs, meta: NO_META };
    yield describeRemote(
      { remote, key, versionId: undefined },
      { ...listed, versionId: undefined, partCount: undefined },
      new RemoteAttributes({ hasLock: false, hasAcls: false }),
    );
  });
}

/**
 * Verifies the versions of one key that `open` yields, and returns undefined if there are none.
 * `findCopy` looks up the key's ordinary copy, to distinguish a concurrent write from damage.
 */
export async function readBackObjects(
  findCopy: () => Promise<RemoteObject | undefined>,
  open: (copy: RemoteObject | undefined) => AsyncIterable<SourceObject | "marker">,
): Promise<Finding | undefined> {
  const before = await findCopy();
  let verdict: Finding | undefined;
  try {
    for await (const object of open(before)) {
      verdict ??= { kind: "verified" };
      if (object === "marker") continue;
      const { evidence } = object;
      const hash = await new ContentCheck(object).drain(() => object.body());
      const isVerified = evidence.kind !== "none" || hash === evidence.candidate?.hash;
      if (!isVerified) verdict = { kind: "unverified", reason: NO_HASH };
    }
    return verdict;
  } catch (error) {
    if (error instanceof RemoteError && error.isRetryable) throw error;
    if (messageOf(error) === ARCHIVED) return { kind: "archived", reason: ARCHIVED };
    const after = await findCopy();
    if (after?.etag !== before?.etag || after?.modifiedMs !== before?.modifiedMs) {
      return { kind: "unverified", reason: "its copy changed while it was read" };
    }
    if (!(error instanceof ObjectProblem || error instanceof Unsupported)) throw error;
    return { kind: "different", reason: `its copy cannot be restored: ${messageOf(error)}` };
  }
}
