/** Aborts multipart uploads that were left unfinished for longer than `--upload-max-age`. */

import { ignoreCodes } from "../base/errors.ts";
import { allUploads } from "../store/all_versions.ts";
import type { ObjectStore } from "../store/object_store.ts";
import { type AgeOptions, openAges } from "./clock/ages.ts";
import type { Pass } from "./scheduler.ts";

export const UPLOAD_SWEEP_INTERVAL_MS = 3_600_000; // also the interval of each engine's cleanup

export interface UploadExpiryOptions extends AgeOptions {
  readonly store: Pick<ObjectStore, "listUploads" | "abortUpload">;
  readonly ageMsMax: number;
  /** Selects the buckets that this server is responsible for. By default, all are. */
  readonly isOwn?: ((bucket: string) => boolean) | undefined;
}

export function expireUploads(
  options: UploadExpiryOptions,
  pass: Pick<Pass, "eachBucket" | "signal">,
): Promise<void> {
  const { store, ageMsMax, isOwn = () => true } = options;
  return pass.eachBucket(async ({ name }) => {
    if (!isOwn(name)) return;
    for await (const upload of allUploads(store, name)) {
      if (pass.signal.aborted) return;
      const { nowMs, ageFrom } = (await openAges(options, name))();
      if (nowMs - ageFrom(upload.initiatedMs) <= ageMsMax) continue;
      // A client may have completed or aborted the upload since it was listed.
      await store.abortUpload(upload).catch(ignoreCodes("NoSuchUpload"));
    }
  });
}
