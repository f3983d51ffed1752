// Tags: soak

import { assertEquals, assertMatch, assertNotEquals, assertNotMatch } from "@std/assert";
import { whileSuspended } from "../../support/programs/threads.ts";
import { flipByte } from "../../support/disks/flip_byte.ts";
import { findTool } from "../../support/clients/tools.ts";
import { OVERSIZED_BYTES, testBuildTool, withReadAdvice } from "./build_cache.ts";

/** Each task writes random bytes, so equal outputs prove that they came from the cache. */
const generate = (name: string, bytes: number) =>
  `mkdir -p dist && head -c ${bytes} /dev/urandom >dist/${name}`;
const SCRIPTS = {
  build: generate("build", 3_000_000),
  other: generate("other", 3_000_000),
  oversized: generate("oversized", OVERSIZED_BYTES),
};
const mapTasks = (describe: (name: string, command: string) => object) =>
  Object.fromEntries(Object.entries(SCRIPTS).map(([name, text]) => [name, describe(name, text)]));

testBuildTool("Nx", findTool("nx"), async (world, test) => {
  const { cache, settings, writeFiles, run } = world;
  const targets = mapTasks((name, command) => (
    { command, cache: true, outputs: [`{workspaceRoot}/dist/${name}`] }
  ));
  await writeFiles({
    "project/package.json": "{}",
    "project/.gitignore": "dist\n.nx\nnode_modules\n",
    "project/nx.json": JSON.stringify({ analytics: false, neverConnectToCloud: true }),
    "project/app/project.json": JSON.stringify({ name: "app", targets }),
  });
  await run(`mkdir project/node_modules; path=$(realpath "$(command -v nx)")
    ln -s "\${path%/node_modules/nx/*}/node_modules/nx" project/node_modules/nx`);
  const build = (environment: string, task: string) =>
    run(`${environment}
      export NX_ISOLATE_PLUGINS=false
      export NX_CACHE_DIRECTORY=$HOME/local/cache NX_WORKSPACE_DATA_DIRECTORY=$HOME/local/data
      rm -rf local; cd project; rm -rf dist; nx run app:${task}`);
  const hashOutput = () => run("sha256sum project/dist/*");

  assertNotMatch(await build(settings.write, "build"), /remote cache/);
  const built = await hashOutput();

  await test.step("a build with the read token and no local cache has a hit", async () => {
    assertMatch(await build(settings.read, "build"), /\[remote cache\]/);
    assertEquals(await hashOutput(), built);
    assertEquals(await world.counts(), { hits: 1, misses: 1 });
  });

  if (world.isTls) return;

  await test.step("a refused upload does not fail the build", async () => {
    assertMatch(await build(settings.read, "other"), /Successfully ran/);
    assertMatch(await build(settings.write, "oversized"), /Successfully ran/);
    assertEquals(await world.counts(), { hits: 1, misses: 3 });
  });

  await test.step("a damaged entry is a miss, and the build replaces it", async () => {
    const folder = `${world.program.dataDir}/builds/v1/cache`;
    const [{ name }] = Deno.readDirSync(folder);
    await whileSuspended(world.program.pid, () => flipByte(`${folder}/${name}`, 1_500_000));
    assertNotMatch(await build(settings.write, "build"), /remote cache/);
    const rebuilt = await hashOutput();
    assertMatch(await build(settings.read, "build"), /\[remote cache\]/);
    assertEquals(await hashOutput(), rebuilt);
  });

  await test.step("a wrong token is explained", async () => {
    const wrong = settings.write.replace(cache.writeToken, `${cache.writeToken}x`);
    assertMatch(await build(wrong, "build || true"), /The token's secret key is wrong/);
  });
});

testBuildTool("Turborepo", findTool("turbo"), async (world, test) => {
  const { settings, writeFiles, run } = world;
  const tasks = mapTasks((name) => ({ outputs: [`dist/${name}`], inputs: ["package.json"] }));
  const manifest = { name: "app", packageManager: "npm@10.0.0", scripts: SCRIPTS };
  await writeFiles({
    ".npmrc": "update-notifier=false\n",
    "project/package.json": JSON.stringify(manifest),
    "project/package-lock.json": JSON.stringify({ lockfileVersion: 3, packages: { "": {} } }),
    "project/turbo.json": JSON.stringify({ tasks, remoteCache: { signature: true } }),
  });
  const build = (environment: string, task: string) =>
    run(`${environment}
      export TURBO_GLOBAL_WARNING_DISABLED=1 TURBO_REMOTE_CACHE_SIGNATURE_KEY=${"k".repeat(32)}
      cd project; rm -rf dist .turbo; turbo run ${task}`);
  const hashOutput = () => run("sha256sum project/dist/*");

  const first = await build(settings.write, "build");
  assertMatch(first, /cache miss/);
  assertNotMatch(first, /WARNING/);
  const built = await hashOutput();

  await test.step("a build with the read token has a hit with a valid signature", async () => {
    const output = await build(withReadAdvice(settings.read), "build");
    assertMatch(output, /cache hit/);
    assertNotMatch(output, /WARNING/);
    assertEquals(await hashOutput(), built);
    assertEquals(await world.counts(), { hits: 1, misses: 1 });
  });

  await test.step("a build with --preflight has a hit", async () => {
    assertMatch(await build(withReadAdvice(settings.read), "build --preflight"), /cache hit/);
  });

  await test.step("a build with a team ID has a hit", async () => {
    // The ID is part of the signature, so this step needs its own entry.
    const environment = settings.write.replace(" TURBO_TEAM=", "/team TURBO_TEAMID=team_");
    assertMatch(await build(environment, "build"), /cache miss/);
    assertMatch(await build(environment, "build"), /cache hit/);
  });

  await test.step("a dry run shows the hits and the time that they save", async () => {
    const output = await build(settings.read, "build other --dry=json 2>/dev/null");
    const [hit, miss] = JSON.parse(output).tasks.map(({ cache }) => cache);
    assertEquals([hit.source, hit.status, miss.status], ["REMOTE", "HIT", "MISS"]);
    assertNotEquals(hit.timeSaved, 0);
  });

  if (world.isTls) return;

  await test.step("a refused upload does not fail the build", async () => {
    assertMatch(await build(settings.read, "other"), /1 successful/);
    assertMatch(await build(settings.write, "oversized"), /1 successful/);
  });
});
