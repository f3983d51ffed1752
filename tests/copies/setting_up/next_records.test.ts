/** Tables of the records that a copy's past has after one change. */

import { assertEquals } from "@std/assert";
import { NO_META } from "../../../src/copies/import/remote_source.ts";
import { nextBucketPast } from "../../../src/copies/replication/past/next_bucket_past.ts";
import { needsRecord, nextKeyPast } from "../../../src/copies/replication/past/next_key_past.ts";

const origin = "o";
const key = "k";
const asStored = (record) => JSON.parse(JSON.stringify(record));
const objectAt = (modifiedMs) => ({ key, modifiedMs, etag: "e", size: 5, meta: NO_META });
const copyAt = (fromMs) => ({ id: `${fromMs} e`, fromMs, bytes: 5 });
const NEVER_WRITTEN = { fromMs: 0, untilMs: 10 };
const REPLACED = { id: "10 e", fromMs: 10, untilMs: 20 };
const MOVE = { bucket: "b", key: "new", atMs: 20 };

/** Unless a row says otherwise, the copy has an object from time 10, and the change is at 20. */
const KEY_ROWS = {
  "an overwrite ends the state of the copy": {
    change: { next: objectAt(20) },
    states: [{ id: "20 e", fromMs: 20 }, REPLACED, NEVER_WRITTEN],
  },
  "two changes in one sync leave the time between them uncovered": {
    change: { next: objectAt(30) },
    causes: { changesMs: [20, 30] },
    states: [{ id: "30 e", fromMs: 30 }, REPLACED, NEVER_WRITTEN],
  },
  "a queued deletion has no further cause": {
    states: [{ fromMs: 20 }, REPLACED, NEVER_WRITTEN],
  },
  "a removal by hand is a loss, whose content stays in place": {
    change: { isDestructive: false },
    causes: { isLost: true },
    states: [{ fromMs: 20, isLost: true }, REPLACED, NEVER_WRITTEN],
    fields: { copyBytes: 5 },
  },
  "a written file that is gone before its copy counts as lost, and not as deleted": {
    causes: { isWrite: true },
    states: [{ fromMs: 20, isLost: true }, REPLACED, NEVER_WRITTEN],
  },
  "a removal without a queue entry is unexplained, and its time is uncertain": {
    causes: { changesMs: undefined },
    states: [{ fromMs: 20, isUnexplained: true }, { ...REPLACED, uncertainMs: 11 }, NEVER_WRITTEN],
  },
  "a move marks the absence and the object that has left": {
    causes: { isMoved: true, movedTo: "b/new" },
    states: [{ fromMs: 20, isMoved: true, move: MOVE }, { ...REPLACED, move: MOVE }, NEVER_WRITTEN],
  },
  "the absence before a new object records the move of a file that was never copied": {
    change: { next: objectAt(21) },
    facts: { current: undefined },
    causes: { changesMs: [21], movedTo: "b/new" },
    states: [{ id: "21 e", fromMs: 21 }, { fromMs: 0, untilMs: 21, move: MOVE }],
    fields: { copy: undefined },
  },
  "the first absence ends at the oldest version": {
    facts: { oldestVersionMs: 4 },
    states: [{ fromMs: 20 }, REPLACED, { fromMs: 0, untilMs: 4 }],
  },
  "an old object that returns is dated by its return": {
    change: { next: "copied" },
    facts: { old: { origin, key, states: [{ fromMs: 5 }] } },
    states: [{ id: "10 e", fromMs: 20 }, { fromMs: 5, untilMs: 20 }],
  },
  "a state whose content is neither saved nor current is dropped": {
    facts: { current: undefined, old: { origin, key, states: [{ id: "10 e", fromMs: 10 }] } },
    states: [{ fromMs: 20 }],
    fields: { copy: undefined },
  },
  "the deleted versions stay listed": {
    facts: { old: { origin, key, states: [{ fromMs: 0 }], removed: [{ id: "v" }] } },
    states: [{ fromMs: 20 }, REPLACED, NEVER_WRITTEN],
    fields: { removed: [{ id: "v" }] },
  },
};

for (const [name, row] of Object.entries(KEY_ROWS)) {
  Deno.test(`the next record of a key: ${name}`, () => {
    const causes = { changesMs: [20], ...row.causes };
    const facts = { origin, current: copyAt(10), timesMs: causes.changesMs ?? [20], ...row.facts };
    assertEquals(
      asStored(nextKeyPast({ key, isDestructive: true, ...row.change }, facts, causes)),
      asStored({ origin, key, copy: "10 e", states: row.states, ...row.fields }),
    );
  });
}

Deno.test("a key with one object needs a record only for a gap, a move or deleted versions", () => {
  const next = objectAt(20);
  const rows = [
    [{ next }, [10, 20], {}, false],
    [{ next }, [10, 20], { wasDisplaced: true }, true],
    [{}, [20, 20], {}, false],
    [{}, [10, 20], {}, true],
    [{ next }, [20], { movedTo: "b/new" }, true],
    [{ next, removed: [] }, [20], {}, false],
    [{ next, removed: [{ id: "v" }] }, [20], {}, true],
  ];
  assertEquals(rows.map((row) => needsRecord(...row)), rows.map((row) => row.at(-1)));
});

const RECORD = { origin, sinceMs: 10, keepMs: 50, horizonMs: 30, witnessedMs: 0 };
const FACTS = { origin, keepMs: 50, nowMs: 100, horizonMs: 30, syncedMs: 90, hasRecord: true };

/** Each row has the old record, the facts that differ, and the fields that differ from RECORD. */
const BUCKET_ROWS = {
  "nothing changes without a reason": [RECORD, {}, {}],
  "a new past begins now": [undefined, { hasRecord: false }, { sinceMs: 100 }],
  "a damaged record proves nothing earlier": [undefined, {}, { sinceMs: 100, witnessedMs: 100 }],
  "the past begins when --keep is turned on": [{ ...RECORD, keepMs: 0 }, {}, { sinceMs: 100 }],
  "turning --keep off retains the beginning": [RECORD, { keepMs: 0 }, { keepMs: 0 }],
  "release 0.5.0 recorded no links": [{ ...RECORD, witnessedMs: undefined }, {}, {
    witnessedMs: 100,
  }],
  "removals are purged up to the horizon": [RECORD, { expiresRemovals: true }, {
    expiresRemovals: true,
    purgedMs: 30,
  }],
  "only copied removals are purged": [RECORD, { expiresRemovals: true, syncedMs: 19 }, {
    expiresRemovals: true,
    purgedMs: 20,
  }],
  "an earlier purge stays recorded": [{ ...RECORD, purgedMs: 25 }, {}, { purgedMs: 25 }],
  "a doubt is extended, and those behind the horizon are dropped": [
    { ...RECORD, doubts: [{ fromMs: 11, untilMs: 30 }, { fromMs: 40, untilMs: 50 }] },
    { doubt: { fromMs: 40, untilMs: 60 } },
    { doubts: [{ fromMs: 40, untilMs: 60 }] },
  ],
  "the folders stay if there are too many to list": [{ ...RECORD, folders: { "a/": [] } }, {}, {
    folders: { "a/": [] },
  }],
};

for (const [name, [old, facts, fields]] of Object.entries(BUCKET_ROWS)) {
  Deno.test(`the next record of a bucket: ${name}`, () => {
    assertEquals(nextBucketPast(old, { ...FACTS, ...facts }), { ...RECORD, ...fields });
  });
}
