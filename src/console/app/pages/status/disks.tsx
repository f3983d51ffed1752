/** The table of the disks of those nodes that have `--block-dirs`. */

import type { NodeStatus } from "../../../../api/admin/status.ts";
import type { DiskStatus } from "../../../../base/disk/disk_status.ts";
import { formatBytes } from "../../parts/format.ts";
import { Table } from "../../parts/table.tsx";

const STATES = {
  online: "Online",
  failed: "Out of service",
  draining: "Draining",
  drained: "Drained",
} as const;

export function Disks({ nodes }: { readonly nodes: readonly NodeStatus[] }) {
  const rows = nodes.flatMap(({ id, address, disks = [] }) =>
    disks.map((disk) => <Row key={`${id} ${disk.path}`} address={address} disk={disk} />)
  );
  if (rows.length === 0) return null;
  return (
    <Table class="disks" columns={{ Disk: "", State: "", Stored: "number", Free: "number" }}>
      {rows}
    </Table>
  );
}

function Row({ address, disk }: { readonly address: string; readonly disk: DiskStatus }) {
  const { path, state, outage, bytes, freeBytes } = disk;
  const format = (bytes: number | undefined) =>
    bytes !== undefined ? formatBytes(bytes) : state === "drained" ? "" : "unknown";
  return (
    <tr>
      <td>
        {path} <small>{address}</small>
      </td>
      <td title={outage}>
        <span class={`node-state ${state}`}>{STATES[state]}</span>
      </td>
      <td class="number">{format(bytes)}</td>
      <td class="number">{format(freeBytes)}</td>
    </tr>
  );
}
