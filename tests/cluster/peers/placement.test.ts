/** Tests how the read and write sets follow from the members' positions and stages. */

import { assert, assertEquals } from "@std/assert";
import { type MemberKey, memberKey, nodeOf } from "../../../src/cluster/members/member.ts";
import { Placement } from "../../../src/cluster/peers/placement.ts";
import { CLUSTER_RULES } from "../../../src/cluster/peers/rules.ts";
import { STAGE, type Stage } from "../../../src/cluster/peers/stages.ts";
import { SeededRandom, withSeed } from "../../support/seed.ts";
import { contactOf, keyOf, TERMS } from "./bench.ts";

function placementOf(stages: readonly Stage[], terms = TERMS): Placement {
  return placementAmong(new Map(stages.map((stage, index) => [keyOf(index), stage])), terms);
}

function placementAmong(stages: Map<MemberKey, Stage>, terms = TERMS): Placement {
  const membership = { contact: contactOf(0), stages, epoch: 0, isSettled: true };
  return new Placement({ membership, terms, rules: CLUSTER_RULES });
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
      const place = random.bytes(20).toHex();
      const readers = placementOf(reader, terms).readers(place);
      const writers = placementOf(writer, terms).writers(place);
      const what = JSON.stringify({ terms, reader, writer, readers, writers });
      for (const member of writers.members) assert(readers.members.includes(member), what);
      assert(writers.needed + readers.needed > readers.members.length, what);
      assert(readers.needed <= readers.members.length, what);
      assert(writers.needed <= writers.members.length, what);
    }
    return Promise.resolve();
  });
});

Deno.test("placement: blocks and records are placed on the nearest eligible members", async () => {
  await withSeed(import.meta.url, (random) => {
    for (let round = 0; round < 500; round++) {
      const members = membersOf(random, 1 + random.below(12));
      const stages = new Map(members.map((key) => [key, random.pick(Object.values(STAGE))]));
      const place = random.bytes(20).toHex();
      const distanceOf = (key: MemberKey) => BigInt(`0x${nodeOf(key)}`) ^ BigInt(`0x${place}`);
      const nearestIn = (...wanted: Stage[]) =>
        members.filter((key) => wanted.includes(stages.get(key)))
          .sort((a, b) => distanceOf(a) < distanceOf(b) ? -1 : 1);
      const placement = placementAmong(stages);
      const staying = [STAGE.voting, STAGE.synced, STAGE.settled];
      assertEquals(placement.holders(place), nearestIn(...staying).slice(0, 3));
      assertEquals(placement.spares(place), nearestIn(...staying).slice(3));
      const voters = nearestIn(...staying, STAGE.leaving);
      assertEquals(placement.writers(place).members, voters.slice(0, 3));
    }
    return Promise.resolve();
  });
});

// Each node has one random position, so the shares are uneven. These bounds describe that known
// limit for fixed seeds, and fail if a change makes it worse.
Deno.test("placement: the imbalance between nodes stays within its known bounds", () => {
  const bounds = [
    { nodes: 3, min: 1, max: 1 },
    { nodes: 5, min: 0.8, max: 1.25 },
    { nodes: 10, min: 0.4, max: 1.7 },
    { nodes: 16, min: 0.3, max: 2.4 },
  ];
  for (const { nodes, min, max } of bounds) {
    const shares = Array.from({ length: 21 }, (_, seed) => sharesOf(nodes, seed + 1)).flat();
    assertEquals(shares.filter((share) => share < min || share > max), [], `${nodes} nodes`);
  }
});

/** Returns how many blocks each node of a random cluster holds, relative to the average. */
function sharesOf(nodes: number, seed: number): number[] {
  const members = membersOf(new SeededRandom(seed), nodes);
  const placement = placementAmong(new Map(members.map((key) => [key, STAGE.settled])));
  // Evenly spaced positions stand for uniform hashes, and add no noise of their own.
  const holders = Array.from({ length: 256 }, (_, n) => n.toString(16).padStart(2, "0"))
    .flatMap((prefix) => placement.holders(prefix.repeat(20)));
  const average = holders.length / nodes;
  return members.map((key) => holders.filter((each) => each === key).length / average);
}

function membersOf(random: SeededRandom, count: number): MemberKey[] {
  return Array.from({ length: count }, () => memberKey(random.bytes(20).toHex(), 1));
}
