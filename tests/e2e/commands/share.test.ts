/** Tests the links that `zs3 share` gets from a server. The tests of caches cover clusters. */

import { assert, assertEquals, assertMatch, assertRejects } from "@std/assert";
import { share } from "../../../src/cli/commands/share_command.ts";
import { parseConfig } from "../../../src/server/config/config.ts";
import { administrator, endpointOf, sessionOf } from "../../support/clients/actions.ts";
import { exchange } from "../../support/clients/raw_http.ts";
import { Program, runProgram } from "../../support/programs/program.ts";
import { TempDir } from "../../support/temp_dir.ts";
import { readZipEntries } from "../../support/zip_entries.ts";

const DEFAULTS = { accessKeyId: "minioadmin", secretKey: "minioadmin" };
const adminOf = (program) => administrator(endpointOf(program), DEFAULTS);

/** Runs the command in this process, which is cheaper than a child, and returns its output. */
async function runShare({ url }, line: string, warnings = []): Promise<string> {
  const lines = [];
  const config = parseConfig(["share", ...line.split(" "), `--port=${new URL(url).port}`], {});
  await share(config, (text) => lines.push(text), (text) => warnings.push(text));
  return lines.join("\n");
}

async function read(url: string | URL): Promise<string | number> {
  const response = await fetch(url);
  const text = await response.text();
  return response.ok ? text : response.status;
}

Deno.test("zs3 share on a single server", async (t) => {
  await using temp = await TempDir.make();
  const dataDir = `${temp.path}/data`;
  const web = `${dataDir}/web`;
  await using first = await Program.start({ dataDir, flags: ["--buckets=web"] });
  for (const key of ["report/a.txt", "report2/secret.txt", "report2/hidden/b"]) {
    await adminOf(first).s3("PUT", `/web/${key}`, `text of ${key}`);
  }
  const links = { inside: "a.txt", outside: "../report2/secret.txt", folder: "../report2" };
  for (const [name, target] of Object.entries(links)) {
    Deno.symlinkSync(target, `${web}/report/${name}`);
  }
  const link = await runShare(first, "web/report/ --expires=14d");

  await t.step("symbolic links lead nowhere else", async () => {
    assertEquals(await read(`${link}inside`), "text of report/a.txt");
    assertEquals((await adminOf(first).s3("GET", "/web/report/outside")).status, 200);
    for (const path of ["outside", "folder/secret.txt", "folder/", "folder/hidden/"]) {
      assert([403, 404].includes(await read(link + path)), path);
    }
    assertEquals((await read(link)).match(/(?<=href="\.\/)[^"]+/g), ["a.txt", "inside"]);
    assertEquals(readZipEntries(await (await fetch(`${link}?zip`)).bytes()), {
      "a.txt": "text of report/a.txt",
      "inside": "text of report/a.txt",
    });
    await assertRejects(() => runShare(first, "web/report/outside --expires=8d"), Error, "may not");
  });

  await t.step("a path that a client has not normalized leads nowhere else", async () => {
    for (const up of ["../", "%2e%2e/", "..%2f", "..\\"]) {
      const target = `${new URL(link).pathname}${up}report2/secret.txt`;
      const head = `GET ${target} HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n`;
      assertMatch(await exchange(first, head, /\r\n/), /^HTTP\/1.1 40[034]/, up);
    }
  });

  await t.step("a file gets a presigned URL for up to seven days, and a link beyond", async () => {
    assertMatch(await runShare(first, "web/report/a.txt --expires=7d"), /X-Amz-Expires=604800/);
    const { url, expires } = JSON.parse(
      await runShare(first, "s3://web/report/a.txt --expires=365d --json"),
    );
    assertMatch(url, /\/_zs3\/share\/[^/?]+\/a\.txt$/);
    assertEquals(await read(url), "text of report/a.txt");
    assertEquals(Math.round((Date.parse(expires) - Date.now()) / 86_400_000), 365);
  });

  await t.step("the command says if the files expire before the link", async () => {
    const rule = "<Rule><Status>Enabled</Status><Prefix>report2/hidden/</Prefix>" +
      "<Expiration><Days>2</Days></Expiration></Rule>";
    const rules = `<LifecycleConfiguration>${rule}</LifecycleConfiguration>`;
    assertEquals((await adminOf(first).s3("PUT", "/web?lifecycle", rules)).status, 200);
    const noteOf = async (line: string) => {
      const warnings = [];
      const { filesExpire } = JSON.parse(await runShare(first, `${line} --json`, warnings));
      return warnings.find((it) => it.includes("lifecycle"))?.replace(filesExpire, "TIME");
    };
    const end = ", before the link expires";
    assertEquals(
      await noteOf("web/report2/ --expires=7d"),
      `a lifecycle rule deletes files in web/report2/ from TIME on${end}`,
    );
    for (const expires of ["7d", "30d"]) {
      assertEquals(
        await noteOf(`web/report2/hidden/b --expires=${expires}`),
        `a lifecycle rule deletes web/report2/hidden/b at TIME${end}`,
      );
    }
    const lasting = ["report2/", "report2/hidden/b", "report/ --expires=30d"];
    for (const line of lasting) assertEquals(await noteOf(`web/${line}`), undefined, line);
    await adminOf(first).s3("DELETE", "/web?lifecycle");
  });

  await t.step("nothing is shared by mistake", async () => {
    const refusals = {
      "web/report": "To share a folder, end its name with a slash",
      "web/report --expires=8d": "To share a folder, end its name with a slash",
      "web/absent/": "there are no objects in web/absent/",
      "web/": "add --force",
      "web/report/ --expires=366d": "from 1s to 365d",
    };
    for (const [line, message] of Object.entries(refusals)) {
      await assertRejects(() => runShare(first, line), Error, message);
    }
    const whole = await runShare(first, "web/ --force");
    assertEquals(await read(`${whole}report2/hidden/b`), "text of report2/hidden/b");
  });

  await t.step("temporary credentials shorten the link, and the command says so", async () => {
    const issued = await adminOf(first).do("GetSessionToken", { DurationSeconds: "900" });
    const { keys } = sessionOf(endpointOf(first), issued);
    const { stdout, stderr } = await runProgram(["share", "web/report/a.txt"], {
      AWS_ENDPOINT_URL: first.url,
      AWS_ACCESS_KEY_ID: keys.accessKeyId,
      AWS_SECRET_ACCESS_KEY: keys.secretKey,
      AWS_SESSION_TOKEN: keys.token,
    });
    assertMatch(stderr, /the link expires at \S+, when its credentials do/);
    assertEquals(await read(stdout), "text of report/a.txt");
  });

  await t.step("the token is in no output, and works after a restart", async () => {
    const [, signature] = link.split("/").at(-2).split(".");
    const reports = [];
    for (const name of ["metrics", "log", "status"]) {
      reports.push((await adminOf(first).s3("GET", `/_zs3/${name}`)).text);
    }
    const { stdout, stderr } = await first.stop();
    assertMatch(stdout + stderr, /report\/outside/);
    assert(![...reports, stdout, stderr].join().includes(signature));
    await using second = await Program.start({ dataDir });
    assertEquals(await read(`${link.replace(first.url, second.url)}a.txt`), "text of report/a.txt");
  });
});

Deno.test("zs3 localstack serves a link", async () => {
  await using program = await Program.start({ flags: ["localstack", "--buckets=web"] });
  await adminOf(program).s3("PUT", "/web/report/index.html", "page");
  assertEquals(await read(await runShare(program, "web/report/")), "page");
});
