/** Tests that the stored list names a multipart upload for as long as the target has its parts. */

import { assertEquals, assertMatch, assertRejects } from "@std/assert";
import { findRoot } from "../../../src/copies/remote/response_xml.ts";
import { uploadParts } from "../../../src/copies/remote/upload_parts.ts";
import { PartialUploads } from "../../../src/copies/remote/partial_uploads.ts";
import { discardUpload } from "../../../src/copies/replication/sync/abandoned_uploads.ts";
import { listLeftUploads } from "../../../src/copies/replication/targets/left_uploads.ts";
import { discardEndedUploads } from "../../../src/copies/replication/upkeep/ended_uploads.ts";
import { openFileStore } from "../../../src/standalone/file_store.ts";
import { TempDir } from "../../support/temp_dir.ts";
import { RemoteError } from "../../../src/copies/remote/remote_error.ts";
import { Semaphore } from "../../../src/base/async/semaphore.ts";

/** Returns an upload of one part to a target whose requests with the given methods fail. */
function openUpload(failures: Record<string, Error>) {
  const events: string[] = [];
  const call = ({ method }) => {
    events.push(method);
    return failures[method] ? Promise.reject(failures[method]) : Promise.resolve({ headers: {} });
  };
  const created = findRoot("<Result><UploadId>id</UploadId></Result>");
  const remote = {
    client: { call, callXml: (request) => request.body ? call(request) : created },
    call: (_key, request) => call(request),
    locate: (key) => ({ bucket: "copy", key }),
    streams: new Semaphore(1),
  };
  const uploads = new PartialUploads({}, () => Promise.resolve(events.push("save")));
  const content = { info: { key: "a", meta: {} }, bytes: { parts: [{ md5: "" }] }, uploads };
  return { events, remote, uploads, send: () => uploadParts(remote, content, {}, {}) };
}

Deno.test("an upload is stored before its first part, and a part after it has arrived", async () => {
  const failures = { PUT: new Error("cut") };
  const { events, uploads, send } = openUpload(failures);
  await assertRejects(send, Error, "cut");
  delete failures.PUT;
  await send();
  assertEquals([events, uploads.all], [["save", "PUT", "PUT", "POST"], []]);
});

Deno.test("an upload is forgotten only after its completion or its abort", async () => {
  const POST = new RemoteError("InvalidPart", "refused");
  const DELETE = new Error("cut");
  const { remote, uploads, send } = openUpload({ POST, DELETE });
  await assertRejects(send, Error, "refused");
  assertEquals(uploads.all.length, 1);
  const open = {
    target: { url: "http://127.0.0.1/copy" },
    destination: { kind: "bucket", remote },
  };
  const discard = () => discardUpload(open, uploads, uploads.all[0]);
  await assertRejects(discard, Error, "cut");
  assertEquals(uploads.all.length, 1);
});

Deno.test("a removed target that refuses an abort leaves one record of the upload", async () => {
  const PUT = new Error("cut");
  const DELETE = new RemoteError("AccessDenied", "refused", { status: 403 });
  const { remote, uploads, send } = openUpload({ PUT, DELETE });
  await assertRejects(send, Error, "cut");
  await using temp = await TempDir.make();
  await using store = await openFileStore({ dataDir: temp.path, durability: "relaxed" });
  const destination = {
    kind: "bucket",
    remote,
    within: (_ms, work) => work,
    [Symbol.dispose]() {},
  };
  const target = { url: "http://127.0.0.1/copy" };
  const notices = [];
  const sites = { open: () => destination };
  const log = { notice: (line) => notices.push(line) };
  await discardEndedUploads({ store, bucket: "photos", target, sites, log }, uploads.all);
  assertMatch(notices.join(), /may not delete there$/);
  assertEquals((await listLeftUploads(store, "photos")).map(({ key }) => key), ["a"]);
});
