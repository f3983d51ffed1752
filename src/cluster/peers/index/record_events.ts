/**
 * Undelivered events are stored in their key's record, and every later change carries them forward.
 * An event therefore commits atomically with its change, whichever node fails.
 */

import { LIMITS } from "../../../base/limits.ts";
import type { NewEvent, QueuedEvent } from "../../../store/model.ts";
import { COUNTED_TARGET } from "../../../store/rules/replication_queue.ts";
import type { ClusterRecord, Timestamp } from "../records/record.ts";
import type { Json } from "../../../base/json.ts";

type RecordEvent = NewEvent & Pick<QueuedEvent, "sequencer">;

/**
 * The length of the ballot prefix used as a sequencer: the time, the counter and part of the node
 * id. The ballots of a record always increase.
 */
const SEQUENCER_LENGTH = 26;

export function hasEvents(record: Pick<ClusterRecord, "data"> | undefined): boolean {
  return record?.data["events"] !== undefined;
}

/** Returns a record's undelivered events, oldest first. */
export function eventsOf(record: Pick<ClusterRecord, "data"> | undefined): readonly RecordEvent[] {
  const events = record?.data["events"];
  if (!Array.isArray(events)) return [];
  return events.map((event: readonly Json[]) => {
    const [sequencer = "", target = "", text = ""] = event.map(String);
    return { sequencer, target, text };
  });
}

export function newEvents(events: readonly NewEvent[], ballot: Timestamp): RecordEvent[] {
  const sequencer = ballot.slice(0, SEQUENCER_LENGTH).toUpperCase();
  return events.map((event) => ({ ...event, sequencer }));
}

/**
 * Replaces a record's events. The oldest are dropped if there are more than LIMITS.eventsOfKeyMax.
 */
export function withEvents(record: ClusterRecord, events: readonly RecordEvent[]): ClusterRecord {
  if (events.length === 0 && !hasEvents(record)) return record;
  const { events: _, ...data } = record.data;
  // A key counts once toward a mass change, so further entries would only displace other events.
  const counted = events.find(({ target }) => target === COUNTED_TARGET);
  const kept = events.filter((event) => event.target !== COUNTED_TARGET || event === counted)
    .slice(-LIMITS.eventsOfKeyMax)
    .map(({ sequencer, target, text }) => [sequencer, target, text]);
  return { ...record, data: { ...data, ...(kept.length > 0 && { events: kept }) } };
}
