/**
 * Spares a clean restart the scans that follow a possible loss of blocks. A node that stops with no
 * missing copies saves a checkpoint. It applies if the node returns with the same mark and blocks.
 */

import type { Random } from "../../base/async/clock.ts";
import type { BlockStore } from "../blocks/block.ts";
import type { ChangeNotices } from "../blocks/upkeep/change_notices.ts";
import type { ScanResult, Upkeep } from "../blocks/upkeep/upkeep.ts";

export interface Checkpoint {
  readonly scan: ScanResult;
  readonly blocks: number;
  readonly inventory: string;
}

export interface RestartsOptions {
  readonly blocks: BlockStore;
  readonly upkeep: Upkeep;
  readonly notices: ChangeNotices;
  readonly random: Random;
}

export class Restarts {
  readonly #options: RestartsOptions;
  readonly #blocksAtStart: number;
  /** The inventory id, and the value of `#losses` for which it holds. */
  #known: { readonly losses: number; readonly inventory?: string };

  constructor(options: RestartsOptions) {
    this.#options = options;
    this.#blocksAtStart = options.blocks.stats().blocks;
    this.#known = { losses: this.#losses };
  }

  /** A random id that changes whenever this node may have lost a block. */
  get inventory(): string {
    const known = this.#known.losses === this.#losses ? this.#known.inventory : undefined;
    const inventory = known ?? this.#options.random.bytes(8).toHex();
    this.#known = { losses: this.#losses, inventory };
    return inventory;
  }

  resume({ scan, blocks, inventory }: Checkpoint): void {
    const { losses, inventory: published } = this.#known;
    if (blocks !== this.#blocksAtStart || losses !== this.#losses || published) return;
    this.#known = { losses, inventory };
    this.#options.upkeep.resume(scan);
    this.#options.notices.resume();
  }

  /** Returns undefined if the node has work left that only a scan would find again. */
  suspend(): Checkpoint | undefined {
    const { blocks, upkeep, notices } = this.#options;
    const scan = notices.isDelivered ? upkeep.suspend() : undefined;
    return scan && { scan, blocks: blocks.stats().blocks, inventory: this.inventory };
  }

  get #losses(): number {
    return this.#options.blocks.generation + this.#options.notices.losses;
  }
}
