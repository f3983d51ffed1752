/** Validates a new replication target, tests it, and stores it. */

import { S3Error } from "../../../base/errors.ts";
import { LIMITS } from "../../../base/limits.ts";
import type { Capabilities } from "../../../jobs/remote/capabilities.ts";
import { originOf } from "../../../jobs/remote/marker.ts";
import { RemoteBucket } from "../../../jobs/remote/remote_bucket.ts";
import { RemoteError } from "../../../jobs/remote/remote_error.ts";
import { isRemoteRegion } from "../../../jobs/remote/target_url.ts";
import type { Replication } from "../../../jobs/replication/replication.ts";
import { targetIdOf } from "../../../jobs/replication/server/server_target.ts";
import type { ServerTargetSpec } from "../../../jobs/replication/server/server_target_store.ts";
import { normalizeUrl, type TargetSpec } from "../../../jobs/replication/target_store.ts";
import { isDirectory } from "../../../store/rules/replication_targets.ts";
import { invalidArgument } from "../../protocol/invalid_argument.ts";
import { requireBucket } from "../buckets/bucket.ts";
import type { Services } from "../call.ts";

export interface AddedTarget {
  readonly id: string;
  readonly capabilities: Capabilities;
}

/** Throws InvalidArgument, and changes nothing, unless the target accepts writes. */
export async function addTarget(
  services: Pick<Services, "replication" | "store">,
  bucket: string,
  spec: TargetSpec,
): Promise<AddedTarget> {
  requireValid(spec);
  const replication = requireReplication(services);
  const source = await requireBucket(services.store, bucket);
  if (isDirectory(spec)) {
    return await addMirror(replication, spec, (all) => replication.targets.add(bucket, all));
  }
  using remote = new RemoteBucket(spec);
  if ((await explainRemoteError(remote.features())).origin === originOf(source)) {
    throw invalidArgument("A bucket cannot be replicated to itself.");
  }
  const known = await replication.targets.list(bucket);
  if (!known.some(({ url }) => url === normalizeUrl(spec.url))) {
    await explainRemoteError(replication.serverCopies.requireOutsideOtherCopies(spec, remote));
  }
  const capabilities = await explainRemoteError(remote.check());
  const id = await replication.targets.add(bucket, { ...spec, capabilities });
  await replication.refresh();
  return { id, capabilities };
}

/** Works like `addTarget`, for all present and future buckets. */
export async function addServerTarget(
  services: Pick<Services, "replication" | "store">,
  spec: ServerTargetSpec,
  takesOver: boolean,
): Promise<AddedTarget> {
  requireValid(spec);
  const replication = requireReplication(services);
  if (isDirectory(spec)) {
    return await addMirror(replication, spec, (all) => replication.serverTargets.add(all));
  }
  using remote = new RemoteBucket(spec);
  const { origin } = await explainRemoteError(remote.features());
  if ((await services.store.listBuckets()).some((bucket) => originOf(bucket) === origin)) {
    throw invalidArgument("A server cannot be replicated to one of its own buckets.");
  }
  const { serverTargets, serverCopies } = replication;
  const id = targetIdOf(normalizeUrl(spec.url));
  await explainRemoteError(serverCopies.requireClaimable(id, remote, takesOver));
  const find = async () => (await serverTargets.list()).find((server) => server.id === id);
  if (!takesOver && await find() === undefined) {
    await explainRemoteError(serverCopies.requireOutsideOtherCopies(spec, remote));
  }
  const capabilities = await explainRemoteError(remote.check());
  // A target from the configuration can be taken over, but not changed.
  if (!(takesOver && (await find())?.isDeclared)) {
    await serverTargets.add({ ...spec, capabilities });
  }
  const server = await find();
  if (server !== undefined) await serverCopies.start(server);
  await replication.refresh();
  return { id, capabilities };
}

/** Prepares the directory, and stores the target with `add`. A mirror always copies deletions. */
async function addMirror<Spec extends TargetSpec>(
  replication: Replication,
  spec: Spec,
  add: (spec: Spec) => Promise<string>,
): Promise<AddedTarget> {
  const { mirrors } = replication.targets;
  await replication.refresh(); // A server that has just started must learn which mirrors it has.
  await explainRemoteError(mirrors.accept(normalizeUrl(spec.url)));
  const rules = spec.rules.map((rule) => ({ ...rule, copiesDeletions: true }));
  const id = await add({ ...spec, rules });
  await replication.refresh();
  return {
    id,
    capabilities: { hasTags: true, hasLock: true, hasEncryption: true, isLockDenied: false },
  };
}

export function requireReplication({ replication }: Pick<Services, "replication">): Replication {
  if (replication === undefined) throw new S3Error("NotImplemented");
  return replication;
}

/** Converts an error of the target to one that the client sees. */
export async function explainRemoteError<T>(work: Promise<T>): Promise<T> {
  try {
    return await work;
  } catch (error) {
    if (!(error instanceof RemoteError)) throw error;
    throw invalidArgument(`The target cannot be used: ${error.message}`);
  }
}

export function requirePrefix(prefix: string): string {
  const { length } = new TextEncoder().encode(prefix);
  if (prefix.isWellFormed() && length <= LIMITS.keyBytesMax) return prefix;
  throw invalidArgument(`The prefix must be valid Unicode of at most ${LIMITS.keyBytesMax} bytes.`);
}

function requireValid(spec: TargetSpec): void {
  const { url, accessKeyId, secretKey, sessionToken, region, bytesPerSecond, rules } = spec;
  normalizeUrl(url);
  if (isDirectory({ url })) {
    if (accessKeyId || secretKey || region) {
      throw invalidArgument("The target must be an http or https URL if it has credentials.");
    }
  } else if (!/^[!-~]{1,256}$/.test(accessKeyId) || secretKey === "" || secretKey.length > 256) {
    throw invalidArgument(
      "The target needs an access key and a secret key of up to 256 characters each.",
    );
  }
  if (sessionToken !== undefined && !/^[!-~]{1,8192}$/.test(sessionToken)) {
    throw invalidArgument("The session token must have up to 8192 visible ASCII characters.");
  }
  if (region !== undefined && !isRemoteRegion(region)) {
    throw invalidArgument("The region must be a name such as us-east-1.");
  }
  const min = LIMITS.replicationBytesPerSecondMin;
  if (
    bytesPerSecond !== undefined && !(Number.isSafeInteger(bytesPerSecond) && bytesPerSecond >= min)
  ) {
    throw invalidArgument(`The bandwidth limit must be at least ${min} bytes per second.`);
  }
  for (const { prefix } of rules) requirePrefix(prefix);
}
