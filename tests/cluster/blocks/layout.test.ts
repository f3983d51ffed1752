import { assert, assertEquals, assertNotEquals } from "@std/assert";
import { blake3Hex } from "../../../src/base/hashes/blake3.ts";
import { Layout, steadyCapacity } from "../../../src/cluster/blocks/placement/layout.ts";
import { memberKey } from "../../../src/cluster/members/member.ts";

const TB = 1e12;
const HASHES = Array.from({ length: 20_000 }, (_, index) => blake3Hex(String(index)));

/** Parses nodes such as "2 4a 4b": a size in TB, and an optional zone. */
function nodesOf(text: string, seed = "") {
  return text.split(" ").map((word, index) => ({
    member: memberKey(blake3Hex(`node ${index}${seed}`).slice(0, 40), 1),
    totalBytes: parseFloat(word) * TB,
    zone: word.replace(/[\d.]/g, ""),
  }));
}

function homesOf(layout: Layout, replicas: number, hashes = HASHES): string[][] {
  return hashes.map((hash) => layout.rank(hash).slice(0, replicas));
}

/** Each case has the replicas, the nodes, and their shares if those are not proportional. */
const CASES: [number, string, number[]?][] = [
  [1, "1 3"],
  [2, "1 2 2"],
  [3, "1 1 1 1"],
  [3, "1 2 2 2"],
  [3, "1 2 3 4 5"],
  [3, "1 1 1 1 1 1 1 1 1 1 1 1"],
  [3, "1 1 2 2 4 4 8 8 12 12 16 16"],
  [5, "2 2 3 3 4 4 4"],
  [3, "1a 3a 2b 2b 4c 1d 1d"],
  [3, "1a 2a 3a 2b 2b"],
  [3, "1a 2a 3a 4a 4a"],
  // A node holds at most one replica of a block, and so does a zone if there are enough zones.
  [3, "1 1 2 20", [0.5, 0.5, 1, 1]],
  [3, "1a 3a 8b 8b 1c 1c", [0.25, 0.75, 0.5, 0.5, 0.5, 0.5]],
  [3, "4a 12a 1b 1c 2d", [0.25, 0.75, 0.5, 0.5, 1]],
  [3, "4a 4a 8a 1b 1b", [0.5, 0.5, 1, 0.5, 0.5]],
];

Deno.test("layout: every node is within 10% of its share", () => {
  for (const [replicas, text, shares] of CASES) {
    const nodes = nodesOf(text);
    const hashes = nodes.length > 7 ? HASHES : HASHES.slice(0, 5_000);
    const homes = homesOf(new Layout(nodes, replicas), replicas, hashes).flat();
    const counts = Map.groupBy(homes, (home) => home);
    const total = nodes.reduce((sum, { totalBytes }) => sum + totalBytes, 0);
    const ratios = nodes.map(({ member, totalBytes }, index) =>
      counts.get(member).length / hashes.length / (shares?.[index] ?? replicas * totalBytes / total)
    );
    assert(ratios.every((ratio) => Math.abs(ratio - 1) < 0.1), `${text}: ${ratios}`);
  }
});

Deno.test("layout: replicas are on distinct nodes, in as many zones as possible", () => {
  for (const [text, zones] of [["1a 9a 1b 1b", 2], ["9a 9a 1b 1c 1d", 3], ["1a 1b", 2]]) {
    const nodes = nodesOf(text);
    const zoneOf = (home) => nodes.find(({ member }) => member === home).zone;
    for (const homes of homesOf(new Layout(nodes, 3), 3, HASHES.slice(0, 200))) {
      assertEquals(new Set(homes).size, Math.min(3, nodes.length));
      assertEquals(new Set(homes.map(zoneOf)).size, zones);
    }
  }
  assertEquals(new Layout([], 3).rank(HASHES[0]), []);
});

Deno.test("layout: a node without capacity receives blocks only if it is needed", () => {
  const nodes = nodesOf("0 1 1 1 1");
  const hashes = HASHES.slice(0, 1_000);
  const countOn = (layout) =>
    homesOf(layout, 3, hashes).filter((homes) => homes.includes(nodes[0].member)).length;
  assertEquals(countOn(new Layout(nodes, 3)), 0);
  assertEquals(countOn(new Layout(nodes.slice(0, 4), 3)), 0);
  assertEquals(countOn(new Layout(nodes.slice(0, 3), 3)), hashes.length);
});

Deno.test("layout: adding a node moves little more than its own share", () => {
  const nodes = nodesOf("2 1 1 2 2 4 4 4");
  const hashes = HASHES.slice(0, 3_000);
  const before = homesOf(new Layout(nodes.slice(1), 3), 3, hashes);
  const moved = homesOf(new Layout(nodes, 3), 3, hashes)
    .flatMap((homes, index) => homes.filter((home) => !before[index].includes(home)));
  const toNew = moved.filter((home) => home === nodes[0].member).length;
  assert(moved.length < 1.2 * toNew, `${moved.length} copies move, ${toNew} to the new node`);
});

Deno.test("layout: the key and the homes do not depend on the order of the nodes", () => {
  const nodes = nodesOf("1a 2a 3b 4c 5");
  const one = new Layout(nodes, 3);
  const other = new Layout(nodes.toReversed(), 3);
  assertEquals(one.key, other.key);
  assertEquals(homesOf(one, 3, HASHES.slice(0, 200)), homesOf(other, 3, HASHES.slice(0, 200)));
  for (const changed of ["1a 2a 3b 4c 6", "1a 2a 3b 4c 5c", "1a 2a 3b 4c"]) {
    assertNotEquals(new Layout(nodesOf(changed), 3).key, one.key);
  }
});

Deno.test("layout: a capacity changes only by more than its noise", () => {
  assertEquals(steadyCapacity(undefined, 1000), 1000);
  assertEquals([990, 1015, 970, 2000, 0].map((n) => steadyCapacity(1000, n)), [
    1000,
    1000,
    970,
    2000,
    0,
  ]);
});
