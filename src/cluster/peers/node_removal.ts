/** The operator's commands that take a peer out of service. */

import { sleep, type Timers } from "../../base/async/timers.ts";
import { invalidRequest } from "../../base/errors.ts";
import type { JsonObject } from "../../base/json.ts";
import { count } from "../../base/quantities.ts";
import type { StopVerdict } from "../blocks/node/stop_check.ts";
import { type MemberKey, nodeOf } from "../members/member.ts";
import { hasName, requireNamed } from "../members/named_node.ts";
import {
  checkLastCopies,
  joinWarnings,
  type Removal,
  type RemovalRequest,
  requireRemainingNodes,
} from "../members/removal.ts";
import { succeeds } from "../members/unavailable.ts";
import { findWrongClocks } from "../members/wrong_clocks.ts";
import type { Contact } from "../transport/transport.ts";
import { listEvicted } from "./membership/replacement.ts";
import { RECORD_SCAN_BATCH, type RecordStore } from "./records/content_store.ts";
import type { ClusterRecord } from "./records/record.ts";
import { recordPages } from "./records/record_ranges.ts";
import { establishedNodes, isStaying, STAGE } from "./membership/stages.ts";
import type { MemberInfo } from "./membership/view.ts";
import { fetchProgress } from "./node_drain.ts";
import type { NodeParts } from "./node_parts.ts";
import { fetchReport } from "./node_reports.ts";
import { PEERS_MIN } from "./placement.ts";

/** A member, with its report if it is not being evicted and answers. */
interface Surveyed extends MemberInfo, Contact {
  readonly report: JsonObject | undefined;
  readonly isSilent: boolean;
}

/**
 * Removes a node for good. A running member starts to drain (node_drain.ts). Any other node is
 * released immediately. Returns undefined for an ignored name. Throws InvalidArgument,
 * InvalidRequest or ServiceUnavailable.
 */
export async function removeNode(
  parts: NodeParts,
  request: RemovalRequest,
): Promise<Removal | undefined> {
  const { membership, gossip, joining } = parts;
  const [all] = await Promise.all([surveyMembers(parts), gossip.round()]);
  if (request.ignoresUnknown && !all.some((node) => hasName(node, request.name))) {
    requireJoined(parts); // Any other node may not know all members.
    return undefined;
  }
  const node = findNamed(parts, all, request);
  const { id, address } = node;
  const others = all.filter((other) => other.id !== id && isStaying(other.stage));
  const isMember = !node.isSilent && membership.removals.stepOf(id) !== "released";
  const isRunning = !node.isSilent || await fetchProgress(parts, id) !== undefined;
  const isRepeated = membership.removals.stepOf(id) === (isMember ? "draining" : "released");
  if (isRepeated && isRunning) return { removed: id, address, isRunning };
  requireMajority(parts, isMember ? [node, ...others] : others);
  if (isMember) await requireDrainable(parts, node, others, request);
  const warnings = isRunning ? [] : await checkLoss(parts, others, request.mayLoseData);
  await membership.remove(id, isMember ? "draining" : "released");
  await Promise.all([gossip.round(), joining.advance()]);
  const warning = joinWarnings(warnings, node, others);
  return { removed: id, address, isRunning, warning };
}

function surveyMembers(parts: NodeParts): Promise<Surveyed[]> {
  return Promise.all(
    parts.membership.list().map(async (info) => {
      // A busy node may miss one short call, and must not be released without a drain for that.
      const ask = () => fetchReport(parts, info.member, true);
      const report = isStaying(info.stage) ? await ask() ?? await ask() : undefined;
      return { ...info, id: nodeOf(info.member), report, isSilent: report === undefined };
    }),
  );
}

/**
 * Resolves the name. A script that starts a new node, and then removes the old one by its address,
 * may come after the automatic eviction. Without --force it still means the old node, unless the
 * new one is lost too.
 */
function findNamed(
  { options }: NodeParts,
  all: readonly Surveyed[],
  { name, isForced }: RemovalRequest,
): Surveyed {
  const named = all.filter((node) => hasName(node, name));
  const [evicted] = listEvicted(named);
  // A node that rejoins has two members for a moment, of which the later one answers.
  const members = named.filter(({ stage }) => isStaying(stage))
    .toSorted((a, b) => Number(b.isSilent) - Number(a.isSilent));
  const nodes = [...new Map(members.map((member) => [member.id, member])).values()];
  const isRecent = (evicted?.heardAgoMs ?? Infinity) < options.goneAfterMs;
  const meansEvicted = nodes.every(({ isSilent }) => !isSilent && !isForced && isRecent);
  return evicted !== undefined && meansEvicted ? evicted : requireNamed(nodes, name);
}

function requireJoined({ membership, joining }: NodeParts): void {
  if (joining.isRetired) {
    throw invalidRequest("This node was removed. Pass the --host of a member.");
  }
  // Readiness is not required, because the lost member may be what prevents it.
  if (!joining.isTrusted || !membership.isSettled || membership.isEvicted) {
    throw invalidRequest("This node has not joined its cluster. Pass the --host of one that has.");
  }
}

/** An eviction without a majority could not finish, and would exclude a node that returns. */
function requireMajority(parts: NodeParts, voters: readonly Surveyed[]): void {
  const { membership } = parts;
  requireJoined(parts);
  const established = establishedNodes(membership.stages);
  const running = voters.filter(({ id, isSilent }) =>
    !isSilent && established.has(id) && membership.removals.stepOf(id) !== "released"
  );
  const answering = new Set(running.map(({ id }) => id)).size;
  if (2 * answering > established.size) return;
  throw invalidRequest(
    `A removal needs a majority, but only ${answering} of ${count(established.size, "node")} ` +
      "can take part. Start the others. If they are lost for good, import the remaining data " +
      "into a new cluster (see zs3 help import).",
  );
}

async function requireDrainable(
  { membership, core, options: { terms: { replicas } } }: NodeParts,
  node: Surveyed,
  others: readonly Surveyed[],
  request: RemovalRequest,
): Promise<void> {
  const running = others.filter(({ isSilent }) => !isSilent);
  const remaining = running.filter(({ id }) => membership.removals.stepOf(id) === undefined);
  requireRemainingNodes(remaining.length, { replicas, nodesMin: PEERS_MIN }, request);
  await core.drain.requireRoom([node, ...running], remaining);
}

/** Returns the warnings for the removal of a stopped node. Throws InvalidRequest. */
async function checkLoss(
  { membership, core, sync, options: { content: { records }, timers } }: NodeParts,
  others: readonly Surveyed[],
  mayLoseData: boolean | undefined,
): Promise<(string | undefined)[]> {
  const running = others.filter(({ isSilent }) => !isSilent).map(({ member }) => member);
  // A member that is rejoining serves no records, and has none that the others lack.
  await Promise.all(running.map((member) => succeeds(sync.pullAll([member]))));
  const counted = await core.countLoss(
    running,
    (after, limit) => records.references(after, limit).map(({ hash }) => hash),
    () => listVersions(records, timers),
  );
  const unreachable = others.filter(({ isSilent }) => isSilent).map(({ address }) => address);
  const remaining = others.filter(({ id, isSilent }) =>
    !isSilent && membership.removals.stepOf(id) === undefined
  );
  return [
    checkLastCopies(counted, unreachable, mayLoseData),
    await core.drain.findRoomWarning(remaining, counted.total),
  ];
}

/** Yields the local records of all object versions in batches, without blocking the event loop. */
async function* listVersions(
  records: RecordStore,
  timers: Timers,
): AsyncGenerator<readonly ClusterRecord[]> {
  const scan: RecordStore["scan"] = (range, limit) => records.scan(range, limit);
  for (const { bucket } of records.listBuckets()) {
    for (const kind of ["object", "version"] as const) {
      for (const page of recordPages(scan, kind, bucket, RECORD_SCAN_BATCH)) {
        yield page;
        await sleep(timers, 0);
      }
    }
  }
}

/** Checks whether the member may be stopped. */
export async function checkStop(parts: NodeParts, stopping: MemberKey): Promise<StopVerdict> {
  const { options, membership, placement, core } = parts;
  const { records } = options.content;
  // Only the remaining nodes count, so that a node with a wrong clock may itself be stopped.
  const clocks = findWrongClocks(
    (await surveyMembers(parts)).filter((it) => it.member !== stopping),
  );
  if (clocks.length > 0) return { obstacles: clocks.map(({ message }) => message), checked: [] };
  return await core.checkStop({
    stopping,
    others: membership.list().filter(({ member, stage }) =>
      member !== stopping && isStaying(stage)
    ),
    runningNeeded: placement.quorum("writes").needed,
    inspect: async (member) => {
      const report = await fetchReport(parts, member, true);
      const isSettled = membership.stageOf(member) === STAGE.settled;
      return report && { ...report, isReady: report["isReady"] === true && isSettled };
    },
    list: (after, limit) => records.references(after, limit).map(({ hash }) => hash),
  });
}
