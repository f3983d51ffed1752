/** Checks that the model of the random programs refutes wrong histories. */

import { assertEquals, assertThrows } from "@std/assert";
import { Contents } from "./programs/calls.ts";
import { drawFeatures } from "./programs/features.ts";
import { checkHistory } from "./programs/history.ts";

const contents = new Contents();
const [OLD, NEW] = [1, 2].map((size) => contents.add(new Uint8Array(size)));
const PLAIN = { locks: "off", encryption: "off", hasLifecycle: false, hasPolicy: false };
const features = { ...drawFeatures(0, "standalone"), ...PLAIN, versioning: "enabled" };
const key = "a";

/** Checks requests that are given as their start, their end, their call and their outcome. */
function check(...requests): void {
  checkOn("standalone", requests);
}

function checkOn(engine, requests): void {
  const history = [
    [0, 1, { do: "put", key, etag: OLD }, { version: "v1", etag: OLD }],
    ...requests,
  ].map(([calledAt, returnedAt, call, outcome]) => ({ call, outcome, calledAt, returnedAt }));
  checkHistory({ features, contents, engine, isConcurrent: true }, history);
}

function refute(...requests): void {
  assertThrows(() => check(...requests), Error, "The model cannot explain");
}

const PUT = [{ do: "put", key, etag: NEW }, { version: "v2", etag: NEW }];
const GET_OLD = [{ do: "get", key }, { version: "v1", etag: OLD, size: 1 }];
const GET_NEW = [{ do: "get", key }, { version: "v2", etag: NEW, size: 2 }];

Deno.test("a read may miss a write only until the write has returned or been seen", () => {
  check([2, 7, ...PUT], [3, 4, ...GET_OLD], [5, 6, ...GET_NEW]);
  refute([2, 7, ...PUT], [3, 4, ...GET_NEW], [5, 6, ...GET_OLD]);
  refute([2, 3, ...PUT], [4, 5, ...GET_OLD]);
});

Deno.test("only one of two conditional writes succeeds", () => {
  const call = { do: "put", key, etag: NEW, ifMatch: OLD };
  const winner = [2, 5, call, { version: "v2", etag: NEW }];
  check(winner, [3, 4, call, { error: "PreconditionFailed" }]);
  refute(winner, [3, 4, call, { version: "v3", etag: NEW }]);
});

Deno.test("every entry of a batch succeeds and takes effect", () => {
  const call = { do: "deleteMany", entries: [{ key, version: "v2" }, { key, version: "v1" }] };
  const batch = (last) => [4, 5, call, { entries: [{ version: "v2" }, last] }];
  const missing = [6, 7, { do: "get", key }, { error: "NoSuchKey" }];
  check([2, 3, ...PUT], batch({ version: "v1" }), missing);
  refute([2, 3, ...PUT], batch({ version: "v1" }), [6, 7, ...GET_OLD]);
  refute([2, 3, ...PUT], batch({ error: "InternalError" }));
});

Deno.test("a copy has the content that its source had during the request", () => {
  const copy = [{ do: "copy", key: "d/x", from: { key } }, {
    version: "v3",
    sourceVersion: "v1",
    etag: OLD,
  }];
  check([2, 5, ...copy], [3, 4, ...PUT]);
  refute([2, 3, ...PUT], [4, 5, ...copy]);
});

Deno.test("a completion cannot outlast an abort", () => {
  const upload = { key, upload: 1 };
  const completion = { ...upload, do: "complete", parts: [{ number: 1, etag: NEW }], etag: NEW };
  const history = [
    [2, 3, { ...upload, do: "createUpload" }, {}],
    [4, 5, { ...upload, do: "putPart", number: 1, etag: NEW }, { etag: NEW }],
    [7, 8, { ...upload, do: "abort" }, {}],
    [10, 11, ...GET_OLD],
    [6, 12, completion, { version: "v2", etag: NEW }],
  ];
  assertThrows(() => checkOn("peers", history), Error, "The model cannot explain");
  refute(...history);
});

Deno.test("a listing has every version that was acknowledged before it began", () => {
  const listing = [4, 7, { do: "listVersions", key: "d/x" }, { listed: [] }];
  assertThrows(() => check(listing), Error, "misses");
  check(listing, [5, 6, { do: "delete", key, version: "v1" }, { version: "v1" }]);
});

Deno.test("a few seeds draw every value of every feature", () => {
  const drawn = Array.from({ length: 16 }, (_, seed) => drawFeatures(seed, "standalone"));
  const counts = Object.keys(drawn[0]).map((name) => new Set(drawn.map((it) => it[name])).size);
  assertEquals(counts, [16, 3, 3, 3, 2, 2, 2, 2, 3, 3]);
});
