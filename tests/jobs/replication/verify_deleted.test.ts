import { assertEquals } from "@std/assert";
import { originOf } from "../../../src/jobs/remote/marker.ts";
import {
  changeDeletedEntries,
  listDeletedEntries,
} from "../../../src/jobs/replication/targets/deleted_entries.ts";
import { verifyDeleted } from "../../../src/jobs/replication/verify/verify_deleted.ts";
import { openLocalBucket } from "../../support/local_bucket.ts";

Deno.test("only a whole run without a failure clears that of a deleted bucket", async () => {
  await using local = await openLocalBucket();
  const [{ store }, url, bucket] = [local, "https://copy", { name: "gone", createdMs: 1 }];
  // These records fill more than one page.
  const names = Array.from({ length: 10_100 }, (_, at) => `past/${100_000 + at}`);
  let damaged: string | undefined;
  const storage = {
    read: (name: string) => Promise.resolve(name === damaged ? new Uint8Array(1) : undefined),
    listNamesAfter: (after: string) => names.filter((name) => name > after),
    listNames: () => [],
    listSaved: () => [],
  };
  const site = { listDeleted: () => [bucket], usePast: (_bucket, work) => work(storage) };
  const copies = {
    sites: { ofServer: () => site },
    serverTargets: { list: () => [{ id: "copy", url, keepMs: 1, addedMs: 1 }] },
  };
  await changeDeletedEntries(store, () => [{ ...bucket, url, deletedMs: 2, bytes: 1 }]);
  /** Returns whether a failure is recorded after each page. */
  const verify = async () => {
    const failed = [];
    let after: string | undefined;
    do {
      after = (await verifyDeleted(store, copies, "copy", originOf(bucket), after)).next;
      failed.push((await listDeletedEntries(store))[0].failure !== undefined);
    } while (after !== undefined);
    return failed;
  };
  damaged = names.at(-1);
  assertEquals([await verify(), await verify()], [[false, true], [true, true]]);
  damaged = names[0];
  assertEquals(await verify(), [true, true]);
  damaged = undefined;
  assertEquals(await verify(), [true, false]);
  // A bucket that expires during a run does not end the run.
  site.listDeleted = () => [];
  const gone = await verifyDeleted(store, copies, "copy", originOf(bucket));
  assertEquals([gone.unverified.length, gone.differences, gone.next], [1, [], undefined]);
});
