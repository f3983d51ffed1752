/** Tests that the console shows a move that the server makes. Skipped without Chromium. */

import { assert, assertEquals } from "@std/assert";
import puppeteer from "puppeteer-core";
import { memberPolicy } from "../../../src/api/access/member_users.ts";
import { parseConfig } from "../../../src/server/config/config.ts";
import { startServer } from "../../../src/server/start_server.ts";
import { openAdministrator } from "../../console/editing/administrator.ts";
import { allow, endpointOf, makeUserAs, policy } from "../../support/clients/actions.ts";
import { chromium, launchOptions } from "../../support/clients/browser.ts";
import { ROOT, SECRET_KEY } from "../../support/clients/console_browsers.ts";
import { DESKTOP, stepsOf } from "../../support/clients/console_visit.ts";
import { holdBefore } from "../../support/moves.ts";
import { TempDir } from "../../support/temp_dir.ts";

const publicRead = (pattern) => ({
  ...allow("s3:GetObject", `arn:aws:s3:::home/${pattern}`),
  Principal: "*",
});

Deno.test("console: a move is a job of the server", { ignore: !chromium }, async (t) => {
  await using stack = new AsyncDisposableStack();
  const { path } = stack.use(await TempDir.make());
  const folder = `${path}/home`;
  Deno.mkdirSync(folder);
  // The server runs in this process, so that the test can hold a job.
  const flags = ["--host=127.0.0.1", "--port=0", "--console-port=0", "--durability=relaxed"];
  const { url, consoleUrl } = stack.use(
    await startServer(parseConfig([...flags, `--data-dir=${path}/data`], {
      ZS3_ACCESS_KEY: ROOT.accessKeyId,
      ZS3_SECRET_KEY: ROOT.secretAccessKey,
      ZS3_BUCKETS: `home:dir=${folder},other`,
      ZS3_THREADS: "1",
      ZS3_DISK_ALERT: "100",
    })),
  );
  const program = { url, stdout: `  console ${consoleUrl}` };
  const browser = stack.use(
    await puppeteer.launch({ ...launchOptions(), defaultViewport: DESKTOP }),
  );
  const user = await openAdministrator(browser, program, "Chromium");
  const { server, press, fill, sees, seesDialogs, anonymous } = user;
  const step = stepsOf(t);
  const write = (...keys) => {
    for (const key of keys) {
      Deno.mkdirSync(`${folder}/${key}`.replace(/[^/]*$/, ""), { recursive: true });
      Deno.writeTextFileSync(`${folder}/${key}`, "abc");
    }
  };
  const choose = async (path, ...names) => {
    await user.open(`objects/home/${path}`, names[0].replace("/", ""));
    for (const name of names) await user.select(name);
  };
  const rename = async (path, name, to) => {
    await choose(path, name);
    await press("Rename");
    await fill("New name", to);
  };

  await step("a preview counts the files, and a change since then needs an approval", async () => {
    write("trip/1", "trip/2", "tour/2");
    await rename("", "trip/", "tour");
    await sees("2 objects (6 bytes) will be renamed.");
    await press("Rename");
    await sees("The destination already exists: home/tour/.");
    await press("Continue");
    await sees("Replace the existing object?");
    await server.must("PUT", "/home/trip/3", "abc");
    await press("Skip");
    await sees("3 objects (9 bytes) will be renamed.");
    assertEquals((await server.send("HEAD", "/home/tour/1")).status, 404);
    await press("Continue", "Skip");
    await sees("2 objects renamed, 1 skipped");
  });

  await step("the dialog gives up if every approval is out of date", async () => {
    write("busy/1", "idle/1");
    await rename("", "busy/", "idle");
    await press("Rename");
    for (const content of ["one", "two", "six"]) {
      await press("Continue");
      await sees("Replace the existing object?");
      await server.must("PUT", "/home/busy/1", content);
      await press("Skip");
    }
    await sees("Nothing was renamed, because the files keep changing.");
    await press("Cancel");
  });

  await step("a move into the name of the owner's file is refused in its preview", async () => {
    write("notes");
    await rename("", "tour/", "notes");
    await press("Rename");
    await sees("3 objects cannot be moved. tour/1: The name notes is taken by a file");
  });

  await step("folders keep their modes, and links follow their targets", async () => {
    write("album/photo", "deep/album/old");
    Deno.mkdirSync(`${folder}/album/private`, { mode: 0o700 });
    write("album/private/photo", "deep/album/photo");
    Deno.symlinkSync("album/photo", `${folder}/cover`);
    await choose("", "album/", "cover");
    await press("Move", "deep/");
    await sees("Move to home/deep/");
    await press("Move", "Continue", "Keep both");
    await sees("3 objects moved");
    assertEquals(Deno.readLinkSync(`${folder}/deep/cover`), "album/photo (2)");
    assertEquals(Deno.statSync(`${folder}/deep/album/private`).mode & 0o777, 0o700);
  });

  await step("public access follows a folder that the administrator renames", async () => {
    write("ann/site/index");
    await server.must("PUT", "/home?policy", JSON.stringify(policy(publicRead("ann/site/*"))));
    await rename("ann/", "site/", "web");
    await press("Rename");
    await sees("Public access follows home/ann/site/ to home/ann/web/");
    await press("Continue");
    await sees("1 object renamed");
    write("ann/site/later");
    assertEquals(await anonymous("GET", "/home/ann/web/index"), 200);
    assertEquals(await anonymous("GET", "/home/ann/site/later"), 403);
  });

  await step("a move outlives its tab, and the next one shows its result", async () => {
    write("many/1", "many/2", "many/3");
    using hold = holdBefore("copy", "many/3");
    await choose("", "many/");
    await press("Move", "Parent folder", "other/");
    await sees("3 objects (9 bytes) will be moved.");
    await press("Move");
    await sees("of 3 objects done. The server continues if you leave.");
    await user.page.reload();
    await sees("home/many/ to other/many/: 2 of 3 files moved.");
    hold.release();
    await user.page.waitForSelector(".banner.done ::-p-text(3 of 3 files moved)");
    assertEquals(await user.read("/other/many/3"), "abc");
    assert(!(await user.read("/home")).includes("many/"));
    await press("Dismiss");
  });

  const { Statement } = JSON.parse(
    memberPolicy([{ bucket: "home", prefix: "ann/", isWritable: true }]),
  );
  await makeUserAs(user.iam, endpointOf(program), "ann", ...Statement);
  const keys = { AccessKeyId: "ann-key", SecretAccessKey: SECRET_KEY };
  await user.iam.do("CreateAccessKey", { UserName: "ann", ...keys });
  await user.signIn("ann", SECRET_KEY);

  await step("a member is told that the old name remains public", async () => {
    await user.open("objects/home/ann/web/", "This folder is public.");
    await rename("ann/", "web/", "mine");
    await press("Rename");
    await sees("The old name remains public: home/ann/web/.");
    await press("Continue");
    await sees("1 object renamed. The old name remains public");
    await user.has("/home?policy", "home/ann/web/*");
    assertEquals(await anonymous("GET", "/home/ann/mine/index"), 403);
  });

  await step("a member who creates that name again sees that it is public", async () => {
    await seesDialogs(0);
    await press("New folder");
    await fill("Name", "web");
    await press("Create");
    await sees("The folder ann/web/ is public.");
    await press("Create");
    await sees("This folder is public.");
  });
  assertEquals(user.faults, []);
});
