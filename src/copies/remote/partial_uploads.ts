/**
 * Remembers the parts and chunks that a target has of unfinished uploads, so that they are resumed
 * or deleted. The list is part of the target's progress, and so needs no request or permission.
 */

import { systemTimers } from "../../base/async/timers.ts";
import { FullBackoff } from "./full_backoff.ts";
import { isTargetFull, RemoteError } from "./remote_error.ts";

export type PartialUpload = PartialMultipart | PartialChunks;

interface UploadedVersion {
  /** The value that a later attempt must have to continue the upload. */
  readonly id: string;
  readonly key: string;
  readonly modifiedMs: number;
  /** The number of bytes in the whole upload. */
  readonly size: number;
}

export interface PartialMultipart extends UploadedVersion {
  readonly kind: "parts";
  /** The object's full name on the target. */
  readonly name: string;
  readonly uploadId: string;
  /** The ETag of each part that has arrived, or "" if it is the quoted MD5. */
  readonly etags: (string | null)[];
}

export interface PartialChunks extends UploadedVersion {
  readonly kind: "chunks";
  /** The bucket's folder on the target. Releases up to 1.0.0-rc.1 did not record it. */
  readonly folder?: string;
  /**
   * The number of leading chunks that have arrived, and one digest of their content. A count of 0
   * means that chunks had arrived and are being discarded.
   */
  sent?: { readonly count: number; readonly digest: string };
}

/** Owned by partial_uploads.ts. */
export interface UploadRecord {
  /** The uploads that are running or were interrupted. */
  uploads?: readonly PartialUpload[] | undefined;
}

export class PartialUploads {
  readonly backoff = new FullBackoff(systemTimers);
  readonly #state: UploadRecord;
  readonly #saveState: () => Promise<void>;

  /** `saveState` makes `state` durable, which the owner also does every second. */
  constructor(
    state: UploadRecord,
    saveState = (): Promise<void> => Promise.resolve(),
  ) {
    this.#state = state;
    this.#saveState = saveState;
  }

  get all(): readonly PartialUpload[] {
    return this.#state.uploads ?? [];
  }

  find(id: string): PartialUpload | undefined {
    return this.all.find((upload) => upload.id === id);
  }

  add<Upload extends PartialUpload>(upload: Upload): Upload {
    this.#state.uploads = [...this.all, upload];
    return upload;
  }

  remove(id: string): void {
    const others = this.all.filter((upload) => upload.id !== id);
    this.#state.uploads = others.length > 0 ? others : undefined;
  }

  /** Ignores a failure, because a full system disk must not stop the copying. */
  save(): Promise<void> {
    return this.#saveState().catch(() => {});
  }
}

/** Returns whether an upload that has failed like this is worth keeping for the next attempt. */
export function isInterruption(error: unknown): boolean {
  if (isTargetFull(error)) return false;
  return !(error instanceof RemoteError) || (error.isRetryable && error.code !== "SourceChanged");
}
