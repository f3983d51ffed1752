/** Examines the disks of the nodes that must remain when another one stops. */

import type { Random } from "../../../base/async/clock.ts";
import { sleep, type Timers } from "../../../base/async/timers.ts";
import { S3Error } from "../../../base/errors.ts";
import type { JsonObject } from "../../../base/json.ts";
import type { MemberKey, Members } from "../../members/member.ts";
import type { Peers } from "../../members/peers.ts";
import type { BlockExchange } from "../exchange/block_exchange.ts";
import { BLOCK_CALL_MS } from "../exchange/block_search.ts";

const AUDIT_POLL_MS = 100;
const AUDIT_MS_MAX = 30 * 60_000;
/** The copies that each node reads. They reveal damage to 5% of its files in 99% of the checks. */
const SAMPLE_BLOCKS = 100;

export interface EvidenceOptions {
  readonly membership: Pick<Members, "self">;
  readonly exchange: Pick<BlockExchange, "local" | "missingOn" | "refusalOn">;
  readonly peers: Pick<Peers, "call">;
  readonly timers: Timers;
  readonly random: Random;
  readonly signal: AbortSignal;
}

/** A uniform random sample of a stream of hashes (reservoir sampling). */
export class HashSample {
  readonly hashes: string[] = [];
  seen = 0;

  add(hashes: readonly string[], random: Random): void {
    const numbers = new Uint32Array(Uint8Array.from(random.bytes(4 * hashes.length)).buffer);
    for (const [index, hash] of hashes.entries()) {
      const slot = (numbers[index] ?? 0) % ++this.seen;
      if (this.hashes.length < SAMPLE_BLOCKS) this.hashes.push(hash);
      else if (slot < SAMPLE_BLOCKS) this.hashes[slot] = hash;
    }
  }
}

/**
 * Makes the member audit its disks and its links to `members`, and returns the faults. Throws
 * PeerError.
 */
export async function auditNode(
  options: EvidenceOptions,
  member: MemberKey,
  members: readonly MemberKey[],
): Promise<string[]> {
  const { timers, random, signal } = options;
  const data = { id: random.bytes(16).toHex(), members: [...members] };
  for (const endMs = timers.elapsed() + AUDIT_MS_MAX; timers.elapsed() < endMs;) {
    const { faults } = await call(options, member, "block.audit", data);
    if (Array.isArray(faults)) return faults.map(String);
    await sleep(timers, AUDIT_POLL_MS, signal);
  }
  return ["did not finish the check of its disks in time"];
}

/**
 * Makes the member read and hash its copies, and returns those that are missing or damaged. The
 * member drops them, which starts their repair. Throws PeerError.
 */
export async function findUnsound(
  options: EvidenceOptions,
  member: MemberKey,
  hashes: readonly string[],
): Promise<string[]> {
  const unsound: string[] = [];
  for (const hash of hashes) {
    const { isHeld } = await call(options, member, "block.offer", { hash });
    if (isHeld !== true) unsound.push(hash);
  }
  return unsound;
}

export function requireRunning(signal: AbortSignal): void {
  if (!signal.aborted) return;
  throw new S3Error("ServiceUnavailable", { message: "This node is stopping." });
}

async function call(
  { membership, exchange, peers, signal }: EvidenceOptions,
  member: MemberKey,
  kind: "block.audit" | "block.offer",
  data: JsonObject,
): Promise<JsonObject> {
  requireRunning(signal);
  if (member === membership.self) return await exchange.local.handlers[kind]({ kind, data });
  return (await peers.call(member, { kind, data }, BLOCK_CALL_MS)).data;
}
