/**
 * `zs3 replication`: manages the replication targets of a running server, and restores from one.
 */

import { count } from "../../base/quantities.ts";
import { oneLine } from "../../base/one_line.ts";
import type { Config } from "../../server/config/config.ts";
import type { RemoteConfig, WholeServerConfig } from "../../server/config/remote.ts";
import { StartError } from "../../base/start_error.ts";
import { idOfName } from "../../jobs/replication/target_store.ts";
import { Account } from "../../jobs/account.ts";
import type { VerifiedBatch } from "../../jobs/replication/verify_batch.ts";
import { type Capabilities, describeFallbacks } from "../../jobs/remote/capabilities.ts";
import type { ReplicationOverview } from "../../jobs/replication/reports.ts";
import type { ServerTargetReport } from "../../jobs/replication/server/server_report.ts";
import type { TargetReport } from "../../jobs/replication/target_report.ts";
import { diskFiles } from "../../base/disk/files.ts";
import { findLocalPath } from "../../store/rules/replication_targets.ts";
import type { Print, Transfer } from "../print.ts";
import { callAdminEndpoint } from "./admin_client.ts";
import { openMirrorRequest } from "./mirror_command.ts";
import { describeKeep, listLines, resetLines, statusLines } from "./replication_lines.ts";
import { ProgressBar } from "../../base/progress_bar.ts";
import type { DeletedBucket } from "../../jobs/replication/past/verify_deleted.ts";

/** The fields that the response of release 0.3.0 lacks. */
type NewFields = "verified" | "unverified";

/** One batch of `verify` may read a very large object. */
const VERIFY_TIMEOUT_MS = 6 * 3_600_000;
const OLD_SERVER = "the server is older than this command, and compared only ETags and " +
  "metadata: upgrade it to verify the content";

const TEMPORARY =
  "the credentials are temporary: run this command with new ones before they expire";
const KEEP_ELSEWHERE = [
  "a restore needs the following, so keep it somewhere other than this server:",
  "  1. the target's URL, access key and secret key",
  "  2. the administrator's access key and secret key, which encrypt the users and settings",
  "  3. if any object is encrypted, the master key: ZS3_ENCRYPTION_KEYS, or else the file " +
  ".encryption-keys in the data directory",
];
const DEFAULT_KEYS = "this server has the default credentials, so anyone who can read the target " +
  "can decrypt its users and settings: set ZS3_ACCESS_KEY and ZS3_SECRET_KEY";

interface AddedServerTarget {
  readonly target: ServerTargetReport;
  readonly capabilities: Capabilities;
  readonly fallbacks: readonly string[];
  /** The buckets whose objects this target does not receive. */
  readonly skipped: readonly string[];
  readonly usesDefaultKeys: boolean;
}

/** One bucket on one target. `origin` selects a deleted bucket. */
interface VerifiedPlace extends Pick<TargetReport, "serverTargetId"> {
  readonly bucket: string | undefined;
  readonly url: string | undefined;
  readonly origin?: string;
}

/** Runs the action that `config.operands` names, and returns the exit code. */
export async function runReplicationCommand(transfer: Transfer): Promise<number> {
  const { config } = transfer;
  const { operands: [action, bucket], remote } = config;
  const print: Print = (line) => transfer.print(config.check.isJson ? line : oneLine(line));
  if (remote !== undefined && action === "restore") {
    return await (await import("../import/import_run.ts")).restoreInto(transfer, bucket);
  }
  if (remote !== undefined) return await addOrReplace(config, remote, print);
  if (action === "verify") return await verify(config, print);
  if (action === "remove") return await remove(config, print);
  const overview = await readOverview(config);
  const { targets, serverTargets, problems } = overview;
  if (config.check.isJson) print(JSON.stringify(targets));
  else if (targets.length + serverTargets.length === 0) print("there is no replication target");
  else (action === "list" ? listLines : statusLines)(overview).forEach((line) => print(line));
  return action === "status" && problems.length > 0 ? 1 : 0;
}

/** Adds a target, and names the options that an earlier `add` had set and this one has not. */
async function addOrReplace(config: Config, remote: RemoteConfig, print: Print): Promise<number> {
  const { wholeServer, check: { isJson } } = config;
  const path = findLocalPath(remote.target);
  using _request = path === undefined ? undefined : openMirrorRequest(path);
  const readTargets = async () =>
    isJson ? [] : (await readOverview(config))[wholeServer ? "serverTargets" : "targets"];
  const before = await readTargets();
  const code = path !== undefined
    ? await addMirror(config, remote, print)
    : wholeServer
    ? await addAll(config, remote, wholeServer, print)
    : await add(config, remote, print);
  if (before.length > 0) resetLines(before, await readTargets()).forEach((line) => print(line));
  return code;
}

async function addMirror(config: Config, { target, ...rule }: RemoteConfig, print: Print) {
  const { operands: [, bucket = "the server"], wholeServer, dataDir } = config;
  const { excluded, included } = wholeServer ?? {};
  const body = JSON.stringify({ url: target.url, ...rule, excluded, included });
  const added = await call<Partial<AddedServerTarget>>(config, "POST", "/add", {}, body);
  const { url } = target;
  const { skipped = [] } = added;
  const lines = [
    `${bucket} is being mirrored to ${url}: zs3 replication status shows the progress`,
    skipped.length > 0 &&
    `these buckets are not mirrored: ${skipped.join(", ")}. --include adds one`,
    describeKeep(added.target?.keepMs),
    diskFiles.stat(url)?.dev === diskFiles.stat(`${dataDir}/.index`)?.dev &&
    `${url} is on the same file system as ${dataDir}: check that its disk is mounted`,
    `if the data directory is lost, start zs3 with --data-dir=${url} and the same credentials ` +
    "and ZS3_ENCRYPTION_KEYS",
  ];
  if (config.check.isJson) print(JSON.stringify(added));
  else for (const line of lines) if (line) print(line);
  return 0;
}

async function add(config: Config, { target, ...rule }: RemoteConfig, print: Print) {
  const added = await call<{ target: TargetReport; capabilities: Capabilities }>(
    config,
    "POST",
    "/add",
    {},
    JSON.stringify({ ...target, ...rule }),
  );
  if (config.check.isJson) {
    print(JSON.stringify(added));
    return 0;
  }
  const { bucket, url } = added.target;
  print(`${bucket} is being copied to ${url}: zs3 replication status shows the progress`);
  print(
    rule.copiesDeletions
      ? "deletions are copied, so evicted and expired objects are deleted on the target too"
      : "deletions are not copied: add --deletions to copy them",
  );
  for (const line of describeFallbacks(added.capabilities)) print(line);
  if (target.sessionToken !== undefined) print(TEMPORARY);
  return 0;
}

async function addAll(
  config: Config,
  { target, ...rule }: RemoteConfig,
  { excluded, included, takesOver }: WholeServerConfig,
  print: Print,
): Promise<number> {
  const body = JSON.stringify({ ...target, ...rule, excluded, included, takesOver });
  const added = await call<AddedServerTarget>(config, "POST", "/add", {}, body);
  const { url, state, problems, copiesDeletions } = added.target;
  const lines = [
    `the server is being copied to ${url}: zs3 replication status shows the progress`,
    added.skipped.length > 0 &&
    `the objects of these buckets are not copied: ${added.skipped.join(", ")}. --include adds one`,
    !added.target.keepMs &&
    (copiesDeletions
      ? "deletions are copied, so an object that is deleted here cannot be restored"
      : "deleted objects stay on the target, and a restore with --before brings them back"),
    describeKeep(added.target.keepMs),
    !added.capabilities.hasEncryption &&
    "the target does not support SSE-S3, so only zs3 can read the copies of encrypted objects",
    ...added.fallbacks,
    target.sessionToken !== undefined && TEMPORARY,
    ...KEEP_ELSEWHERE,
    added.usesDefaultKeys && DEFAULT_KEYS,
    ...(state === "down" ? problems.map((problem) => `! ${problem}`) : []),
  ];
  if (config.check.isJson) print(JSON.stringify(added));
  else for (const line of lines) if (line) print(line);
  return state === "down" ? 1 : 0;
}

async function remove(config: Config, print: Print): Promise<number> {
  const query = { id: config.replicationTarget };
  const { removed } = await call<{ removed: string[] }>(config, "POST", "/remove", query);
  if (config.check.isJson) print(JSON.stringify({ removed }));
  else for (const url of removed) print(`removed ${url}; the objects there were not deleted`);
  return 0;
}

/** Returns the targets that `verify` compares. */
async function listVerified(
  config: Config,
): Promise<VerifiedPlace[]> {
  const { replicationTarget: named, operands: [, bucket], wholeServer } = config;
  if (wholeServer === undefined && named !== undefined) return [{ bucket, url: named }];
  const { targets, serverTargets } = await readOverview(config);
  // Without any target, the server's refusal is the message for the operator.
  if (wholeServer === undefined) {
    return targets.length === 0 ? [{ bucket, url: undefined }] : [...targets];
  }
  const ids = serverTargets.map(({ id }) => id).filter((id) => id === idOfName(named ?? id));
  if (ids.length === 0) throw new StartError("the server has no such target for --all");
  return targets.filter(({ serverTargetId = "" }) => ids.includes(serverTargetId));
}

/**
 * Enters the result of reading the users and settings back from one target, or from all. With
 * --read, returns the deleted buckets that still have a past there.
 */
async function verifyState(
  config: Config,
  account: Account,
  id?: string,
): Promise<DeletedBucket[]> {
  type Result = { url: string; problem?: string };
  const query = {
    all: "true",
    bucket: undefined,
    id,
    read: config.readsCopies ? "true" : undefined,
  };
  type Response = { states: Result[]; deletedBuckets?: DeletedBucket[] };
  const { states, deletedBuckets = [] } = await call<Response>(config, "GET", "/verify", query);
  for (const { url, problem } of states) {
    if (problem === undefined) account.addVerified();
    else account.add("failed", `the users and settings at ${url}`, problem);
  }
  return deletedBuckets;
}

/** Compares every target of the bucket or the server, or the one that --to names. */
async function verify(config: Config, print: Print): Promise<number> {
  const { wholeServer, check: { isJson } } = config;
  const places = await listVerified(config);
  /** The kind of the difference that is being entered, which precedes its line. */
  let label = "";
  const account = new Account((line) => isJson || print(label + line));
  const read = config.readsCopies ? "true" : undefined;
  let [total, totalStates] = [0, 0];
  if (wholeServer !== undefined) {
    places.push(...await verifyState(config, account, config.replicationTarget));
  } else {
    const mirrors = places.flatMap(({ url = "" }) => findLocalPath({ url }) ?? []);
    for (const path of new Set(mirrors)) await verifyState(config, account, path);
  }
  if (isJson && places.length === 0) print(JSON.stringify({ account }));
  for (const place of places) {
    const { bucket, url, origin } = place;
    using bar = new ProgressBar(isJson ? Deno.stderr : Deno.stdout);
    // All buckets of a mirror have the same URL.
    const isShared = wholeServer !== undefined && !origin && findLocalPath({ url: url ?? "" });
    const suffix = (origin ? ` of the deleted bucket ${bucket}` : "") +
      (places.length === 1 ? "" : ` at ${url}${isShared ? `/${bucket}` : ""}`);
    const source = { url, ...(wholeServer && { bucket }) };
    const subjectOf = (key: string): string => key + suffix;
    let compared = 0;
    let differences = 0;
    let pastStates = 0;
    let batch: Omit<VerifiedBatch, NewFields> & Partial<Pick<VerifiedBatch, NewFields>>;
    let after: string | undefined;
    do {
      const query = { all: undefined, bucket, id: url, after, read, origin };
      batch = config.deletesExtra && origin === undefined
        ? await call(config, "POST", "/prune", query)
        : await call(config, "GET", "/verify", query);
      bar.erase();
      for (const key of batch.deleted ?? []) {
        print(isJson ? JSON.stringify({ ...source, deleted: key }) : `deleted: ${subjectOf(key)}`);
      }
      for (const difference of batch.differences) {
        if (isJson) print(JSON.stringify({ ...source, ...difference }));
        label = `${difference.kind}: `;
        account.add("failed", subjectOf(difference.key), difference.reason);
      }
      label = "";
      for (const { key, reason } of batch.unverified ?? []) {
        account.add("notVerified", subjectOf(key), reason);
      }
      account.addVerified(batch.verified ?? 0);
      compared += batch.compared;
      differences += batch.differences.length;
      pastStates += batch.pastStates ?? 0;
      after = batch.next;
      bar.showText(`compared ${count(compared, "key")}`);
    } while (after !== undefined);
    bar.erase();
    if (batch.verified === undefined) account.add("leftOut", subjectOf(bucket ?? ""), OLD_SERVER);
    total += compared;
    totalStates += pastStates;
    const counts = { compared, differences, ...(pastStates > 0 && { pastStates }) };
    const isLast = place === places.at(-1);
    if (isJson) print(JSON.stringify({ ...source, ...counts, ...(isLast && { account }) }));
  }
  const targets = new Set(places.map((it) => it.serverTargetId ?? idOfName(it.url ?? "")));
  const where = places.length === 1 ? places[0]?.url : count(targets.size, "target");
  const what = read ? "content" : "recorded hashes";
  const work = `compared the ${what} and metadata of ${count(total, "key")} with ${where}`;
  if (!isJson && totalStates > 0) print(`read ${count(totalStates, "earlier state")} back intact`);
  if (!isJson) print(account.summarize(work));
  return account.exitCode;
}

/** Fills in the fields that the report of one bucket, or of release 0.3.0, lacks. */
async function readOverview(config: Config): Promise<ReplicationOverview> {
  type Response = Pick<ReplicationOverview, "targets"> & Partial<ReplicationOverview>;
  const response = await call<Response>(config, "GET", "", {});
  const problems = response.targets.flatMap(({ problems }) => problems);
  return { serverTargets: [], bucketsWithoutTarget: [], problems, problemDetails: [], ...response };
}

/** Calls an endpoint for the bucket that the command names, if it names one. */
async function call<Response>(
  config: Config,
  method: "GET" | "POST",
  path: string,
  parameters: Readonly<Record<string, string | undefined>>,
  body?: string,
): Promise<Response> {
  const all = config.wholeServer && method === "POST" ? "true" : undefined;
  const query = Object.entries({ bucket: config.operands[1], all, ...parameters })
    .flatMap(([name, value]) => value === undefined ? [] : `${name}=${encodeURIComponent(value)}`);
  const target = `/_zs3/replication${path}?${query.join("&")}`;
  const timeoutMs = ["/verify", "/prune"].includes(path) ? VERIFY_TIMEOUT_MS : undefined;
  return await callAdminEndpoint(config, method, target, body, timeoutMs) as Response;
}
