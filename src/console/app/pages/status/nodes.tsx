/**
 * The tables of a cluster's nodes and disks, with an explanation of each node state that occurs.
 */

import type { NodeStatus } from "../../../../api/admin/status.ts";
import type { DiskStatus } from "../../../../base/disk/disk_status.ts";
import { formatBytes, formatCount } from "../../parts/format.ts";
import { type Cells, Table } from "../../parts/table.tsx";
import { formatAge } from "./time.tsx";

const MEANINGS = {
  Online: "The node is a full member, and can be reached.",
  Joining: "The node is copying its share of the metadata. Keep all nodes running meanwhile.",
  Leaving: "The node is being removed, and the other nodes are taking over its data.",
  Unreachable: "The node does not answer. If enough nodes remain, they can replace its copies.",
  Incompatible: "The node is running but rejects this node. The list of problems says why.",
} as const;

const DISK_STATES = {
  online: "Online",
  failed: "Out of service",
  draining: "Draining",
  drained: "Drained",
} as const;

const COLUMNS = {
  Address: "",
  State: "",
  "Missing copies": "number",
  Used: "number",
  Free: "number",
};
const DISK_COLUMNS = { Disk: "", State: "", Stored: "number", Free: "number" };

type State = keyof typeof MEANINGS;

export interface NodesProps {
  readonly nodes: readonly NodeStatus[];
  /** The id of the node that the console is connected to. */
  readonly ownId: string | undefined;
}

export function Nodes({ nodes, ownId }: NodesProps) {
  const states = nodes.map(stateOf);
  const online = states.filter((state) => state === "Online").length;
  const sorted = nodes.toSorted((a, b) =>
    a.address.localeCompare(b.address, "en", { numeric: true })
  );
  return (
    <section class="nodes">
      <header class="section-head">
        <h2>Nodes</h2>
        <span class="hint">{online} of {nodes.length} online</span>
      </header>
      <Table columns={COLUMNS} rows={sorted.map((node) => cellsOf(node, node.id === ownId))} />
      <ul class="hint">
        {[...new Set(states)].map((state) => (
          <li key={state}>
            <strong>{state}:</strong> {MEANINGS[state]}
          </li>
        ))}
        <li>
          <strong>Missing copies:</strong> The number of blocks that the node still has to copy.
        </li>
      </ul>
      <Disks nodes={sorted} />
    </section>
  );
}

function cellsOf(node: NodeStatus, isOwn: boolean): Cells {
  const { id, address, zone, silentSeconds, missingCopies, usedBytes, freeBytes } = node;
  const state = stateOf(node);
  const notes = [isOwn && "this node", zone && `zone ${zone}`].filter(Boolean).join(", ");
  return {
    Address: (
      <span title={id}>
        {address} <small>{notes}</small>
      </span>
    ),
    State: (
      <>
        <span class={`node-state ${state.toLowerCase()}`}>{state}</span>{" "}
        {state === "Unreachable" && <small>last seen {formatAge(silentSeconds)}</small>}
      </>
    ),
    "Missing copies": missingCopies === null ? "unknown" : formatCount(missingCopies),
    Used: usedBytes === undefined ? "unknown" : formatBytes(usedBytes),
    Free: freeBytes === null ? "unknown" : formatBytes(freeBytes),
  };
}

/** Groups the stages of the membership protocol into the states that matter to an operator. */
function stateOf({ state, isReachable, rejection }: NodeStatus): State {
  if (rejection !== undefined) return "Incompatible";
  if (["leaving", "unvoted", "cleared", "gone"].includes(state)) return "Leaving";
  if (!isReachable) return "Unreachable";
  if (state === "draining") return "Leaving";
  return state === "settled" ? "Online" : "Joining";
}

/** Lists the disks of those nodes that have `--block-dirs`. */
function Disks({ nodes }: { readonly nodes: readonly NodeStatus[] }) {
  const rows = nodes.flatMap(({ address, disks = [] }) =>
    disks.map((it) => diskCellsOf(address, it))
  );
  return rows.length === 0 ? null : <Table class="disks" columns={DISK_COLUMNS} rows={rows} />;
}

function diskCellsOf(address: string, disk: DiskStatus): Cells {
  const { path, state, outage, bytes, freeBytes } = disk;
  const format = (bytes: number | undefined) =>
    bytes !== undefined ? formatBytes(bytes) : state === "drained" ? "" : "unknown";
  return {
    Disk: (
      <>
        {path} <small>{address}</small>
      </>
    ),
    State: <span class={`node-state ${state}`} title={outage}>{DISK_STATES[state]}</span>,
    Stored: format(bytes),
    Free: format(freeBytes),
  };
}
