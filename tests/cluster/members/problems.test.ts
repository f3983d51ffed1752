import { assertEquals, assertMatch } from "@std/assert";
import {
  describeObstacle,
  findFailuresLeft,
  findObstacle,
  findProblems,
  type JoiningView,
  type MemberView,
} from "../../../src/cluster/members/problems.ts";
import { describeProblem, explainProblem } from "../../../src/base/problem.ts";

const GB = 1e9;
const TERMS = {
  replicas: 3,
  goneAfterMs: 900_000,
  nowMs: Date.UTC(2026, 0, 2, 3, 4, 5),
  ownAddress: "b:9001",
  diskAlertPercent: 90,
};

function member(address: string, report: MemberView["report"] = {}): MemberView {
  return {
    address,
    silentMs: 0,
    report: { version: "1", freeBytes: 5 * GB, totalBytes: 10 * GB, ...report },
  };
}

const THREE = ["a:1", "b:1", "c:1"].map((address) => member(address));

const CASES: Record<string, { members: readonly MemberView[]; problems: readonly string[] }> = {
  "none": { members: THREE, problems: [] },
  "an unreachable node": {
    members: [...THREE.slice(1), { address: "a:1", silentMs: 180_000, report: undefined }],
    problems: [
      "a:1 has been unreachable for 3 minutes. At 2026-01-02T03:16:05.000Z the other nodes will start to re-replicate its data. " +
      "Start it again. If it will not return, run: zs3 nodes remove a:1 --host=b --port=9001",
    ],
  },
  "nodes that get clear text": {
    members: [
      member("a:1", { version: "2", clearTextTo: ["c:1", "b:1"] }),
      member("b:1"),
      member("c:1"),
    ],
    problems: [
      "the nodes run different versions of zs3: 1, 2, and the traffic of b:1, c:1 is not encrypted, because those nodes run 1.0.0-rc.4. " +
      "Finish the upgrade",
    ],
  },
  "a full disk": {
    members: [...THREE.slice(1), member("a:1", { freeBytes: 0.5 * GB })],
    problems: ["the disk of a:1 is 95% full, with 500 MB left. Free some space"],
  },
  "a disk that is exactly 90% full, and one that is not quite": {
    members: [THREE[0], member("b:1", { freeBytes: GB }), member("c:1", { freeBytes: GB + 1 })],
    problems: ["the disk of b:1 is 90% full, with 1.0 GB left. Free some space"],
  },
  "few inodes": {
    members: [...THREE.slice(1), member("a:1", { freeFiles: 7, totalFiles: 100 })],
    problems: [
      "the disk of a:1 has used 93% of its inodes, with 7 left. Delete files or objects that you no longer need. Their number counts, not their size",
    ],
  },
  "a disk that cannot be measured": {
    members: [...THREE.slice(1), { address: "a:1", silentMs: 0, report: { version: "1" } }],
    problems: ["the free space of the disk of a:1 is unknown. Check it with: df"],
  },
  "copies that have not been counted": {
    members: [...THREE.slice(1), member("a:1", { underReplicatedBlocks: 0, isScanning: true })],
    problems: [
      "the nodes are still counting missing copies after a restart or a recent change. " +
      "Do not stop or remove another node until they have finished",
    ],
  },
  "too few nodes": {
    members: THREE.slice(1),
    problems: [
      "each object is on 2 of 3 nodes, so a disk failure can lose data until one more node has joined and copied the existing data. " +
      "Start 1 more node with this node's credentials and cluster settings, and an empty data directory",
    ],
  },
  "repairs that wait, each with a node that reports the wait": {
    members: [
      member("a:1", { underReplicatedBlocks: 1, repairWaits: ["room on the local disk"] }),
      ...["b:1", "c:1"].map((address) => member(address, { repairWaits: ["the index"] })),
    ],
    problems: [
      "the nodes lack 1 copy of blocks, and a:1 is waiting for room on the local disk, and b:1 and 1 other node are waiting for the index. " +
      "Do not stop or remove another node until they have finished",
    ],
  },
  "different versions": {
    members: [...THREE.slice(1), member("a:1", { version: "2" })],
    problems: [
      "the nodes run different versions of zs3: 1, 2. Finish the upgrade",
    ],
  },
};

for (const [what, { members, problems }] of Object.entries(CASES)) {
  Deno.test(`cluster problems: ${what}`, () => {
    assertEquals(findProblems(members, TERMS).map(describeProblem), problems);
  });
}

const lost = { address: "a:1", isSilent: true, isJoined: false };
const running = { address: "b:9000", isSilent: false, isJoined: false };
const joined = { address: "b:9000", isSilent: false, isJoined: true };

const OBSTACLES: readonly [view: Partial<JoiningView>, text: RegExp][] = [
  [
    { rejections: ["a:1 refuses"], ownActions: [{ label: "Run", command: "zs3 nodes confirm" }] },
    /^cannot join its cluster yet\. a:1 refuses\. Run: zs3 nodes confirm$/,
  ],
  [{}, /^is looking for other nodes$/],
  [
    { unanswered: ["a:1 can't be reached"] },
    /^is waiting for other nodes, .* are running: a:1 can't be reached/,
  ],
  [
    { others: [running], unanswered: ["a:1 is late"] },
    /^is waiting for other nodes, .*: a:1 is late/,
  ],
  [{ others: [joined] }, /^has found its cluster and is joining it$/],
  [
    { others: [joined, lost], isEstablished: true },
    /will join it when a:1 is reachable again.*: zs3 nodes remove a:1 --host=b$/,
  ],
  [
    { others: [lost, { ...lost, address: "c:1" }] },
    /^is waiting for a:1, c:1$/,
  ],
  [{ others: [joined, lost], spareNodes: 0 }, /^is waiting for a:1$/],
  [{ others: [joined, lost], spareNodes: 1 }, /^is catching up with the other nodes$/],
  [{ others: [joined, lost] }, /^has found its cluster, but a majority .* Start a:1\./],
];

for (const [view, text] of OBSTACLES) {
  Deno.test(`a node that has not joined reports ${text}`, () => {
    const obstacle = findObstacle({ dataDir: "/srv/s3", unanswered: [], others: [], ...view });
    assertMatch(describeObstacle(obstacle), text);
  });
}

Deno.test("the status of a waiting node has the way out of a lost majority last", () => {
  const { actions } = findObstacle({ dataDir: "/srv/s3", unanswered: [], others: [lost] });
  assertEquals(actions.map(({ label, command }) => command ?? label), [
    "Start them",
    "zs3 import --from=/srv/s3 --data-dir=/srv/s3-new",
  ]);
});

Deno.test("failed nodes reduce the failures left, and missing copies leave them unknown", () => {
  const left = (tolerated, report) =>
    findFailuresLeft([{}, {}, report].map((report) => ({ address: "a:1", report })), tolerated);
  assertEquals([left(1, {}), left(1, undefined), left(2, { outage: "read-only" })], [1, 0, 1]);
  for (const report of [{ isScanning: true }, { underReplicatedBlocks: 1 }, { lostBlocks: 1 }]) {
    assertEquals([left(1, report), left(0, report)], [undefined, 0]);
  }
});

Deno.test("cluster problems: an overdue eviction among peers names no time in the past", () => {
  const members = [...THREE.slice(1), { address: "a:1", silentMs: 960_000, report: undefined }];
  const [problem] = findProblems(members, { ...TERMS, needsMajority: true });
  assertMatch(problem.message, /16 minutes\. When a majority has agreed, the other nodes will/);
});

Deno.test("cluster problems: the remedy for a node with last copies has the flag that it needs", () => {
  const members = [...THREE.slice(1), { address: "a:1", silentMs: 0, report: undefined }];
  const [{ remedy }] = findProblems(members, { ...TERMS, replicas: 1 }).map(explainProblem);
  assertMatch(remedy, /^Start it again\. It may have the last .* a:1 --lose-data --host=b --port/);
});
