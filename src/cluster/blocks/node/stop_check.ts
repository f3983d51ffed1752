/**
 * Answers `zs3 nodes safe-to-stop`. The check relies on no earlier scan: it reads the references
 * from the index and asks the nodes for their copies, with messages that every release answers.
 */

import { sleep, type Timers } from "../../../base/async/timers.ts";
import { S3Error } from "../../../base/errors.ts";
import type { JsonObject } from "../../../base/json.ts";
import { count } from "../../../base/quantities.ts";
import type { MemberKey } from "../../members/member.ts";
import { type QuorumTerms, writesNeeded } from "../../members/quorum_terms.ts";
import { ignoreUnavailable } from "../../members/unavailable.ts";
import { DISK_FULL } from "../block.ts";
import type { BlockExchange } from "../exchange/block_exchange.ts";
import type { References } from "../references.ts";
import { REPAIR_DELAY_MS } from "../upkeep/repair_queue.ts";

const CHECK_BATCH_BLOCKS = 2_000;

export interface StopCheckOptions {
  readonly exchange: Pick<BlockExchange, "missingOn">;
  readonly references: Pick<References, "find" | "catchUp">;
  readonly terms: QuorumTerms;
  readonly timers: Timers;
  readonly signal: AbortSignal;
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

/** Returns the reasons not to stop the member, as sentences. There are none if that is safe. */
export async function findStopObstacles(
  options: StopCheckOptions,
  question: StopQuestion,
): Promise<string[]> {
  const early = await findNodeObstacles(options, question);
  if (early.length > 0) return early;
  try {
    const exposed = await countExposed(options, question);
    // The blocks of a large cluster take minutes, in which a node may have failed.
    if (exposed === 0) return await findNodeObstacles(options, question);
    return [
      `at least ${count(exposed, "block")} would be left with fewer than ` +
      `${
        count(copiesNeeded(options, question), "copy", "copies")
      }. Wait for the repair, which zs3 status shows`,
    ];
  } catch (error) {
    ignoreUnavailable(error);
    return [`the copies could not be counted: ${(error as Error).message}`];
  }
}

async function findNodeObstacles(
  { terms }: StopCheckOptions,
  { others, runningNeeded, inspect }: StopQuestion,
): Promise<string[]> {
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

/** Counts the blocks that depend on the stopping member, and ends early if there are many. */
async function countExposed(options: StopCheckOptions, question: StopQuestion): Promise<number> {
  const { references, timers, signal } = options;
  await references.catchUp();
  const suspects: string[] = [];
  for (let after: string | undefined = ""; after !== undefined; await sleep(timers, 0)) {
    if (signal.aborted) {
      throw new S3Error("ServiceUnavailable", { message: "This node is stopping." });
    }
    const hashes: readonly string[] = await question.list(after, CHECK_BATCH_BLOCKS);
    suspects.push(...await findExposed(options, question, hashes));
    if (suspects.length >= CHECK_BATCH_BLOCKS) return suspects.length;
    after = hashes[CHECK_BATCH_BLOCKS - 1];
  }
  if (suspects.length === 0) return 0;
  // The last copy of a recent write may still have been on its way.
  await sleep(timers, REPAIR_DELAY_MS, signal);
  return (await findExposed(options, question, [...await references.find(suspects)])).length;
}

/** Returns the blocks that the stopping member may hold, and that too few others hold. */
async function findExposed(
  options: StopCheckOptions,
  question: StopQuestion,
  hashes: readonly string[],
): Promise<string[]> {
  const { exchange } = options;
  const absent = await exchange.missingOn(question.stopping, hashes, "peek").catch(
    ignoreUnavailable,
  );
  const held = [...new Set(hashes).difference(new Set(absent ?? []))];
  const missing = await Promise.all(
    question.others.map(async ({ member }) =>
      new Set(await exchange.missingOn(member, held, "peek"))
    ),
  );
  const needed = copiesNeeded(options, question);
  return held.filter((hash) => missing.filter((set) => !set.has(hash)).length < needed);
}

/**
 * Returns the number of copies that must remain: all but the stopping member's, and at least one.
 */
function copiesNeeded({ terms }: StopCheckOptions, { others }: StopQuestion): number {
  return Math.max(1, Math.min(terms.replicas - 1, others.length));
}
