/**
 * Runs the same commands with the real mc and with the image's stand-in, each on its own server.
 */

import { assertEquals, assertMatch, assertNotMatch } from "@std/assert";
import { setTimeout as sleep } from "node:timers/promises";
import { runMc } from "../../src/cli/mc/run_mc.ts";
import { findFreePorts } from "../support/programs/free_ports.ts";
import { findMc, Mc } from "../support/clients/mc.ts";
import { Program, runProgram } from "../support/programs/program.ts";
import { TempDir } from "../support/temp_dir.ts";
import { clientOf } from "../support/copies/whole_server.ts";

const found = findMc();
const KEYS = { accessKeyId: "minioadmin", secretAccessKey: "minioadmin" };
const LINES = [
  "alias set z URL minioadmin wrong-secret",
  "alias set z URL/path minioadmin minioadmin",
  "alias set z URL minioadmin wrong-secret --api S3v4",
  "--quiet alias set z URL/ minioadmin minioadmin",
  "ready z",
  "ready --cluster-read z",
  "mb z/site",
  "mb z/site z/x z/second/",
  "mb z/site",
  "mb -p z/site --with-versioning",
  "mb --with-lock --region=eu-west-1 z/locked",
  "--debug mb z/site/folder",
  "anonymous set download z/site/a/",
  "anonymous set upload z/site/b",
  "anonymous set none z/site/a/",
  "anonymous set private z/site/b",
  "--disable-pager anonymous set public z/site --recursive",
  "anonymous set download z/site/",
  "anonymous set none z/site",
  "anonymous set open z/site",
  "anonymous set public z/absent",
];

/** Returns the buckets' settings, and the statuses of anonymous requests. */
async function observe(url: string): Promise<unknown[]> {
  const seen = [];
  for (
    const path of [
      "/site?versioning",
      "/second?location",
      "/locked?object-lock",
      "/locked?location",
      "/site/folder/",
    ]
  ) {
    const { status, text } = await clientOf(url, KEYS).send("GET", path);
    seen.push([path, status === 200 ? text : status]);
  }
  const objects = ["a", "b", "c"].flatMap((name) => [`PUT /${name}/1`, `GET /${name}/1`]);
  for (const line of [...objects, "GET /", "GET ?prefix=a/", "GET ?uploads"]) {
    const [method, path] = line.split(" ");
    if (objects.includes(line)) await clientOf(url, KEYS).send("PUT", `/site${path}`, "");
    const response = await fetch(`${url}/site${path}`, { method });
    await response.body?.cancel();
    seen.push([line, response.status]);
  }
  return seen;
}

Deno.test("the stand-in has mc's exit codes, output and effects", { ignore: !found }, async (t) => {
  await using temp = await TempDir.make();
  await using theirs = await Program.start();
  await using ours = await Program.start();
  const real = new Mc(found, temp.path);
  const standIn = (line: string) =>
    runProgram(["mc", ...line.replace("URL", ours.url).split(" ")], { HOME: temp.path });
  await real.run("alias", "list"); // The first run announces its new configuration.
  for (const line of LINES) {
    await t.step(line, async () => {
      const expected = await real.try(...line.replace("URL", theirs.url).split(" "));
      const { code, stdout, stderr } = await standIn(line);
      assertEquals(code, expected.code, stderr + expected.stderr);
      if (code === 0) assertEquals(stdout, expected.stdout);
      assertNotMatch(stderr, /wrong-secret/);
      assertEquals(await observe(ours.url), await observe(theirs.url));
    });
  }
  await t.step("mc reads the alias and the policy of the older spellings", async () => {
    await standIn("config host add old URL minioadmin minioadmin");
    const { stdout } = await standIn("policy set public old/site");
    assertMatch(stdout, /Anyone can now list, read, write and delete in `old\/site`/);
    assertMatch(
      await real.run("-C", `${temp.path}/.mc`, "anonymous", "get", "old/site"),
      /`public`/,
    );
  });
  await t.step("ls prints what mc prints, and ping can fail", async () => {
    for (const [key, bytes] of [["a/b c+d", 1500], ["a/deep/e", 20_000], ["top", 3_000_000]]) {
      const path = `/site/${key.split("/").map(encodeURIComponent).join("/")}`;
      await clientOf(ours.url, KEYS).send("PUT", path, "x".repeat(bytes));
    }
    const withoutTimes = (text: string) => text.replace(/^\[[\d: -]{19} \w+\]/gm, "").split("\n");
    const paths = ["", "/site", "/site/a", "/site/a/", "/site/to", "/site/none", "/absent"];
    for (const line of [...paths.map((path) => `ls old${path}`), "ls -r old/site/a"]) {
      const expected = await real.try("-C", `${temp.path}/.mc`, ...line.split(" "));
      const { code, stdout } = await standIn(line);
      assertEquals(
        [code, withoutTimes(stdout)],
        [expected.code, withoutTimes(expected.stdout)],
        line,
      );
    }
    assertEquals((await standIn("ping old --exit")).code, 0);
    assertMatch((await standIn("ping old -c 2 -i 0")).stdout, /^1: .*=ok.*\n2: .*=ok.*\n$/);
    const MC_HOST_down = `http://127.0.0.1:${findFreePorts(1)}`;
    assertEquals((await runProgram(["mc", "ping", "down", "-c", "1"], { MC_HOST_down })).code, 1);
  });
  await t.step("anything else names an alternative", async () => {
    for (const line of ["admin user add z a b", "mb --json z/other"]) {
      const { code, stderr } = await standIn(line);
      assertEquals(code, 2);
      assertMatch(stderr, /Use zs3 user/);
    }
  });
  await t.step("mb waits for a server that is not up yet", async () => {
    const port = findFreePorts(1);
    const MC_HOST_late = `http://minioadmin:minioadmin@127.0.0.1:${port}`;
    const made = runMc(["mb", "late/bucket"], { MC_HOST_late });
    await sleep(300); // The first attempt is refused meanwhile.
    await using _late = Deno.serve(
      { hostname: "127.0.0.1", port, onListen() {} },
      () => new Response(),
    );
    assertEquals(await made, 0);
  });
  await t.step("an unknown certificate needs --insecure, and a stopped server fails", async () => {
    await using secure = await Program.start({ isTls: true });
    const line = `alias set tls ${secure.url} minioadmin minioadmin`;
    assertEquals((await standIn(line)).code, 1);
    const { code, stderr } = await standIn(`${line} --insecure`);
    assertEquals(code, 0, stderr);
    const environment = { HOME: temp.path, MC_INSECURE: "true" };
    assertEquals((await runProgram(["mc", "mb", "tls/secure"], environment)).code, 0);
    await secure.stop();
    assertEquals((await standIn(`${line} --insecure`)).code, 1);
  });
});
