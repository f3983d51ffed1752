/** Proves that a copy can be restored, with the steps of a restore but without storing it. */

import { messageOf } from "../../base/errors.ts";
import { ARCHIVED, isOffline } from "../remote/archived.ts";
import type { ContentVerdict } from "../remote/compare_content.ts";
import type { RemoteBucket } from "../remote/remote_bucket.ts";
import { ImportStopped, Unsupported } from "./import_contract.ts";
import { RemoteAttributes } from "./remote_attributes.ts";
import { describeRemote, NO_META } from "./remote_source.ts";
import { ContentCheck, ObjectProblem } from "./source_content.ts";

const NO_HASH = "its copy has no hash that a restore could verify";

/**
 * Reads the current copy of a key, and returns undefined if there is none. Throws RemoteError if
 * the target fails as a whole.
 */
export async function readBack(
  remote: RemoteBucket,
  key: string,
): Promise<ContentVerdict | undefined> {
  const before = await remote.head(key);
  if (before === undefined) return undefined;
  if (await isOffline(remote, key, before)) return { kind: "archived", reason: ARCHIVED };
  const { size, etag, modifiedMs } = before;
  const listed = { bucket: remote.bucket, key, size, etag, modifiedMs, meta: NO_META };
  try {
    const object = await describeRemote(
      { remote, key, versionId: undefined },
      { ...listed, versionId: undefined, partCount: undefined },
      new RemoteAttributes({ hasLock: false, hasAcls: false }),
      () => Promise.resolve(undefined),
    );
    const { evidence } = object;
    const hash = await new ContentCheck(object).drain(() => object.body());
    const isVerified = evidence.kind !== "none" || hash === evidence.candidate?.hash;
    return isVerified ? { kind: "verified" } : { kind: "unverified", reason: NO_HASH };
  } catch (error) {
    if (error instanceof ImportStopped) throw error.cause ?? error;
    const after = await remote.head(key);
    if (after?.etag !== etag || after.modifiedMs !== modifiedMs) {
      return { kind: "unverified", reason: "its copy changed while it was read" };
    }
    if (!(error instanceof ObjectProblem || error instanceof Unsupported)) throw error;
    return { kind: "different", reason: `its copy cannot be restored: ${messageOf(error)}` };
  }
}
