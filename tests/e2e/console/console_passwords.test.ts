/** A family signs in with passwords on a phone, and takes things back. Skipped without Chromium. */

import { assert, assertEquals } from "@std/assert";
import { findViolations } from "../../console/access/axe.ts";
import { ROOT, startFileVisit } from "../../console/files/file_visit.ts";
import { endpointOf, TestUser } from "../../support/clients/actions.ts";
import { chromium } from "../../support/clients/browser.ts";
import { PHONE } from "../../support/clients/console_visit.ts";
import { clientOf } from "../../support/copies/whole_server.ts";
import { runProgram } from "../../support/programs/program.ts";
import { TempDir } from "../../support/temp_dir.ts";

const FIRST = "from the administrator";
const CHOSEN = "bob's own password";
const ANNS = "ann's password";

Deno.test("console: passwords", { ignore: chromium === undefined }, async (t) => {
  await using profile = await TempDir.make();
  await using resources = new AsyncDisposableStack();
  const files = await startFileVisit(t, resources, { profile: profile.path });
  const { step, visit, temp, confirm, look } = files;
  const server = clientOf(visit.program.url, ROOT);
  const user = (...words: string[]) =>
    runProgram(["user", ...words, `--port=${new URL(visit.program.url).port}`], {
      ZS3_ACCESS_KEY: ROOT.accessKeyId,
      ZS3_SECRET_KEY: ROOT.secretAccessKey,
    });
  await visit.page.setViewport(PHONE);
  const photo = await visit.page.screenshot({ clip: { x: 0, y: 0, width: 300, height: 200 } });
  await files.fill("family", {
    "trip/day1/a.txt": "a",
    "trip/day2/b.txt": "b",
    "trip/diary/c.txt": "c",
  });
  for (const name of ["beach", "private"]) {
    await server.must("PUT", `/family/trip/${name}.png`, new Uint8Array(photo));
  }
  await server.replication({}, "add", "--all", `--to=${temp.path}/mirror`);
  await server.settle();

  const signIn = async (name: string, password: string, stays = false) => {
    await visit.fill("User name or access key", name);
    await visit.fill("Password or secret key", password);
    if (stays) await visit.toggle("Stay signed in");
    await visit.press("Sign in");
    await visit.page.waitForSelector(".frame h1");
  };
  const signOut = async () => {
    await visit.press("Sign out");
    await visit.sees("Sign in to zs3");
  };
  const typeTwice = async (label: string, password: string, repeated = password) => {
    await visit.fill(label, password);
    await visit.fill("Repeat the password", repeated);
  };
  const storage = () => visit.page.evaluate("JSON.stringify([localStorage, sessionStorage])");
  /** Returns a client with a copy of the browser's credentials. */
  const copySession = async () => {
    const { accessKeyId, secretAccessKey: secretKey, sessionToken: token } = JSON.parse(
      await visit.page.evaluate(`localStorage.getItem("zs3-session")`),
    );
    return new TestUser(endpointOf(visit.program), { accessKeyId, secretKey, token });
  };
  const read = async (user: TestUser) => (await user.s3("GET", "/family/trip/beach.png")).status;

  await step("the administrator chooses passwords for a new and an existing member", async () => {
    const added = await user("add", "ann", "--can-write=family/trip,family/ann");
    assertEquals(added.code, 0, added.stderr);
    await files.open("users", "Users");
    await visit.press("Add member");
    await visit.fill("Name", "bob");
    await typeTwice("Password", FIRST);
    for (const name of ["Add folder", "family/", "trip/"]) await visit.press(name);
    await visit.sees("everything in family/trip/");
    await visit.page.locator("dialog dialog footer [type=submit]").click();
    await visit.page.waitForSelector("dialog dialog", { hidden: true });
    await look("password-add");
    await confirm("Add");
    await visit.sees("the access key, is bob");
    await confirm("Done");
    await visit.press("ann");
    await visit.sees("Add inline policy");
    await visit.idle();
    await look("password-user");
    await visit.press("Set password");
    await typeTwice("New password", ANNS);
    await confirm("Set");
    await visit.sees("Set the password for the user name ann");
    await visit.page.goto(files.url);
    await signOut();
    await visit.seesNo("minioadmin");
    await look("password-sign-in");
  });

  await step("ann takes a photo back, and the tab never stores her password", async () => {
    await signIn("ann", ANNS);
    assert(!(await storage()).includes(ANNS));
    await files.open("objects/family/trip/", "trip");
    await visit.toggle("Select private.png");
    await visit.toggle("Select diary/");
    await visit.press("Move");
    for (const name of ["Parent folder", "family/ann/"]) await visit.press(name);
    await visit.sees("Move to family/ann/");
    await confirm("Move");
    await files.seesRows("day1/", "day2/", "beach.png");
    await server.settle();
    await visit.toggle("Show deleted");
    await files.seesRows("day1/", "day2/", "diary/moved", "beach.png", "private.png");
    await visit.seesNo("Restore");
    await look("password-moved");
    await signOut();
  });

  await step("bob sets his own password, which ends his earlier session", async () => {
    await signIn("bob", FIRST, true);
    const earlier = await copySession();
    assertEquals(await read(earlier), 200);
    await visit.press("Change password");
    await visit.fill("Current password or secret key", "not the current one");
    await typeTwice("New password", CHOSEN, `${CHOSEN}!`);
    await confirm("Change");
    await visit.sees("The two passwords differ.");
    await typeTwice("New password", CHOSEN);
    await confirm("Change");
    await visit.sees("The password or secret key is wrong.");
    assertEquals(
      await visit.page.$$eval("dialog input", (all) => all.map((it) => it.autocomplete)),
      ["current-password", "username", "new-password", "new-password"],
    );
    assertEquals(await findViolations(visit.page), []);
    await look("password-change");
    await visit.fill("Current password or secret key", FIRST);
    await confirm("Change");
    await visit.sees("Password changed");
    assertEquals(await read(earlier), 403);
    for (const password of [FIRST, CHOSEN]) assert(!(await storage()).includes(password));
  });

  await step("bob closes the browser, returns, and cannot see the photo", async () => {
    await visit.reopen();
    await visit.page.setViewport(PHONE);
    await files.open("objects/family/trip/", "trip");
    await visit.toggle("Show deleted");
    await visit.sees("You see the past only of files whose versions you may read.");
    await files.seesRows("day1/", "day2/", "beach.png");
    await look("password-returned");
    await visit.page.goto(`${files.url}/#/objects/family/trip/?key=trip/private.png`);
    await visit.page.waitForSelector(".panel");
    await visit.idle();
    await visit.sees("There is no object with this name.");
    assertEquals(await visit.page.$(".preview img"), null);
    await look("password-taken-back");
    await files.open("objects/family/trip/", "trip");
  });

  await step("a deleted folder is labelled, and its button restores it", async () => {
    await visit.toggle("Select day1/");
    await visit.press("Delete");
    await visit.sees("can be restored for 30 days");
    await look("password-delete");
    await confirm("Delete");
    await files.closed();
    await server.settle();
    await visit.page.waitForSelector("tbody .badge");
    assertEquals(
      await visit.page.$$eval("tbody tr:has(.badge)", (all) => all.map((it) => it.textContent)),
      ["day1/deletedRestore"],
    );
    await look("password-deleted-folder");
    await visit.press("Show as a grid");
    await visit.page.waitForSelector(".tiles .badge");
    await look("password-deleted-tile");
    await visit.press("Restore day1/");
    await visit.sees("trip/day1/a.txt will be added");
    await confirm("Restore");
    await files.closed();
    assertEquals(await files.read("family", "trip/day1/a.txt"), "a");
    await visit.page.waitForSelector(".tiles .badge", { hidden: true });
  });

  await step("signing out revokes the session, but not a shared link", async () => {
    const session = await copySession();
    await visit.follow("beach.png");
    await visit.press("Share");
    await visit.page.waitForFunction(`document.querySelector("dialog input")?.value`);
    const link = await visit.valueOf("Link");
    assert(!link.includes("Credential=bob"), "the password must not sign a link");
    await visit.page.keyboard.press("Escape");
    await signOut();
    assertEquals(await read(session), 403);
    assertEquals((await session.s3("GET", "/_zs3/address")).status, 403);
    const download = async (url: string) => (await (await fetch(url)).blob()).size;
    assertEquals(await visit.page.evaluate(download, link), photo.length);
  });

  await step("removing the user returns the browser to the sign-in screen", async () => {
    await signIn("bob", CHOSEN, true);
    assertEquals((await user("remove", "bob")).code, 0);
    await visit.page.evaluate("setTimeout(() => location.reload())");
    await visit.sees("Sign in again to continue.");
    assert(!(await storage()).includes("sessionToken"));
  });

  assertEquals(visit.faults, []);
});
