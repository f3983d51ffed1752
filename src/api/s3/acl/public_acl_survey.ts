/**
 * Finds the public ACLs that releases before 0.6.0 accepted in buckets that follow MinIO. A bucket
 * without any gets `MINIO_ACCESS`, and is not searched again.
 */

import { advise, type Problem } from "../../../base/problem.ts";
import { shell } from "../../../base/shell.ts";
import type { Pass } from "../../../jobs/scheduler.ts";
import { allUploads, allVersions } from "../../../store/all_versions.ts";
import { followsMinio, MINIO_ACCESS } from "../../../store/minio_origin.ts";
import type { BucketInfo, BucketSettings, ObjectStore } from "../../../store/object_store.ts";
import { grantsOf, isPublicGrant } from "../../protocol/headers/grants.ts";
import { findPublicAccess } from "../buckets/public_access.ts";

/** Makes a bucket follow MinIO from now on, however the server is started. */
const UNPROVEN = { minioAccess: "mayHavePublicAcls" } as const;
/** The time for which a running search is not reported, so that a short one raises no alert. */
const QUIET_MS = 30_000;

export class PublicAclSurvey {
  readonly #store: ObjectStore;
  readonly #replacesMinio: boolean;
  /** The first public item of each suspect bucket, or undefined until it has been searched. */
  #examples = new Map<string, string | undefined>();
  #quietUntilMs = 0;

  constructor(store: ObjectStore, replacesMinio: boolean) {
    this.#store = store;
    this.#replacesMinio = replacesMinio;
  }

  async run(pass: Omit<Pass, "report">): Promise<void> {
    const suspects = (await pass.listBuckets()).filter(({ settings }) => this.#isSuspect(settings));
    this.#examples = new Map(suspects.map(({ name }) => [name, this.#examples.get(name)]));
    this.#quietUntilMs ||= performance.now() + QUIET_MS;
    await pass.eachBucket(async (bucket) => {
      if (bucket.isMissing || !followsMinio(bucket.settings, this.#replacesMinio)) return;
      if (!followsMinio(bucket.settings)) {
        await this.#store.updateBucket(bucket.name, { settings: UNPROVEN });
      }
      if (!this.#isSuspect(bucket.settings)) return;
      const example = await this.#findPublic(bucket, pass.signal);
      if (example !== undefined) this.#examples.set(bucket.name, example);
      else await this.#store.updateBucket(bucket.name, { settings: MINIO_ACCESS });
    });
    this.#quietUntilMs = -Infinity;
  }

  listProblems(): Problem[] {
    return [...this.#examples]
      .filter(([bucket]) => this.#isSuspect(this.#store.knownSettings(bucket)))
      .filter(([, example]) => example !== undefined || performance.now() > this.#quietUntilMs)
      .map(([bucket, example]) => ({
        kind: "public-acls",
        subject: bucket,
        message: example === undefined
          ? `The bucket ${bucket} has not been searched yet for public ACLs that MinIO would have ignored`
          : `The bucket ${bucket} has public ACLs that MinIO would have ignored, for ` +
            `example on ${example}`,
        actions: advise([
          "End that access with:",
          shell`aws s3api put-public-access-block --bucket ${bucket} ` +
          `--public-access-block-configuration ${blockFlags(this.#store.knownSettings(bucket))}`,
        ]),
      }));
  }

  #isSuspect(settings: BucketSettings | undefined): boolean {
    return followsMinio(settings, this.#replacesMinio) &&
      settings?.minioAccess !== MINIO_ACCESS.minioAccess &&
      !findPublicAccess({ settings }).ignorePublicAcls;
  }

  async #findPublic({ name, acl }: BucketInfo, signal: AbortSignal): Promise<string | undefined> {
    if (isPublic(acl)) return "the bucket itself";
    // Uploads come first, so that one which completes meanwhile is found among the objects.
    for await (const { key, meta } of allUploads(this.#store, name)) {
      if (isPublic(meta.acl)) return `an unfinished upload of ${JSON.stringify(key)}`;
    }
    for await (const versions of allVersions(this.#store, name, { skipsHashing: true })) {
      signal.throwIfAborted();
      for (const entry of versions) {
        if (entry.kind === "object" && isPublic(entry.object.meta.acl)) {
          return JSON.stringify(entry.object.key);
        }
      }
    }
    return undefined;
  }
}

/** Repeats the bucket's other flags, because the command replaces all of them. */
function blockFlags(settings: BucketSettings | undefined): string {
  return Object.entries({ ...findPublicAccess({ settings }), ignorePublicAcls: true })
    .filter(([, isSet]) => isSet)
    .map(([name]) => `${name.charAt(0).toUpperCase()}${name.slice(1)}=true`).join();
}

function isPublic(acl: string): boolean {
  return grantsOf(acl, { owner: undefined, bucketOwner: undefined }).some(isPublicGrant);
}
