// Tags: soak, own-process

/** The ObjectStore contract over HTTP, against the program with a PostgreSQL index and a worker. */

import { assert } from "@std/assert";
import { deleteEverything } from "../../contract/http_store/delete_everything.ts";
import { HTTP_STORE_LACKS, HttpStore } from "../../contract/http_store.ts";
import { objectStoreSuite } from "../../contract/object_store_suite.ts";
import { openTestDatabase } from "../../support/cluster/postgres.ts";
import { Program } from "../../support/programs/program.ts";
import { until } from "../../support/until.ts";

const CREDENTIALS = { accessKey: "minioadmin", secretKey: "minioadmin", region: "eu-central-1" };

const url = await openTestDatabase();

if (url !== undefined) {
  let program: Program | undefined;

  Deno.test.beforeAll(async () => {
    // Only Linux lets several threads share a port.
    const threads = Deno.build.os === "linux" ? 2 : 1;
    program = await Program.start({
      flags: ["--distributed", `--threads=${threads}`, `--region=${CREDENTIALS.region}`],
      environment: { ZS3_INDEX: url },
    });
  });

  Deno.test.afterAll(async () => {
    await program?.[Symbol.asyncDispose]();
    const faults = program?.stderr.match(/.* fault: .*/g);
    assert(!faults, faults?.join("\n"));
  });

  Deno.test(
    "the status has the workers' bucket poll",
    // Any output of the shared program starts a read that outlives the test.
    { ignore: Deno.build.os !== "linux", sanitizeOps: false },
    () =>
      until(async () => {
        const { loops } = await (await fetch(`${program?.url}/_zs3/status`)).json();
        return loops.some((it) => it.name === "polling the buckets on workers" && it.lastSuccess);
      }, "a successful poll"),
  );

  // Each test opens new connections, which the kernel assigns to either thread.
  objectStoreSuite("HTTP to the program on PostgreSQL", () => {
    if (program === undefined) throw new Error("the program is not running");
    const store = new HttpStore(program.url, CREDENTIALS);
    return Promise.resolve({
      store,
      async [Symbol.asyncDispose]() {
        await deleteEverything(store);
        await store[Symbol.asyncDispose]();
      },
    });
  }, {
    lacks: { ...HTTP_STORE_LACKS, locks: "the next test needs an empty server" },
    isServerShared: true,
    // contract/postgres_store tests all topics on this engine, and object_store_http over HTTP.
    usual: ["buckets", "objects", "conditions", "copies", "uploads", "large"],
  });
}
