/** Manages replication targets and their rules. No response contains a target's credentials. */

import { readSetting, writeSetting } from "./bucket_settings.ts";
import type { Client } from "./client.ts";
import { element, parseXml, textOf } from "./xml.ts";

export interface Rule {
  readonly id: string;
  readonly prefix: string;
  readonly copiesDeletions: boolean;
  readonly isEnabled: boolean;
}

/** The part of the server's report on a target that the console shows. */
export interface Target {
  readonly bucket: string;
  readonly id: string;
  readonly url: string;
  readonly bytesPerSecond?: number;
  /** Whether the target comes from the server's configuration. */
  readonly isDeclared: boolean;
  readonly rules: readonly Rule[];
  readonly state: "current" | "copying" | "behind" | "down" | "off";
  readonly backlog: number;
  readonly lagSeconds: number;
  readonly copiedObjects: number;
  readonly copiedBytes: number;
  readonly failedObjects: number;
  readonly failures: readonly { readonly key: string; readonly reason: string }[];
  readonly problems: readonly string[];
}

export interface TargetList {
  readonly targets: readonly Target[];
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

export type Capabilities = Readonly<
  Record<"hasTags" | "hasLock" | "isLockDenied" | "hasEncryption", boolean>
>;

const PATH = "/_zs3/replication";

export async function listTargets(client: Client, signal: AbortSignal): Promise<TargetList> {
  return await (await client.send({ path: PATH, signal })).json();
}

/** Adds a rule, and its target if that is new. The server tests the target first. */
export async function addRule(
  client: Client,
  bucket: string,
  rule: NewRule,
): Promise<Capabilities> {
  const response = await command(client, "add", { bucket }, JSON.stringify(rule));
  return (await response.json()).capabilities;
}

export async function removeTarget(client: Client, { bucket, id }: Target): Promise<void> {
  await command(client, "remove", { bucket, id });
}

/** Removes one of several rules of a bucket, and keeps the rule's target. */
export async function removeRule(client: Client, bucket: string, { id }: Rule): Promise<void> {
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
