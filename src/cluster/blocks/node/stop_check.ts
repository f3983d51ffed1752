/**
 * Answers `zs3 nodes safe-to-stop`. The check relies on no earlier scan. The remaining nodes audit
 * their disks and links, report their copies of all referenced blocks, and read a sample of them.
 */

import { sleep } from "../../../base/async/timers.ts";
import { DISK_FULL } from "../../../base/disk/outages.ts";
import type { JsonObject } from "../../../base/json.ts";
import { count } from "../../../base/quantities.ts";
import type { MemberKey } from "../../members/member.ts";
import { type QuorumTerms, writesNeeded } from "../../members/quorum_terms.ts";
import { ignoreUnavailable } from "../../members/unavailable.ts";
import { hashBatches, type References } from "../references.ts";
import { REPAIR_DELAY_MS } from "../upkeep/repair_queue.ts";
import {
  auditNode,
  type EvidenceOptions,
  findUnsound,
  HashSample,
  requireRunning,
} from "./stop_evidence.ts";

const CHECK_BATCH_BLOCKS = 2_000;

export interface StopCheckOptions extends EvidenceOptions {
  readonly references: Pick<References, "find" | "catchUp">;
  readonly terms: QuorumTerms;
}

export interface StopVerdict {
  /** The reasons not to stop the member, as sentences. There are none if that is safe. */
  readonly obstacles: readonly string[];
  /** The checks that have passed or had to be skipped, as sentences. */
  readonly checked: readonly string[];
}

/** The parts of the check that depend on the kind of cluster. */
export interface StopQuestion {
  readonly stopping: MemberKey;
  /** All other members. */
  readonly others: readonly { readonly member: MemberKey; readonly address: string }[];
  /** The number of members that must be running for the metadata to be available. */
  readonly runningNeeded: number;
  /**
   * Returns a member's `isReady`, `isReconciling`, `outage` and `isFull`, or undefined if it does
   * not answer.
   */
  inspect(member: MemberKey): Promise<JsonObject | undefined>;
  /** Lists the referenced hashes above `after` in ascending order. */
  list(after: string, limit: number): Promise<readonly string[]> | readonly string[];
}

/** A check in progress. */
interface Check extends StopCheckOptions, StopQuestion {
  readonly checked: string[];
  /** A sample of each other member's copies of the stopping member's blocks. */
  readonly samples: ReadonlyMap<MemberKey, HashSample>;
}

/** Runs the steps of the check, up to the first one that finds an obstacle. */
export async function checkStop(
  options: StopCheckOptions,
  question: StopQuestion,
): Promise<StopVerdict> {
  const checked: string[] = [];
  const samples = new Map(question.others.map(({ member }) => [member, new HashSample()]));
  const steps = [
    findNodeObstacles,
    auditNodes,
    findNodeObstacles, // The audit may have taken a disk out of service.
    countCopies,
    readSamples,
    findNodeObstacles, // The blocks of a large cluster take minutes, in which a node may fail.
  ];
  for (const step of steps) {
    const obstacles = await step({ ...options, ...question, checked, samples }).catch((error) => {
      ignoreUnavailable(error);
      return [`the copies could not be counted: ${(error as Error).message}`];
    });
    if (obstacles.length > 0) return { obstacles, checked };
  }
  return { obstacles: [], checked };
}

async function findNodeObstacles(check: Check): Promise<string[]> {
  const { terms, others, runningNeeded, inspect } = check;
  const states = await Promise.all(others.map(({ member }) => inspect(member)));
  const isFull = (state?: JsonObject) =>
    state?.["isFull"] === true || state?.["outage"] === DISK_FULL;
  const obstacles = others.flatMap(({ address }, index) => {
    const state = states[index];
    if (state === undefined) return [`${address} does not answer`];
    if (state["isReady"] === false) return [`${address} is not ready yet`];
    if (state["isReconciling"] === true) return [`${address} is still listing its blocks`];
    const { outage } = state;
    return typeof outage === "string" && !isFull(state)
      ? [`${address} refuses writes: ${outage}`]
      : [];
  });
  const quorum = writesNeeded(terms, others.length + 1);
  const needed = Math.max(runningNeeded, quorum);
  const withRoom = states.filter((state) => !isFull(state)).length;
  if (others.length < needed) {
    obstacles.push(`${count(others.length, "node")} would remain, but requests need ${needed}`);
  } else if (withRoom < quorum) {
    obstacles.push(
      `${count(withRoom, "node")} with free space would remain, but writes need ${quorum}`,
    );
  }
  return obstacles;
}

async function auditNodes(check: Check): Promise<string[]> {
  const { others, checked } = check;
  const members = others.map(({ member }) => member);
  const results = await Promise.all(
    members.map((member) => auditNode(check, member, members.filter((one) => one !== member))),
  );
  return others.flatMap(({ address }, index) => {
    const faults = results[index] ?? [];
    if (faults.length === 0) {
      checked.push(
        `${address} tested its disks, listed all its block files, and reached the remaining nodes`,
      );
    }
    return faults.map((fault) => `${address} ${fault}`);
  });
}

/** Looks for blocks that depend on the stopping member, and ends early if there are many. */
async function countCopies(check: Check): Promise<string[]> {
  const { references, timers, random, signal } = check;
  await references.catchUp();
  let suspects: string[] = [];
  let total = 0;
  for await (const hashes of hashBatches(check.list, timers, CHECK_BATCH_BLOCKS)) {
    requireRunning(signal);
    const { held, copies, exposed } = await locate(check, hashes);
    for (const [member, found] of copies) check.samples.get(member)?.add([...found], random);
    suspects.push(...exposed);
    total += held;
    if (suspects.length >= CHECK_BATCH_BLOCKS) break;
  }
  if (suspects.length > 0 && suspects.length < CHECK_BATCH_BLOCKS) {
    // The last copy of a recent write may still have been on its way.
    await sleep(timers, REPAIR_DELAY_MS, signal);
    suspects = (await locate(check, [...await references.find(suspects)])).exposed;
  }
  const needed = count(copiesNeeded(check), "copy", "copies");
  if (suspects.length > 0) {
    return [
      `at least ${count(suspects.length, "block")} would be left with fewer than ${needed}. ` +
      await adviseRepair(check, suspects),
    ];
  }
  check.checked.push(
    `the remaining nodes list at least ${needed} each of ${count(total, "block")}`,
  );
  return [];
}

/** Names the nodes that need room if the others cannot take the missing copies. */
async function adviseRepair(check: Check, exposed: readonly string[]): Promise<string> {
  const { others, exchange } = check;
  const states = await Promise.all(others.map(async ({ member, address }) => {
    const refusal = await exchange.refusalOn(member);
    const refused = refusal === undefined ? [] : await exchange.missingOn(member, exposed, "peek");
    return { room: `room on ${address}, where ${refusal}`, refused: new Set(refused) };
  }));
  const blocked = exposed.filter((hash) =>
    states.filter(({ refused }) => !refused.has(hash)).length < copiesNeeded(check)
  );
  const short = states.filter(({ refused }) => blocked.some((hash) => refused.has(hash)));
  if (short.length === 0) return "Wait for the repair, which zs3 status shows";
  return `The repair needs ${short.map(({ room }) => room).join(", and ")}`;
}

interface Locations {
  /** The number of blocks that the stopping member may hold. */
  readonly held: number;
  /** The other members' copies of those blocks. */
  readonly copies: readonly (readonly [MemberKey, ReadonlySet<string>])[];
  /** The blocks with too few such copies. */
  readonly exposed: string[];
}

async function locate(check: Check, hashes: readonly string[]): Promise<Locations> {
  const findOn = async (member: MemberKey, asked: readonly string[]) =>
    new Set(asked).difference(new Set(await check.exchange.missingOn(member, asked, "peek")));
  const held = [...await findOn(check.stopping, hashes).catch(ignoreUnavailable) ?? hashes];
  const copies = await Promise.all(
    check.others.map(async ({ member }) => [member, await findOn(member, held)] as const),
  );
  const needed = copiesNeeded(check);
  const exposed = held.filter((hash) => copies.filter(([, set]) => set.has(hash)).length < needed);
  return { held: held.length, copies, exposed };
}

/** Treats any bad copy as an obstacle, because it stands for others that were not read. */
async function readSamples(check: Check): Promise<string[]> {
  const results = await Promise.all(check.others.map(async ({ member, address }) => {
    const { hashes = [], seen = 0 } = check.samples.get(member) ?? {};
    // A block may have been collected since it was listed.
    const unsound = await check.references.find(await findUnsound(check, member, hashes));
    const read = `${address} read ${hashes.length} of its ${count(seen, "copy", "copies")}`;
    return { read, bad: unsound.size };
  }));
  for (const { read, bad } of results) {
    if (bad === 0) check.checked.push(`${read}, and found no damage`);
  }
  return results.filter(({ bad }) => bad > 0).map(({ read, bad }) =>
    `${read}, and found ${bad} missing or damaged. Run zs3 scrub on that node, and wait for the repair`
  );
}

/**
 * Returns the number of copies that must remain: all but the stopping member's, and at least one.
 */
function copiesNeeded({ terms, others }: Check): number {
  return Math.max(1, Math.min(terms.replicas - 1, others.length));
}
