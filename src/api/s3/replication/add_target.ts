/** Validates a new replication target, tests it, and stores it. */

import { invalidArgument, S3Error } from "../../../base/errors.ts";
import { LIMITS } from "../../../base/limits.ts";
import type { Capabilities } from "../../../copies/remote/capabilities.ts";
import { RemoteError } from "../../../copies/remote/remote_error.ts";
import { isRemoteRegion } from "../../../copies/remote/target_url.ts";
import type { Replication } from "../../../copies/replication/replication.ts";
import { targetIdOf } from "../../../copies/replication/targets/server_target.ts";
import type { ServerTargetSpec } from "../../../copies/replication/targets/server_target_store.ts";
import { normalizeUrl, type TargetSpec } from "../../../copies/replication/targets/target_store.ts";
import { requireAvailableBucket } from "../buckets/bucket.ts";
import type { Services } from "../call.ts";
import { findConflict } from "../../../copies/replication/targets/site.ts";
import { isDirectory } from "../../../store/rules/replication_targets.ts";

export interface AddedTarget {
  readonly id: string;
  readonly capabilities: Capabilities;
}

/** Throws InvalidArgument, and changes nothing, unless the target accepts writes. */
export async function addTarget(
  services: Pick<Services, "loadReplication" | "store">,
  bucket: string,
  spec: TargetSpec,
  replacesOwner = false,
): Promise<AddedTarget> {
  requireValid(spec);
  const replication = await requireReplication(services);
  const url = normalizeUrl(spec.url);
  const buckets = [await requireAvailableBucket(services.store, bucket)];
  const old = (await replication.targets.list(bucket)).find((target) => target.url === url);
  if (isDirectory({ url })) await replication.requireCatalog();
  const site = replication.sites.of({ url });
  const addition = { buckets, isKnown: old !== undefined, replacesOwner };
  const accepted = await explainRefusal(replication, url, site.accept(spec, addition), bucket);
  if (replacesOwner && old?.isDeclared) {
    // A mirror from the configuration keeps its settings, and only starts again.
    await replication.targets.restart(bucket, old.id);
  } else await replication.targets.add(bucket, accepted);
  await replication.refresh();
  return { id: targetIdOf(url), capabilities: accepted.capabilities };
}

/** Works like `addTarget`, for all present and future buckets. */
export async function addServerTarget(
  services: Pick<Services, "loadReplication" | "store">,
  given: ServerTargetSpec,
  replacesOwner: boolean,
  encrypts = false,
): Promise<AddedTarget> {
  requireValid(given);
  const replication = await requireReplication(services);
  const spec = await explainRemoteError(replication.withRecoveryKey(given, encrypts));
  const { serverTargets, sites } = replication;
  const url = normalizeUrl(spec.url);
  const find = async () => (await serverTargets.list()).find((server) => server.url === url);
  const old = await find();
  const foreign = replacesOwner
    ? await explainRemoteError(replication.findForeignCopy(spec))
    : undefined;
  const saved = replacesOwner
    ? await explainRemoteError(replication.findSavedBuckets(url, foreign))
    : undefined;
  if (saved === undefined) await replication.requireCatalog();
  const site = sites.ofServer({ url });
  const buckets = await services.store.listBuckets();
  const addition = { buckets, isKnown: old !== undefined, replacesOwner };
  const accepted = await explainRefusal(replication, url, site.accept(spec, addition));
  // A copy that is taken over keeps its past for as long as before, unless the command says so.
  const keepMs = spec.keepMs ?? (old === undefined ? foreign?.keepMs : undefined);
  if (foreign && spec.keepMs === undefined) await serverTargets.resume(url, foreign.keepMs);
  // A target from the configuration can get a new owner and a new comparison, but no other change.
  if (!(replacesOwner && old?.isDeclared)) {
    await serverTargets.add({ ...spec, ...accepted, keepMs });
  } else await serverTargets.restart(old.id);
  if (replacesOwner) await replication.finishTakeOver(url, foreign, saved);
  const server = await find();
  if (server !== undefined) await site.start(server);
  await replication.refresh();
  return { id: targetIdOf(url), capabilities: accepted.capabilities };
}

/** Names what taking the target over would replace or drop, and changes nothing. */
export async function previewServerTarget(
  services: Pick<Services, "loadReplication">,
  spec: TargetSpec,
): Promise<string[]> {
  requireValid(spec);
  const replication = await requireReplication(services);
  const keyed = await explainRemoteError(replication.withRecoveryKey(spec, false));
  return await explainRemoteError(replication.previewTakeOver(keyed));
}

/** Works like `explainRemoteError`, and adds the choices if the target holds another copy. */
function explainRefusal<T>(
  replication: Replication,
  url: string,
  work: Promise<T>,
  bucket?: string,
): Promise<T> {
  return explainRemoteError(work.catch(async (error) => {
    const conflict = findConflict(error);
    if (conflict === undefined) throw error;
    const advice = await replication.adviseChoice(url, conflict, bucket);
    const message = `Refused: ${error.message}. ${advice}`;
    throw new S3Error(isDirectory({ url }) ? "InvalidArgument" : "InvalidRequest", { message });
  }));
}

export async function requireReplication(
  { loadReplication }: Pick<Services, "loadReplication">,
): Promise<Replication> {
  if (loadReplication === undefined) throw new S3Error("NotImplemented");
  return await loadReplication();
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
  const { sessionToken, region, bytesPerSecond, rules } = spec;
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
