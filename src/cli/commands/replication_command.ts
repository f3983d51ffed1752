/**
 * `zs3 replication`: manages the replication targets of a running server, and restores from one.
 */

import { count, formatBytes, formatDuration } from "../../base/quantities.ts";
import { alignColumns, oneLine } from "../../base/one_line.ts";
import type { Config } from "../../server/config/config.ts";
import type { RemoteConfig } from "../../server/config/remote.ts";
import { Account } from "../../jobs/account.ts";
import type { VerifiedBatch } from "../../jobs/replication/verify_batch.ts";
import { type Capabilities, describeFallbacks } from "../../jobs/remote/capabilities.ts";
import { describeProof, type TargetReport } from "../../jobs/replication/target_report.ts";
import { isDirectory } from "../../store/rules/replication_targets.ts";
import type { Transfer } from "../print.ts";
import { callAdminEndpoint } from "./admin_client.ts";
import { ProgressBar } from "../../base/progress_bar.ts";

type Print = (line: string) => void;
/** The fields that the response of release 0.3.0 lacks. */
type NewFields = "verified" | "unverified";

/** One batch of `verify` may read a very large object. */
const VERIFY_TIMEOUT_MS = 6 * 3_600_000;
const OLD_SERVER = "the server is older than this command, and compared only ETags and " +
  "metadata: upgrade it to verify the content";

/** Runs the action that `config.operands` names, and returns the exit code. */
export async function runReplicationCommand(transfer: Transfer): Promise<number> {
  const { config } = transfer;
  const { operands: [action, bucket], remote } = config;
  const print: Print = (line) => transfer.print(config.check.isJson ? line : oneLine(line));
  if (remote !== undefined && isDirectory(remote.target)) {
    const { openMirrorRequest, restoreMirror } = await import("./mirror_command.ts");
    if (action === "restore") return await restoreMirror(transfer, remote.target.url, bucket);
    using _request = openMirrorRequest(remote.target.url);
    return await add(config, remote, print);
  }
  if (remote !== undefined && action === "restore") {
    return await (await import("../import/remote/import_remote.ts"))
      .importRemote(transfer, remote, bucket);
  }
  if (remote !== undefined) return await add(config, remote, print);
  if (action === "verify") return await verify(config, print);
  if (action === "remove") return await remove(config, print);
  const targets = await listTargets(config);
  if (config.check.isJson) print(JSON.stringify(targets));
  else if (targets.length === 0) print("there is no replication target");
  else {for (const line of action === "list" ? listLines(targets) : statusLines(targets)) {
      print(line);
    }}
  return action === "status" && targets.some(({ problems }) => problems.length > 0) ? 1 : 0;
}

async function add(config: Config, { target, ...rule }: RemoteConfig, print: Print) {
  const { wholeServer } = config;
  const { excluded, included } = wholeServer ?? {};
  const added = await call<{ target: TargetReport; capabilities: Capabilities }>(
    config,
    "POST",
    "/add",
    {},
    JSON.stringify({ ...target, ...rule, ...(wholeServer && { excluded, included }) }),
  );
  if (config.check.isJson) {
    print(JSON.stringify(added));
    return 0;
  }
  const { bucket, url } = added.target;
  print(
    `${
      wholeServer ? "the server" : bucket
    } is being copied to ${url}: zs3 replication status shows the progress`,
  );
  print(
    rule.copiesDeletions
      ? "deletions are copied, so evicted and expired objects are deleted on the target too"
      : "deletions are not copied: add --deletions to copy them",
  );
  for (const line of describeFallbacks(added.capabilities)) print(line);
  if (target.sessionToken !== undefined) {
    print("the credentials are temporary: run this command with new ones before they expire");
  }
  return 0;
}

async function remove(config: Config, print: Print): Promise<number> {
  const query = { id: config.replicationTarget };
  const { removed } = await call<{ removed: string[] }>(config, "POST", "/remove", query);
  if (config.check.isJson) print(JSON.stringify({ removed }));
  else for (const url of removed) print(`removed ${url}; the objects there were not deleted`);
  return 0;
}

/** Compares every target of the bucket, or the one that --to names. Prints as it goes. */
async function verify(config: Config, print: Print): Promise<number> {
  const { replicationTarget: named, operands: [, bucket], check: { isJson } } = config;
  const known = named === undefined ? (await listTargets(config)).map(({ url }) => url) : [named];
  // Without any target, the server's refusal is the message for the operator.
  const urls = known.length === 0 ? [undefined] : known;
  /** The kind of the difference that is being entered, which precedes its line. */
  let label = "";
  const account = new Account((line) => isJson || print(label + line));
  const read = config.readsCopies ? "true" : undefined;
  let total = 0;
  for (const url of urls) {
    using bar = new ProgressBar(isJson ? Deno.stderr : Deno.stdout);
    const subjectOf = (key: string): string => urls.length === 1 ? key : `${key} at ${url}`;
    let compared = 0;
    let differences = 0;
    let batch: Omit<VerifiedBatch, NewFields> & Partial<Pick<VerifiedBatch, NewFields>>;
    let after: string | undefined;
    do {
      batch = await call(config, "GET", "/verify", { id: url, after, read });
      bar.erase();
      for (const difference of batch.differences) {
        if (isJson) print(JSON.stringify({ url, ...difference }));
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
      after = batch.next;
      bar.showText(`compared ${count(compared, "key")}`);
    } while (after !== undefined);
    bar.erase();
    if (batch.verified === undefined) account.add("leftOut", subjectOf(bucket ?? ""), OLD_SERVER);
    total += compared;
    const isLast = url === urls.at(-1);
    if (isJson) print(JSON.stringify({ url, compared, differences, ...(isLast && { account }) }));
  }
  const where = urls.length === 1 ? urls[0] : count(urls.length, "target");
  const what = read ? "content" : "recorded hashes";
  const work = `compared the ${what} and metadata of ${count(total, "key")} with ${where}`;
  if (!isJson) print(account.summarize(work));
  return account.exitCode;
}

function listLines(targets: readonly TargetReport[]): string[] {
  const rows = targets.flatMap(({ bucket, url, rules, bytesPerSecond, isDeclared }) =>
    rules.map(({ prefix, copiesDeletions, isEnabled }) => [
      bucket,
      url,
      prefix || "(all)",
      copiesDeletions ? "copied" : "not copied",
      bytesPerSecond ? `${formatBytes(bytesPerSecond)}/s` : "unlimited",
      [isDeclared && "from the configuration", !isEnabled && "disabled"].filter(Boolean).join(", "),
    ])
  );
  return alignColumns([["bucket", "target", "prefix", "deletions", "bandwidth", ""], ...rows]);
}

function statusLines(targets: readonly TargetReport[]): string[] {
  const rows = targets.map((target) => [
    target.bucket,
    target.url,
    target.state,
    String(target.backlog),
    formatDuration(target.lagSeconds * 1000),
    `${count(target.copiedObjects, "object")} of ${formatBytes(target.copiedBytes)}`,
    String(target.failedObjects),
    describeProof(target),
  ]);
  const problems = targets.flatMap(({ bucket, problems, failures }) => [
    ...problems.map((problem) => `! ${problem}`),
    ...failures.map(({ key, reason }) => `  ${bucket}/${key}: ${reason}`),
  ]);
  const notes = new Set(targets.flatMap(({ drillNote }) => drillNote ?? []));
  return [
    ...alignColumns([[
      "bucket",
      "target",
      "state",
      "waiting",
      "lag",
      "copied",
      "failed",
      "proved restorable",
    ], ...rows]),
    ...Array.from(notes, (note) => `last restore drill: ${note}`),
    ...(problems.length === 0 ? ["nothing needs attention"] : problems),
  ];
}

async function listTargets(config: Config): Promise<readonly TargetReport[]> {
  return (await call<{ targets: TargetReport[] }>(config, "GET", "", {})).targets;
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
  const timeoutMs = path === "/verify" ? VERIFY_TIMEOUT_MS : undefined;
  return await callAdminEndpoint(config, method, target, body, timeoutMs) as Response;
}
