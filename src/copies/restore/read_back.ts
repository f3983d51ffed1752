/** The preset of the drill and of `verify --read`: a restore whose writer discards the bytes. */

import { type Finding, VERIFIED } from "../../jobs/finding.ts";
import { RemoteAttributes } from "../import/remote_attributes.ts";
import { describeRemote, NO_META } from "../import/remote_source.ts";
import { ARCHIVED } from "../remote/archived.ts";
import type { RemoteBucket } from "../remote/remote_bucket.ts";
import type { RemoteObject } from "../remote/remote_object.ts";
import type { KeyVersions } from "../replication/past/past_storage.ts";
import type { Writer } from "./plan/task.ts";
import { Restore } from "./restore.ts";

const NO_HASH = "its copy has no hash that a restore could verify";
const DISCARDING: Writer = {
  inspect: () => ({
    async apply(_change, body) {
      for await (const _chunk of body);
    },
  }),
};

/** Returns undefined if there are no versions. Throws RemoteError if the whole target fails. */
export async function readBack({ versions, problem }: KeyVersions): Promise<Finding | undefined> {
  const restore = new Restore({ bucket: "", stopsOnError: true });
  for (const version of versions) {
    const { key } = version.info;
    const offers = [{ ...version, url: "" }];
    await restore.runTask(DISCARDING, { key, policy: { existing: "keep" }, offers });
  }
  const { items } = restore.account.toJSON();
  const { reason } = problem ?? items.find(({ outcome }) => outcome !== "notVerified") ?? {};
  if (reason) return { kind: reason === ARCHIVED ? "archived" : "different", reason };
  return items.length > 0 ? { kind: "unverified", reason: NO_HASH } : versions[0] && VERIFIED;
}

/** Looks up the key's ordinary copy before and after, to distinguish a write from damage. */
export async function readBackRemote(
  findCopy: () => Promise<RemoteObject | undefined>,
  list: (copy: RemoteObject | undefined) => Promise<KeyVersions> | KeyVersions,
): Promise<Finding | undefined> {
  const before = await findCopy();
  const found = await readBack(await list(before));
  if (found?.kind !== "different") return found;
  const after = await findCopy();
  return after?.etag === before?.etag && after?.modifiedMs === before?.modifiedMs
    ? { ...found, reason: `its copy cannot be restored: ${found.reason}` }
    : { kind: "unverified", reason: "its copy changed while it was read" };
}

/** Reads a key back from the target of a single bucket. */
export function readBackCurrent(remote: RemoteBucket, key: string): Promise<Finding | undefined> {
  return readBackRemote(() => remote.head(key), (copy) => {
    if (copy === undefined) return { versions: [] };
    const { size, etag, modifiedMs } = copy;
    const address = { key, versionId: undefined };
    const listed = { ...address, bucket: remote.bucket, size, etag, modifiedMs };
    const info = { ...listed, meta: NO_META, partCount: undefined };
    const attributes = new RemoteAttributes({ hasLock: false, hasAcls: false });
    const open = () => describeRemote({ ...address, remote }, info, attributes);
    return { versions: [{ kind: "object", info, open }] };
  });
}
