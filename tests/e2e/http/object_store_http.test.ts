// Tags: soak, own-process

/** Runs the ObjectStore contract over HTTP against the real program and a real disk. */

import { deleteEverything } from "../../contract/http_store/delete_everything.ts";
import { HTTP_STORE_LACKS, HttpStore } from "../../contract/http_store.ts";
import { objectStoreSuite } from "../../contract/object_store_suite.ts";
import { IS_EXHAUSTIVE } from "../../support/exhaustive.ts";
import { HTTP_LISTENER, Program } from "../../support/programs/program.ts";

const CREDENTIALS = { accessKey: "minioadmin", secretKey: "minioadmin", region: "eu-central-1" };
/** The topics that depend on the listener: request targets, headers, bodies and ranges. */
const LISTENER_TOPICS = ["objects", "keys", "uploads", "large"] as const;

for (const listener of IS_EXHAUSTIVE ? ["deno", "node"] : [HTTP_LISTENER]) {
  let program: Program | undefined;

  // All tests share one server, and each test deletes its buckets.
  Deno.test.beforeAll(async () => {
    const flags = [`--region=${CREDENTIALS.region}`, `--http=${listener}`];
    program = await Program.start({ flags });
  });

  Deno.test.afterAll(async () => {
    await program?.[Symbol.asyncDispose]();
  });

  objectStoreSuite(`HTTP to the ${listener} listener`, () => {
    if (program === undefined) throw new Error("the program isn't running");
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
    usual: listener === "node" ? LISTENER_TOPICS : undefined,
  });
}
