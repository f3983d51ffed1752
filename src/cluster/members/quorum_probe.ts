/** Counts the members that could serve a request now, for the health check. */

import type { Reply } from "../transport/transport.ts";
import type { MemberKey } from "./member.ts";

export interface ProbeCounts {
  readonly responded: number;
  /** The number of members that responded and can take part in a write. */
  readonly working: number;
  /** The number of working members whose disks have room for blocks. */
  readonly withRoom: number;
}

/**
 * Probes all members, and resolves when `needed` of them are working and `roomNeeded` have room, or
 * when all probes have ended. `probe` resolves to undefined for a member that does not respond.
 */
export async function probeQuorum(
  members: readonly MemberKey[],
  needed: number,
  probe: (member: MemberKey) => Promise<Reply | undefined>,
  roomNeeded = 0,
): Promise<ProbeCounts> {
  const enough = Promise.withResolvers<void>();
  const counts = { responded: 0, working: 0, withRoom: 0 };
  const probes = members.map(async (member) => {
    const reply = await probe(member);
    if (reply === undefined) return;
    counts.responded++;
    const hasOutage = typeof reply.data["outage"] === "string";
    // A peer whose block disks have failed still votes, and spares take its blocks.
    if (hasOutage && reply.data["storesRecords"] !== true) return;
    counts.working++;
    if (!hasOutage && reply.data["isFull"] !== true) counts.withRoom++;
    if (counts.working >= needed && counts.withRoom >= roomNeeded) enough.resolve();
  });
  await Promise.race([enough.promise, Promise.all(probes)]);
  return counts;
}

export function tooFewWritable(working: number, of: number, needed: number): string {
  return `${working} of ${of} nodes can store data, but ${needed} are needed`;
}
