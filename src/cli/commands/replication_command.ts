/**
 * `zs3 replication`: manages the replication targets of a running server, and restores from one.
 */

import { parseAnswer } from "../../base/answer.ts";
import { reportProblems } from "../../base/problem.ts";
import { oneLine } from "../../base/one_line.ts";
import { shell } from "../../base/shell.ts";
import type { Config } from "../../server/config/config.ts";
import type { RemoteConfig } from "../../server/config/remote.ts";
import { UsageError } from "../../server/config/usage_error.ts";
import { StartError } from "../../base/start_error.ts";
import {
  describeUnprotected,
  findUnprotected,
} from "../../copies/replication/targets/rule_changes.ts";
import type { ReplicationRule } from "../../store/rules/replication_targets.ts";
import { idOfName } from "../../copies/replication/targets/target_store.ts";
import {
  type Capabilities,
  describeFallbacks,
  PROVIDER_CAN_READ,
} from "../../copies/remote/capabilities.ts";
import type { ServerTargetReport } from "../../copies/replication/server/server_report.ts";
import type { TargetReport } from "../../copies/replication/sync/target_report.ts";
import type { KeptPast } from "../../copies/replication/setup/removed_past.ts";
import { sumPasts } from "../../copies/replication/sync/past_report.ts";
import { diskFiles } from "../../base/disk/files.ts";
import { type Omission, UNSEEN_ATTRIBUTES } from "../../store/folder_tree.ts";
import { findLocalPath } from "../../store/rules/replication_targets.ts";
import type { Print, Transfer } from "../print.ts";
import { problemLines } from "../problem_lines.ts";
import { runEraseCommand } from "./erase_command.ts";
import { openMirrorRequest } from "./mirror_command.ts";
import {
  describeKeep,
  describeRemoval,
  describeSharedDisk,
  describeShortening,
  listLines,
  omissionLines,
  statusLines,
} from "./replication_lines.ts";
import { checkKey, confirmSheet, printSheets } from "./recovery_sheet.ts";
import { call, type Overview, readOverview, SLOW_TIMEOUT_MS } from "./replication_client.ts";
import { isPending, readSettledStatus } from "./status_command.ts";
import { runVerifyCommand } from "./verify_command.ts";
import { runWaitCommand } from "./wait_command.ts";

const TEMPORARY =
  "the credentials are temporary: run this command with new ones before they expire";
const OVERRIDES = "this rule overrides narrower ones:";
const OVERRIDDEN = "this rule has no effect, because a wider one has a higher priority: " +
  "zs3 replication list shows the rules";
const ENCRYPTED = "the copy is encrypted: zs3 replication sheet prints its recovery key";
const KEEP_ELSEWHERE = [
  "a restore needs the following, so keep it somewhere other than this server:",
  "  1. the target's URL, access key and secret key",
  "  2. the administrator's access key and secret key, which encrypt the users and settings",
  "  3. if any object is encrypted, the master key: ZS3_ENCRYPTION_KEYS, or else the file " +
  ".encryption-keys in the data directory",
];
const DEFAULT_KEYS = "this server has the default credentials, so anyone who can read the target " +
  "can decrypt its users and settings: set ZS3_ACCESS_KEY and ZS3_SECRET_KEY";

/** The problems that `accept` answers, which the operator should know before shortening a past. */
const AWAITS_ACCEPTANCE = [
  "mass-change",
  "unexplained-removal",
  "holds-lost",
  "clock-behind",
  "catalog-lost",
];

/** The field of each action's response, and the line for each of its items. */
const CHANGES = {
  remove: ["removed", (url: string) => `removed ${url}; the objects there were not deleted`],
  accept: ["accepted", (problem: string) => `accepted: ${problem}`],
  expire: ["expiring", (url: string) => `removed objects and buckets now expire from ${url}`],
} as const;

/** The response to an addition. Only a target of the whole server has the last fields. */
interface AddedTarget {
  readonly target: TargetReport | ServerTargetReport;
  readonly capabilities: Capabilities;
  readonly omissions?: readonly Omission[];
  readonly fallbacks?: readonly string[];
  /** The buckets that are on the mirror's own file system. */
  readonly sharing?: readonly string[];
  /** The buckets whose objects this target does not receive. */
  readonly skipped?: readonly string[];
  readonly usesDefaultKeys?: boolean;
  /** The lines with the recovery key, if the copy is encrypted. */
  readonly sheet?: readonly string[];
  readonly hasNewKey?: boolean;
  /** The URLs of the other encrypted copies, if none of them has the supplied key. */
  readonly keyDiffersFrom?: readonly string[];
}

/** Runs the action that `config.operands` names, and returns the exit code. */
export async function runReplicationCommand(transfer: Transfer): Promise<number> {
  const { config, style } = transfer;
  const { operands: [action, bucket], remote } = config;
  const print: Print = (line) => transfer.print(config.check.isJson ? line : oneLine(line));
  if (remote !== undefined && action === "restore") {
    return await (await import("../import/restore_into.ts")).restoreInto(transfer, bucket);
  }
  if (remote !== undefined) return await addOrReplace({ ...transfer, print }, remote);
  if (action === "erase") return await runEraseCommand(transfer);
  if (action === "sheet") return await printSheets(config, print);
  if (action === "check-key") return await checkKey(config, print);
  if (action === "wait") return await runWaitCommand(config, print);
  if (action === "verify") return await runVerifyCommand(config, print, transfer.style);
  if (action === "remove" || action === "accept" || action === "expire") {
    return await change(config, action, print);
  }
  let overview = await readOverview(config);
  if (action === "status" && isPending(overview)) {
    // Only the whole status shows whether waiting helps, because a missing disk stays unexamined.
    await readSettledStatus(config).catch(() => {});
    overview = await readOverview(config);
  }
  const { targets, serverTargets, problems } = overview;
  if (config.check.isJson) print(JSON.stringify(targets));
  else if (targets.length + serverTargets.length === 0) print("there is no replication target");
  else if (action === "list") listLines(overview).forEach((line) => print(line));
  else statusLines(overview, style).forEach((line) => print(line));
  return action === "status" && problems.length > 0 ? 1 : 0;
}

async function addOrReplace(transfer: Transfer, remote: RemoteConfig): Promise<number> {
  const { config, print, style } = transfer;
  const { target, ...rule } = remote;
  const { excluded, included, takesOver, encrypts } = config.wholeServer ?? {};
  const shortening = await confirmShortening(transfer, remote);
  const oldRules = await readRulesAtRisk(config, remote);
  const path = findLocalPath(target);
  using _request = path === undefined ? undefined : openMirrorRequest(path);
  const access = path === undefined ? { ...target, takesOver } : { url: path };
  const fields = { ...access, ...rule, excluded, included, encrypts };
  // This server does not know the past of a copy that it has not been writing to.
  const unknownPast = remote.keepMs === undefined || shortening
    ? []
    : [describeShortening({}, remote.keepMs)];
  const takeOver = takesOver || rule.takesOver
    ? await confirmTakeOver(config, { ...access, takesOver: true }, print, unknownPast)
    : undefined;
  // Taking a mirror over may compare and move all of its files.
  const timeoutMs = takeOver?.length ? SLOW_TIMEOUT_MS : undefined;
  const added = await call<AddedTarget>(config, "POST", "/add", {}, fields, timeoutMs);
  const isDown = !path && config.wholeServer !== undefined && added.target.state === "down";
  const lines = path === undefined ? remoteLines(added, remote) : mirrorLines(added, path, config);
  if (isDown) lines.push(...problemLines(added.target, style));
  const rules = "rules" in added.target ? added.target.rules : [];
  const unprotected = findUnprotected(oldRules, rules).filter((it) => it !== remote.prefix);
  const overridden = unprotected.length > 0 ? unprotected : undefined;
  if (overridden) {
    lines.unshift(
      OVERRIDES,
      ...overridden.map((it) => `  ${oneLine(describeUnprotected(it))}`),
    );
  }
  if (config.check.isJson) print(JSON.stringify({ ...added, takeOver, shortening, overridden }));
  else for (const line of lines) if (line) print(line);
  const { sheet = [], hasNewKey } = added;
  if (config.check.isJson) return isDown ? 1 : 0;
  // A repeated command leaves the key off the screen, and out of the logs of scripts.
  for (const line of hasNewKey ? ["", ...sheet, ""] : []) print(line);
  const asks = hasNewKey && !config.isConfirmed && Deno.stdin.isTerminal();
  return (asks && !confirmSheet(sheet, print)) || isDown ? 1 : 0;
}

/** Shows what taking a copy over replaces or drops, asks on a terminal, and returns the list. */
async function confirmTakeOver(
  config: Config,
  fields: object,
  print: Print,
  further: readonly string[],
): Promise<string[]> {
  const query = { bucket: undefined, all: "true" };
  const body = { ...fields, isPreview: true };
  type Preview = { takeOver: string[] };
  const { takeOver } = await call<Preview>(config, "POST", "/add", query, body, SLOW_TIMEOUT_MS);
  const asks = mayAsk(config);
  if (takeOver.length > 0) takeOver.push(...further);
  if (takeOver.length === 0 || (config.check.isJson && !asks)) return takeOver;
  print(
    "taking over changes the copy as follows, and zs3 restore --all would get that back instead:",
  );
  for (const line of takeOver) print(`  ${oneLine(line)}`);
  if (!asks || confirm("Take over?")) return takeOver;
  throw new StartError("nothing was changed");
}

/** Shows what a shorter --keep deletes, asks on a terminal, and returns that preview. */
async function confirmShortening(
  { config, print, style }: Transfer,
  { target, keepMs }: RemoteConfig,
): Promise<string | undefined> {
  if (keepMs === undefined) return undefined;
  const overview = await readOverview(config, target.url);
  const old = findKeptPast(overview, idOfName(target.url));
  if (old === undefined || keepMs >= old.keepMs) return undefined;
  const isYounger = Date.parse(old.reachesBackTo ?? "") > Date.now() - keepMs;
  if (isYounger && !old.deletedBuckets?.length) return undefined;
  const preview = describeShortening(old, keepMs);
  const asks = mayAsk(config);
  if (config.check.isJson && !asks) return preview;
  print(preview);
  const holds = overview.problemDetails.filter(({ kind }) => AWAITS_ACCEPTANCE.includes(kind));
  for (const line of problemLines(reportProblems(holds), style)) print(line);
  if (!asks || confirm("Delete that?")) return preview;
  throw new StartError("nothing was changed");
}

/**
 * Returns the target's rules if the new one copies deletions. It then also deletes the copies that
 * a narrower, disabled rule has left.
 */
async function readRulesAtRisk(
  config: Config,
  { target, prefix, copiesDeletions }: RemoteConfig,
): Promise<readonly ReplicationRule[]> {
  if (prefix === undefined || !copiesDeletions || config.wholeServer) return [];
  const { targets } = await readOverview(config);
  return targets.find(({ id }) => id === idOfName(target.url))?.rules ?? [];
}

/** Returns the past at a URL, which several buckets or a removed target may have left there. */
function findKeptPast(overview: Overview, id: string): KeptPast | undefined {
  const { targets, serverTargets, removedPast } = overview;
  const server = serverTargets.find((it) => it.id === id);
  if (server !== undefined) return server.past && { ...server.past, keepMs: server.keepMs ?? 0 };
  const own = targets.filter((it) => it.id === id && it.past !== undefined);
  if (own.length === 0) return removedPast;
  const sum = sumPasts(own.flatMap(({ past }) => past ?? []), []);
  const keepMs = Math.max(...[...own, removedPast].map((it) => it?.keepMs ?? 0));
  return removedPast
    ? { keepMs, deletedBuckets: removedPast.deletedBuckets ?? [] }
    : { ...sum, keepMs };
}

/** A script that reads the JSON may have inherited a terminal as its input. */
function mayAsk({ isConfirmed, check: { isJson } }: Config): boolean {
  return !isConfirmed && Deno.stdin.isTerminal() && (!isJson || Deno.stdout.isTerminal());
}

function mirrorLines(added: AddedTarget, url: string, config: Config): (string | false)[] {
  const { operands: [, bucket = "the server"], dataDir } = config;
  const { skipped = [], sharing = [] } = added;
  return [
    `${bucket} is being mirrored to ${url}: zs3 replication status shows the progress`,
    skipped.length > 0 &&
    `these buckets are not mirrored: ${skipped.join(", ")}. --include adds one`,
    describeKeep(added.target?.keepMs),
    ...omissionLines(added.omissions),
    UNSEEN_ATTRIBUTES,
    describeSharedDisk(url, sharing) ??
      (diskFiles.stat(url)?.dev === diskFiles.stat(`${dataDir}/.index`)?.dev &&
        `${url} is on the same file system as ${dataDir}: check that its disk is mounted`),
    shell`if the data directory is lost, run zs3 restore --all --from=${url} with the same ` +
    "credentials, and with ZS3_ENCRYPTION_KEYS if you have set it",
  ];
}

function remoteLines(added: AddedTarget, remote: RemoteConfig): (string | false)[] {
  const { target, capabilities, skipped = [], fallbacks = describeFallbacks(capabilities) } = added;
  const started = `is being copied to ${target.url}: zs3 replication status shows the progress`;
  const isEncrypted = added.sheet !== undefined;
  const notes = [
    isEncrypted ? ENCRYPTED : PROVIDER_CAN_READ,
    ...fallbacks,
    ...omissionLines(added.omissions),
  ];
  if (remote.target.sessionToken !== undefined) notes.push(TEMPORARY);
  if ("rules" in target) {
    const deletions = target.rules.some(({ copiesDeletions }) => copiesDeletions)
      ? "deletions are copied, but expired and evicted objects stay on the target"
      : "deletions are not copied: add --deletions to copy them";
    const isOverridden = target.rules.some(({ id, prefix }) =>
      prefix === remote.prefix && target.overriddenRules?.includes(id)
    );
    return [`${target.bucket} ${started}`, isOverridden ? OVERRIDDEN : deletions, ...notes];
  }
  return [
    `the server ${started}`,
    skipped.length > 0 &&
    `the objects of these buckets are not copied: ${skipped.join(", ")}. --include adds one`,
    !target.keepMs &&
    (target.copiesDeletions
      ? "deletions are copied, so an object that is deleted here cannot be restored"
      : "deleted objects stay on the target, and a restore with --at brings them back"),
    describeKeep(target.keepMs),
    !isEncrypted && capabilities.hasEncryption === false &&
    "the target does not support SSE-S3, so only zs3 can read the copies of encrypted objects",
    ...notes,
    UNSEEN_ATTRIBUTES,
    ...(isEncrypted ? [] : KEEP_ELSEWHERE),
    added.usesDefaultKeys === true && DEFAULT_KEYS,
    ...(added.keyDiffersFrom ?? []).map((url) =>
      `! this recovery key differs from that of ${url}, whose sheet does not open the new copy: ` +
      shell`print its own with zs3 replication sheet --to=${target.url}`
    ),
  ];
}

async function change(config: Config, action: keyof typeof CHANGES, print: Print): Promise<number> {
  const [field, lineOf] = CHANGES[action];
  const refuse = (reason: string) => new UsageError(`--only ${reason}`);
  const { only } = parseAnswer(config.operands[1], config.acceptedKind, refuse);
  const query = { id: config.replicationTarget, only };
  // A damaged record must not keep the operator from removing a target.
  const before = action === "remove" ? await readOverview(config).catch(() => {}) : undefined;
  const response = await call<Record<typeof field, string[]>>(config, "POST", `/${action}`, query);
  if (config.check.isJson) print(JSON.stringify(response));
  else if (response[field].length === 0) print(`there is nothing to ${action}`);
  else {
    for (const item of response[field]) {
      for (const line of [lineOf(item), ...before ? describeRemoval(before, item) : []]) {
        print(line);
      }
    }
  }
  return 0;
}
