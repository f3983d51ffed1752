/** Manages replication targets and their rules. No response contains a target's credentials. */

import type { ReplicationOverview } from "../../../jobs/replication/reports.ts";
import type { ServerTargetReport } from "../../../jobs/replication/server/server_report.ts";
import type { TargetReport } from "../../../jobs/replication/target_report.ts";
import type { ReplicationRule } from "../../../store/rules/replication_targets.ts";
import { readSetting, writeSetting } from "./bucket_settings.ts";
import type { Client } from "./client.ts";
import { element, parseXml, textOf } from "./xml.ts";

export interface TargetList extends ReplicationOverview {
  /** Whether the user may add and remove targets. */
  readonly canChange: boolean;
}

export interface NewRule {
  /** The key prefix. If it is undefined, an existing target keeps its prefixes. */
  readonly prefix: string | undefined;
  readonly copiesDeletions: boolean;
  readonly url: string;
  readonly accessKeyId: string;
  readonly secretKey: string;
  readonly region: string | undefined;
  readonly bytesPerSecond: number | undefined;
}

const PATH = "/_zs3/replication";

export async function listTargets(client: Client, signal: AbortSignal): Promise<TargetList> {
  return await (await client.send({ path: PATH, signal })).json();
}

/** Adds a rule, and its target if that is new. Returns what the target cannot do. */
export async function addRule(
  client: Client,
  bucket: string,
  rule: NewRule,
): Promise<string[]> {
  const response = await command(client, "add", { bucket }, JSON.stringify(rule));
  return (await response.json()).fallbacks;
}

/** Adds a target for the whole server. Returns what the target cannot do. */
export async function addServerTarget(
  client: Client,
  target: Omit<NewRule, "prefix"> & { readonly excluded: readonly string[] },
): Promise<string[]> {
  const response = await command(client, "add", { all: "true" }, JSON.stringify(target));
  const { fallbacks, usesDefaultKeys } = await response.json();
  const warning = "with the default credentials, anyone who reads the copy can decrypt its users";
  return usesDefaultKeys ? [...fallbacks, warning] : fallbacks;
}

export async function removeServerTarget(
  client: Client,
  { id }: ServerTargetReport,
): Promise<void> {
  await command(client, "remove", { all: "true", id });
}

export async function removeTarget(client: Client, { bucket, id }: TargetReport): Promise<void> {
  await command(client, "remove", { bucket, id });
}

/** Removes one of several rules of a bucket, and keeps the rule's target. */
export async function removeRule(
  client: Client,
  bucket: string,
  { id }: ReplicationRule,
): Promise<void> {
  const document = await readSetting(client, bucket, "replication");
  if (document === undefined) return;
  const kept = Array.from(parseXml(document).children)
    .filter((child) => textOf(child, "ID") !== id)
    .map((child) => new XMLSerializer().serializeToString(child));
  await writeSetting(client, bucket, "replication", element("ReplicationConfiguration", ...kept));
}

async function command(
  client: Client,
  name: string,
  query: Readonly<Record<string, string>>,
  body = "",
): Promise<Response> {
  const headers = { "x-zs3-command": "1" };
  return await client.send({ method: "POST", path: `${PATH}/${name}`, query, headers, body });
}
