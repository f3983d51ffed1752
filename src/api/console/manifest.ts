/** Parses the list of objects for a ZIP download. */

import { TimeSlice } from "../../base/async/concurrency.ts";
import { invalidRequest, S3Error } from "../../base/errors.ts";
import { hasMoreJsonValues } from "../../base/json.ts";
import { LIMITS } from "../../base/limits.ts";
import { checkKey, isOperatorBucketName } from "../../store/names.ts";

export interface Manifest {
  /** The file name of the download. */
  readonly name: string;
  readonly bucket: string;
  /** The prefix of all keys, which the entry names omit. */
  readonly prefix: string;
  /** The query parameters that the presigned URLs of all objects share. */
  readonly query: string;
  /** Each object's key, and the remaining query parameters of its presigned URL. */
  readonly objects: readonly (readonly [key: string, query: string])[];
  /** The time zone in which the entries are dated. */
  readonly timeZone: string;
}

/** Parses a `text/plain` form with the single field `manifest`. Throws InvalidRequest. */
export async function parseManifest(form: string): Promise<Manifest> {
  const turn = new TimeSlice();
  const { name, bucket, prefix, query, objects, timeZone } = parseField(form);
  if (
    typeof name !== "string" || typeof bucket !== "string" || typeof prefix !== "string" ||
    typeof query !== "string" || !Array.isArray(objects) || !objects.every(isPair)
  ) throw invalid("must have the fields name, bucket, prefix, query and objects");
  if (!isOperatorBucketName(bucket)) throw invalid("must name a valid bucket");
  if (objects.length === 0 || objects.length > LIMITS.zipEntriesMax) {
    throw wrongCount();
  }
  checkKey(name);
  for (const [key] of objects) {
    if (turn.isOver) await turn.rest();
    checkKey(key);
    if (!key.startsWith(prefix) || key === prefix) throw invalid("has a key outside its prefix");
  }
  return { name, bucket, prefix, query, objects, timeZone: chooseTimeZone(timeZone) };
}

/** Returns the browser's time zone, or the server's own if the server does not know that name. */
function chooseTimeZone(name: unknown): string {
  try {
    return Temporal.Now.zonedDateTimeISO(String(name)).timeZoneId;
  } catch {
    return Temporal.Now.timeZoneId();
  }
}

function parseField(form: string): Readonly<Record<string, unknown>> {
  if (hasMoreJsonValues(form, LIMITS.jsonValuesMax)) throw wrongCount();
  try {
    return { ...JSON.parse(form.replace(/^manifest=/, "")) };
  } catch {
    throw invalid("is not valid JSON");
  }
}

function isPair(value: unknown): value is readonly [string, string] {
  return Array.isArray(value) && typeof value[0] === "string" && typeof value[1] === "string";
}

function wrongCount(): S3Error {
  return invalid(`must list 1 to ${LIMITS.zipEntriesMax} objects`);
}

function invalid(fault: string): S3Error {
  return invalidRequest(`The manifest of the ZIP file ${fault}.`);
}
