// Tags: soak

/**
 * Installs the package in each documented way, and uses the command, the library and the examples
 * as a user would. Every project starts as an empty folder outside the checkout, in a path with a
 * space and a non-ASCII letter, and has no Deno on its PATH.
 */

import {
  copyFileSync,
  existsSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  realpathSync,
} from "node:fs";
import { dirname } from "node:path";
import { fileURLToPath } from "node:url";
import {
  assert,
  assertEquals,
  assertMatch,
  assertRejects,
  assertStringIncludes,
} from "@std/assert";
import config from "../../../deno.json" with { type: "json" };
import { HEAP_FLAG } from "../../../scripts/build/compile.ts";
import { VERSION_NUMBER } from "../../../src/base/version.ts";
import { IS_EXHAUSTIVE } from "../../support/exhaustive.ts";
import { TempDir } from "../../support/temp_dir.ts";
import { findTool, runTool, tryTool } from "../../support/clients/tools.ts";
import { assertShown } from "../../support/transcripts.ts";
import { until } from "../../support/until.ts";
import { commitWorkingTree } from "../../support/programs/working_tree.ts";
import { checkApplicationSetups } from "./package/application_setup.ts";
import { checkCommand, isListening, serve, spawn } from "./package/command.ts";
import { encryptedRestoreStep, restoreStep } from "./package/restore.ts";
import {
  JEST,
  listLeftovers,
  makeProject,
  run,
  RUNNER_TIMEOUT_MS,
  VITEST,
  withVariables,
} from "./package/workspace.ts";

const ROOT = fileURLToPath(new URL("../../../", import.meta.url));
const README = readFileSync(`${ROOT}README.md`, "utf8");
const GUIDE = readFileSync(`${ROOT}src/manual/testing.md`, "utf8");
const TARBALL = `zs3-${VERSION_NUMBER}.tgz`;
const SDK = config.imports["@aws-sdk/client-s3"].replace("npm:", "");
/** The guide's commands. `PACK` takes the path of the clone as its argument. */
const [PACK, INSTALL] = GUIDE.match(/(?<=^ {4})npm .*/gm)
  .map((line) => line.replace("/path/to/zs3", '"$1"').replace("@aws-sdk/client-s3", SDK));
const RUN_FROM_CLONE = /(?<=^ {4})npm .*/m.exec(README)[0];
const AWKWARD_NAME = "Zoë Doe";
/** The newest major versions that run on every release of Node.js 20. */
const TEST_PACKAGES = "vitest@3 vite@6 typescript@5 @types/node@20 jest@30 " +
  "jest-environment-jsdom@30 dotenv@17";

const BUN_TEST = `bun test --timeout=${RUNNER_TIMEOUT_MS}`;

const DENO = { path: Deno.execPath() };
const [NODE, NPM, GIT] = ["node", "npm", "git"].map((name) => findTool(name));
/** The programs on the PATH for each package manager. .ci/install_clients names them. */
const NPM_10 = withNpx(NODE, findTool("npm-10"));
const NPM_12 = withNpx(findTool("node-24"), findTool("npm-12"));
const OWN_NPM = withNpx(NODE, NPM);
const OTHER_MANAGERS = [
  { name: "pnpm 10", programs: { node: NODE, pnpm: findTool("pnpm-10") } },
  { name: "pnpm 12", programs: { node: NODE, pnpm: findTool("pnpm-12") } },
  // On a busy machine, Yarn's downloads stall while it unpacks the other packages.
  {
    name: "Yarn 1",
    programs: { node: NODE, yarn: findTool("yarn-1") },
    variables: { YARN_NETWORK_TIMEOUT: "900000", YARN_NETWORK_CONCURRENCY: "1" },
  },
  {
    name: "Yarn 4",
    programs: { node: NODE, yarn: findTool("yarn-4") },
    variables: { YARN_HTTP_TIMEOUT: "900000" },
    isPlugAndPlay: true,
  },
  { name: "Bun", programs: { bun: findTool("bun-1") } },
];

Deno.test("the package", { ignore: !isInstalled({ ...OWN_NPM, GIT }) }, async (t) => {
  await using temp = await TempDir.make();
  const dir = `${temp.path}/${AWKWARD_NAME}`;
  const clone = await commitWorkingTree(GIT, `${dir}/zs3`);

  // The guide's commands build the one tarball that all package managers install.
  const project = await makeProject(`${dir}/first`, isInstalled(NPM_12) ? NPM_12 : OWN_NPM);
  await run(project, PACK, clone);
  await run(project, `${INSTALL} ${TEST_PACKAGES}`);

  /** Runs `fn` in a new, empty project with only these programs, and then removes the project. */
  const inProject = (name, programs, fn) =>
    t.step({
      name,
      ignore: !isInstalled(programs),
      async fn() {
        try {
          await fn(await makeProject(`${dir}/other`, programs));
        } finally {
          await Deno.remove(`${dir}/other`, { recursive: true });
        }
      },
    });
  const copyTarball = ({ cwd }) => copyFileSync(`${project.cwd}/${TARBALL}`, `${cwd}/${TARBALL}`);

  await t.step("npm 12 builds and installs it", () => checkWithNpm(project));
  await t.step(restoreStep(`${project.cwd}/node_modules/.bin/zs3`, project));
  await t.step(encryptedRestoreStep(`${project.cwd}/node_modules/.bin/zs3`, project));

  await t.step("it has the scripts that a recovery sheet names", async () => {
    const scripts = `${project.cwd}/node_modules/zs3/scripts`;
    for (const name of ["recover_encrypted_copy.py", "appliance/zs3.service"]) {
      assertEquals(readFileSync(`${scripts}/${name}`), readFileSync(`${ROOT}scripts/${name}`));
    }
    const flags = [`--from=${scripts}/../dist/npm/zs3.js`, `--deno=${DENO.path}`];
    const prefix = `${temp.path}/installed`;
    await runTool({ path: "sh" }, [
      `${scripts}/appliance/install.sh`,
      ...flags,
      `--prefix=${prefix}`,
    ]);
    assertStringIncludes(readFileSync(`${prefix}/bin/zs3`, "utf8"), HEAP_FLAG);
    assertEquals(await checkCommand([`${prefix}/bin/zs3`], project), 0);
  });

  await t.step("npm 12 runs the server from the clone", async () => {
    await checkCommand([...RUN_FROM_CLONE.split(" "), "--"], { ...project, cwd: clone });
  });

  await inProject("npm 10 installs it without scripts, and globally", NPM_10, async (other) => {
    copyTarball(other);
    await run(other, `${INSTALL} --ignore-scripts`);
    await checkWithNpm(other);
    await run(other, `npm install --global --prefix=global ./${TARBALL}`);
    assertEquals(await checkCommand([`${other.cwd}/global/bin/zs3`], other), 0);
  });

  for (const { name, programs, variables = {}, isPlugAndPlay = false } of OTHER_MANAGERS) {
    await inProject(`${name} installs it`, programs, async (other) => {
      const manager = Object.keys(programs).at(-1);
      copyTarball(other);
      if (isPlugAndPlay) await Deno.writeTextFile(`${other.cwd}/package.json`, "{}");
      await run(withVariables(other, variables), INSTALL.replace("npm install", `${manager} add`));
      assertEquals(existsSync(`${other.cwd}/node_modules`), !isPlugAndPlay);
      const node = isPlugAndPlay ? "yarn node" : "node";
      await checkGuideTest(manager === "bun" ? BUN_TEST : `${node} --test`, other);
      await checkCommand([manager, "zs3"], other);
      if (manager === "bun") await checkReplacedGlobals("bun", other);
    });
  }

  // The remaining steps use the machine's Node.js, which may be older.
  const { environment } = await makeProject(`${dir}/runners`, { ...OWN_NPM, deno: DENO });
  await testLauncher(t, { ...project, environment });
  await testLibrary(t, { ...project, environment });
});

for (
  const [name, programs, flags, isBuilt] of [
    ["npm 10", NPM_10, "", true],
    ["npm 12", NPM_12, "--allow-git=root", true],
    ["npm without scripts", OWN_NPM, "--ignore-scripts", false],
  ]
) {
  testRebuild(`${name} installs the package from git`, programs, async (project, clone) => {
    await run(project, `npm install ${flags} "$1" ${SDK}`, `git+file://${clone}`);
    assertEquals(existsSync(`${project.cwd}/node_modules/zs3/dist/npm`), isBuilt);
    await checkWithNpm(project);
  }, IS_EXHAUSTIVE || programs === NPM_10);
}

testRebuild("npm needs --install-links for --global and git", OWN_NPM, async (project, clone) => {
  const install = 'npm install --global --prefix="$PWD/global" "git+file://$1"';
  await assertRejects(() => run(project, install, clone), Error, "add --install-links");
  await run(project, `${install} --install-links`, clone);
  assertEquals(await checkCommand([`${project.cwd}/global/bin/zs3`], project), 0);
});

testRebuild("npm 10 builds the tarball", NPM_10, async (project, clone) => {
  await run(project, `${PACK}; ${INSTALL}`, clone);
  await checkWithNpm(project);
});

testRebuild("deno task install works", { deno: DENO }, async (project, clone) => {
  const root = `${project.cwd}/deno`;
  await run(
    withVariables({ ...project, cwd: clone }, { DENO_INSTALL_ROOT: root }),
    "deno task install",
  );
  await checkCommand([`${root}/bin/zs3`], project);
});

/** Tests a route that builds the program again. By default, only the soak tier runs it. */
function testRebuild(name, programs, fn, isRun = IS_EXHAUSTIVE) {
  if (!isRun) return;
  const withGit = { ...programs, git: GIT };
  Deno.test(name, { ignore: !isInstalled(withGit) }, async () => {
    await using temp = await TempDir.make();
    const dir = `${temp.path}/${AWKWARD_NAME}`;
    await fn(await makeProject(dir, withGit), await commitWorkingTree(GIT, `${dir}/zs3`));
  });
}

async function testLauncher(t, project) {
  const zs3 = `${project.cwd}/node_modules/.bin/zs3`;

  await t.step("exit codes and streams pass through the launcher", async () => {
    const refused = await tryTool({ path: zs3 }, ["--nonsense"], project);
    assertEquals([refused.code, refused.stdout], [2, ""]);
    assertMatch(refused.stderr, /^zs3: .*--nonsense/);
    await using server = await serve([zs3], project);
    const { pid } = server.child;
    const denoPid = readFileSync(`/proc/${pid}/task/${pid}/children`, "utf8").trim();
    assertEquals(readlinkSync(`/proc/${denoPid}/fd/0`), readlinkSync(`/proc/${pid}/fd/0`));
    server.child.kill("SIGTERM");
    assertEquals((await server.child.status).code, 0, server.output.stderr);
  });

  await t.step("Ctrl-C reaches the server once, and SIGHUP does not end it", async () => {
    await using server = await serve([zs3], project);
    server.child.kill("SIGHUP");
    assert(await isListening(server.url));
    Deno.kill(-server.child.pid, "SIGINT");
    assertEquals((await server.child.status).code, 0);
  });

  await t.step("killing the launcher leaves no server", async () => {
    await using server = await serve([zs3], project);
    server.child.kill("SIGKILL");
    await until(async () => !await isListening(server.url), "the server to stop");
  });

  await t.step("NODE_OPTIONS does not reach Deno", async () => {
    const preloading = withVariables(project, { NODE_OPTIONS: "-r dotenv/config" });
    assertEquals(await checkCommand([zs3], preloading), 0);
    await checkGuideTest("node --test", preloading);
  });
}

async function testLibrary(t, project) {
  for (const name of readdirSync(`${ROOT}scripts/examples`).filter((n) => /\.(mjs|ts)$/.test(n))) {
    copyFileSync(`${ROOT}scripts/examples/${name}`, `${project.cwd}/${name}`);
  }
  for (const name of ["jest_jsdom.cjs", "jest_sdk.cjs"]) {
    copyFileSync(new URL(`package/${name}`, import.meta.url), `${project.cwd}/${name}`);
  }
  for (
    const [line, passed] of [
      ["node --test with_node.mjs", /pass 1\n/],
      [`npx --no -- ${VITEST} with_vitest.spec.mjs`, /2 passed/],
      [`npx --no -- ${JEST} --runInBand --testRegex='jest_\\w+.cjs' 2>&1`, /Tests: +2 passed/],
      ["deno test -A with_deno.ts", /1 passed/],
      ["TMPDIR=/dev/shm node --test with_node.mjs", /pass 1\n/],
      ["TMPDIR=/dev/shm deno test -A --no-check with_deno.ts", /1 passed/],
      ["deno test -NRWES --no-check with_deno.ts", /1 passed/], // The server runs in the process.
    ]
  ) {
    await t.step(`${line} passes and leaves nothing`, async () => {
      assertMatch((await run(project, line)).stdout, passed);
      assertEquals(listLeftovers(project), []);
    });
  }

  await t.step(
    "the manual's setups hide the shell's account",
    () => checkApplicationSetups(project),
  );

  for (const runtime of ["node", "deno run -A"]) {
    const name = `the library ignores replaced globals and variables in ${runtime}`;
    await t.step(name, () => checkReplacedGlobals(runtime, project));
  }

  await t.step("TypeScript finds the declarations", async () => {
    await Deno.writeTextFile(
      `${project.cwd}/typed.mts`,
      `import { startServer, type TestServer } from "zs3";
      await using s3: TestServer = await startServer({ buckets: ["uploads"] });
      await s3.inject({ fault: "SlowDown" });
      // @ts-expect-error The port is a number.
      await startServer({ port: "1" });`,
    );
    const options = "--noEmit --strict --module nodenext --lib es2022 --typeRoots none";
    await run(project, `node_modules/.bin/tsc ${options} typed.mts`);
  });

  await t.step("a failed start rejects with the server's message", async () => {
    const script = `import { startServer } from "zs3";
      await startServer({ buckets: ["Not Valid"] }).catch((error) => console.log(error.message));`;
    const { stdout } = await run(project, 'node --input-type=module -e "$1"', script);
    assertMatch(stdout, /Not Valid/);
    assertEquals(listLeftovers(project), []);
  });

  await Deno.writeTextFile(
    `${project.cwd}/forgetful.mjs`,
    'import { startServer } from "zs3"; console.log("zs3 ready", (await startServer()).url);',
  );
  for (const runtime of [["node"], ["deno", "run", "-A"]]) {
    await t.step(`killing ${runtime[0]} removes the library's server and directory`, async () => {
      await using parent = await spawn([...runtime, "forgetful.mjs"], project);
      assertEquals(listLeftovers(project).length, 1);
      Deno.kill(-parent.child.pid, "SIGKILL");
      await until(() => listLeftovers(project).length === 0, "the directory to be removed");
      await until(async () => !await isListening(parent.url), "the server to stop");
    });
  }
}

async function checkWithNpm(project) {
  const command = "node --test --test-reporter=spec";
  assertShown(GUIDE, command, await checkGuideTest(command, project));
  await checkCommand(["npx", "--no", "--", "zs3"], project);
}

/** Runs the guide's example, which uploads an object, and returns the output. */
async function checkGuideTest(runner, project) {
  await Deno.writeTextFile(
    `${project.cwd}/upload.test.mjs`,
    /^```js\n(.*?)^```$/ms.exec(GUIDE)[1],
  );
  const { stdout } = await run(project, `${runner} 2>&1`);
  assertMatch(stdout, /\b(?:pass 1|1 pass)\n/);
  assertEquals(listLeftovers(project), []);
  return stdout;
}

async function checkReplacedGlobals(runtime, project) {
  const name = "replaced_globals.mjs";
  copyFileSync(new URL(`package/${name}`, import.meta.url), `${project.cwd}/${name}`);
  assertEquals((await run(project, `${runtime} ${name}`)).stdout, "passed\n");
  assertEquals(listLeftovers(project), []);
}

function withNpx(node, npm) {
  return { node, npm, npx: npm && { path: `${dirname(realpathSync(npm.path))}/npx-cli.js` } };
}

function isInstalled(programs) {
  return !Object.values(programs).includes(undefined);
}
