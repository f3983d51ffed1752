// Tags: soak

/** Runs the three nodes that clusters.md starts in one folder, in a network namespace. */

import { assertEquals } from "@std/assert";
import { mayMount } from "../../support/disks/mount.ts";
import { IS_EXHAUSTIVE } from "../../support/exhaustive.ts";
import { readManual } from "../../support/manual_text.ts";
import { UNPRIVILEGED } from "../../support/programs/unprivileged.ts";
import { replay } from "../../support/transcripts.ts";

const ignore = !await mayMount();
const LINES = readManual("clusters").match(/^zs3 --distributed --port=900\d.*/gm);
const FUNCTIONS = [
  ...LINES.map((line, at) => `line${at}() { exec ${UNPRIVILEGED.join(" ")} ${line}; }`),
  `start() { for n; do line$n >~/log$n 2>&1 & pids[n]=$!; done; }`,
  `listening() { retry curl -s localhost:900$1/_zs3/ping -o ~/ping -f || ! cat ~/log?; }`,
  `ready() { for n; do retry grep -q '^zs3 ready' ~/log$n || ! cat ~/log? || return; done; }`,
  `halt() { kill -"\${1:-TERM}" "\${pids[@]}"; wait; pids=(); }`,
  `s3() { curl -fsS --aws-sigv4 aws:amz:us-east-1:s3 -u minioadmin:minioadmin -H 'x-amz-content-sha256: UNSIGNED-PAYLOAD' "$@"; }`,
  `put() { for n in 0 1 2; do s3 -X PUT -d "$1" localhost:900$n/bucket/$1$n || return; done; }`,
  `get() { for n in 0 1 2; do [ "$(s3 localhost:900$n/bucket/$1{0,1,2})" = "$1$1$1" ] || return; done; }`,
  `dirs() { grep -ho '/srv/data[-0-9]*' ~/log? | xargs; }`,
  `fails() { local text=$1; shift; ! ("$@") >~/failure 2>&1 && grep -e "$text" ~/failure || ! cat ~/failure; }`,
];
const inOrder = (order: string) => [...order].map((n) => `start ${n} && listening ${n}`);

async function run(commands: string[]): Promise<void> {
  const page = [...FUNCTIONS, ...commands].map((command) => `<!-- run: ${command} -->\n`).join("");
  assertEquals(await replay(page), page);
}

Deno.test("three nodes share one folder, and restart in any order", { ignore }, () => {
  const hasOwnDirs = `[ "$(dirs)" = "/srv/data /srv/data-9001 /srv/data-9002" ] || ! cat ~/log?`;
  const orders = IS_EXHAUSTIVE ? ["012", "021", "102", "120", "201", "210"] : ["210"];
  const restarts = [...orders.map((order) => ["halt", ...inOrder(order)]), [
    "halt KILL",
    "start 0 1 2",
  ]];
  return run([
    ...[0, 1, 2].map((n) => `start ${n} && ready ${n}`),
    hasOwnDirs,
    "grep 'port 9001 gets a new node in data-9001' ~/log1",
    `curl -fs "$(grep -Po 'console has moved to \\K[^,]+' ~/log0)/minio/health/live"`,
    "retry shows 'a cluster of 3 nodes' && retry zs3 status --port=9001",
    "{ zs3 doctor --port=9001 || true; } | grep data-9001",
    "s3 -X PUT localhost:9001/bucket && put first && get first",
    "zs3 backup --port=9001 --to=$HOME/backup && grep /srv/data-9001 ~/backup/.index/backup.json",
    "fails 'data-9002 is in use' zs3 index --port=9002",
    "fails 'data is in use' line0 && fails 'data-9001 is in use' line1",
    ...restarts.flatMap((steps, at) => [
      ...steps,
      "ready 0 1 2",
      `curl -fs "$(grep -Po 'console.* \\Khttp[^,]+' ~/log0 | tail -1)/minio/health/live"`,
      hasOwnDirs,
      "grep 'opens the existing node in ./data-9001 instead of ./data' ~/log1",
      "! grep -E 'opens the existing' ~/log0 && ! grep -E 'fault:|zs3 import|evicted' ~/log?",
      `retry put again${at} && get again${at} && get first`,
    ]),
    // A node that waits prints no banner, and must still name a leftover directory.
    "halt && mv data kept && start 1 && retry grep -Ex 'zs3 is waiting for [^ ]+, [^ ]+' ~/log1",
    "grep 'opens the existing node in ./data-9001' ~/log1",
    // The first node keeps its directory at a new address, although it has neighbors.
    "halt && mv kept data",
    "zs3 config --distributed --advertise=localhost:19000 | grep -E '^data-dir +data '",
    "zs3 config --distributed --port=9010 --bootstrap=localhost:9001 | grep -E '^data-dir +data '",
    `[ "$(echo *)" = "data data-9001 data-9002" ]`,
  ]);
});

Deno.test("three new nodes start at the same moment", { ignore }, () =>
  run([
    "start 2 1 0 && ready 0 1 2 && retry shows 'a cluster of 3 nodes'",
    "retry s3 -X PUT localhost:9002/bucket && retry put first && before=$(dirs)",
    `halt && start 0 1 2 && ready 0 1 2 && [ "$(dirs)" = "$before" ] && retry get first`,
  ]));

Deno.test(
  "a new node leaves `data` to a node that restarts at the same moment",
  { ignore },
  () =>
    run([
      "start 0 && ready 0 && halt",
      `start 1 0 && ready 0 1 && [ "$(dirs)" = "/srv/data /srv/data-9001" ] || ! cat ~/log?`,
    ]),
);

Deno.test("only defaults yield, and only to a node of the same cluster", { ignore }, () => {
  const second = "zs3 --distributed --port=9001";
  const chosen = (flags: string) => `zs3 config --distributed ${flags} | grep -E '^data-dir +`;
  return run([
    "serve --distributed",
    `fails 'data is in use' ${second}`,
    `fails 'data is in use' ${second} --bootstrap=localhost:9000 --data-dir=data`,
    `fails 'port 9001 .* is taken' ${second} --data-dir=b --cluster-secret=another`,
    "fails 'port 9001 .* is taken' zs3 --port=9001 --data-dir=c",
    "fails 403 curl -fsS -X POST -H 'x-zs3-proof: 00' localhost:9001/_zs3/claim-port",
    "curl -fs localhost:9001/minio/health/live && stop",
    // The stopped node keeps its directory on a new port, even if it names its old one.
    `${chosen("--port=9005 --bootstrap=localhost:9007")}data '`,
    `${chosen("--port=9000 --bootstrap=localhost:9000")}data '`,
    `${chosen("--port=9001 --bootstrap=localhost:9000")}data '`,
    `${chosen("--advertise=localhost:19000 --bootstrap=localhost:9000")}data '`,
    `cp -r data data-9000 && ${chosen("--port=9000")}data ' && rm -r data-9000`,
    "serve --distributed --console-port=9001",
    "fails 'port 9001 .* is taken' line1",
    // A node that joins from a folder of its own uses `data` there.
    "mkdir own && cd own && serve --distributed --port=9002 --bootstrap=localhost:9000",
    `[ "$(echo *)" = data ]`,
  ]);
});
