/** A member's day in a served folder. Skipped without Chromium. */

import { assert, assertEquals, assertMatch, assertStringIncludes } from "@std/assert";
import { ROOT, startFileVisit } from "../../console/files/file_visit.ts";
import { endpointOf, TestUser } from "../../support/clients/actions.ts";
import { chromium } from "../../support/clients/browser.ts";
import { findMc, Mc } from "../../support/clients/mc.ts";
import { runTool } from "../../support/clients/tools.ts";
import { clientOf } from "../../support/copies/whole_server.ts";
import { programCommand } from "../../support/programs/program.ts";
import { TempDir } from "../../support/temp_dir.ts";
import { until } from "../../support/until.ts";

const PASSWORD = "seven blue lanterns";
const TAKEN = new Date("2019-07-14T10:20:30Z");
const mcTool = findMc();

Deno.test("console: a family's folder", { ignore: !chromium || !mcTool }, async (t) => {
  await using folder = await TempDir.make();
  await using albums = await TempDir.make();
  await using resources = new AsyncDisposableStack();
  const flags = [`--buckets=photos:dir=${folder.path},albums:dir=${albums.path}`];
  const files = await startFileVisit(t, resources, { flags });
  const { step, visit, visit: { program }, page, temp } = files;
  const server = clientOf(program.url, ROOT);
  /** Runs a command with the password as its input. */
  const zs3 = async (...words: string[]) => {
    const command = [...programCommand(), ...words, `--port=${new URL(program.url).port}`];
    const environment = { ZS3_ACCESS_KEY: ROOT.accessKeyId, ZS3_SECRET_KEY: ROOT.secretAccessKey };
    const script = ["-c", 'echo "$0" | "$@"', PASSWORD, ...command];
    return (await runTool({ path: "sh", version: "" }, script, { environment })).stdout;
  };
  await zs3("user", "add", "anna", "--can-write=photos,albums");

  await step("zs3 lists all credentials, and a new password names them", async () => {
    const mc = new Mc(mcTool, temp.path, {});
    await mc.run("alias", "set", "s", program.url, ROOT.accessKeyId, ROOT.secretAccessKey);
    const secretKey = "a secret of its own";
    await mc.run(
      "admin",
      "accesskey",
      "create",
      "s",
      "anna",
      "--access-key=stray",
      `--secret-key=${secretKey}`,
    );
    await zs3("key", "add", "anna", "phone", secretKey);
    assertMatch(await zs3("key", "list", "anna"), /phone[^]*stray/);
    const listed = JSON.stringify(await mc.run("admin", "accesskey", "ls", "s", "anna"));
    assertEquals([listed.includes("stray"), listed.includes("phone")], [true, false]);
    assertStringIncludes(await zs3("user", "password", "anna"), "remain: phone, stray.");

    await files.open("users", "Users");
    await visit.press("anna");
    await visit.sees("stray");
    await visit.sees("are deleted after you add the folder");
    await visit.idle();
    await visit.press("Set password");
    for (const label of ["New password", "Repeat the password"]) await visit.fill(label, PASSWORD);
    await files.confirm("Set");
    await visit.sees("These access keys remain: phone, stray.");

    const stray = new TestUser(endpointOf(program), { accessKeyId: "stray", secretKey });
    for (const [action, status] of [["disable", 403], ["enable", 200], ["remove", 403]]) {
      await zs3("key", action, "anna", "stray");
      assertEquals((await stray.s3("GET", "/photos")).status, status, action);
    }
  });

  await step("a wrong name and a wrong password get the same message", async () => {
    const signIn = async (name: string, password: string) => {
      await page.reload();
      await visit.fill("User name or access key", name);
      await visit.fill("Password or secret key", password);
      await visit.press("Sign in");
    };
    await page.goto(files.url);
    await visit.press("Sign out");
    await visit.sees("Sign in to zs3");
    for (const typed of [["Anna", PASSWORD], ["anna", "not the password"]]) {
      await signIn(...typed);
      await visit.sees("The name or password is wrong. Capital letters matter in both.");
    }
    await signIn("anna", PASSWORD);
    await page.waitForSelector(".frame h1");
  });

  await step("uploads keep their dates, and expire from their arrival", async () => {
    const rule =
      "<Rule><Status>Enabled</Status><Filter/><Expiration><Days>30</Days></Expiration></Rule>";
    await server.must(
      "PUT",
      "/photos?lifecycle",
      `<LifecycleConfiguration>${rule}</LifecycleConfiguration>`,
    );
    const sizes = { "icon.bin": 100, "photo.bin": 200_000, "video.bin": 17 * 2 ** 20 };
    const names = Object.keys(sizes);
    for (const name of names) {
      Deno.writeFileSync(`${temp.path}/${name}`, new Uint8Array(sizes[name]));
      Deno.utimeSync(`${temp.path}/${name}`, TAKEN, TAKEN);
    }
    await files.open("objects/photos/", "photos");
    const input = await page.waitForSelector("input[aria-label=Files]");
    await input.uploadFile(...names.map((name) => `${temp.path}/${name}`));
    await files.seesRows(...names);
    for (const name of names) {
      assertEquals(Deno.statSync(`${folder.path}/${name}`).mtime, TAKEN, name);
      const { headers } = await server.must("HEAD", `/photos/${name}`);
      assert(new Date(headers.get("last-modified")) > TAKEN, name);
      const [, expiry] = /expiry-date="(.*?)"/.exec(headers.get("x-amz-expiration"));
      assert(Date.parse(expiry) > Date.now(), expiry);
    }
  });

  await step("a replacement and an object in another bucket are listed as new", async () => {
    await files.fill("other");
    for (const path of ["/photos/icon.bin", "/other/icon.bin"]) {
      await server.must("PUT", path, "new", { "x-zs3-file-time": `${TAKEN.getTime() / 1000}` });
      const { headers } = await server.must("HEAD", path);
      assert(new Date(headers.get("last-modified")) > TAKEN, path);
    }
    assertEquals(Deno.statSync(`${folder.path}/icon.bin`).mtime, TAKEN);
  });

  await step("the log names the member and each deleted key", async () => {
    await page.reload();
    for (const name of ["icon.bin", "photo.bin"]) await visit.toggle(`Select ${name}`);
    await visit.press("Delete");
    await files.confirm("Delete");
    // The browser would ask before the next step reloads a page that is still deleting.
    await files.closed();
    await until(
      () => program.stderr.includes('user=anna deleted=["icon.bin","photo.bin"]'),
      "the line in the log",
    );
    const { lines } = JSON.parse((await server.must("GET", "/_zs3/log")).text);
    const { userName, reason } = lines.find(({ operation }) => operation === "DeleteObjects");
    assertEquals([userName, reason], ["anna", 'deleted "icon.bin", "photo.bin"']);
  });

  await step("a move to another bucket keeps the dates", async () => {
    Deno.writeTextFileSync(`${folder.path}/note.txt`, "note", { mode: 0o600 });
    Deno.utimeSync(`${folder.path}/note.txt`, TAKEN, TAKEN);
    const names = ["note.txt", "video.bin"];
    await page.reload();
    for (const name of names) await visit.toggle(`Select ${name}`);
    await visit.press("Move");
    await visit.press("Parent folder");
    await visit.press("albums/");
    await files.confirm("Move");
    await files.closed();
    await visit.sees("2 objects moved");
    for (const name of names) {
      const { headers } = await server.must("HEAD", `/albums/${name}`);
      assert(new Date(headers.get("last-modified")) > TAKEN, name);
      assertEquals(Deno.statSync(`${albums.path}/${name}`).mtime, TAKEN, name);
    }
  });
});
