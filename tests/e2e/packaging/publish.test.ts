/**
 * Tests scripts/release/publish.sh. The real npm and pip download from a mock registry. Stand-ins
 * replace `npm publish`, and keep the state of gh and Docker in the folder `published`.
 */

import { assertEquals, assertMatch, assertStringIncludes } from "@std/assert";
import { existsSync } from "node:fs";
import { findTool, runTool } from "../../support/clients/tools.ts";
import { BASH, makeRepository } from "../../support/releases/release_repository.ts";

const npm = findTool("npm");
const pip = findTool("pip");
const VERSION = "1.2.3-rc.1";
const WHEEL = "zs3-1.2.3rc1-py3-none-any.whl";
const IMAGE = "registry.example/owner/zs3";
const OTHER_BYTES = /is already published with other bytes/;

/** Writes the packages of two builds of one version to the folders `ours` and `other`. */
const BUILD = `
  for build in ours other; do
    mkdir -p $build package zs3.dist-info && echo $build >package/build
    echo '{"name": "@team/zs3", "version": "'$1'"}' >package/package.json
    tar -czf $build/team-zs3.tgz package
    printf 'Metadata-Version: 2.1\\nName: zs3\\nVersion: 1.2.3rc1\\n' >zs3.dist-info/METADATA
    echo 'Wheel-Version: 1.0' >zs3.dist-info/WHEEL
    python3 -m zipfile --create $build/${WHEEL} zs3.dist-info package
    echo $build >$build/zs3-helm-chart.tar.gz
    (cd $build && sha256sum * >SHA256SUMS)
  done
  mkdir published`;

const GH = `
  case "$2 $5" in
    "view isDraft") cat is_draft ;;
    "view assets") ls published ;;
    download*) cp "published/$5" "$7" ;;
  esac`;

const HELM = `
  test "$1" = pull || exit 0
  cp published/zs3-helm-chart.tar.gz "$6/zs3.tgz" 2>/dev/null || { cat pull_error >&2; exit 1; }`;

/** A file in `published` is named after an image's tag, and holds what `inspect` prints. */
const DOCKER = `
  for name; do :; done
  case "$1 $2" in
    pull*) test -e "published/\${name#*:}" || { cat pull_error >&2; exit 1; } ;;
    "image inspect") case "$name" in */*) cat "published/\${name#*:}" ;; *) echo ours ;; esac ;;
  esac`;

async function setUp(version = VERSION) {
  const repository = await makeRepository(version);
  const { dir } = repository;
  const shell = (script, ...words) => runTool(BASH, ["-ec", script, "-", ...words], { cwd: dir });
  await shell(BUILD, version);
  await shell("echo 'Error response from daemon: manifest unknown' >pull_error");
  await repository.standIn("gh", GH);
  await repository.standIn("docker", DOCKER);
  await repository.standIn("helm", HELM);
  await repository.standIn(
    "npm",
    `test "$1" = publish || exec '${npm?.path}' "$@"; test ! -e refusal`,
  );
  await repository.standIn("python3", `shift 2 && exec '${pip?.path}' "$@"`);
  const registry = Deno.serve(
    { hostname: "127.0.0.1", port: 0, onListen() {} },
    (request) => serveRegistry(new URL(request.url), `${dir}/published`, version),
  );
  const url = `http://127.0.0.1:${registry.addr.port}`;
  Object.assign(repository.environment, {
    HOME: dir,
    npm_config_registry: url,
    PIP_CONFIG_FILE: "/dev/null",
    PIP_DISABLE_PIP_VERSION_CHECK: "1",
    PIP_INDEX_URL: `${url}/simple`,
  });
  return {
    dir,
    shell,
    /** `writes` has the calls that would change a registry. */
    async publish(part, ...rest) {
      const run = await repository.run("publish.sh", part, `v${version}`, "ours", ...rest);
      const writes =
        /^(npm publish|gh release (create|upload)|docker (push|buildx)|helm push) .*/gm;
      return { ...run, writes: run.calls.match(writes) ?? [] };
    },
    async [Symbol.asyncDispose]() {
      await registry.shutdown();
      await repository[Symbol.asyncDispose]();
    },
  };
}

/**
 * Serves the packages in `dir` to npm and pip. npm's package always has a placeholder, and a file
 * that is named after a tag moves that tag to the version.
 */
function serveRegistry({ origin, pathname }, dir, version) {
  if (pathname.startsWith("/files/")) {
    return new Response(Deno.readFileSync(pathname.replace("/files", dir)));
  }
  if (pathname === "/simple/zs3/" && existsSync(`${dir}/${WHEEL}`)) {
    const headers = { "content-type": "text/html" };
    return new Response(`<!DOCTYPE html><a href="/files/${WHEEL}">${WHEEL}</a>`, { headers });
  }
  if (decodeURIComponent(pathname) !== "/@team/zs3") return new Response(null, { status: 404 });
  const name = "@team/zs3";
  const dist = { tarball: `${origin}/files/team-zs3.tgz` };
  const numbers = existsSync(`${dir}/team-zs3.tgz`) ? ["0.0.0", version] : ["0.0.0"];
  const versions = Object.fromEntries(numbers.map((it) => [it, { name, version: it, dist }]));
  const tags = { latest: "0.0.0" };
  for (const tag of ["latest", "next"]) if (existsSync(`${dir}/${tag}`)) tags[tag] = version;
  return Response.json({ name, versions, "dist-tags": tags });
}

Deno.test("a prerelease is never published as latest, nor a damaged file at all", {
  ignore: !npm,
}, async () => {
  for (const [version, channel] of [["1.2.3", "latest"], [VERSION, "next"]]) {
    await using release = await setUp(version);
    const ours = `${release.dir}/ours`;
    assertEquals((await release.publish("npm")).writes, [
      `npm publish ${ours}/team-zs3.tgz --provenance --access public --tag ${channel}`,
    ]);
    const [github] = (await release.publish("github")).writes;
    assertStringIncludes(github, ` ${ours}/SHA256SUMS ${ours}/team-zs3.tgz ${ours}/${WHEEL}`);
    assertEquals(github.includes("--prerelease"), channel === "next");
    const server = `${IMAGE}:${version}`;
    const localstack = `${IMAGE}:4.7.0-zs3.${version}`;
    const stable = channel === "latest" ? `--tag ${IMAGE}:4.7.0-zs3 ` : "";
    const images = await release.publish("images", "registry.example/Owner/zs3");
    assertStringIncludes(images.calls, `tag zs3-localstack:${version}-arm64 ${localstack}-arm64\n`);
    assertEquals(images.writes, [
      ...["amd64", "arm64"].flatMap((arch) =>
        [server, localstack].map((name) => `docker push ${name}-${arch}`)
      ),
      `docker buildx imagetools create --tag ${server} --tag ${IMAGE}:${channel} ` +
      `${server}-amd64 ${server}-arm64`,
      `docker buildx imagetools create --tag ${localstack} ${stable}` +
      `${localstack}-amd64 ${localstack}-arm64`,
    ]);
    await Deno.writeTextFile(`${ours}/team-zs3.tgz`, "damaged");
    for (const words of [["npm"], ["pypi", "dist"], ["github"]]) {
      const { code, calls } = await release.publish(...words);
      assertEquals([code, calls], [1, ""]);
    }
  }
});

Deno.test("npm: a published version must have the same bytes", { ignore: !npm }, async () => {
  for (const [build, code, message] of [["ours", 0, /the same bytes/], ["other", 1, OTHER_BYTES]]) {
    await using release = await setUp();
    await release.shell(`cp ${build}/*.tgz published && touch published/next`);
    const run = await release.publish("npm");
    assertEquals([run.code, run.writes], [code, []], run.stderr);
    assertMatch(run.stdout + run.stderr, message);
  }
});

Deno.test("npm: a release that is published by hand must become latest", {
  ignore: !npm,
}, async () => {
  await using release = await setUp("1.2.3");
  const publishAfter = async (script) => {
    await release.shell(script);
    return await release.publish("npm");
  };
  const refused = await publishAfter("touch refusal");
  assertEquals(refused.code, 1);
  assertStringIncludes(refused.stderr, "./release/team-zs3.tgz --access public --tag latest\n");
  const mistagged = await publishAfter("cp ours/*.tgz published && touch published/next");
  assertEquals(mistagged.code, 1);
  assertStringIncludes(mistagged.stderr, "npm dist-tag add @team/zs3@1.2.3 latest\n");
  assertEquals((await publishAfter("touch published/latest")).code, 0);
});

Deno.test("chart: only a missing version is pushed, and none is overwritten", async () => {
  await using release = await setUp();
  const push = `helm push ${release.dir}/ours/zs3-helm-chart.tar.gz oci://${IMAGE}/charts`;
  const cases = [
    ["echo 'Error: not found' >pull_error", 0, [push]],
    ["echo '503 Service Unavailable' >pull_error", 1, []],
    ["cp ours/*.tar.gz published", 0, []],
    ["cp other/*.tar.gz published", 1, []],
  ];
  for (const [script, ...expected] of cases) {
    await release.shell(script);
    const { code, writes } = await release.publish("chart", "registry.example/Owner/zs3");
    assertEquals([code, writes], expected, script);
  }
});

Deno.test("PyPI: a published version must have the same bytes", { ignore: !pip }, async () => {
  await using release = await setUp();
  assertEquals((await release.publish("pypi", "dist")).code, 0);
  await release.shell(`test "$(ls dist)" = ${WHEEL} && cmp {ours,dist}/${WHEEL} && rm -r dist`);
  for (const [build, code, message] of [["ours", 0, /the same bytes/], ["other", 1, OTHER_BYTES]]) {
    await release.shell(`cp ${build}/*.whl published`);
    const run = await release.publish("pypi", "dist");
    assertEquals([run.code, existsSync(`${release.dir}/dist`)], [code, false], run.stderr);
    assertMatch(run.stdout + run.stderr, message);
  }
});

Deno.test("GitHub: a published release is completed, if its files have the same bytes", async () => {
  await using release = await setUp();
  const publishAfter = async (script) => {
    await release.shell(script);
    return await release.publish("github");
  };
  const draft = await publishAfter("echo true >is_draft && cp ours/* published");
  assertMatch(draft.writes.join("\n"), /^gh release create .*$/);
  const same = await publishAfter("echo false >is_draft");
  assertEquals([same.code, same.writes], [0, []]);
  const partial = await publishAfter("rm published/SHA256SUMS");
  const upload = `gh release upload v${VERSION} ${release.dir}/ours/SHA256SUMS`;
  assertEquals([partial.code, partial.writes], [0, [upload]]);
  const other = await publishAfter("cp other/*.whl published");
  assertEquals([other.code, other.writes], [1, []]);
  assertMatch(other.stderr, OTHER_BYTES);
});

Deno.test("images: no tag of the version is overwritten with other bytes", async () => {
  await using release = await setUp();
  const tags = [VERSION, `4.7.0-zs3.${VERSION}`]
    .flatMap((tag) => [tag, `${tag}-amd64`, `${tag}-arm64`]);
  for (const tag of tags) {
    await release.shell(`rm -f published/* && echo other >published/${tag}`);
    const { code, writes, stderr } = await release.publish("images", IMAGE);
    assertEquals([code, writes], [1, []], tag);
    assertMatch(stderr, OTHER_BYTES);
  }
  const pushesAfter = async (script) => {
    await release.shell(script, ...tags);
    const { code, writes } = await release.publish("images", IMAGE);
    assertEquals([code, writes.filter((it) => it.includes("buildx")).length], [0, 2]);
    return writes.filter((it) => it.includes("push"));
  };
  assertEquals(await pushesAfter("for tag; do echo ours >published/$tag; done"), []);
  assertEquals(await pushesAfter(`rm published/${VERSION}{,-arm64}`), [
    `docker push ${IMAGE}:${VERSION}-arm64`,
  ]);
});

Deno.test("images: only a missing image is pushed, not one that cannot be compared", async () => {
  await using release = await setUp();
  const errors = {
    "name unknown": 0,
    "denied": 0,
    "received unexpected HTTP status: 503 Service Unavailable": 1,
    "no match for platform in manifest: not found": 1,
  };
  for (const [error, expected] of Object.entries(errors)) {
    await Deno.writeTextFile(`${release.dir}/pull_error`, error);
    const { code, writes } = await release.publish("images", IMAGE);
    assertEquals([code, writes.length], [expected, expected === 0 ? 6 : 0], error);
  }
});
