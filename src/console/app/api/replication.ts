/** Manages replication targets and their rules. No response contains a target's credentials. */

import type { EraseReport } from "../../../copies/replication/erase/erase.ts";
import type { ReplicationOverview } from "../../../copies/replication/reports.ts";
import type { ReplicationRule } from "../../../store/rules/replication_targets.ts";
import { formatKeep } from "../parts/format.ts";
import { readSetting, writeSetting } from "./bucket_settings.ts";
import { client } from "./client.ts";
import { element, parseXml, textOf } from "./xml.ts";

export interface TargetList extends ReplicationOverview {
  /** Whether the user may add and remove targets. */
  readonly canChange: boolean;
  /** The id of a target at the URL that the request names, in any of that URL's spellings. */
  readonly namedId?: string;
}

export interface NewTarget {
  /** The key prefix. If it is undefined, an existing target keeps its prefixes. */
  readonly prefix?: string | undefined;
  readonly excluded?: readonly string[];
  readonly copiesDeletions?: boolean | undefined;
  readonly keepMs?: number | undefined;
  readonly encrypts?: boolean;
  readonly url: string;
  readonly accessKeyId: string;
  readonly secretKey: string;
  readonly region: string | undefined;
  readonly bytesPerSecond: number | undefined;
}

export function listTargets(signal?: AbortSignal): Promise<TargetList> {
  return client.readAdmin("replication", signal);
}

/** Returns a warning if a new period shortens the past of the whole server's target at a URL. */
export async function findShortened(url: string, keepMs: number | undefined): Promise<string[]> {
  if (keepMs === undefined) return [];
  const { serverTargets, namedId } = await client
    .readAdmin<TargetList>("replication", undefined, { id: url });
  return serverTargets.filter((it) => it.id === namedId && keepMs < (it.keepMs ?? 0)).map((it) =>
    `This permanently deletes the states older than ${formatKeep(keepMs)}. ` +
    `${it.url} keeps them for ${formatKeep(it.keepMs ?? 0)} now.`
  );
}

export interface AddedTarget {
  /** The things that the target cannot do. */
  readonly fallbacks: readonly string[];
  /** The id of the target, if a recovery key was generated for it. */
  readonly newKeyId: string | undefined;
}

/** Adds a rule for a bucket or the whole server, and its target. */
export async function addTarget(target: NewTarget, bucket?: string): Promise<AddedTarget> {
  const query = bucket === undefined ? { all: "true" } : { bucket };
  const response = await client.command("replication/add", target, { query });
  const { fallbacks, usesDefaultKeys, hasNewKey, target: added } = await response.json();
  const warning = "with the default credentials, anyone who reads the copy can decrypt its users";
  return {
    fallbacks: usesDefaultKeys ? [...fallbacks, warning] : fallbacks,
    newKeyId: hasNewKey ? added.id : undefined,
  };
}

/** Returns the lines with the recovery key of an encrypted copy. */
export async function readSheet(id: string): Promise<string[]> {
  const response = await client.command("replication/sheet", {}, { query: { all: "true", id } });
  return (await response.json()).sheets[0].sheet;
}

/** Erases a key or a folder from the past of all copies, or reports what that would erase. */
export async function erasePast(
  bucket: string,
  path: string,
  isDryRun: boolean,
  signal?: AbortSignal,
): Promise<EraseReport> {
  const options = { query: { bucket }, signal };
  return await (await client.command("replication/erase", { path, isDryRun }, options)).json();
}

/** Returns the rules of a bucket's target, or none if the target is gone. */
export async function readRules(bucket: string, id: string): Promise<readonly ReplicationRule[]> {
  const { targets } = await listTargets();
  return targets.find((it) => it.bucket === bucket && it.id === id)?.rules ?? [];
}

/** Removes one of several rules of a bucket, and keeps the rule's target. */
export async function removeRule(bucket: string, { id }: ReplicationRule): Promise<void> {
  const document = await readSetting(bucket, "replication");
  if (document === undefined) return;
  const kept = Array.from(parseXml(document).children)
    .filter((child) => textOf(child, "ID") !== id)
    .map((child) => new XMLSerializer().serializeToString(child));
  await writeSetting(bucket, "replication", element("ReplicationConfiguration", ...kept));
}
