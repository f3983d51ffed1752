/** The operator's commands that take a peer out of service. */

import type { StopVerdict } from "../blocks/node/stop_check.ts";
import { S3Error } from "../../base/errors.ts";
import { type MemberKey, nodeOf } from "../members/member.ts";
import { requireNamed, stillReachable } from "../members/named_node.ts";
import type { NodeId } from "../transport/transport.ts";
import { isQuiet } from "./membership/failure_detector.ts";
import type { NodeParts } from "./node_parts.ts";
import { fetchReport } from "./node_reports.ts";
import { findEvictedAt } from "./membership/replacement.ts";
import { isStaying, STAGE } from "./membership/stages.ts";

/**
 * Evicts a member immediately and returns its node id. The other nodes re-replicate its data.
 * `name` is an address, an id or a prefix of an id. If the node is still running, it will not
 * rejoin. Throws InvalidArgument or InvalidRequest.
 */
export async function removeMember(
  parts: NodeParts,
  name: string,
  isForced: boolean,
): Promise<NodeId> {
  const { options, membership, core, joining } = parts;
  const staying = new Set(membership.staying());
  const others = membership.list().filter(({ member }) => staying.has(member)).map((info) => ({
    member: info.member,
    id: nodeOf(info.member),
    address: info.address,
    isSilent: isQuiet(info),
  }));
  // A script that starts a new node, and then removes the old one by its address, may come after
  // the automatic eviction. It means the old node, unless the new one is lost too.
  const evicted = isForced
    ? undefined
    : findEvictedAt(name, membership.list(), options.goneAfterMs);
  const mayBeLost = others.some(({ address, isSilent }) => address === name && isSilent);
  if (evicted !== undefined && !mayBeLost) return evicted;
  const { member, id } = requireNamed(others, name);
  if (!isForced && await fetchReport(parts, member, true)) {
    if (evicted !== undefined) return evicted;
    throw stillReachable();
  }
  // Readiness is not required, because the lost member may be what prevents it.
  if (
    !joining.isTrusted || !membership.isSettled || membership.isEvicted ||
    !membership.remove(member)
  ) {
    throw new S3Error("InvalidRequest", {
      message:
        "A majority of the nodes must remain, and this node must have joined them. If the other nodes are permanently lost, use `zs3 import` to start a new cluster from the remaining data.",
    });
  }
  await core.peers.ask(member, "node.retire");
  await joining.advance();
  return id;
}

/** Checks whether the member may be stopped. */
export function checkStop(parts: NodeParts, stopping: MemberKey): Promise<StopVerdict> {
  const { options, membership, placement, core } = parts;
  const { records } = options.content;
  return core.checkStop({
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
