/** A bucket's logging configuration: its XML document, its stored form and its log keys. */

import { S3Error } from "../../../base/errors.ts";
import { isKey } from "../../../store/names.ts";
import { invalidArgument } from "../../protocol/invalid_argument.ts";
import { group, leaf, type Xml, xmlDocument } from "../../protocol/xml.ts";
import {
  allowChildren,
  findChild,
  findText,
  malformed,
  parseXml,
  type XmlElement,
} from "../../protocol/xml_reader.ts";

/** https://docs.aws.amazon.com/AmazonS3/latest/API/API_LoggingEnabled.html */
export interface Logging {
  readonly bucket: string;
  /** The key prefix of the log objects. */
  readonly prefix: string;
  /** The key format. "simple" and undefined behave alike, but GetBucketLogging echoes each. */
  readonly keys?: "simple" | PartitionDate;
}

/** The date by which log keys are partitioned: the day of the requests or of the delivery. */
export type PartitionDate = "EventTime" | "DeliveryTime";

/** A placeholder longer than any suffix appended to the prefix, used to validate key length. */
const KEY_REST = "x".repeat(384);

/**
 * Returns undefined for a document that disables logging. Throws MalformedXML, InvalidArgument or
 * NotImplemented.
 */
export function parseLoggingXml(bytes: Uint8Array): Logging | undefined {
  const root = parseXml(bytes, "BucketLoggingStatus");
  allowChildren(root, ["LoggingEnabled"]);
  const element = findChild(root, "LoggingEnabled");
  if (element === undefined) return undefined;
  allowChildren(element, ["TargetBucket", "TargetGrants", "TargetObjectKeyFormat", "TargetPrefix"]);
  if ((findChild(element, "TargetGrants")?.children.length ?? 0) > 0) {
    throw new S3Error("NotImplemented", {
      message: "TargetGrants are not implemented: use a policy of the target bucket.",
      details: { ArgumentName: "TargetGrants" },
    });
  }
  const bucket = findText(element, "TargetBucket") ?? "";
  const prefix = findText(element, "TargetPrefix");
  if (bucket === "" || prefix === undefined) {
    throw malformed("LoggingEnabled must hold a TargetBucket and a TargetPrefix.");
  }
  if (!isKey(prefix + KEY_REST)) {
    throw invalidArgument("The TargetPrefix is not valid.", "TargetPrefix");
  }
  const format = findChild(element, "TargetObjectKeyFormat");
  return { bucket, prefix, ...(format !== undefined && { keys: parseFormat(format) }) };
}

export function loggingDocument(logging: Logging | undefined): Xml {
  if (logging === undefined) return xmlDocument("BucketLoggingStatus", []);
  const { bucket, prefix, keys } = logging;
  return xmlDocument("BucketLoggingStatus", [
    group("LoggingEnabled", [
      leaf("TargetBucket", bucket),
      leaf("TargetPrefix", prefix),
      ...(keys === undefined ? [] : [group("TargetObjectKeyFormat", [formatElement(keys)])]),
    ]),
  ]);
}

/** Parses the output of `formatStoredLogging`. */
export function parseStoredLogging(text: string): Logging {
  return JSON.parse(text) as Logging;
}

function formatElement(keys: NonNullable<Logging["keys"]>): Xml {
  return keys === "simple"
    ? group("SimplePrefix", [])
    : group("PartitionedPrefix", [leaf("PartitionDateSource", keys)]);
}

function parseFormat(element: XmlElement): NonNullable<Logging["keys"]> {
  allowChildren(element, ["SimplePrefix", "PartitionedPrefix"]);
  const [format, ...others] = element.children;
  if (format === undefined || others.length > 0) {
    throw malformed("TargetObjectKeyFormat must hold a SimplePrefix or a PartitionedPrefix.");
  }
  if (format.name === "SimplePrefix") return "simple";
  allowChildren(format, ["PartitionDateSource"]);
  const date = findText(format, "PartitionDateSource") ?? "EventTime";
  if (date === "EventTime" || date === "DeliveryTime") return date;
  throw malformed("PartitionDateSource must be EventTime or DeliveryTime.");
}

export interface LogObject {
  /** The name of the source bucket. */
  readonly name: string;
  readonly owner: string | undefined;
  readonly region: string;
  readonly logging: Logging;
  /** A time on the day of the requests. Used only for keys partitioned by event time. */
  readonly dayMs: number;
  readonly deliveredMs: number;
  readonly id: string;
}

/** https://docs.aws.amazon.com/AmazonS3/latest/userguide/ServerLogs.html#server-log-keyname-format */
export function findLogKey(
  { name, owner, region, logging, dayMs, deliveredMs, id }: LogObject,
): string {
  const { prefix, keys = "simple" } = logging;
  if (keys === "simple") return `${prefix}${formatTime(deliveredMs)}-${id}`;
  const time = keys === "DeliveryTime"
    ? formatTime(deliveredMs)
    : `${formatTime(dayMs).slice(0, 10)}-00-00-00`;
  const day = time.slice(0, 10).replaceAll("-", "/");
  return `${prefix}${owner ?? "-"}/${region}/${name}/${day}/${time}-${id}`;
}

/** Formats a time as `2026-01-31-23-59-59`. */
function formatTime(ms: number): string {
  return new Date(ms).toISOString().slice(0, 19).replace(/[T:]/g, "-");
}
