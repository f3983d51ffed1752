/**
 * Defines what the replication tasks need from the place that holds the copies. An instance is
 * bound to the local store and to one target. Failures of the target are thrown as RemoteError.
 */

import type { ObjectInfo, Target } from "../../store/object_store.ts";
import type { ComparedBatch, CompareQuery } from "../remote/compare_bucket.ts";
import type { ContentVerdict } from "../remote/compare_content.ts";
import type { CopyResult } from "../remote/copy_object.ts";

/** Disposing of a destination aborts its operations. */
export interface Destination extends Disposable {
  readonly signal: AbortSignal;
  /** Throws unless the target can receive copies. */
  ping(): Promise<void>;
  /** Works like `ping`, and prepares for `confirm`. */
  connect(): Promise<void>;
  /** Waits for operations of this destination. If they take longer, disposes of it and throws. */
  within<T>(timeoutMs: number, operations: Promise<T>): Promise<T>;
  /**
   * Makes the key on the target match its current state. It is idempotent, and the caller must
   * serialize the calls for each key. Nothing is deleted unless `mayDelete` is set. With
   * `isResend`, the bytes are sent even if the copy's metadata matches.
   */
  copy(target: Target, mayDelete: boolean, isResend?: boolean): Promise<CopyResult>;
  /** Compares the local keys with their copies, in key order. */
  compare(bucket: string, query: CompareQuery): AsyncIterable<ComparedBatch>;
  /** Returns one page of the keys that only the target has. */
  findExtras(bucket: string, query: ExtrasQuery): Promise<ExtrasPage>;
  /** Looks up the copy of a current version, before that version is evicted or expired. */
  confirm(info: ObjectInfo): Promise<Confirmation>;
  /** Reads the whole copy as a restore does. Returns undefined if there is none. */
  readBack(target: Target): Promise<ContentVerdict | undefined>;
}

export interface ExtrasQuery extends Required<Pick<CompareQuery, "prefix" | "covers">> {
  /** The token of the previous page. */
  readonly token: string | undefined;
}

export interface ExtrasPage {
  readonly keys: readonly string[];
  /** The token for the next page, or undefined at the end. */
  readonly token: string | undefined;
}

export type Confirmation =
  | { readonly kind: "present" }
  /** The target has the copy but omits it from listings, so a restore would miss it. */
  | { readonly kind: "unlisted" }
  | { readonly kind: "lost"; readonly reason: string };

/** The reason for a difference that neither a queued change nor a comparison would repair. */
export const DAMAGED_COPY = "a file in the mirror is missing or damaged";
export const COPY_GONE = "the target no longer has the copy";
