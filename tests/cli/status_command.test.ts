import { assertEquals, assertMatch } from "@std/assert";
import { showStatus } from "../../src/cli/commands/status_command.ts";

const NODE = { id: "0123456789", address: "a:1", silentSeconds: 4, missingCopies: null };

for (
  const [node, shown] of [
    [
      { ...NODE, state: "settled", isReachable: true, freeBytes: 5e9 },
      "  a:1  01234567  active  copies to make unknown  5.0 GB left",
    ],
    [
      { ...NODE, state: "silent", freeBytes: 5e9 },
      "  a:1  01234567  unreachable for 4 seconds",
    ],
    [{ ...NODE, state: "settled", freeBytes: null }, "  a:1  01234567  unreachable for 4 seconds"],
    [
      { ...NODE, state: "settled", isReachable: true, missingCopies: 1, freeBytes: 5e9 },
      "  a:1  01234567  active  1 copy to make  5.0 GB left",
    ],
  ] as const
) {
  Deno.test(`zs3 status shows a node as "${shown.trim()}"`, () => {
    const lines: string[] = [];
    showStatus({ version: "1", nodes: [node], problems: [] }, false, (line) => lines.push(line));
    assertEquals(lines[2]?.trimEnd(), shown);
  });
}

const TOTALS = { objects: 0, bytes: 0, buckets: 1, countedAgeSeconds: 0 };

for (
  const [status, shown] of [
    [TOTALS, "0 objects of 0 bytes in 1 bucket"],
    [
      { ...TOTALS, countedAgeSeconds: 130 },
      "0 objects of 0 bytes in 1 bucket, counted 2 minutes ago",
    ],
    [
      { ...TOTALS, indexing: { filesAdded: 0, foldersLeft: 1 } },
      "so far 0 objects of 0 bytes in 1 bucket",
    ],
    [
      { ...TOTALS, recordsBehind: 3 },
      "0 objects of 0 bytes in 1 bucket, without 3 changes on other nodes",
    ],
    [{ countedAgeSeconds: null }, "the objects have not been counted yet"],
    [{ objects: 0, bytes: 0, buckets: 0, isReady: false }, "the objects have not been counted yet"],
  ] as const
) {
  Deno.test(`zs3 status shows ${JSON.stringify(status)} as "${shown}"`, () => {
    const lines: string[] = [];
    showStatus({ version: "1", problems: [], ...status }, false, (line) => lines.push(line));
    assertEquals(lines[1], `  ${shown}`);
  });
}

/** The fixture is the `/_zs3/status` response of a one-node cluster. */
function showLastRelease() {
  const file = new URL("../fixtures/released_status.json", import.meta.url);
  const status = JSON.parse(Deno.readTextFileSync(file));
  const lines: string[] = [];
  return { status, lines, code: showStatus(status, false, (line) => lines.push(line)) };
}

Deno.test("zs3 status shows the objects and problems of a node of the last release", () => {
  const { status, lines, code } = showLastRelease();
  const text = lines.join("\n");
  assertEquals([code, lines[0]], [1, `zs3 ${status.version}, a cluster of 1 node`]);
  const expected = ["0 objects", status.nodes[0].address, `! ${status.problems[0]}`];
  assertEquals(expected.filter((part) => !text.includes(part)), []);
  assertEquals(text.match(/undefined|NaN|null/), null);
});

Deno.test("zs3 status invents no figures for an old scrub or a target in an unknown state", () => {
  const lastPass = { started: "A", ended: "B", bytes: 5, found: 0 };
  const target = { bucket: "b", url: "u", state: "unknown", backlog: 0, lagSeconds: 0, rules: [] };
  const scrub = { running: null, lastPass, nextPass: null, repairedCount: 0 };
  const lines: string[] = [];
  showStatus({ problems: [], scrub, replication: [target] }, false, (line) => lines.push(line));
  assertEquals(lines.slice(2, 4).map((line) => line.trim()), [
    "the last check of all data for damage ended B: 5 bytes read, 0 problems found " +
    "(the number of verified items is unknown)",
    "replication of b to u  unknown",
  ]);
});

Deno.test("zs3 status omits idle jobs, and shows local times except in problems", () => {
  const lastRun = new Date(2027, 0, 2, 15, 4, 5).toISOString();
  const jobs = [["idle", 0], ["busy", 3]].map(([name, backlog]) => ({
    name,
    backlog,
    lastRun,
    lastError: null,
  }));
  const lines: string[] = [];
  showStatus({ jobs, problems: [`since ${lastRun}`] }, false, (line) => lines.push(line.trim()));
  assertEquals(lines.slice(2), [
    "job busy  last run 2027-01-02 15:04  3 waiting",
    `! since ${lastRun}`,
  ]);
});

function show(status, url?: string): string[] {
  const lines: string[] = [];
  showStatus({ problems: [], ...status }, false, (line) => lines.push(line.trim()), undefined, url);
  return lines;
}

Deno.test("zs3 status shows the address also of a server that reports no data directory", () => {
  assertEquals(show({}, "https://nas:9000")[1], "address https://nas:9000");
});

Deno.test("zs3 status says what the scrub, the sums and a copy without a past mean", () => {
  const running = { percent: 40, bytes: 5, found: 0 };
  const scrub = (fields) => ({
    scrub: { running: null, lastPass: null, nextPass: null, ...fields },
  });
  const target = { bucket: "b", url: "u", state: "unknown", rules: [] };
  for (
    const [status, shown] of [
      [scrub({ nextPass: "T" }), /^the first check of all data for damage starts T$/m],
      [scrub({}), /^no check of all data for damage is scheduled: zs3 scrub starts one$/m],
      [scrub({ running }), /^the check of all data for damage is at 40%: 5 bytes read/m],
      [scrub({ running, nextPass: "T" }), /^the next check of all data for damage starts T$/m],
      [{ bytesWithoutSums: 2e9 }, /^2.0 GB of files still lack the checksums that verify down/m],
      [{ replication: [target] }, /^the copy of b in u keeps no history of replaced or deleted/m],
    ]
  ) {
    const text = show(status).join("\n");
    assertMatch(text, shown);
    assertEquals(text.match(/(?<!zs3 )scrub|piece sums|no past/), null);
  }
});
