/**
 * Tests that a change made through one thread is immediately visible on all threads. Each
 * connection belongs to one thread.
 */

import { assertEquals, assertMatch } from "@std/assert";
import {
  administrator,
  allow,
  type Endpoint,
  endpointOf,
  makeUserAs,
  TestUser,
} from "../../support/clients/actions.ts";
import { scriptOptions } from "../../support/programs/child.ts";
import { hasPostgres } from "../../support/cluster/postgres.ts";
import { Program } from "../../support/programs/program.ts";
import { untilReceiving } from "../../support/programs/receiving.ts";
import { Scale } from "../../support/cluster/scale.ts";
import { ThreadConnections, THREADS } from "../../support/programs/thread_connections.ts";
import { readThreads } from "../../support/programs/threads.ts";

const ROOT = { accessKeyId: "root", secretKey: "first-secret" };
const FLAGS = [
  `--access-key=${ROOT.accessKeyId}`,
  `--secret-key=${ROOT.secretKey}`,
  `--threads=${THREADS}`,
];

async function assertVisibleOnAllThreads(program: Program): Promise<void> {
  using connections = await ThreadConnections.open(program);
  const { endpoints } = connections;
  const [first = endpointOf(program)] = endpoints;
  const admin = administrator(first, ROOT);
  assertEquals((await admin.s3("PUT", "/bkt")).status, 200);
  const read = (key: string) => (endpoint: Endpoint) =>
    administrator(endpoint, ROOT).s3("GET", `/bkt/${key}`).then(({ text, code }) => code ?? text);

  for (const [round, endpoint] of [...endpoints, ...endpoints, ...endpoints].entries()) {
    const writer = administrator(endpoint, ROOT);
    const body = `round ${round} ${"x".repeat(round % 3 === 0 ? 100_000 : 10)}`;
    assertEquals((await writer.s3("PUT", "/bkt/folder/key", body)).status, 200);
    assertEquals(await connections.ask(read("folder/key")), [body]);
    assertEquals(
      (await writer.s3("GET", "/bkt?prefix=folder/")).text.includes("folder/key"),
      true,
    );
    if (round % 2 === 0) continue;
    assertEquals((await writer.s3("DELETE", "/bkt/folder/key")).status, 204);
    assertEquals(await connections.ask(read("folder/key")), ["NoSuchKey"]);
    const lists = await connections.ask(async (endpoint) =>
      (await administrator(endpoint, ROOT).s3("GET", "/bkt?prefix=folder/")).text
        .includes("folder/key")
    );
    assertEquals(lists, [false]);
  }

  // In a cluster, an object of this size consists of several blocks.
  const large = "x".repeat(2_500_000);
  assertEquals((await admin.s3("PUT", "/bkt/large", large)).status, 200);
  const isWhole = async (endpoint: Endpoint) => await read("large")(endpoint) === large;
  assertEquals(await connections.ask(isWhole), [true]);

  const ann = await makeUserAs(admin, first, "ann", allow("s3:*"));
  const statusOfAnn = async (endpoint: Endpoint) =>
    (await new TestUser(endpoint, ann.keys).s3("PUT", "/bkt/ann", "x")).status;
  const key = { UserName: "ann", AccessKeyId: ann.keys?.accessKeyId ?? "" };
  for (const [round, endpoint] of [...endpoints, ...endpoints].entries()) {
    const Status = round % 2 === 0 ? "Inactive" : "Active";
    await administrator(endpoint, ROOT).do("UpdateAccessKey", { ...key, Status });
    assertEquals(await connections.ask(statusOfAnn), [round % 2 === 0 ? 403 : 200], Status);
  }

  const policy = JSON.stringify({
    Statement: [{
      Effect: "Allow",
      Principal: "*",
      Action: "s3:GetObject",
      Resource: "arn:aws:s3:::bkt/*",
    }],
  });
  const statusOfAnybody = async (endpoint: Endpoint) =>
    (await new TestUser(endpoint, undefined).s3("GET", "/bkt/ann")).status;
  for (const endpoint of [...endpoints, ...endpoints]) {
    const owner = administrator(endpoint, ROOT);
    assertEquals((await owner.s3("PUT", "/bkt?policy", policy)).status, 204);
    assertEquals(await connections.ask(statusOfAnybody), [200]);
    assertEquals((await owner.s3("DELETE", "/bkt?policy")).status, 204);
    assertEquals(await connections.ask(statusOfAnybody), [403]);
  }
  const { code, stderr } = await program.stop();
  assertEquals([code, / fault: /.test(stderr)], [0, false], stderr);
}

const ignore = Deno.build.os !== "linux";
const TEST_NAME =
  "changes to objects, policies and access keys are immediately visible on all threads";

Deno.test({
  name: TEST_NAME,
  ignore,
  fn: async () => {
    await using program = await Program.start({ flags: FLAGS });
    await assertVisibleOnAllThreads(program);
  },
});

Deno.test({
  name: `on PostgreSQL, ${TEST_NAME}`,
  ignore: ignore || !hasPostgres(),
  fn: async () => {
    await using scale = await Scale.start(0);
    const flags = [...FLAGS, "--distributed", "--discovery=off", "--replicas=1"];
    await using program = await Program.start({ flags, environment: scale.environment });
    await assertVisibleOnAllThreads(program);
  },
});

Deno.test({
  name: "a worker delegates unsupported operations to the main thread",
  ignore,
  fn: async () => {
    await using program = await Program.start({ flags: [...FLAGS, "--buckets=bkt"] });
    using connections = await ThreadConnections.open(program);
    const admin = administrator(endpointOf(program), ROOT);

    // Only the main thread has the master keys.
    const encrypted = { "x-amz-server-side-encryption": "AES256" };
    assertEquals((await admin.s3("PUT", "/bkt/encrypted", "secret", encrypted)).status, 200);
    const texts = await connections.ask(async (endpoint) =>
      (await administrator(endpoint, ROOT).s3("GET", "/bkt/encrypted")).text
    );
    assertEquals(texts, ["secret"]);

    // A short forwarded response has a length, as it has on the main thread.
    const haveLength = await connections.ask(async (endpoint) => {
      const url = await administrator(endpoint, ROOT).presign("/missing/key", "DELETE");
      const response = await endpoint.fetch(new Request(program.url + url, { method: "DELETE" }));
      const { length } = await response.bytes();
      return response.status === 404 && response.headers.get("content-length") === String(length);
    });
    assertEquals(haveLength, [true]);

    // The policy depends on the tags of an object, which change while an overwrite is being
    // uploaded.
    const everybody = { Principal: "*", Action: "s3:PutObject", Resource: "arn:aws:s3:::bkt/*" };
    const locked = { StringEquals: { "s3:ExistingObjectTag/locked": "yes" } };
    const Statement = [
      { Effect: "Allow", ...everybody },
      { Effect: "Deny", ...everybody, Condition: locked },
    ];
    const policy = JSON.stringify({ Statement });
    assertEquals((await admin.s3("PUT", "/bkt?policy", policy)).status, 204);
    const body = "new ".repeat(50_000);
    const statuses: number[] = [];
    for (const [index, endpoint] of connections.endpoints.entries()) {
      const key = `edited-${index}`;
      assertEquals((await admin.s3("PUT", `/bkt/${key}`, "old")).status, 200);
      const put = async () => {
        await untilReceiving(program.dataDir, 0);
        const { readable, writable } = new TransformStream<Uint8Array<ArrayBuffer>>();
        const writer = writable.getWriter();
        const replied = endpoint.fetch(
          new Request(`${program.url}/bkt/${key}`, { method: "PUT", body: readable }),
        );
        const bytes = new TextEncoder().encode(body);
        await writer.write(bytes.subarray(0, 100_000));
        await untilReceiving(program.dataDir, 1);
        await Deno.writeTextFile(`${program.dataDir}/bkt/${key}`, "by hand");
        await writer.write(bytes.subarray(100_000));
        await writer.close();
        const reply = await replied;
        await reply.body?.cancel();
        return reply.status;
      };
      const status = await put();
      statuses.push(status);
      const { text } = await admin.s3("GET", `/bkt/${key}`);
      assertEquals(text, status === 200 ? body : "by hand");
    }
    assertEquals(statuses.toSorted(), [200, 503, 503]);
    const { code, stderr } = await program.stop();
    assertEquals([code, / fault: /.test(stderr)], [0, false], stderr);
  },
});

Deno.test({
  name: "an uncaught error is logged and does not terminate the worker",
  ignore,
  fn: async () => {
    const script = new URL("lone_thread_program.ts", import.meta.url).href;
    const command = new Deno.Command(Deno.execPath(), scriptOptions(script, [], {}));
    const { stdout, stderr } = await command.output();
    const said = new TextDecoder().decode(stdout);
    assertMatch(
      said,
      / fault: [^]*\nthe thread has ended in good order\n$/,
      said + new TextDecoder().decode(stderr),
    );
  },
});

Deno.test({
  name: "an idle server retains a thread for file operations",
  ignore: Deno.build.os !== "linux",
  fn: async () => {
    await using program = await Program.start({ flags: ["--threads=1"] });
    // Deno ends these threads after 10 s without work.
    await new Promise((resolve) => setTimeout(resolve, 13_000));
    const names = readThreads(program.pid, "comm").map((name) => name.trim());
    assertEquals(names.includes("tokio-rt-worker"), true, names.join());
  },
});
