/** The operator's commands that take a peer out of service. */

import type { StopVerdict } from "../blocks/node/stop_check.ts";
import { S3Error } from "../../base/errors.ts";
import { type MemberKey, nodeOf } from "../members/member.ts";
import { hasName, requireNamed, stillReachable } from "../members/named_node.ts";
import type { Contact, NodeId } from "../transport/transport.ts";
import { isQuiet } from "./membership/failure_detector.ts";
import type { NodeParts } from "./node_parts.ts";
import { fetchReport } from "./node_reports.ts";
import { listEvicted } from "./membership/replacement.ts";
import type { MemberInfo } from "./membership/view.ts";
import { VIEW_CALL_MS } from "../members/peers.ts";
import { isStaying, STAGE } from "./membership/stages.ts";

/**
 * Evicts a member immediately and returns its node id. The other nodes re-replicate its data.
 * `name` is an address, an id or a prefix of an id. A node that is reachable is told never to
 * rejoin. A node that is already evicted could rejoin while it is reachable, so the call then
 * fails. Throws InvalidArgument or InvalidRequest.
 */
export async function removeMember(
  parts: NodeParts,
  name: string,
  isForced: boolean,
): Promise<NodeId> {
  const { membership, core, joining } = parts;
  const evicted = await findEvicted(parts, name, isForced);
  if (evicted !== undefined) {
    if (!await core.relay.reaches(evicted, VIEW_CALL_MS)) return evicted.id;
    const message = "This node is no longer a member, but it is running and may rejoin. Stop it.";
    throw new S3Error("InvalidRequest", { message });
  }
  const staying = new Set(membership.staying());
  const others = membership.list().filter(({ member }) => staying.has(member)).map(describe);
  const { member, id } = requireNamed(others, name);
  if (!isForced && await fetchReport(parts, member, true)) throw stillReachable();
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

/**
 * Returns the evicted node that `name` means, if any. A script that starts a new node, and then
 * removes the old one by its address, may come after the automatic eviction. Without --force it
 * still means the old node, unless the new one is lost too.
 */
async function findEvicted(
  parts: NodeParts,
  name: string,
  isForced: boolean,
): Promise<Contact | undefined> {
  const { options, membership } = parts;
  const named = membership.list().filter((info) => hasName(describe(info), name));
  const [evicted] = listEvicted(named).map(describe);
  if (evicted === undefined || hasName(membership.contact, name)) return undefined;
  const isRecent = (evicted.heardAgoMs ?? Infinity) < options.goneAfterMs;
  for (const successor of named.filter(({ stage }) => isStaying(stage))) {
    if (isForced || !isRecent) return undefined;
    // The members of an idle cluster are quiet too.
    if (isQuiet(successor) && !await fetchReport(parts, successor.member, true)) return undefined;
  }
  return { id: evicted.id, address: evicted.address };
}

function describe(info: MemberInfo): MemberInfo & Contact & { readonly isSilent: boolean } {
  return { ...info, id: nodeOf(info.member), isSilent: isQuiet(info) };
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
