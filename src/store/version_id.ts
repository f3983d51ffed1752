/**
 * Generates version ids, which consist of a timestamp and a random suffix. The ids of one key sort
 * as strings in the order of its versions. The id of a version that was imported from MinIO also
 * ends with MinIO's UUID, and clients see only that UUID.
 */

import type { Random } from "../base/async/clock.ts";
import type { Stamp } from "./model.ts";

/** The id of a version written while versioning was not enabled. A key has at most one. */
export const NULL_VERSION = "null";

const TIME_LENGTH = "2026-12-17T110743.123Z".length;
const ID_LENGTH = TIME_LENGTH + "-0123456789ab".length;
const UUID_FORM = /^[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}$/;
const FORM = /^\d{4}-\d\d-\d\dT\d{6}\.\d{3}Z-[0-9a-f]{12}(?:-[0-9a-f]{25})?$/;
/**
 * The number of a UUID's digits that end the suffix of an imported id. The other 25 follow it, so
 * that the id fits into the 64 characters that the peer protocol allows.
 */
const SHARED_DIGITS = 7;

/** Returns the id by which requests name a version. */
export function versionIdOf(info: { readonly versionId?: string | undefined }): string {
  return info.versionId ?? NULL_VERSION;
}

/** Returns whether a string is a well-formed version id. */
export function isVersionId(text: string): boolean {
  return text === NULL_VERSION || FORM.test(text);
}

/** Returns whether a string has the form of MinIO's version ids. */
export function isUuid(text: string): boolean {
  return UUID_FORM.test(text);
}

/**
 * Returns the id for a version from MinIO. It is the same in every import, and sorts by MinIO's
 * timestamp, whose sub-millisecond part is `moreNs`.
 */
export function importedVersionId(modifiedMs: number, moreNs: number, uuid: string): string {
  const digits = uuid.replaceAll("-", "");
  const suffix = moreNs.toString(16).padStart(5, "0") + digits.slice(0, SHARED_DIGITS);
  return `${idAfter(modifiedMs, undefined, suffix)}-${digits.slice(SHARED_DIGITS)}`;
}

/** Returns an imported version's id without the rest of its UUID, as earlier releases stored it. */
export function withoutUuid(versionId: string): string {
  return versionId.slice(0, ID_LENGTH);
}

/** Returns the id that clients see: MinIO's UUID for an imported version, and otherwise the id. */
export function publicVersionId(versionId: string): string {
  if (versionId.length <= ID_LENGTH) return versionId;
  return toUuid(versionId.slice(ID_LENGTH - SHARED_DIGITS).replace("-", ""));
}

/** Formats 32 hex digits as a UUID. */
export function toUuid(hex: string): string {
  return hex.replace(/^(.{8})(.{4})(.{4})(.{4})/, "$1-$2-$3-$4-");
}

/** Returns an id that sorts after the key's newest id, `last`, even if the clock went backward. */
export function newVersionId(nowMs: number, last: string | undefined, random: Random): string {
  return idAfter(nowMs, last, random.bytes(6).toHex());
}

/**
 * Returns a stamp that makes its version id on demand. `findLast` returns the key's greatest id.
 */
export function newStamp(
  timeMs: number,
  random: Random,
  findLast: () => string | undefined,
): Stamp {
  return {
    timeMs,
    get versionId() {
      return newVersionId(timeMs, findLast(), random);
    },
  };
}

/** Returns a deterministic sort key that places the "null" version among the other versions. */
export function placeOfNull(
  { modified, etag }: { readonly modified: number; readonly etag: string | null },
  last: string | undefined,
): string {
  return idAfter(modified, last, (etag ?? "").slice(0, 12).padEnd(12, "0"));
}

/** Returns whether the version was created after `timeMs`. */
export function isMadeAfter(versionId: string, timeMs: number): boolean {
  return versionId.slice(0, TIME_LENGTH) > writeTime(timeMs);
}

/** Returns an id for the time `nowMs`, advanced if necessary so that it sorts after `last`. */
export function idAfter(nowMs: number, last: string | undefined, suffix: string): string {
  const now = writeTime(nowMs);
  const lastTime = last?.slice(0, TIME_LENGTH);
  const time = lastTime === undefined || now > lastTime ? now : writeTime(readTime(lastTime) + 1);
  return `${time}-${suffix}`;
}

/** Formats a time without colons, which Windows does not allow in file names. */
function writeTime(ms: number): string {
  return new Date(ms).toISOString().replaceAll(":", "");
}

/** Returns the time at which an id was made. */
export function readTime(text: string): number {
  return Date.parse(text.slice(0, TIME_LENGTH).replace(/T(\d\d)(\d\d)/, "T$1:$2:"));
}
