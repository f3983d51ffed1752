/** The interface between a `DiskSet` and each of its disks. */

import type { DiskSpace } from "../../../base/disk/files.ts";
import type { BlockStore } from "../block.ts";

export interface BlockDisk extends AsyncDisposable {
  readonly path: string;
  /** Whether the disk takes no new blocks, and is to be emptied. */
  readonly isDraining: boolean;
  /** The disk's blocks, or undefined while it is absent. An unwritable disk can still be read. */
  readonly blocks: DiskStore | undefined;
  /** The reason why the disk is out of service, or undefined if it is in service. */
  readonly outage: string | undefined;
  /** Whether a call is overdue. The disk may be spinning up, so it is still in service. */
  readonly isStalled: boolean;
  /** The space at the last measurement. */
  readonly space: DiskSpace;
  /** A counter that increases when the disk fails or returns, and with that of its `blocks`. */
  readonly generation: number;
  /** The subscriber to the `onLoss` of every store that is opened on this disk. */
  onLoss: BlockStore["onLoss"];
  /** Checks that the right disk is still mounted, and returns `blocks`. */
  confirm(): Promise<DiskStore | undefined>;
  /**
   * Checks and measures the disk, and returns a failed one to service if it works again. With
   * `isSuspect`, also tests a disk that is in service with a durable write. Never rejects.
   */
  probe(isSuspect: boolean): Promise<void>;
  /** Closes a drained disk, and removes it from the node's list of disks. */
  retire(): Promise<void>;
}

export interface DiskStore extends BlockStore {
  reconciled(): Promise<void>;
  /** Whether the reconciliation has finished, and could list all files. */
  readonly isIndexComplete: boolean;
}
