/**
 * Converts between replication rules and S3's XML document. See
 * https://docs.aws.amazon.com/AmazonS3/latest/API/API_ReplicationRule.html
 */

import { invalidArgument, notImplemented } from "../../../base/errors.ts";
import { compose, markCommand } from "../../../base/marks.ts";
import { parseTargetUrl } from "../../../copies/remote/target_url.ts";
import type {
  ReplicationRule,
  ReplicationTarget,
  SentRule,
} from "../../../store/rules/replication_targets.ts";
import { type Members, type Xml, xmlDocument } from "../../protocol/xml.ts";
import { malformed, oneOf, parseXml, type XmlElement } from "../../protocol/xml_reader.ts";
import { requirePrefix } from "./add_target.ts";

/** A rule with the ARN that names its target. */
export type DocumentRule = ReplicationRule & { readonly destination: string };

const ID_CHARS_MAX = 255;
const ARN_CHARS_MAX = 2048;
/** The members of a rule that S3's first format lacks. */
const SINCE_FILTERS = ["Filter", "Priority", "DeleteMarkerReplication", "DeleteReplication"];

/** Returns a target's ARN in MinIO's format. */
export function arnOf({ id, url }: Pick<ReplicationTarget, "id" | "url">): string {
  return `arn:minio:replication::${id}:${parseTargetUrl(url).bucket}`;
}

/**
 * Returns the target that a rule names, either by its own ARN or as `arn:aws:s3:::BUCKET`. Throws
 * InvalidArgument unless exactly one target matches.
 */
export function resolveDestination(
  targets: readonly ReplicationTarget[],
  arn: string,
): ReplicationTarget {
  const [target, other] = targets.filter((each) =>
    arn === arnOf(each) || arn === `arn:aws:s3:::${parseTargetUrl(each.url).bucket}`
  );
  if (target !== undefined && other === undefined) return target;
  const message = target === undefined
    ? compose(
      `The destination ${arn} is not a target of this bucket. An administrator must first add ` +
        "its address and credentials with `",
      markCommand("zs3 replication add"),
      "` or `mc replicate add`.",
    )
    : `The destination ${arn} matches several targets. Use an ARN such as ${arnOf(target)}.`;
  throw invalidArgument(message);
}

/** Formats the rules. `isAsSent` keeps the order and the form that PutBucketReplication had. */
export function replicationDocument(targets: readonly ReplicationTarget[], isAsSent: boolean): Xml {
  const rules = targets
    .flatMap((target) => target.rules.map((rule) => ({ destination: arnOf(target), ...rule })))
    .map(({ sent, ...rule }) => ({ ...rule, sent: isAsSent ? sent : undefined }));
  const hasOrder = rules.every(({ sent }) => sent !== undefined);
  const rankOf = ({ sent, priority }: DocumentRule) => hasOrder && sent ? sent.position : priority;
  rules.sort((a, b) => rankOf(a) - rankOf(b));
  const role = rules.find((rule) => rule.role !== undefined)?.role ?? "";
  return xmlDocument("ReplicationConfiguration", { Role: role, Rule: rules.map(ruleMembers) });
}

/** Throws MalformedXML, InvalidArgument, or NotImplemented for an option that zs3 lacks. */
export function parseReplicationXml(bytes: Uint8Array): DocumentRule[] {
  const root = parseXml(bytes, "ReplicationConfiguration").allow("Role", "Rule");
  const role = root.findText("Role")?.trim() || undefined;
  if (role !== undefined && role.length > ARN_CHARS_MAX) throw malformed("Role is too long.");
  const rules = root.all("Rule")
    .map((element, index) => ({ ...parseRule(element, index), ...(role && { role }) }));
  if (rules.length === 0) throw malformed("The configuration must have at least one Rule.");
  if (new Set(rules.map(({ id }) => id)).size < rules.length) {
    throw invalidArgument("Each rule must have a different ID.");
  }
  return rules;
}

function ruleMembers(rule: DocumentRule): Members {
  const { id: ID, prefix: Prefix, sent } = rule;
  const Status = rule.isEnabled ? "Enabled" : "Disabled";
  const switchOf = (Status: string | undefined) => Status === undefined ? undefined : { Status };
  const ReplicaModifications = switchOf(sent?.replicaModifications);
  const SseKmsEncryptedObjects = switchOf(sent?.kmsObjects);
  const selection = sent?.isLegacy ? { Status, Prefix } : {
    Priority: rule.priority,
    Status,
    Filter: { Prefix },
    DeleteMarkerReplication: switchOf(rule.copiesDeletions ? "Enabled" : "Disabled"),
  };
  return {
    ID,
    ...selection,
    SourceSelectionCriteria: (ReplicaModifications ?? SseKmsEncryptedObjects) &&
      { ReplicaModifications, SseKmsEncryptedObjects },
    ExistingObjectReplication: switchOf(sent?.existingObjects),
    Destination: { Bucket: rule.destination, StorageClass: sent?.storageClass },
  };
}

function parseRule(rule: XmlElement, index: number): DocumentRule {
  rule.allow(
    ...["ID", "Priority", "Status", "Prefix", "Filter", "Destination", "SourceSelectionCriteria"],
    ...["DeleteMarkerReplication", "DeleteReplication", "ExistingObjectReplication"],
  );
  const id = rule.findText("ID") || `rule-${index + 1}`;
  if (id.length > ID_CHARS_MAX) throw malformed(`ID must have at most ${ID_CHARS_MAX} characters.`);
  const priority = rule.findText("Priority")?.trim() ?? "0";
  if (!/^\d{1,10}$/.test(priority)) throw malformed("Priority must be a whole number.");
  const isEnabled = findStatus(rule);
  if (isEnabled === undefined) throw malformed("A Rule must have a Status.");
  if (findSwitch(rule, "ExistingObjectReplication") === false) {
    throw notImplemented("zs3 always copies existing objects. Enable ExistingObjectReplication.");
  }
  requireAllSources(rule.find("SourceSelectionCriteria"));
  const sent = readSent(rule, index);
  return {
    id,
    priority: Number(priority),
    prefix: requirePrefix(parsePrefix(rule)),
    // S3's first format has no switch, and S3 copies the delete markers of users for it. zs3 copies
    // none, because its deletions are permanent on a target without versioning.
    copiesDeletions: parseDeletions(rule),
    isEnabled,
    destination: parseDestination(rule.find("Destination")),
    sent,
  };
}

function readSent(rule: XmlElement, position: number): SentRule {
  const statusOf = (parent: XmlElement | undefined, name: string) => {
    const status = parent?.all(name)[0]?.all("Status")[0]?.text.trim();
    return status === "Enabled" || status === "Disabled" ? status : undefined;
  };
  const criteria = rule.find("SourceSelectionCriteria");
  return {
    position,
    isLegacy: !rule.children.some(({ name }) => SINCE_FILTERS.includes(name)),
    storageClass: rule.find("Destination")?.all("StorageClass")[0]?.text,
    existingObjects: statusOf(rule, "ExistingObjectReplication"),
    replicaModifications: statusOf(criteria, "ReplicaModifications"),
    kmsObjects: statusOf(criteria, "SseKmsEncryptedObjects"),
  };
}

/**
 * Returns whether the rule copies deletions. MinIO's DeleteReplication is a separate switch for
 * permanent deletions. zs3 copies only current versions and cannot honor one switch alone.
 */
function parseDeletions(rule: XmlElement): boolean {
  const copiesMarkers = findSwitch(rule, "DeleteMarkerReplication") ?? false;
  const copiesPermanent = findSwitch(rule, "DeleteReplication") ?? copiesMarkers;
  if (copiesPermanent === copiesMarkers) return copiesMarkers;
  throw notImplemented(
    "zs3 copies either all deletions or none. Give DeleteMarkerReplication and DeleteReplication " +
      "the same status. With mc, name both delete-marker and delete, or neither.",
  );
}

/** Reads the prefix from any of its three places. minio-go sends the unused elements empty. */
function parsePrefix(rule: XmlElement): string {
  const filter = rule.find("Filter");
  const and = filter?.find("And");
  filter?.allow("Prefix", "And", "Tag");
  and?.allow("Prefix", "Tag");
  const conditions = [...filter?.children ?? [], ...and?.children ?? []];
  if (conditions.some(({ name, children }) => name === "Tag" && children.length > 0)) {
    throw notImplemented("Replication rules can filter by prefix, but not by tag.");
  }
  const [prefix = "", other] = [rule, filter, and].flatMap((it) => it?.findText("Prefix") || []);
  if (other !== undefined) throw malformed("A Rule must have at most one Prefix.");
  return prefix;
}

function parseDestination(destination: XmlElement | undefined): string {
  const arn = destination?.findText("Bucket")?.trim();
  if (!destination || !arn || arn.length > ARN_CHARS_MAX) {
    throw malformed("A Rule must have a Destination with the ARN of a Bucket.");
  }
  const option = destination.children.find(({ name, text }) =>
    name !== "Bucket" && !(name === "StorageClass" && text === "STANDARD")
  );
  if (option === undefined) return arn;
  throw notImplemented(`A replication Destination does not support ${option.name}.`);
}

function requireAllSources(criteria: XmlElement | undefined): void {
  if (criteria === undefined) return;
  criteria.allow("ReplicaModifications", "SseKmsEncryptedObjects");
  if (findSwitch(criteria, "SseKmsEncryptedObjects") !== false) return;
  throw notImplemented("zs3 always copies SSE-KMS objects. Enable SseKmsEncryptedObjects.");
}

/** Returns the status of the child `name`, or undefined if it is absent or empty. */
function findSwitch(parent: XmlElement, name: string): boolean | undefined {
  const element = parent.find(name)?.allow("Status");
  return element && findStatus(element);
}

function findStatus(element: XmlElement): boolean | undefined {
  const status = element.findText("Status")?.trim() ?? "";
  if (status === "") return undefined;
  return oneOf(`The Status of ${element.name}`, status, ["Enabled", "Disabled"]) === "Enabled";
}
