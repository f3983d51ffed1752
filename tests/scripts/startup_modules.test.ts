import { assert, assertEquals } from "@std/assert";

const ROOT = new URL("../../", import.meta.url);
const STATIC_IMPORT = /^(?:import|export) (?!type )[^;]*?from "(\.[^"]+)"/gm;
const LOADED_ON_DEMAND = [
  "src/api/answer_sqs.ts",
  "src/api/localstack/sqs/calls.ts",
  "src/api/localstack/sqs/sqs_upstream.ts",
  "src/api/cache/cache_request.ts",
  "src/api/minio/trace.ts",
  "src/jobs/events/sqs_client.ts",
  "src/cluster/peers/",
  "src/server/deployments/postgres.ts",
  "src/copies/import/",
  "src/copies/remote/s3_client.ts",
  "src/copies/replication/replication.ts",
  "src/copies/replication/sites.ts",
  "src/copies/restore/",
];

Deno.test("a single server starts without the code of copies, restores, imports and clusters", () => {
  const urls = new Set([new URL("main.ts", ROOT).href]);
  for (const url of urls) {
    if (!url.endsWith(".ts")) continue;
    for (const [, specifier] of Deno.readTextFileSync(new URL(url)).matchAll(STATIC_IMPORT)) {
      urls.add(new URL(specifier, url).href);
    }
  }
  const files = [...urls].map((url) => url.slice(ROOT.href.length));
  assert(files.includes("src/standalone/file_store.ts"));
  assertEquals(files.filter((file) => LOADED_ON_DEMAND.some((it) => file.startsWith(it))), []);
});

Deno.test("loading the program creates no error, for which V8 would parse the bundle again", async () => {
  const original = Error;
  const created = [];
  globalThis.Error = new Proxy(original, {
    construct(...call) {
      const error = Reflect.construct(...call);
      created.push(error.stack);
      return error;
    },
  });
  try {
    await import("../../main.ts");
  } finally {
    globalThis.Error = original;
  }
  assertEquals(created, []);
});
