/** Tests the workflows, and the scripts that build a release. publish.test.ts has the rest. */

import { assertEquals, assertMatch, assertStringIncludes } from "@std/assert";
import { parse } from "@std/yaml/parse";
import { matchesGlob } from "node:path";
import { fileURLToPath } from "node:url";
import { TARGETS } from "../../../scripts/build/compile.ts";
import { VERSION_NUMBER } from "../../../src/base/version.ts";
import { GROUPS } from "../../groups.ts";
import { programCommand, runProgram } from "../../support/programs/program.ts";
import { BASH, makeRepository } from "../../support/releases/release_repository.ts";
import { findTool, runTool } from "../../support/clients/tools.ts";

const ROOT = fileURLToPath(new URL("../../..", import.meta.url));
const REPOSITORY = "https://git.example/Owner/zs3";
const actionlint = findTool("actionlint", ["-version"], /\d/);
const shellcheck = findTool("shellcheck");
const npm = findTool("npm");
const helm = findTool("helm", ["version"], /\d/);

const read = (path) => Deno.readTextFile(ROOT + path);
const jobsOf = async (name) => parse(await read(`.github/workflows/${name}.yml`)).jobs;

Deno.test("actionlint accepts the workflows", { ignore: !actionlint }, async () => {
  const folder = ".github/workflows";
  const workflows = [...Deno.readDirSync(ROOT + folder)].map(({ name }) => `${folder}/${name}`);
  await runTool(actionlint, workflows, { cwd: ROOT });
});

Deno.test("shellcheck accepts the scripts", { ignore: !shellcheck }, async () => {
  const files = "scripts/release/*.sh scripts/start_action.sh scripts/appliance/install.sh";
  await runTool(BASH, ["-c", `shellcheck ${files} .ci/{run,soak,newcomer,wine}`], {
    cwd: ROOT,
  });
});

Deno.test("the release smoke-tests every target", async () => {
  const workflow = await read(".github/workflows/release.yml");
  const tested = [...workflow.matchAll(/executable: (\S+) \}/g)].map(([, name]) => name);
  assertEquals(tested, Object.values(TARGETS));
});

Deno.test("GitHub runs every part of CI", async () => {
  const parts = (await jobsOf("ci")).test.strategy.matrix.parts.join(" ").split(" ");
  assertEquals(parts.sort(), ["checks", "quick", ...Object.keys(GROUPS)].sort());
});

Deno.test("only a pushed tag publishes, and only after every test has passed", async () => {
  const jobs = await jobsOf("release");
  const withNeeds = (name) => [name, ...[jobs[name].needs ?? []].flat().flatMap(withNeeds)];
  const { publishing, testing } = Object.groupBy(
    Object.keys(jobs),
    (name) =>
      Object.values(jobs[name].permissions ?? {}).includes("write") ? "publishing" : "testing",
  );
  assertEquals(publishing, ["npm", "pypi", "ghcr", "github"]);
  for (const needed of publishing.map(withNeeds)) {
    assertEquals(testing.filter((name) => !needed.includes(name)), []);
    assertEquals(needed.flatMap((name) => jobs[name].if ?? []), ["github.event_name == 'push'"]);
  }
  assertEquals(Object.values(await jobsOf("ci")).filter((job) => job.if), []);
});

Deno.test("on Windows and macOS, only the quick tier may fail without blocking", async () => {
  const tolerated = [];
  for (const workflow of ["release", "ci", "platform", "smoke"]) {
    for (const job of Object.values(await jobsOf(workflow))) {
      const parts = [job, ...job.steps ?? []].filter((it) => it["continue-on-error"]);
      tolerated.push(...parts.map(({ run }) => `${workflow}: ${run}`));
    }
  }
  assertEquals(tolerated, ["platform: deno run -A scripts/test.ts quick"]);
  const { platform, quick } = await jobsOf("platform");
  assertEquals(platform.steps.at(-1), {
    run: "xargs deno task test:all <.ci/platform_tests.txt",
    shell: "bash",
  });
  const [tier, report] = quick.steps.slice(-2);
  assertEquals(tier["timeout-minutes"] < quick["timeout-minutes"], true);
  assertEquals(report.if, `steps.${tier.id}.outcome == 'failure'`);
  assertStringIncludes(report.run, "::warning::");
});

Deno.test("the first release's search finds every page that installs from a clone", async () => {
  const [, search] = /^ +(git grep .*)$/m.exec(await read("scripts/README.md"));
  const { stdout } = await runTool(BASH, ["-c", search], { cwd: ROOT });
  for (const page of ["docker", "installation", "kubernetes", "minio", "python", "testing"]) {
    assertStringIncludes(stdout, `src/manual/${page}.md:`);
  }
  assertMatch(stdout, /^README.md:/m);
  const named = "git grep -nE 'image: zs3|helm install' src/manual scripts/appliance";
  const lines = (await runTool(BASH, ["-c", named], { cwd: ROOT })).stdout.trim().split("\n");
  for (const line of lines) assertStringIncludes(stdout, line);
});

Deno.test("the action's moving tag starts no release", async () => {
  const { tags } = parse(await read(".github/workflows/release.yml")).on.push;
  const starts = (tag) => tags.some((pattern) => matchesGlob(tag, pattern));
  assertEquals(["v1", "v1.2", "v1.2.3", "v1.2.3-rc.4"].filter(starts), ["v1.2.3", "v1.2.3-rc.4"]);
});

Deno.test("a GitHub release is published once, with every executable tested", async () => {
  await using repository = await makeRepository("1.2.3");
  const out = `${repository.dir}/out`;
  const names = Object.values(TARGETS).join(" ");
  await runTool(BASH, ["-c", `mkdir ${out}; cd ${out}; touch ${names}; sha256sum * >SHA256SUMS`]);
  const testedBy = (job) => job.strategy.matrix.include.map(({ executable }) => executable).sort();
  const { calls } = await repository.run("publish.sh", "github", "v1.2.3", "out");
  assertMatch(calls, /^gh release view .*\ngh release create .*\n$/);
  const tested = testedBy((await jobsOf("release")).smoke);
  assertEquals(calls.match(/(?<=out\/)zs3-\S+/g).sort(), tested);
});

Deno.test("the repository's own versions agree", async () => {
  await runTool(BASH, [`${ROOT}scripts/release/check_tag.sh`, `v${VERSION_NUMBER}`]);
});

Deno.test("nothing is built or published unless the tag matches both versions", async () => {
  await using repository = await makeRepository("1.2.3", "1.2.4");
  for (const [tag, file] of [["v1.2.3", "package.json"], ["v1.2.4", "src/base/version.ts"]]) {
    for (const words of [["build.sh", tag, REPOSITORY, "out"], ["publish.sh", "npm", tag, "."]]) {
      const { code, stderr, calls } = await repository.run(...words);
      assertEquals([code, calls], [1, ""]);
      assertMatch(stderr, new RegExp(`^The tag ${tag} does not match ${file}, .*\n$`));
    }
  }
});

Deno.test("a release has a stamped install script, both packages, the chart and checksums", {
  ignore: !npm || !helm,
}, async () => {
  await using repository = await makeRepository("1.2.3");
  const { dir } = repository;
  for (const name of ["npm", "helm"]) await Deno.remove(`${dir}/bin/${name}`);
  const script = (await read("scripts/release/build.sh")).replace(
    /npm_name=.*/,
    "npm_name=@team/zs3",
  );
  await Deno.writeTextFile(`${dir}/scripts/release/build.sh`, script);
  const compiler = 'cd "$ZS3_DIST" && echo "$ZS3_COMMIT" >zs3-x86_64-linux && touch SHA256SUMS';
  await repository.standIn("deno", compiler);
  await repository.standIn("python3", 'echo "$ZS3_COMMIT" >"$6/zs3.whl"');
  const { code, stderr, calls } = await repository.run("build.sh", "v1.2.3", REPOSITORY, "out");
  const wheel = `python3 -m pip wheel --no-deps --wheel-dir ${dir}/out .`;
  assertEquals([code, calls], [0, `deno task release\n${wheel}\n`], stderr);

  const inRelease = async (command) =>
    (await runTool(BASH, ["-c", command], { cwd: `${dir}/out` })).stdout;
  assertEquals(
    await inRelease("sha256sum --check SHA256SUMS"),
    "install.sh: OK\nrecover_encrypted_copy.py: OK\n" +
      "team-zs3-1.2.3.tgz: OK\nzs3-helm-chart.tar.gz: OK\nzs3-x86_64-linux: OK\n" +
      "zs3.service: OK\nzs3.whl: OK\n",
  );
  assertEquals(await inRelease("cat zs3-x86_64-linux zs3.whl"), "v1.2.3\nv1.2.3\n");
  assertEquals(
    await inRelease("grep ^base_url= install.sh"),
    `base_url='${REPOSITORY}/releases/download/v1.2.3'\n`,
  );
  const chart = parse(await inRelease(`${helm.path} show chart zs3-helm-chart.tar.gz`));
  assertEquals([chart.version, chart.appVersion], ["1.2.3", "1.2.3"]);
  const secrets = "--set secrets.access-key=admin,secrets.secret-key=a-long-secret";
  const rendered = await inRelease(`${helm.path} template zs3 ./zs3-helm-chart.tar.gz ${secrets}`);
  assertEquals([...new Set(rendered.match(/image: .*/g))], ['image: "ghcr.io/owner/zs3:1.2.3"']);
  const packed = JSON.parse(await inRelease("tar -xOf team-zs3-1.2.3.tgz package/package.json"));
  assertEquals(packed.repository, { type: "git", url: `git+${REPOSITORY}.git` });
  assertEquals(await Deno.readTextFile(`${dir}/package.json`), repository.manifest);
  assertEquals(await Deno.readTextFile(`${dir}/README.md`), await read("README.md"));
  const page = await inRelease("tar -xOf team-zs3-1.2.3.tgz package/README.md");
  assertStringIncludes(page, `npm install --global @team/zs3@1.2.3\n    pip install zs3==1.2.3\n`);
  for (const link of page.match(/(?<=\]\()[^)]+/g)) {
    assertStringIncludes(link, `${REPOSITORY}/blob/v1.2.3/`);
  }

  assertMatch((await repository.run("build.sh", "v1.2.3", REPOSITORY, "out")).stderr, /exists/);
  assertMatch((await repository.run("build.sh", "v1.2.3", "a'b", "new")).stderr, /the form/);
});

Deno.test("the images are saved only if both have the tag's version and work", async () => {
  await using repository = await makeRepository("1.2.3");
  const build = async (fault = "") => {
    await repository.standIn("docker", `case "$*" in ${fault} run*) echo zs3 1.2.3 ;; esac`);
    return await repository.run("build_images.sh", "v1.2.3", "arm64", "out");
  };
  const { code, calls } = await build();
  assertEquals([code, calls.includes("push")], [0, false]);
  assertStringIncludes(calls, "--platform linux/arm64 --build-arg ZS3_COMMIT=v1.2.3 ");
  assertStringIncludes(calls, " --target localstack ");
  assertMatch(calls, /save --output out\/arm64.tar zs3:1.2.3-arm64 zs3-localstack:1.2.3-arm64\n$/);
  const faults = [
    "run*zs3:*--version) echo zs3 1.2.3+dev ;;",
    "run*localstack:*--version) echo zs3 1.2.3+dev ;;",
    '*" up "*) exit 1 ;;',
    "exec*) exit 1 ;;",
  ];
  for (const fault of faults) {
    const { code, calls } = await build(fault);
    assertEquals([code, calls.includes("docker save")], [1, false], fault);
  }
  await repository.standIn("deno", "exit 1");
  assertMatch((await build()).calls, /smoke\.ts v1\.2\.3 \S+\n$/);
});

Deno.test("the smoke test passes for the program, and fails for another version", async () => {
  const smoke = (tag) => {
    const args = ["run", "-A", "scripts/release/smoke.ts", tag];
    args.push(...programCommand());
    return new Deno.Command(Deno.execPath(), { args, cwd: ROOT }).output();
  };
  const decode = (bytes) => new TextDecoder().decode(bytes);
  const { stdout } = await runProgram(["--version"]);
  const passed = await smoke(stdout.trim().replace("zs3 ", "v"));
  assertEquals(passed.code, 0, decode(passed.stderr));
  const failed = await smoke("v0.0.1");
  assertEquals(failed.code, 1);
  assertMatch(decode(failed.stderr), /the version must match the tag/);
});
