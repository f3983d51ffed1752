/** Verifies the past of deleted buckets, which only a server-wide target can still reach. */

import { S3Error } from "../../../base/errors.ts";
import { type BucketId, originOf } from "../../remote/marker.ts";
import type { ObjectStore } from "../../../store/object_store.ts";
import {
  changeDeletedEntries,
  type DeletedEntry,
  hasKeptPast,
  listDeletedEntries,
} from "../targets/deleted_entries.ts";
import { Account } from "../../../jobs/account.ts";
import { RemoteError } from "../../remote/remote_error.ts";
import { judgeCheck, judgeError, type Verdict } from "../targets/check.ts";
import { recordCheck } from "../targets/proof.ts";
import { enterBatch } from "./batch_account.ts";
import type { Holds } from "../targets/holds.ts";
import type { ServerTarget } from "../targets/server_target.ts";
import type { ServerTargetStore } from "../targets/server_target_store.ts";
import type { Sites } from "../sites.ts";
import { idOfName } from "../targets/target_store.ts";
import { tallyPast, type VerifiedBatch } from "./verify_batch.ts";
import { verifyPastPage } from "./verify_past.ts";
import { batchBytesOf } from "../sync/walk.ts";

export interface DeletedBucket {
  readonly url: string;
  readonly bucket: string;
  /** The value that distinguishes the buckets that have had this name. */
  readonly origin: string;
}

interface Copies {
  readonly sites: Sites;
  readonly serverTargets: ServerTargetStore;
  readonly holds: Holds;
}

/** The first character of a position, which tells whether an earlier page of the run has failed. */
const PASSING = "1";
const FAILED = "2";

/** Returns the deleted buckets of all server-wide targets, or of the one with this id or URL. */
export function listDeleted(copies: Copies, name: string | undefined): Promise<DeletedBucket[]> {
  return Array.fromAsync(
    eachDeleted(copies, name),
    ([{ url }, bucket]) => ({ url, bucket: bucket.name, origin: originOf(bucket) }),
  );
}

/** Runs one step of `verify --read` for a deleted bucket. Throws NoSuchBucket and RemoteError. */
export async function verifyDeleted(
  store: ObjectStore,
  copies: Copies,
  name: string | undefined,
  origin: string,
  after = "",
): Promise<VerifiedBatch> {
  for await (const [server, bucket] of eachDeleted(copies, name)) {
    if (originOf(bucket) !== origin) continue;
    const isOwn = (it: DeletedEntry): boolean => it.url === server.url && originOf(it) === origin;
    const entry = (await listDeletedEntries(store)).find(isOwn);
    const known = entry && hasKeptPast(entry, server, copies.holds) ? { sinceMs: 0 } : {};
    const options = { isDeleted: true, known, bytesMax: batchBytesOf(server) };
    const record = async (verdict: Verdict) =>
      recordCheck(store, await copies.sites.listPlaces(server.url), "read", verdict);
    const page = await copies.sites.ofServer(server)
      .usePast(bucket, (storage) => verifyPastPage(storage, after.slice(1), options))
      .catch(async (error) => {
        if (error instanceof RemoteError) await record(judgeError(error));
        throw error;
      });
    const batch = tallyPast(page);
    const state = batch.differences.length > 0 || after.startsWith(FAILED) ? FAILED : PASSING;
    const hasPassed = state === PASSING && page.next === undefined;
    const failure = hasPassed ? undefined : batch.differences[0]?.reason ?? entry?.failure;
    if (failure !== entry?.failure) {
      const update = (it: DeletedEntry): DeletedEntry => isOwn(it) ? { ...it, failure } : it;
      await changeDeletedEntries(store, (all) => all.map(update));
    }
    const verified = {
      ...batch,
      next: page.next && state + page.next,
      deletes: server.copiesDeletions,
    };
    const account = new Account();
    enterBatch(account, verified, (key) => `${key} of the deleted bucket ${bucket.name}`);
    const verdict = judgeCheck(account);
    if (verdict.result === "failed") await record(verdict);
    return verified;
  }
  throw new S3Error("NoSuchBucket", {
    message: "The copy has no deleted bucket with this origin. The bucket may have expired.",
  });
}

async function* eachDeleted(
  { sites, serverTargets }: Copies,
  name: string | undefined,
): AsyncGenerator<[ServerTarget, BucketId]> {
  for (const server of await serverTargets.list()) {
    if (!server.keepMs || server.id !== idOfName(name ?? server.id)) continue;
    for (const bucket of await sites.ofServer(server).listDeleted()) {
      yield [server, bucket];
    }
  }
}
