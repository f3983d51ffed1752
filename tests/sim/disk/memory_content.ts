/** A node's local storage in memory, with simulated crashes and block corruption. */

import { Buffer } from "node:buffer";
import type { Random } from "../../../src/base/async/clock.ts";
import type { Database } from "../../../src/base/disk/database.ts";
import { openMemoryLedger } from "../../../src/cluster/blocks/ledger/ledger.ts";
import type { ContentStore } from "../../../src/cluster/peers/records/content_store.ts";
import { MemoryBlocks } from "./memory_blocks.ts";
import { MemoryRecords } from "./memory_records.ts";
import type { SyncDelayOptions } from "./sync_delay.ts";

export interface MemoryContentOptions extends SyncDelayOptions {
  readonly random: Random;
}

/** Uses only the injected timers and randomness, so it is deterministic. */
export class MemoryContent implements ContentStore {
  readonly records: MemoryRecords;
  readonly blocks: MemoryBlocks;
  /** The ledger's database. A crash loses only the changes that the ledger has buffered. */
  readonly ledgerDatabase: Database;

  private constructor(
    records: MemoryRecords,
    blocks: MemoryBlocks,
    ledgerDatabase = openMemoryLedger(),
  ) {
    this.ledgerDatabase = ledgerDatabase;
    this.records = records;
    this.blocks = blocks;
  }

  /** Creates an empty store. */
  static make(options: MemoryContentOptions): MemoryContent {
    const { timers, syncDelayMs, random } = options;
    const feedId = Buffer.from(random.bytes(16)).toString("hex");
    return new MemoryContent(
      MemoryRecords.make({ timers, syncDelayMs, feedId }),
      MemoryBlocks.make({ timers, syncDelayMs }),
    );
  }

  /**
   * Simulates a power failure and returns a new store with only the durable state. This store's
   * promises no longer settle, and later writes to it are lost.
   */
  crash(): MemoryContent {
    return new MemoryContent(this.records.crash(), this.blocks.crash(), this.ledgerDatabase);
  }

  /** Returns a copy of the durable records and blocks, optionally for another machine. */
  snapshot(options?: SyncDelayOptions): MemoryContent {
    return new MemoryContent(this.records.snapshot(options), this.blocks.snapshot(options));
  }

  /** Silently flips one bit of a block. Throws TypeError if the block is absent. */
  damageBlock(hash: string): void {
    this.blocks.damageBlock(hash);
  }

  /** Silently deletes a block's file. Throws TypeError if the block is absent. */
  loseBlock(hash: string): void {
    this.blocks.loseBlock(hash);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.records[Symbol.asyncDispose]();
    await this.blocks[Symbol.asyncDispose]();
  }
}
