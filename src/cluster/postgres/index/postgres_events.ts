/**
 * The outbox of pending event notifications. An event is inserted in the transaction of the change
 * that it describes.
 */

import type { EventQueue, QueuedEvent } from "../../../store/model.ts";
import type { Database } from "./database.ts";
import { bindQuery, type Query, type Row, statement } from "./statement.ts";
import { decodeKey, encodeKey } from "./rows.ts";

/** Changes to one key are serialized, so their events have increasing sequence numbers. */
const ADD = statement("INSERT INTO events(bucket, key, target, text) VALUES ($1, $2, $3, $4)");
const LIST_QUEUES = statement(
  "SELECT bucket, target, count(*) AS waiting FROM events GROUP BY bucket, target ORDER BY min(seq)",
);
const LIST = statement(
  "SELECT bucket, key, target, text, seq::text AS place FROM events WHERE bucket = $1 AND target = $2 AND seq > $4 ORDER BY seq LIMIT $3",
);
/** A database that was rolled back gives the same numbers to other events. */
const REMOVE = statement(
  `DELETE FROM events WHERE seq = ANY($1::bigint[])
    AND (seq, key, text) IN (SELECT * FROM unnest($1::bigint[], $2::bytea[], $3::text[]))`,
);

export function addEvent({ bucket, key, target, text }: Omit<QueuedEvent, "sequencer">): Query {
  return bindQuery(ADD, bucket, encodeKey(key), target, text);
}

export async function listEventQueues(database: Database): Promise<EventQueue[]> {
  return await database.read(bindQuery(LIST_QUEUES)) as unknown as EventQueue[];
}

export async function listEvents(
  database: Database,
  { bucket, target }: EventQueue,
  limit: number,
  after?: QueuedEvent,
): Promise<QueuedEvent[]> {
  const place = after === undefined ? "-1" : placeOf(after);
  return (await database.read(bindQuery(LIST, bucket, target, limit, place))).map(waitingEvent);
}

export async function removeEvents(
  database: Database,
  events: readonly QueuedEvent[],
): Promise<void> {
  const keys = events.map(({ key }) => encodeKey(key));
  await database.read(bindQuery(REMOVE, events.map(placeOf), keys, events.map(({ text }) => text)));
}

function placeOf({ sequencer }: QueuedEvent): string {
  return String(BigInt(`0x${sequencer}`));
}

function waitingEvent({ key, place, ...strings }: Row): QueuedEvent {
  const sequencer = BigInt(String(place)).toString(16).toUpperCase().padStart(16, "0");
  return { ...strings, key: decodeKey(key), sequencer } as QueuedEvent;
}
