import { assert, assertEquals } from "@std/assert";
import * as fc from "fast-check";
import { commonPrefixBits } from "../../../src/cluster/dht/distance.ts";
import {
  DHT_FAILING_MS,
  DHT_FRESH_MS,
  DHT_REPLACEMENTS_MAX,
  RoutingTable,
} from "../../../src/cluster/dht/routing_table.ts";
import { SeededRandom } from "../../support/seed.ts";
import { anyId, contactOf, idOf, idsOf, randomContact, sortedByDistance } from "./support.ts";

const SELF = idOf("");
const K = 3;

interface TestTable {
  readonly table: RoutingTable;
  /** Advances the clock. */
  readonly pass: (ms: number) => void;
}

function openTable({ self = SELF, k = K } = {}): TestTable {
  let elapsed = 0;
  const table = new RoutingTable(self, k, { elapsed: () => elapsed });
  return { table, pass: (ms) => void (elapsed += ms) };
}

/** Contacts in the half of the id space that does not contain the local id. */
const far = ["8", "9", "a", "b", "c"].map((digit) => contactOf(idOf(digit)));
const [first, second, third, fourth, fifth] = far as [
  typeof far[0] & object,
  typeof far[0] & object,
  typeof far[0] & object,
  typeof far[0] & object,
  typeof far[0] & object,
];

/** Creates a table whose full k-bucket holds the first three contacts, seen one second apart. */
function openFullTable(): TestTable {
  const opened = openTable();
  for (const contact of [first, second, third]) {
    assertEquals(opened.table.seen(contact), undefined);
    opened.pass(1000);
  }
  opened.pass(DHT_FRESH_MS);
  return opened;
}

function members(table: RoutingTable): string[] {
  return idsOf(table.closest(SELF, Infinity)).toSorted();
}

Deno.test("closest agrees with an exhaustive search of the table", () => {
  const ids = fc.array(anyId, { maxLength: 200 });
  fc.assert(fc.property(anyId, ids, anyId, fc.nat(25), fc.integer({ min: 1, max: 8 }), check));
  function check(self: string, ids: readonly string[], key: string, limit: number, k: number) {
    const { table } = openTable({ self, k });
    for (const id of ids) table.seen(contactOf(id));
    const all = table.closest(self, Infinity);
    assertEquals(all.length, table.size);
    assertEquals(table.closest(key, limit), sortedByDistance(key, all).slice(0, limit));
  }
});

Deno.test("the table holds all nodes while there are at most k", () => {
  const { table } = openTable({ k: 20 });
  const random = new SeededRandom(1);
  const contacts = Array.from({ length: 20 }, () => randomContact(random));
  for (const contact of contacts) table.seen(contact);
  assertEquals(table.bucketCount, 1);
  assertEquals(members(table), idsOf(contacts).toSorted());
});

Deno.test("only the k-bucket that covers the local id is split, as often as needed", () => {
  const { table } = openTable();
  for (const contact of [first, second, third]) table.seen(contact);
  table.seen(fourth);
  assertEquals([table.bucketCount, table.size, table.replacements], [2, 3, 1]);
  const near = ["0f", "0e", "0d", "0c"].map((digits) => contactOf(idOf(digits)));
  for (const contact of near) table.seen(contact);
  // Four ids have the fifth bit set, so buckets 0 to 4 exist, plus one for the closer ids.
  assertEquals([table.bucketCount, table.size, table.replacements], [6, 6, 2]);
});

Deno.test("the local id never enters the table", () => {
  const { table } = openTable();
  assertEquals(table.seen(contactOf(SELF)), undefined);
  assertEquals(table.size, 0);
});

Deno.test("a full k-bucket pings its least recently seen contact, and keeps it if it responds", () => {
  const { table } = openFullTable();
  assertEquals(table.seen(fourth), first);
  assertEquals(table.seen(fifth), undefined, "one ping at a time");
  table.seen(first);
  assertEquals(members(table), idsOf([first, second, third]));
  assertEquals(table.seen(fifth), second, "now this one was seen longest ago");
});

Deno.test("a contact that fails the ping is replaced by the newest replacement", () => {
  const { table } = openFullTable();
  table.seen(fourth);
  table.seen(fifth);
  table.failed(first.id);
  assertEquals(members(table), idsOf([second, third, fifth]));
  table.failed(second.id);
  assertEquals(members(table), idsOf([third, fourth, fifth]));
  assertEquals(table.replacements, 0);
});

Deno.test("a new contact does not trigger a ping of a fresh one", () => {
  const { table, pass } = openTable();
  for (const contact of [first, second, third]) table.seen(contact);
  pass(DHT_FRESH_MS - 1);
  assertEquals(table.seen(fourth), undefined);
  pass(1);
  assertEquals(table.seen(fourth), first);
});

Deno.test("seeing a contact again moves it to the tail and updates its address", () => {
  const { table } = openFullTable();
  const moved = { ...first, address: "moved.test:1" };
  table.seen(moved);
  assertEquals(table.find(first.id)?.contact, moved);
  assertEquals(table.size, 3);
  assertEquals(table.seen(fourth), second);
});

Deno.test("a failing contact without a replacement is omitted, but can recover", () => {
  const { table, pass } = openFullTable();
  table.failed(first.id);
  assertEquals(members(table), idsOf([second, third]));
  assertEquals(table.contactsToPing(Infinity), [first]);
  pass(DHT_FAILING_MS - 1);
  table.failed(first.id);
  assertEquals(table.size, 3);
  table.seen(first);
  assertEquals([members(table), table.contactsToPing(Infinity)], [
    idsOf([first, second, third]),
    [],
  ]);
});

Deno.test("contacts that have not been seen for a long time are due for a ping", () => {
  const { table } = openFullTable();
  assertEquals(table.contactsToPing(DHT_FRESH_MS + 2001), [first]);
  table.seen(first);
  assertEquals(table.contactsToPing(DHT_FRESH_MS + 1001), [second]);
});

Deno.test("a contact that keeps failing is evicted", () => {
  const { table, pass } = openFullTable();
  table.failed(first.id);
  pass(DHT_FAILING_MS);
  table.failed(first.id);
  assertEquals([table.size, table.contactsToPing(Infinity)], [2, []]);
});

Deno.test("a new contact replaces a failing one immediately", () => {
  const { table } = openFullTable();
  table.failed(second.id);
  assertEquals(table.seen(fourth), undefined);
  assertEquals(members(table), idsOf([first, third, fourth]));
});

Deno.test("no contact is evicted when all fail, because this node is probably partitioned", () => {
  const { table, pass } = openFullTable();
  for (let round = 0; round < 3; round++) {
    for (const { id } of [first, second, third]) table.failed(id);
    pass(DHT_FAILING_MS);
  }
  assertEquals([table.closest(SELF, K), table.contactsToPing(Infinity).length], [[], 3]);
});

Deno.test("a failing replacement is dropped", () => {
  const { table } = openFullTable();
  table.seen(fourth);
  table.failed(fourth.id);
  table.failed(first.id);
  assertEquals(members(table), idsOf([second, third]));
});

Deno.test("a k-bucket is idle until a lookup in its range, and its random ids lie in that range", () => {
  const { table, pass } = openTable();
  for (const digits of ["8", "9", "a", "4", "5", "6", "2"]) table.seen(contactOf(idOf(digits)));
  assertEquals(table.bucketCount, 3);
  pass(1000);
  assertEquals(table.idleBuckets(1001), []);
  assertEquals(table.idleBuckets(1000), [0, 1, 2]);
  table.markLookup(idOf("5"));
  assertEquals(table.idleBuckets(1000), [0, 2]);
  const random = new SeededRandom(1);
  for (const bucket of [0, 1, 2]) {
    for (let time = 0; time < 50; time++) {
      assertEquals(commonPrefixBits(SELF, table.randomIdIn(bucket, random)), bucket);
    }
  }
});

Deno.test("the table stays bounded for arbitrary ids", () => {
  const { table } = openTable({ k: 20 });
  const random = new SeededRandom(1);
  for (let bits = 0; bits < 160; bits++) {
    for (let time = 0; time < 100; time++) table.seen(contactOf(table.randomIdIn(bits, random)));
  }
  assert(table.size <= 160 * 20, `${table.size} contacts`);
  assert(table.size > 150 * 20, "the test must try to fill it");
  assert(table.replacements <= 160 * DHT_REPLACEMENTS_MAX);
});
