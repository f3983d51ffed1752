import { assertEquals } from "@std/assert";
import { dirname, relative } from "node:path/posix";
import { fileURLToPath } from "node:url";
import plugin from "../../scripts/lint/layers.ts";

/** Returns the number of violations in `code`, as the file `path` below `src`. */
function countViolations(path: string, code: string): number {
  const file = fileURLToPath(new URL(`../../src/${path}`, import.meta.url));
  return Deno.lint.runPlugin(plugin, file, code).length;
}

Deno.test("browser code may import types from other layers, and nothing else", () => {
  const from = 'from "../../api/admin/status.ts";';
  const count = (code: string) => countViolations("console/app/main.tsx", code);
  assertEquals(count(`import type { Status } ${from}`), 0);
  assertEquals(count(`import { type Status } ${from}`), 1); // It may still load the module.
  assertEquals(count(`import { value } ${from}`), 1);
  assertEquals(count(`export { value } ${from}`), 1);
  assertEquals(count('await import("../../api/admin/status.ts");'), 1);
  assertEquals(count("Deno.cwd();"), 1);
});

Deno.test("browser code may import member_users.ts, which imports nothing", () => {
  const shared = "api/access/member_users.ts";
  const count = (file: string) =>
    countViolations("console/app/main.tsx", `import { value } from "../../${file}";`);
  assertEquals([shared, "api/access/named_policies.ts"].map(count), [0, 1]);
  assertEquals(mayImport(shared, "api/access/named_policies.ts"), false);
  assertEquals(mayImport(shared, "base/errors.ts"), false);
});

Deno.test("browser code may import marks.ts, which imports nothing", () => {
  const count = (file: string) =>
    countViolations("console/app/main.tsx", `import { value } from "../../base/${file}";`);
  assertEquals(["marks.ts", "errors.ts"].map(count), [0, 1]);
  assertEquals(mayImport("base/marks.ts", "base/errors.ts"), false);
});

Deno.test("server code may not import types from a layer above it", () => {
  const code = 'import type { Status } from "../api/admin/status.ts"; Deno.cwd();';
  assertEquals(countViolations("store/store.ts", code), 1);
});

/** The parts of `api` from the lowest to the highest. Those in one row are independent. */
const API_ORDER = [
  ["protocol/a.ts"],
  ["auth/a.ts"],
  ["access/a.ts"],
  ["s3/a.ts", "iam/a.ts"],
  ["admin/a.ts"],
  ["testing/a.ts"],
  ["server_state.ts"],
  ["minio/a.ts", "console/a.ts"],
  ["server.ts"],
];

function mayImport(from: string, to: string): boolean {
  const specifier = `./${relative(dirname(from), to)}`;
  const counts = [`import type { A } from "${specifier}";`, `await import("${specifier}");`]
    .map((code) => countViolations(from, code));
  assertEquals(counts[0], counts[1]);
  return counts[0] === 0;
}

Deno.test("a part of api may import only the parts below it", () => {
  const parts = API_ORDER.flatMap((row, rank) => row.map((file) => ({ file, rank })));
  for (const from of parts) {
    for (const to of parts.filter((part) => part !== from)) {
      const isAllowed = mayImport(`api/${from.file}`, `api/${to.file}`);
      assertEquals(isAllowed, to.rank < from.rank, `${from.file} imports ${to.file}`);
    }
  }
  assertEquals(mayImport("api/admission/a.ts", "api/auth/a.ts"), true);
  assertEquals(mayImport("api/admission/a.ts", "api/access/a.ts"), false);
  assertEquals(mayImport("api/s3/a.ts", "api/admission/a.ts"), false);
  assertEquals(mayImport("api/unlisted/a.ts", "api/protocol/a.ts"), false);
});

Deno.test("a part of the standalone engine may import only the parts before it", () => {
  const parts = ["catalog", "files", "journal", "objects", "maintenance", "workers"];
  for (const [rank, from] of parts.entries()) {
    for (const [other, to] of parts.entries()) {
      const isAllowed = mayImport(`standalone/${from}/a.ts`, `standalone/${to}/b.ts`);
      assertEquals(isAllowed, other <= rank, `${from} imports ${to}`);
    }
    assertEquals(mayImport(`standalone/${from}/a.ts`, "standalone/file_store.ts"), false);
  }
});

Deno.test("a part of a cluster of peers may import only the parts before it", () => {
  const files = ("records/a rules membership/a placement consensus/a index/a maintenance/a a")
    .split(" ").map((name) => `cluster/peers/${name}.ts`);
  for (const [rank, from] of files.entries()) {
    assertEquals(files.filter((to) => mayImport(from, to)), files.slice(0, rank + 1), from);
  }
});

Deno.test("other layers may not import MinIO's API", () => {
  for (const file of ["cli/a.ts", "server/a.ts", "console/a.ts"]) {
    assertEquals(mayImport(file, "api/access/a.ts"), true, file);
    assertEquals(mayImport(file, "api/minio/a.ts"), false, file);
  }
});

Deno.test("imports between the parts of replication and restore run one way", () => {
  const folders = "format past targets sync bucket mirror server ../restore verify .".split(" ");
  const files = folders.map((folder) => `copies/replication/${folder}/a.ts`);
  for (const [rank, from] of files.entries()) {
    assertEquals(files.filter((to) => mayImport(from, to)), files.slice(0, rank + 1), from);
  }
});

Deno.test("only the disk's own code and the standalone engine may use look", () => {
  const users = ["base/disk/a.ts", "standalone/files/a.ts", "jobs/a.ts", "server/ports/a.ts"];
  const permitted = users.map((file) => mayImport(file, "base/disk/lookups.ts"));
  assertEquals(permitted, [true, true, false, false]);
});

Deno.test("a part of the server may import only the parts before it", () => {
  const early = "server/deployments/a.ts";
  const late = "server/workers/a.ts";
  assertEquals([mayImport(late, early), mayImport(early, late)], [true, false]);
  assertEquals(mayImport("server/start_server.ts", "server/library/a.ts"), false);
});

Deno.test("neither the engines nor the layers below them may import copies", () => {
  for (
    const layer of ["base", "store", "jobs", "standalone", "cluster/peers", "cluster/postgres"]
  ) {
    assertEquals(mayImport(`${layer}/a.ts`, "copies/remote/a.ts"), false, layer);
  }
  assertEquals(mayImport("copies/remote/a.ts", "standalone/a.ts"), false);
  assertEquals(mayImport("api/admin/a.ts", "copies/remote/a.ts"), true);
});
