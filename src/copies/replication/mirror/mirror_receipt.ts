/**
 * Records a mirror's id in the system bucket. Unlike the grant, this record is part of a backup and
 * survives the catalog, so a server that has lost its grant still recognizes its mirror. The record
 * changes with the copied users and targets, which reveals a rollback of the system bucket alone.
 */

import { hash } from "node:crypto";
import { findObject } from "../../../store/find_object.ts";
import { SYSTEM_BUCKET } from "../../../store/names.ts";
import type { Store } from "../../../store/store.ts";
import { targetIdOf } from "../targets/server_target.ts";
import {
  findRebuildable,
  syncSystemRecord,
  type SystemRecord,
  writeSystemRecord,
} from "../../../jobs/system_record.ts";
import type { Receipt } from "./mirror_identity.ts";

export interface MirrorReceiptOptions {
  readonly store: Store<unknown>;
  readonly dataDir: string;
  readonly path: string;
}

interface StoredReceipt {
  readonly id: string;
  /** The hash of the state of the users and targets. */
  readonly records: string;
}

export class MirrorReceipt {
  readonly #options: MirrorReceiptOptions;
  readonly #key: string;
  #record: SystemRecord<StoredReceipt | undefined> | undefined;

  constructor(options: MirrorReceiptOptions) {
    this.#options = options;
    this.#key = `mirrors/${targetIdOf(options.path)}.json`;
  }

  /** Reads the record's file only if it has changed. */
  async find(): Promise<Receipt | undefined> {
    const { store } = this.#options;
    const key = this.#key;
    const info = await store.findBucket(SYSTEM_BUCKET) &&
      await findObject(store, { bucket: SYSTEM_BUCKET, key });
    if (info?.etag !== this.#record?.etag) this.#record = await findRebuildable(store, key);
    const record = this.#record;
    return record?.value && { id: record.value.id, isIntact: record.isStamped };
  }

  /** Never rejects, because a full data disk must not stop the mirror. The next check retries. */
  async update(id: string, state: unknown): Promise<void> {
    const records = hash("sha256", JSON.stringify(state));
    const { value, isStamped } = this.#record ?? {};
    // Only a take-over may renew a record that was rolled back.
    if (value?.id === id && (value.records === records || !isStamped)) return;
    await this.#write({ id, records }).catch(() => {});
  }

  /** Makes the record that `find` has returned intact again. */
  async renew(): Promise<void> {
    if (this.#record?.value) await this.#write(this.#record.value);
  }

  async #write(value: StoredReceipt): Promise<void> {
    const { store, dataDir } = this.#options;
    this.#record = await writeSystemRecord(store, this.#key, value, this.#record?.etag);
    await syncSystemRecord(store, dataDir, this.#key);
  }
}
