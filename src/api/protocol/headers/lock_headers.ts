/** Parses and formats the Object Lock headers. */

import { invalidArgument } from "../../../base/errors.ts";
import type { ObjectLock, ObjectMeta, Retention } from "../../../store/object_store.ts";
import type { ReplyHeaders } from "../reply.ts";
import type { HeaderMap } from "../../../base/http/incoming_request.ts";
import { ISO_TIME } from "../http_date.ts";

const MODE = "x-amz-object-lock-mode";
const UNTIL = "x-amz-object-lock-retain-until-date";
const HOLD = "x-amz-object-lock-legal-hold";

/** Returns the lock that the headers request for a new object, if any. Throws InvalidArgument. */
export function readLock(headers: HeaderMap): ObjectLock | undefined {
  // An empty header is treated as absent.
  const [mode, until, hold] = [MODE, UNTIL, HOLD].map((name) => headers.get(name) || undefined);
  const hasRetention = mode !== undefined || until !== undefined;
  const retention = hasRetention ? parseRetention(mode, until) : undefined;
  if (hasRetention && retention === undefined) {
    throw invalidArgument(`${UNTIL} and ${MODE} must both be supplied`);
  }
  const isHeld = hold === undefined ? false : parseHold(hold);
  if (isHeld === undefined) throw invalidArgument(`${HOLD} must be ON or OFF`);
  if (retention === undefined && !isHeld) return undefined;
  return { ...(retention && { retention }), ...(isHeld && { isHeld }) };
}

/** Returns whether the headers say that a new object has no legal hold. */
export function isHoldOff(headers: HeaderMap): boolean {
  return parseHold(headers.get(HOLD)) === false;
}

/** Returns the lock that responses show, if any. */
export function reportedLock({ lock, isHoldOff }: ObjectMeta): ObjectLock | undefined {
  return isHoldOff ? { isHeld: false, ...lock } : lock;
}

export function lockHeaders(meta: ObjectMeta): ReplyHeaders {
  const { retention, isHeld } = reportedLock(meta) ?? {};
  return {
    ...(retention && {
      [MODE]: retention.mode,
      [UNTIL]: new Date(retention.untilMs).toISOString(),
    }),
    ...(isHeld !== undefined && { [HOLD]: isHeld ? "ON" : "OFF" }),
  };
}

/** Parses a retention. Returns undefined if the mode or date is missing. Throws InvalidArgument. */
export function parseRetention(mode = "", until = ""): Retention | undefined {
  const untilMs = ISO_TIME.test(until) ? Date.parse(until) : NaN;
  if (mode === "" || until === "") return undefined;
  if (mode !== "GOVERNANCE" && mode !== "COMPLIANCE") {
    throw invalidArgument("Unknown wormMode directive.");
  }
  if (Number.isNaN(untilMs)) {
    throw invalidArgument("The retain until date must be provided in ISO 8601 format");
  }
  return { mode, untilMs };
}

/** Parses a legal hold status. Returns undefined unless it is ON or OFF. */
export function parseHold(text: string | undefined): boolean | undefined {
  return text === "ON" ? true : text === "OFF" ? false : undefined;
}
