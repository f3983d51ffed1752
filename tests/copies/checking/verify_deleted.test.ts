import { assertEquals, assertMatch, assertRejects } from "@std/assert";
import { originOf } from "../../../src/copies/remote/marker.ts";
import {
  changeDeletedEntries,
  listDeletedEntries,
} from "../../../src/copies/replication/targets/deleted_entries.ts";
import { verifyDeleted } from "../../../src/copies/replication/verify/verify_deleted.ts";
import { openLocalBucket } from "../../support/stores/local_bucket.ts";
import { runInProcess } from "../../support/programs/run_in_process.ts";
import { TempDir } from "../../support/temp_dir.ts";
import { startSource } from "../../support/copies/whole_server.ts";

Deno.test("only a whole run without a failure clears that of a deleted bucket", async () => {
  await using local = await openLocalBucket();
  const { store } = local;
  const url = "https://copy";
  const bucket = { name: "gone", createdMs: 1 };
  // These records fill more than one page.
  const names = Array.from({ length: 10_100 }, (_, at) => `past/${100_000 + at}`);
  let damaged: string | undefined;
  const storage = {
    origin: originOf(bucket),
    read: (name: string) => Promise.resolve(name === damaged ? new Uint8Array(1) : undefined),
    listNamesAfter: (after: string) => names.filter((name) => name > after),
    listNames: () => [],
  };
  const site = { listDeleted: () => [bucket], usePast: (_bucket, work) => work(storage) };
  const copies = {
    sites: { ofServer: () => site, listPlaces: () => [] },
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
});

Deno.test("the verification of an unknown origin is refused", async () => {
  await using temp = await TempDir.make();
  await using server = await startSource({ dataDir: temp.path });
  const { status, text } = await server.send("GET", "/_zs3/replication/verify?bucket=old&origin=x");
  assertEquals(status, 404);
  assertMatch(JSON.parse(text).error, /no deleted bucket with this origin/);
});

Deno.test("a deleted bucket that expires during verify --read does not end the run", async () => {
  const deletedBuckets = ["gone", "kept"].map((it) => ({ url: "/copy", bucket: it, origin: it }));
  let status = 404;
  await using server = Deno.serve({ hostname: "127.0.0.1", port: 0, onListen() {} }, ({ url }) => {
    if (url.includes("origin=gone")) return Response.json({ error: "refused" }, { status });
    // One body serves as the overview, the list of deleted buckets and a batch.
    const batch = { differences: [], unverified: [], verified: 0, compared: 0, pastStates: 2 };
    const overview = { targets: [], serverTargets: [{ id: "0123456789ab" }] };
    return Response.json({ ...overview, states: [], deletedBuckets, ...batch });
  });
  const verify = () =>
    runInProcess(["replication", "verify", "--all", "--read", `--port=${server.addr.port}`]);
  const { output } = await verify();
  assertMatch(output, /^the past of the deleted bucket gone .*: not verified: .* expired/m);
  assertMatch(output, /read 2 earlier states/);
  status = 500;
  await assertRejects(verify, Error, "refused");
});
