/** Tests at-most-once delivery: the replay window, token expiry and session eviction. */

import { assert, assertEquals } from "@std/assert";
import * as fc from "fast-check";
import { systemRandom } from "../../../src/base/async/clock.ts";
import { ReplayWindow } from "../../../src/cluster/transport/link/replay_window.ts";
import {
  PEER_SESSION_MS_MAX,
  SessionTable,
} from "../../../src/cluster/transport/link/session_table.ts";
import { TestTimers } from "../../support/cluster/peer_node.ts";
import { PEER_SESSIONS_MAX } from "../../../src/cluster/transport/http_transport.ts";

const FROM = { id: "a".repeat(40), address: "10.0.0.1:9000" };

Deno.test("the replay window accepts each number once, and rejects numbers behind it", () => {
  const size = 64;
  const numbers = fc.array(
    fc.oneof(fc.integer({ min: -1, max: 300 }), fc.integer({ min: 1, max: 2 ** 53 - 1 })),
    { maxLength: 300 },
  );
  fc.assert(
    fc.property(numbers, (series) => {
      const window = new ReplayWindow(size);
      const seen = new Set<number>();
      let highest = 0;
      for (const number of series) {
        const isNew = number >= 1 && number > highest - size && !seen.has(number);
        assertEquals(window.claim(number), isNew, `${number} after ${[...seen]}`);
        if (isNew) seen.add(number);
        highest = Math.max(highest, isNew ? number : 0);
      }
    }),
    { numRuns: 500 },
  );
});

for (const number of [0, -1, 0.5, NaN, Infinity, 2 ** 53]) {
  Deno.test(`${number} is not a valid sequence number`, () => {
    assert(!new ReplayWindow(64).claim(number));
  });
}

Deno.test("a call is admitted once, and attributed to the token's owner", () => {
  const table = new SessionTable(new TestTimers(), systemRandom);
  const token = table.issue(FROM);
  for (const counter of [3, 1, 2]) {
    assertEquals(table.admit(token, counter), { kind: "admitted", from: FROM });
    assertEquals(table.admit(token, counter), { kind: "replayed" });
  }
});

Deno.test("each token of a caller has a separate session", () => {
  const table = new SessionTable(new TestTimers(), systemRandom);
  const first = table.issue(FROM);
  const second = table.issue(FROM);
  assertEquals(table.admit(first, 1).kind, "admitted");
  assertEquals(table.admit(second, 1).kind, "admitted");
});

Deno.test("foreign, altered and forged tokens are unknown and use no memory", () => {
  const table = new SessionTable(new TestTimers(), systemRandom);
  const token = table.issue(FROM);
  const other = new SessionTable(new TestTimers(), systemRandom).issue(FROM);
  const forged = btoa(JSON.stringify([1, 0, FROM.id, FROM.address]));
  const changed = Array.from(token, (character, at) => {
    return token.slice(0, at) + (character === "0" ? "1" : "0") + token.slice(at + 1);
  }).filter((text) => text !== token);
  for (const wrong of [other, "", ".", "x", forged, `${forged}.${"0".repeat(64)}`, ...changed]) {
    assertEquals(table.admit(wrong, 1), { kind: "unknownSession" }, wrong);
  }
  assertEquals(table.size, 0);
});

Deno.test("a token expires, but replays of its admitted calls are still detected", () => {
  const timers = new TestTimers();
  const table = new SessionTable(timers, systemRandom);
  const token = table.issue(FROM);
  const unused = table.issue(FROM);
  assertEquals(table.admit(token, 1).kind, "admitted");
  timers.skip(PEER_SESSION_MS_MAX + 1);
  assertEquals(table.admit(token, 2), { kind: "unknownSession" });
  assertEquals(table.admit(token, 1), { kind: "replayed" });
  assertEquals(table.admit(unused, 1), { kind: "unknownSession" });
  assertEquals(table.size, 1);
});

Deno.test("memory is bounded, and an evicted session cannot be reopened", () => {
  const table = new SessionTable(new TestTimers(), systemRandom);
  const tokens = Array.from({ length: PEER_SESSIONS_MAX + 100 }, () => table.issue(FROM));
  for (const token of tokens) assertEquals(table.admit(token, 1).kind, "admitted");
  assertEquals(table.size, PEER_SESSIONS_MAX);
  const kinds = tokens.map((token) => table.admit(token, 1).kind);
  const expected = tokens.map((_, at) => at < 100 ? "unknownSession" : "replayed");
  assertEquals(kinds, expected);
});

Deno.test("an active session is retained when others are evicted", () => {
  const table = new SessionTable(new TestTimers(), systemRandom);
  const busy = table.issue(FROM);
  for (let counter = 1; counter <= PEER_SESSIONS_MAX * 2; counter++) {
    assertEquals(table.admit(busy, counter).kind, "admitted");
    assertEquals(table.admit(table.issue(FROM), 1).kind, "admitted");
  }
});

Deno.test("an unused token that is older than an evicted session is unknown", () => {
  const table = new SessionTable(new TestTimers(), systemRandom);
  const unused = table.issue(FROM);
  for (let count = 0; count <= PEER_SESSIONS_MAX; count++) table.admit(table.issue(FROM), 1);
  assertEquals(table.admit(unused, 1), { kind: "unknownSession" });
  assertEquals(table.admit(table.issue(FROM), 1).kind, "admitted");
});
