/**
 * Installs the package in each documented way, outside the checkout and with no Deno on the PATH,
 * and uses the command, the library and the examples as a user would.
 */

import { IS_EXHAUSTIVE } from "../support/exhaustive.ts";
import { existsSync, readdirSync, readFileSync, readlinkSync } from "node:fs";
import { dirname } from "node:path";
import { fileURLToPath } from "node:url";
import { assert, assertEquals, assertMatch, assertRejects } from "@std/assert";
import config from "../../deno.json" with { type: "json" };
import { VERSION_NUMBER } from "../../src/base/version.ts";
import { ChildOutput } from "../support/child.ts";
import { TempDir } from "../support/temp_dir.ts";
import { findTool, runTool, tryTool } from "../support/tools.ts";
import { until } from "../support/until.ts";

const ROOT = fileURLToPath(new URL("../../", import.meta.url));
const TOOLS = ["node", "npm", "npx", "git"].map((name) => findTool(name));
/** The system's programs that npm, git and the library run. */
const UTILITIES = ["/bin/sh", "/bin/rm", "/bin/sed", "/bin/uname", "/usr/bin/basename"];
const PYTEST = findTool("pytest");
const DENO = { path: Deno.execPath() };
const SDK = config.imports["@aws-sdk/client-s3"].replace("npm:", "");
/** The newest major versions that run on every release of Node.js 20. */
const TEST_PACKAGES = [SDK, "vitest@3", "vite@6", "typescript@5", "@types/node@20"];
const NPM_INSTALL = ["install", "--no-audit", "--no-fund", "--prefer-offline"];
/** The variables that locate registries, proxies, certificates and caches. */
const INHERITED = /^(?:HOME|DENO_.*|NODE_EXTRA_CA_CERTS|npm_config_(?:registry|cache)|.*_proxy)$/i;

Deno.test("the package", { ignore: TOOLS.includes(undefined) }, async (t) => {
  await using temp = await TempDir.make();
  const [node, npm, npx, git] = TOOLS;
  const bin = `${temp.path}/bin`;
  await Deno.mkdir(bin);
  for (const path of [...TOOLS.map(({ path }) => path), ...UTILITIES]) {
    await Deno.symlink(path, `${bin}/${path.split("/").at(-1)}`);
  }
  const environment = {
    ...Object.fromEntries(Object.entries(Deno.env.toObject()).filter(([n]) => INHERITED.test(n))),
    PATH: bin,
    NO_COLOR: "1",
    DENO_NO_UPDATE_CHECK: "1",
    npm_config_update_notifier: "false",
  };
  const clone = await commitWorkingTree(git, `${temp.path}/clone`);

  async function install(name, ...words) {
    const cwd = `${temp.path}/${name}`;
    await Deno.mkdir(`${cwd}/tmp`, { recursive: true });
    await Deno.writeTextFile(`${cwd}/package.json`, "{}");
    await runTool(npm, [...NPM_INSTALL, ...words], { cwd, environment });
    const PATH = `${cwd}/node_modules/.bin:${bin}`;
    return { cwd, environment: { ...environment, PATH, TMPDIR: `${cwd}/tmp` } };
  }
  const commandOf = ({ cwd }) => ({ path: `${cwd}/node_modules/.bin/zs3` });
  const leftovers = ({ cwd }) => readdirSync(`${cwd}/tmp`).filter((name) => /^zs3-/.test(name));

  const project = await install("git", `git+file://${clone}`, ...TEST_PACKAGES);
  const zs3 = commandOf(project);
  const isBuilt = ({ cwd }) => existsSync(`${cwd}/node_modules/zs3/dist/npm`);

  await t.step("npm install git+file:// works", async () => {
    assert(isBuilt(project));
    await checkCommand(zs3, project);
  });

  await t.step("a tarball works without install scripts", async () => {
    // npm has built and packed the installed files, so only the soak tier builds them again.
    const installed = ["-cf", "zs3.tar", "-C", `${project.cwd}/node_modules`, "zs3"];
    if (IS_EXHAUSTIVE) await runTool(npm, ["pack"], { cwd: clone, environment });
    else await runTool({ path: "tar" }, installed, { cwd: clone });
    const tarball = `${clone}/${IS_EXHAUSTIVE ? `zs3-${VERSION_NUMBER}.tgz` : "zs3.tar"}`;
    const fromTarball = await install("tarball", "--ignore-scripts", tarball);
    assert(isBuilt(fromTarball));
    await checkCommand(commandOf(fromTarball), fromTarball);
  });

  await t.step("exit codes and streams pass through the launcher", async () => {
    const refused = await tryTool(zs3, ["--nonsense"], project);
    assertEquals([refused.code, refused.stdout], [2, ""]);
    assertMatch(refused.stderr, /^zs3: .*--nonsense/);
    await using server = await serve(zs3, project);
    const { pid } = server.child;
    const denoPid = readFileSync(`/proc/${pid}/task/${pid}/children`, "utf8").trim();
    assertEquals(readlinkSync(`/proc/${denoPid}/fd/0`), readlinkSync(`/proc/${pid}/fd/0`));
  });

  await t.step("Ctrl-C reaches the server once, and SIGHUP does not end it", async () => {
    await using server = await serve(zs3, project);
    server.child.kill("SIGHUP");
    assert(await isListening(server.url));
    Deno.kill(-server.child.pid, "SIGINT");
    assertEquals((await server.child.status).code, 0);
  });

  await t.step("killing the launcher leaves no server", async () => {
    await using server = await serve(zs3, project);
    server.child.kill("SIGKILL");
    await until(async () => !await isListening(server.url), "the server to stop");
  });

  const readme = /^```js\n(.*?)^```$/ms.exec(await Deno.readTextFile(`${ROOT}README.md`))[1];
  await Deno.writeTextFile(`${project.cwd}/upload.test.mjs`, readme);
  for (const name of readdirSync(`${ROOT}scripts/examples`)) {
    await Deno.copyFile(`${ROOT}scripts/examples/${name}`, `${project.cwd}/${name}`);
  }
  const pythonPath = `${project.environment.PATH}:${Deno.env.get("PATH")}`;
  for (
    const [tool, words, passed, PATH = project.environment.PATH] of [
      [node, ["--test", "upload.test.mjs", "with_node.mjs"], /pass 2\n/],
      [npx, ["--no", "vitest", "run", "with_vitest.spec.mjs"], /2 passed/],
      [DENO, ["test", "-A", "with_deno.ts"], /1 passed/],
      [PYTEST, ["with_pytest.py"], /1 passed/, pythonPath],
    ]
  ) {
    await t.step({
      name: `the example ${words.at(-1)} passes and leaves nothing`,
      ignore: tool === undefined,
      async fn() {
        const options = { ...project, environment: { ...project.environment, PATH } };
        assertMatch((await runTool(tool, words, options)).stdout, passed);
        assertEquals(leftovers(project), []);
      },
    });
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
    const options = [
      "--noEmit",
      "--strict",
      "--module",
      "nodenext",
      "--lib",
      "es2022",
      "--typeRoots",
      "none",
    ];
    await runTool({ path: `${project.cwd}/node_modules/.bin/tsc` }, [
      ...options,
      "typed.mts",
    ], project);
  });

  await t.step("CommonJS can require the library without loading an ES module", async () => {
    // Like Jest, a script in a VM has no import().
    const script = `const vm = require("node:vm");
      const file = require.resolve("zs3");
      const entry = {};
      vm.compileFunction(require("node:fs").readFileSync(file, "utf8"), ["module", "require", "__dirname"])(
        entry, require("node:module").createRequire(file), require("node:path").dirname(file));
      entry.exports.startServer().then((s3) => s3.requests().then(console.log).finally(s3.close));`;
    assertEquals((await runTool(node, ["-e", script], project)).stdout, "[]\n");
  });

  await t.step("in Node.js, a failed start rejects with the server's message", async () => {
    const script = `import { startServer } from "zs3";
      await startServer({ buckets: ["Not Valid"] }).catch((error) => console.log(error.message));`;
    const { stdout } = await runTool(node, ["--input-type=module", "-e", script], project);
    assertMatch(stdout, /Not Valid/);
    assertEquals(leftovers(project), []);
  });

  await Deno.writeTextFile(
    `${project.cwd}/forgetful.mjs`,
    'import { startServer } from "zs3"; console.log("zs3 ready", (await startServer()).url);',
  );
  for (const [name, tool, words] of [["Node.js", node, []], ["Deno", DENO, ["run", "-A"]]]) {
    await t.step(`killing ${name} removes the library's server and its directory`, async () => {
      await using parent = await spawn(tool, [...words, "forgetful.mjs"], project);
      assertEquals(leftovers(project).length, 1);
      Deno.kill(-parent.child.pid, "SIGKILL");
      await until(() => leftovers(project).length === 0, "the directory to be removed");
      await until(async () => !await isListening(parent.url), "the server to stop");
    });
  }

  // Each of the remaining steps installs all dependencies again.
  if (!IS_EXHAUSTIVE) return;

  await t.step("npm install --ignore-scripts git+file:// works", async () => {
    const unbuilt = await install("unbuilt", "--ignore-scripts", `git+file://${clone}`);
    assertEquals(isBuilt(unbuilt), false);
    await checkCommand(commandOf(unbuilt), unbuilt);
  });

  await t.step("a global installation from git without --install-links is refused", async () => {
    const words = [...NPM_INSTALL, "--global", `--prefix=${temp.path}/global`];
    const options = { cwd: temp.path, environment };
    const { code, stderr } = await tryTool(npm, [...words, `git+file://${clone}`], options);
    assertEquals(code, 1);
    assertMatch(stderr, /add --install-links/);
  });

  await t.step("deno task install works", async () => {
    const root = `${temp.path}/deno`;
    const PATH = `${dirname(DENO.path)}:${bin}`;
    const withDeno = { ...environment, PATH, DENO_INSTALL_ROOT: root };
    await runTool(DENO, ["task", "install"], { cwd: clone, environment: withDeno });
    await checkCommand({ path: `${root}/bin/zs3` }, { cwd: temp.path, environment: withDeno });
  });
});

/** Copies the checkout, with its uncommitted changes, into a new repository. */
async function commitWorkingTree(git, clone) {
  await runTool(git, ["init", "--quiet", clone]);
  // Each clone that npm makes would otherwise compress all files again.
  const settings = "[core]\ncompression = 0\n[pack]\nwindow = 0\n";
  await Deno.writeTextFile(`${clone}/.git/config`, settings, { append: true });
  const identity = ["-c", "user.name=test", "-c", "user.email=test@example.com"];
  await runTool(git, [`--work-tree=${ROOT}`, `--git-dir=${clone}/.git`, "add", "--all"], {
    cwd: ROOT,
  });
  await runTool(git, [...identity, "commit", "--no-gpg-sign", "--message=test"], { cwd: clone });
  await runTool(git, ["checkout", "--", "."], { cwd: clone });
  return clone;
}

/** Checks that the command serves the S3 API and the console, and exits with 0 on SIGTERM. */
async function checkCommand(zs3, options) {
  await using server = await serve(zs3, options, "--console-port=0");
  assert(await isListening(server.url));
  const [, consoleUrl] = /console +(http\S+)/.exec(server.output.stdout);
  const page = await (await fetch(consoleUrl)).text();
  const script = await fetch(new URL(/<script[^>]* src="([^"]+)"/.exec(page)[1], consoleUrl));
  assertEquals([script.status, (await script.text()).length > 0], [200, true]);
  server.child.kill("SIGTERM");
  assertEquals((await server.child.status).code, 0, server.output.stderr);
  await assertRejects(() => fetch(server.url), TypeError);
}

function serve(zs3, options, ...flags) {
  return spawn(zs3, ["--port=0", "--threads=2", ...flags], options);
}

/** Starts a program in its own process group, and waits for its ready line. */
async function spawn({ path }, args, { cwd, environment }) {
  const child = new Deno.Command(path, {
    args,
    cwd,
    env: environment,
    clearEnv: true,
    detached: true,
    stdin: "piped",
    stdout: "piped",
    stderr: "piped",
  }).spawn();
  const output = new ChildOutput(child, /^zs3 ready (\S+)\n/m);
  const [, url] = await output.ready;
  return {
    child,
    output,
    url,
    async [Symbol.asyncDispose]() {
      await child.stdin.close();
      await child[Symbol.asyncDispose]();
      await output.ended;
    },
  };
}

function isListening(url) {
  return fetch(url).then((response) => response.bytes()).then(() => true, () => false);
}
