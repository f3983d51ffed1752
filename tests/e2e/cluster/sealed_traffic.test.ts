// Tags: soak

/** Captures the traffic between the nodes of both kinds of cluster, and looks for users' data. */

import { assert, assertEquals, assertStringIncludes } from "@std/assert";
import { Buffer } from "node:buffer";
import { blake3Hex } from "../../../src/base/hashes/blake3.ts";
import { MiB } from "../../../src/base/limits.ts";
import { NodeGroup } from "../../support/cluster/node_group.ts";
import { emptyDatabase, openTestDatabase } from "../../support/cluster/postgres.ts";
import { Wiretap } from "../../support/cluster/wiretap.ts";
import { clientOf } from "../../support/copies/whole_server.ts";
import { IS_EXHAUSTIVE } from "../../support/exhaustive.ts";
import { runProgram } from "../../support/programs/program.ts";
import { findRelease } from "../../support/releases/releases.ts";
import { until } from "../../support/until.ts";

const NODES = 3;
const ROOT = { accessKeyId: "minioadmin", secretAccessKey: "minioadmin" };
/** An inline object, a block that fits into a link, and one that needs a request of its own. */
const BODIES = [100, 5000, MiB].map((size) => "".padEnd(size, `the content of ${size} bytes, `));
const SECRETS = {
  content: "the content of",
  "block hash": blake3Hex(new TextEncoder().encode(BODIES[1])),
  bucket: "private-bucket",
  key: "tax-return",
  metadata: "remark-of-the-owner",
  user: "aunt-augusta",
  policy: "OnlyTheFamily",
  // Every call and every reply has this field, whatever else it holds.
  message: '"data":',
};
const POLICY = JSON.stringify({
  Version: "2012-10-17",
  Statement: [{
    Sid: SECRETS.policy,
    Effect: "Allow",
    Principal: "*",
    Action: "s3:GetObject",
    Resource: `arn:aws:s3:::${SECRETS.bucket}/public/*`,
  }],
});

const url = await openTestDatabase();

for (const kind of ["peers", "PostgreSQL"]) {
  const ignore = kind === "PostgreSQL" && url === undefined;
  Deno.test(
    `a capture between nodes shows no data, name or metadata: ${kind}`,
    { ignore },
    async () => {
      assertEquals(findSecrets(await capture(kind === "peers" ? undefined : url)), []);
    },
  );
}

const unsealed = IS_EXHAUSTIVE ? await findRelease("1.0.0-rc.4") : undefined;

Deno.test("the same capture between peers of 1.0.0-rc.4 shows all of them", {
  ignore: unsealed === undefined,
}, async () => {
  assertEquals(findSecrets(await capture(undefined, unsealed)), Object.keys(SECRETS));
});

/** Returns the traffic of uploads, reads, listings, changes of access, a repair and a drain. */
async function capture(database?: string, main?: string): Promise<string> {
  if (database !== undefined) await emptyDatabase(database);
  // Each node advertises its tap, so the test's own requests are not recorded.
  const flagsOf = (index: number, port: number): string[] => [
    `--advertise=127.0.0.1:${port + NODES + index}`,
    "--replicas=2",
    ...(database !== undefined ? [`--index=${database}`] : []),
    ...(database === undefined && index > 0 ? [`--bootstrap=127.0.0.1:${port + NODES}`] : []),
  ];
  await using taps = new AsyncDisposableStack();
  await using group = await NodeGroup.start(0, flagsOf, main, 2 * NODES);
  const indexes = Array.from({ length: NODES }, (_, index) => index);
  const { port } = group;
  const wires = indexes.map((index) => taps.use(new Wiretap(port + NODES + index, port + index)));
  for (const index of indexes) await group.start(index, main);
  const clients = indexes.map((index) => clientOf(`http://127.0.0.1:${port + index}`, ROOT));
  const run = async (...words: string[]): Promise<void> => {
    const outcome = await runProgram([...words, `--port=${port}`]);
    assertEquals(outcome.code, 0, JSON.stringify(outcome));
  };
  const countCopies = (...nodes: number[]) => nodes.flatMap((index) => group.blocks(index)).length;

  const bucket = `/${SECRETS.bucket}`;
  await clients[0].must("PUT", bucket);
  await clients[1].must("PUT", `${bucket}?policy`, POLICY);
  await run("user", "add", SECRETS.user, `--can-read=${SECRETS.bucket}`);
  for (const [index, body] of BODIES.entries()) {
    const path = `${bucket}/${SECRETS.key}-${index}`;
    await clients[index].must("PUT", path, body, { "x-amz-meta-note": SECRETS.metadata });
    for (const { must } of clients) assertEquals((await must("GET", path)).text, body);
  }
  for (const { must } of clients) {
    assertStringIncludes((await must("GET", `${bucket}?list-type=2`)).text, `${SECRETS.key}-2`);
  }

  const damaged = indexes.findLast((index) => countCopies(index) > 0);
  await group.stop(damaged);
  await Deno.remove(`${group.dataDir(damaged)}/.cas`, { recursive: true });
  await group.start(damaged, main);
  await until(() => countCopies(damaged) > 0 && countCopies(0, 1, 2) >= 4, "the repair");
  await run("nodes", "remove", `127.0.0.1:${port + NODES + damaged}`, "--yes");
  assertEquals(countCopies(...indexes.filter((index) => index !== damaged)), 4);

  const text = wires.map((wire) => wire.text).join("");
  assert(text.length > 2 * MiB, "the blocks have passed the taps");
  for (const path of ["hello", "peer", "link"]) assertStringIncludes(text, `POST /_zs3/${path} `);
  return text;
}

/** Returns the names of the secrets that the traffic shows as text, hex or base64. */
function findSecrets(traffic: string): string[] {
  return Object.entries(SECRETS).filter(([, secret]) => {
    const bytes = Buffer.from(secret);
    const base64 = [0, 1, 2].map((skip) => bytes.subarray(skip).toString("base64").slice(0, -4));
    // A short form could occur in the ciphertext by chance.
    const forms = [secret, bytes.toString("hex"), ...base64.filter(({ length }) => length >= 8)];
    return forms.some((form) => traffic.includes(form));
  }).map(([name]) => name);
}
