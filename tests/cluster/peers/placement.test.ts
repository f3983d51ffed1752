/** Tests how the read and write sets follow from the members' positions and stages. */

import { assert, assertEquals } from "@std/assert";
import { type MemberKey, memberKey, nodeOf } from "../../../src/cluster/members/member.ts";
import { systemTimers } from "../../../src/base/async/timers.ts";
import { Removals } from "../../../src/cluster/peers/membership/removals.ts";
import { MemberStorage } from "../../../src/cluster/peers/membership/member_storage.ts";
import { Layout } from "../../../src/cluster/blocks/placement/layout.ts";
import { failuresSurvived } from "../../../src/cluster/members/quorum_terms.ts";
import { countIn, Placement, placeOf } from "../../../src/cluster/peers/placement.ts";
import { CLUSTER_RULES } from "../../../src/cluster/peers/rules.ts";
import { STAGE, type Stage } from "../../../src/cluster/peers/membership/stages.ts";
import { SeededRandom, withSeed } from "../../support/seed.ts";
import { contactOf, keyOf, TERMS } from "./bench.ts";

const DISK = { zone: "", totalBytes: 1e12 };

function placementOf(
  stages: readonly Stage[],
  terms = TERMS,
  storage = new MemberStorage(),
) {
  const byMember = new Map(stages.map((stage, index) => [keyOf(index), stage]));
  return placementAmong(byMember, terms, storage);
}

function placementAmong(
  stages: Map<MemberKey, Stage>,
  terms,
  storage: MemberStorage,
): Placement {
  const removals = new Removals(systemTimers);
  const membership = {
    contact: contactOf(0),
    stages,
    storage,
    removals,
    epoch: 0,
    isSettled: true,
  };
  return new Placement({ membership, terms, rules: CLUSTER_RULES });
}

function storageOf(members: readonly MemberKey[], report): MemberStorage {
  const storage = new MemberStorage();
  members.forEach((member, index) => storage.set(nodeOf(member), report(index)));
  return storage;
}

function keysOf(count: number): MemberKey[] {
  return Array.from({ length: count }, (_, index) => keyOf(index));
}

Deno.test("placement: every read quorum intersects the write quorum of any compatible view", async () => {
  await withSeed(import.meta.url, (random) => {
    for (let round = 0; round < 1500; round++) {
      const count = 1 + random.below(16);
      const replicas = 1 + random.below(3);
      const writeQuorum = 1 + random.below(replicas);
      const readQuorum = 1 + random.below(replicas);
      const terms = { replicas, writeQuorum, readQuorum };
      // stages.ts guarantees that the reader's settled members are voters for the writer, and that
      // the reader queries all of the writer's voters.
      const reader: Stage[] = [];
      const writer: Stage[] = [];
      for (let i = 0; i < count; i++) {
        const isSettled = i === 0 || random.oneIn(2);
        const isVoter = isSettled || random.oneIn(2);
        reader.push(
          isSettled
            ? STAGE.settled
            : random.pick([STAGE.known, STAGE.voting, STAGE.leaving, STAGE.cleared]),
        );
        writer.push(
          isVoter
            ? random.pick([STAGE.voting, STAGE.settled, STAGE.leaving])
            : random.pick([STAGE.known, STAGE.unvoted, STAGE.cleared, STAGE.gone]),
        );
      }
      const what = JSON.stringify({ terms, reader, writer });
      // The members that a majority misses are never enough for a write.
      const majority = placementOf(reader, terms).allReaders();
      const half = placementOf(writer, terms).writers();
      for (const { members, needed } of [majority, half]) assert(needed <= members.length, what);
      const shared = countIn(half, new Set(majority.members));
      const missed = Math.min(shared, majority.members.length - majority.needed);
      assert(half.members.length - shared + missed < half.needed, what);
    }
    return Promise.resolve();
  });
});

Deno.test("placement: jobs belong to the nearest eligible members", async () => {
  await withSeed(import.meta.url, (random) => {
    for (let round = 0; round < 500; round++) {
      const members = membersOf(random, 1 + random.below(12));
      const stages = new Map(members.map((key) => [key, random.pick(Object.values(STAGE))]));
      const name = { bucket: "b", key: `${round}` };
      const place = placeOf(name);
      const distanceOf = (key: MemberKey) => BigInt(`0x${nodeOf(key)}`) ^ BigInt(`0x${place}`);
      const nearestIn = (...wanted: Stage[]) =>
        members.filter((key) => wanted.includes(stages.get(key)))
          .sort((a, b) => distanceOf(a) < distanceOf(b) ? -1 : 1);
      const placement = placementAmong(stages, TERMS, new MemberStorage());
      const staying = [STAGE.voting, STAGE.synced, STAGE.settled];
      assertEquals(placement.owners(place), nearestIn(...staying));
    }
    return Promise.resolve();
  });
});

Deno.test("placement: blocks follow the reported zones and capacities, and jobs do not", () => {
  const members = membersOf(new SeededRandom(1), 6);
  const storage = storageOf(members, () => DISK);
  const stages = new Map(members.map((key) => [key, STAGE.settled]));
  const placement = placementAmong(stages, TERMS, storage);
  const places = membersOf(new SeededRandom(2), 50).map(nodeOf);
  const epochs = [];
  const owners = places.map((place) => placement.owners(place));

  for (const last of [DISK, { ...DISK, totalBytes: 2e12 }, { zone: "a", totalBytes: 2e12 }]) {
    storage.set(nodeOf(members[5]), last);
    const nodes = members.map((member, index) => ({ ...index === 5 ? last : DISK, member }));
    const layout = new Layout(nodes, 3);
    for (const place of places) {
      assertEquals([...placement.homes(place), ...placement.spares(place)], layout.rank(place));
    }
    epochs.push(placement.epoch);
  }
  assertEquals(new Set(epochs).size, 3);
  assertEquals(places.map((place) => placement.owners(place)), owners);
});

Deno.test("placement: a joining member that has not reported moves no block", () => {
  const settled = Array(4).fill(STAGE.settled);
  const storage = storageOf(keysOf(4), () => DISK);
  assertEquals(
    placementOf([...settled, STAGE.voting], TERMS, storage).epoch,
    placementOf(settled, TERMS, storage).epoch,
  );
});

Deno.test("placement: the number of failures survived is what the quorums allow", () => {
  for (let nodes = 1; nodes <= 6; nodes++) {
    const storage = storageOf(keysOf(nodes), () => DISK);
    for (let replicas = 1; replicas <= 5; replicas++) {
      for (let writeQuorum = 1; writeQuorum <= replicas; writeQuorum++) {
        for (let readQuorum = replicas - writeQuorum + 1; readQuorum <= replicas; readQuorum++) {
          const terms = { replicas, writeQuorum, readQuorum };
          const { needed } = placementOf(Array(nodes).fill(STAGE.settled), terms, storage)
            .quorum("writes");
          const what = JSON.stringify({ nodes, terms });
          assertEquals(
            failuresSurvived(terms, nodes, "peers"),
            Math.min(nodes - needed, writeQuorum - 1),
            what,
          );
        }
      }
    }
  }
});

function membersOf(random: SeededRandom, count: number): MemberKey[] {
  return Array.from({ length: count }, () => memberKey(random.bytes(20).toHex(), 1));
}
