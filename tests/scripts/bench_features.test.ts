/** Tests the selection and the table of `deno task bench features`. */

import { assert, assertEquals, assertMatch, assertRejects } from "@std/assert";
import { benchmark } from "../../bench/features.ts";
import { OPERATIONS, selectRows } from "../../bench/features/suites.ts";
import { featuresTable } from "../../bench/features/table.ts";
import { Flags } from "../../bench/harness/flags.ts";
import { replaceBlocks } from "../../bench/harness/pages.ts";
import { UsageError } from "../../src/server/config/usage_error.ts";

const INTERFACES = [
  "s3",
  "iam",
  "sts",
  "cache",
  "admin",
  "command",
  "library",
  "console",
  "cluster",
];
const PAGE = Deno.readTextFileSync(new URL("../../bench/FEATURES.md", import.meta.url));

/** Returns the table of one round, given each server's CPU time by row. */
function tableOf(servers) {
  const roundOf = (rows) =>
    Object.fromEntries(
      Object.entries(rows).map(([name, cpuMs]) => [name, { cpuMs, elapsedMs: cpuMs + 100 }]),
    );
  const rounds = Object.entries(servers).map(([server, rows]) => [server, [roundOf(rows)]]);
  return featuresTable({ rounds: Object.fromEntries(rounds) }).replace(/ +/g, " ");
}

Deno.test("each row has its own name, and refers to rows that exist", () => {
  const names = new Set(OPERATIONS.map(({ name }) => name));
  assertEquals(names.size, OPERATIONS.length);
  for (const { name, reference = name, tenth = name } of OPERATIONS) {
    assert(names.has(reference) && names.has(tenth), name);
  }
});

Deno.test("--only selects each interface, with the plain operations of its rows", () => {
  assertEquals(new Set(OPERATIONS.map(({ name }) => name.split("-")[0])), new Set(INTERFACES));
  for (const name of INTERFACES) assert(PAGE.includes(`\`${name}\``), name);
  const selected = selectRows(new Flags(["--only=cache-hit"], benchmark.flags));
  assertEquals(selected, new Set(["cache-hit", "s3-get-small"]));
});

Deno.test("a feature that MinIO lacks is compared with the plain operation and a tenth", () => {
  const table = tableOf({
    zs3: { "cache-plain-large": 4, "cache-nx-small": 2, "cache-nx-large": 6 },
  });
  assertMatch(table, /^\| Nx: .* 1,000 KiB.* \| 6 \| \| \| 1\.50 \| 3\.00 \|$/m);
});

Deno.test("each cluster has its own row, and a command shows the elapsed time", () => {
  const table = tableOf({
    zs3: { "command-user-add": 50, "s3-versions-marker": 4 },
    peers: { "cluster-s3-versions-marker": 6 },
    postgres: { "cluster-s3-versions-marker": 2 },
    minio: { "command-user-add": 200 },
  });
  assertMatch(table, /\(elapsed\) \| 150 \| 300 \| 0\.50 \|/);
  assertMatch(table, /^\| Peers: .* \| 6 \| \| \| 1\.50 \|/m);
  assertMatch(table, /^\| PostgreSQL: .* \| 2 \| \| \| 0\.50 \|/m);
});

Deno.test("the page has room for a recorded run, which must include deferred work", async () => {
  assertMatch(
    replaceBlocks(PAGE, "features", ["CAPTION\n", "TABLE\n"]),
    /CAPTION\n\n.*\n\nTABLE\n/,
  );
  const flags = new Flags(["--record", "--no-rest"], { ...benchmark.flags, record: false });
  await assertRejects(() => benchmark.measure({ flags }), UsageError, "--no-rest");
});
