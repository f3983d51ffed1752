/** Tests one node's membership view: merging, gossip and eviction. */

import { assert, assertEquals, assertRejects } from "@std/assert";
import { MISSED_BEFORE_EVICTION } from "../../../src/cluster/peers/membership/liveness.ts";
import { Membership } from "../../../src/cluster/peers/membership/membership.ts";
import { Counters } from "../../../src/cluster/members/counters.ts";
import { Peers } from "../../../src/cluster/members/peers.ts";
import { STAGE, type Stage } from "../../../src/cluster/peers/membership/stages.ts";
import { memberKey } from "../../../src/cluster/members/member.ts";
import { LIMITS } from "../../../src/base/limits.ts";
import { PeerError, PeerFault, type Reply } from "../../../src/cluster/transport/transport.ts";
import type { Json, JsonObject } from "../../../src/base/json.ts";
import { EventLoop } from "../../sim/event_loop.ts";
import { VirtualTimers } from "../../sim/virtual_time.ts";
import { SeededRandom } from "../../support/seed.ts";
import { contactOf, keyOf } from "./bench.ts";

const GONE_MS = 60_000;

class Disk {
  readonly values = new Map<string, string>();
  /** A promise that every write waits for. */
  gate: Promise<void> = Promise.resolve();

  getValue(name: string): Json | undefined {
    const text = this.values.get(name);
    return text === undefined ? undefined : JSON.parse(text);
  }

  async setValue(name: string, value: Json): Promise<void> {
    const text = JSON.stringify(value);
    await this.gate;
    this.values.set(name, text);
  }
}

class World {
  readonly loop = new EventLoop();
  readonly timers = new VirtualTimers(this.loop);
  readonly disk = new Disk();

  open(): Membership {
    return new Membership({
      self: contactOf(0),
      values: this.disk,
      timers: this.timers,
      random: new SeededRandom(0),
      goneAfterMs: GONE_MS,
    });
  }

  /** Creates a view with members in the given stages. The first member is the node itself. */
  with(stages: readonly Stage[]): Membership {
    const members = Object.fromEntries(stages.map((stage, index) => [keyOf(index), stage]));
    this.disk.values.set(
      "cluster.view",
      JSON.stringify({ self: keyOf(0), stages: members, addresses: addresses(stages.length) }),
    );
    return this.open();
  }
}

function addresses(count: number): JsonObject {
  return Object.fromEntries(
    Array.from({ length: count }, (_, index) => [contactOf(index).id, contactOf(index).address]),
  );
}

function viewOf(index: number, stages: JsonObject, more: JsonObject = {}): JsonObject {
  const cluster = { id: "cluster", phase: "used", earlierNodes: [] };
  const storage = { zone: "", totalBytes: 1e12 };
  return { as: keyOf(index), stages, cluster, storage, addresses: {}, ...more };
}

Deno.test("membership: a late rejection of the previous incarnation is ignored", async () => {
  const membership = new World().with([STAGE.settled, STAGE.settled]);
  const answer = Promise.withResolvers<Reply>();
  const peers = new Peers({
    transport: {
      identify: () => Promise.reject(new PeerError("unreachable", "")),
      call: () => answer.promise,
    },
    membership,
    timers: new World().timers,
    counters: new Counters(),
    onOutcome: () => {},
  });
  const calling = peers.call(keyOf(1), { kind: "record.write", data: {} }, 1);
  membership.expelled(keyOf(0));
  assert(membership.isEvicted);
  await membership.rejoin();
  answer.reject(new PeerError("refused", "it was given up", "expelled"));
  await assertRejects(() => calling, PeerError);
  assert(!membership.isEvicted);
});

Deno.test("membership: a late view that evicts the previous incarnation is ignored", async () => {
  const other = new World().with([STAGE.settled, STAGE.settled]);
  other.measureStorage();
  await other.views.take(
    contactOf(1),
    viewOf(1, { [keyOf(0)]: STAGE.leaving, [keyOf(1)]: STAGE.settled }),
  );
  // This is the other node's delayed response to the previous incarnation.
  const late = { ...other.views.describe(keyOf(0)), as: keyOf(1) };
  const membership = new World().with([STAGE.settled, STAGE.settled]);
  await membership.views.take(contactOf(1), late);
  assert(membership.isEvicted);
  await membership.rejoin();
  await membership.views.take(contactOf(1), late);
  assert(!membership.isEvicted);
});

Deno.test("membership: a malformed view raises PeerFault and changes nothing", async () => {
  const good = viewOf(1, { [keyOf(1)]: STAGE.known });
  const bad: JsonObject[] = [
    { ...good, as: "x" },
    { ...good, as: keyOf(2) },
    { ...good, as: null },
    { ...good, cluster: null },
    { ...good, storage: null },
    { ...good, stages: [] },
    { ...good, stages: { x: 1 } },
    { ...good, stages: { [keyOf(1)]: 0 } },
    { ...good, stages: { [keyOf(1)]: 9 } },
    { ...good, stages: { [keyOf(1)]: "4" } },
    { ...good, addresses: { [contactOf(1).id]: "http://x/" } },
    { ...good, addresses: { [contactOf(1).id]: 5 } },
    { ...good, addresses: "x" },
    {
      ...good,
      stages: Object.fromEntries(
        Array.from(
          { length: LIMITS.membersEverMax + 1 },
          (_, i) => [memberKey(contactOf(1).id, i + 1), 1],
        ),
      ),
    },
  ];
  for (const view of bad) {
    const membership = new World().with([STAGE.settled]);
    await assertRejects(
      () => membership.views.take(contactOf(1), view),
      PeerFault,
      undefined,
      JSON.stringify(view).slice(0, 200),
    );
    assertEquals(membership.list().length, 1);
    assertEquals(membership.addresses(), []);
  }
});

Deno.test("membership: only persisted stages are gossiped", async () => {
  const world = new World();
  const membership = world.with([STAGE.settled]);
  await membership.open();
  const durable = Promise.withResolvers<void>();
  world.disk.gate = durable.promise;
  const taking = membership.views.take(contactOf(1), viewOf(1, { [keyOf(1)]: STAGE.known }));
  for (let turn = 0; turn < 10; turn++) await Promise.resolve();
  assertEquals(membership.stageOf(keyOf(1)), STAGE.known);
  assertEquals(Object.keys(membership.views.describe()["stages"] as JsonObject), [keyOf(0)]);
  durable.resolve();
  await taking;
  assertEquals(Object.keys(membership.views.describe()["stages"] as JsonObject), [
    keyOf(0),
    keyOf(1),
  ]);
});

Deno.test("membership: members, addresses and the incarnation survive a restart", async () => {
  const world = new World();
  const membership = world.with([STAGE.settled, STAGE.settled]);
  membership.expelled(keyOf(0));
  await membership.rejoin();
  membership.recordContact({ ...contactOf(1), address: "10.0.0.9:1234" });
  await membership.open();
  const again = world.open();
  assertEquals(again.self, memberKey(contactOf(0).id, 2));
  assertEquals(again.stageOf(keyOf(0)), STAGE.unvoted);
  assertEquals(again.stageOf(keyOf(1)), STAGE.settled);
  assertEquals(again.contactOf(keyOf(1))?.address, "10.0.0.9:1234");
});

Deno.test("membership: gossip adds only members' addresses and never replaces an authenticated one", async () => {
  const membership = new World().with([STAGE.settled, STAGE.settled]);
  membership.recordContact({ ...contactOf(1), address: "10.0.0.1:1" });
  await membership.views.take(
    contactOf(2),
    viewOf(2, { [keyOf(2)]: STAGE.known, [keyOf(3)]: STAGE.known }, {
      addresses: {
        [contactOf(1).id]: "6.6.6.6:6",
        [contactOf(3).id]: "10.0.0.3:3",
        [contactOf(9).id]: "10.0.0.9:9",
        [contactOf(0).id]: "6.6.6.6:6",
      },
    }),
  );
  assertEquals(membership.contactOf(keyOf(1))?.address, "10.0.0.1:1");
  assertEquals(membership.contactOf(keyOf(3))?.address, "10.0.0.3:3");
  assertEquals(membership.contactOf(keyOf(9)), undefined);
  assert(!membership.addresses().includes("6.6.6.6:6"));
});

Deno.test("membership: eviction requires a timeout, failed probes and a majority", async () => {
  const cases = [
    { silentMs: GONE_MS + 1, missed: MISSED_BEFORE_EVICTION, shouldEvict: true },
    { silentMs: GONE_MS - 1, missed: MISSED_BEFORE_EVICTION, shouldEvict: false },
    { silentMs: GONE_MS + 1, missed: MISSED_BEFORE_EVICTION - 1, shouldEvict: false },
    { silentMs: 10 * GONE_MS, missed: 0, shouldEvict: false },
    { silentMs: GONE_MS + 1, missed: MISSED_BEFORE_EVICTION, lost: [], shouldEvict: false },
  ];
  for (const { silentMs, missed, lost = [contactOf(2).id], shouldEvict } of cases) {
    const world = new World();
    const membership = world.with([STAGE.settled, STAGE.settled, STAGE.settled]);
    for (const index of [1, 2]) membership.recordContact(contactOf(index));
    await world.loop.run(silentMs);
    for (let call = 0; call < missed; call++) membership.missed(contactOf(2).id);
    membership.liveness.recordAnswer(contactOf(1).id, { lost });
    await membership.transitions.advance(() => Promise.resolve(true));
    assertEquals(
      membership.stageOf(keyOf(2)) !== STAGE.settled,
      shouldEvict,
      JSON.stringify({ silentMs, missed }),
    );
    assertEquals(membership.stageOf(keyOf(1)), STAGE.settled);
  }
});

Deno.test("membership: a transition whose catch-up fails is retried later", async () => {
  const membership = new World().with([STAGE.settled, STAGE.voting]);
  await membership.views.take(
    contactOf(1),
    viewOf(1, { [keyOf(0)]: STAGE.voting, [keyOf(1)]: STAGE.voting }),
  );
  const asked: string[][] = [];
  await membership.transitions.advance((
    members,
  ) => (asked.push([...members]), Promise.resolve(false)));
  assertEquals(membership.stageOf(keyOf(1)), STAGE.voting);
  await membership.transitions.advance((
    members,
  ) => (asked.push([...members]), Promise.resolve(true)));
  assertEquals(asked, [[keyOf(1)], [keyOf(1)]]);
  assert((membership.stageOf(keyOf(1)) ?? 0) >= STAGE.synced);
});
