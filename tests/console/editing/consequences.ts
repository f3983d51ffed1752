/** Tests that an action states its consequences first, and then acts only on what it showed. */

import { assert, assertEquals, assertMatch } from "@std/assert";
import { readdirSync } from "node:fs";
import { allow, policy } from "../../support/clients/actions.ts";
import { ROOT, SECRET_KEY } from "../../support/clients/console_browsers.ts";
import { untilCopied } from "../../support/copies/until_copied.ts";
import { until } from "../../support/until.ts";
import { STALE } from "./administrator.ts";

const EVICTING = "<Quota><StorageQuota>17000</StorageQuota><WhenFull>evict</WhenFull></Quota>";

export async function testConsequences(step, user, { folder, mirror, dataDir }): Promise<void> {
  const { server, page, press, fill, sees, seesDialogs } = user;
  const countFiles = () => readdirSync(folder).filter((name) => name.endsWith(".jpg")).length;
  const isDisabled = () => page.$eval("dialog [type=submit]", ({ disabled }) => disabled);

  await step("the bucket of a declared folder cannot be deleted, and keeps its files", async () => {
    await user.open("settings/family", "Settings");
    await press("Delete");
    await sees("The bucket is a folder that the server's configuration names");
    assertEquals([await isDisabled(), countFiles()], [true, 50]);
  });

  await step("a bucket with a locked version loses nothing", async () => {
    await server.must("PUT", "/vault", "", { "x-amz-bucket-object-lock-enabled": "true" });
    await server.must("PUT", "/vault/held", "a", { "x-amz-object-lock-legal-hold": "ON" });
    await user.open("settings/vault", "Settings");
    await press("Delete");
    await sees("Object Lock protects 1 version in vault.");
    assert(await isDisabled());
  });

  await step("a bucket with an entry that would outlast its objects loses nothing", async () => {
    await server.must("PUT", "/linked");
    await server.must("PUT", "/linked/dir/a", "a");
    const path = `${dataDir}/linked/dir`;
    const obstacles = {
      "to-file": (at) => Deno.symlink("a", at),
      "dangling": (at) => Deno.symlink("missing", at),
      "Icon\r": (at) => Deno.writeTextFile(at, ""),
    };
    for (const [name, create] of Object.entries(obstacles)) {
      await create(`${path}/${name}`);
      await user.open("settings/linked", "Settings");
      await press("Delete");
      await sees(`The bucket's directory holds dir/${name.trim()}`);
      assertEquals([await isDisabled(), await user.read("/linked/dir/a")], [true, "a"]);
      await Deno.remove(`${path}/${name}`);
    }
  });

  await step("a bucket is deleted only with the files that were counted", async () => {
    await server.must("PUT", "/spare");
    await server.must("PUT", "/spare/a", "a");
    await user.open("settings/spare", "Settings");
    await press("Delete");
    await sees("1 file and 0 noncurrent versions");
    await server.must("PUT", "/spare/b", "b");
    await fill("Type the bucket name to confirm", "spare");
    await press("Delete");
    await sees(STALE);
    await sees("2 files and");
    await user.has("/spare", "<Key>a</Key>", "<Key>b</Key>");
    await press("Delete");
    await sees("Deleted spare");
  });

  await step("a user whose deletion is refused keeps their access keys", async () => {
    const Statement = [
      { Effect: "Allow", Action: "iam:*", Resource: "*" },
      { Effect: "Deny", Action: "iam:DeleteUser", Resource: "*" },
    ];
    const PolicyDocument = JSON.stringify({ Version: "2012-10-17", Statement });
    for (const UserName of ["hal", "ida"]) await user.iam.do("CreateUser", { UserName });
    await user.iam.do("PutUserPolicy", { UserName: "hal", PolicyName: "keys", PolicyDocument });
    await user.iam.do("CreateAccessKey", { UserName: "ida", AccessKeyId: "ida-key" });
    const key = await user.iam.do("CreateAccessKey", { UserName: "hal", AccessKeyId: "hal-key" });
    await user.signIn("hal", /<SecretAccessKey>(.*?)</.exec(key)[1]);
    try {
      await user.open("users", "ida");
      await press("ida", "Delete user", "Delete");
      await sees("hal is not authorized to perform: iam:DeleteUser");
      assertMatch(await user.iam.do("ListAccessKeys", { UserName: "ida" }), /ida-key/);
    } finally {
      await user.signIn(ROOT.accessKeyId, ROOT.secretAccessKey);
    }
  });

  await step("a user who tries to delete themselves is not locked out halfway", async () => {
    const PolicyDocument = policy(allow("iam:*"));
    await user.iam.do("PutUserPolicy", { UserName: "ida", PolicyName: "all", PolicyDocument });
    const keys = { AccessKeyId: "own-key", SecretAccessKey: SECRET_KEY };
    await user.iam.do("CreateAccessKey", { UserName: "ida", ...keys });
    await user.signIn("own", SECRET_KEY);
    try {
      await user.open("users", "ida");
      await press("ida", "Delete user", "Delete");
      await sees("You are signed in as ida.");
      assertMatch(await user.iam.do("ListAccessKeys", { UserName: "ida" }), /ida-key[^]*own-key/);
    } finally {
      await user.signIn(ROOT.accessKeyId, ROOT.secretAccessKey);
    }
  });

  await step("an existing bucket or folder does not become a cache", async () => {
    await server.must("PUT", "/empty");
    await user.open("caches", "Create cache");
    await press("Create cache");
    await fill("Size", "1G");
    for (const name of ["empty", "inbox"]) {
      await fill("Name", name);
      await page.waitForSelector("dialog [role=alert]", { hidden: true });
      await press("Create");
      await sees("A bucket with this name already exists.");
      await user.has(`/${name}?quota`, "<StorageQuota>0<");
    }
    const body = JSON.stringify({ name: "inbox", size: "1G" });
    const reply = await server.send("POST", "/_zs3/caches/create", body, { "x-zs3-command": "1" });
    assertMatch(reply.text, /is the folder .*--force/);
  });

  await step("the command for a new cache's tokens names the server's port", async () => {
    await fill("Name", "builds");
    await press("Create");
    await sees("The cache builds is ready");
    assertMatch(await user.text(), /zs3 cache create builds --port=\d+ prints them again/);
  });

  await step("a command in the server's refusal names the server's port", async () => {
    await user.open("replication", "Add rule");
    await press("Add rule");
    await fill("Source bucket", "empty");
    await fill("Target URL", `${mirror}-2`);
    await press("Add");
    await sees("zs3 replication add --port=");
  });

  await step("Accept does not accept damage that it has not shown", async () => {
    const keys = Array.from({ length: 220 }, (_, at) => `${at}.txt`);
    const remove = (some) =>
      server.must(
        "POST",
        "/papers?delete",
        `<Delete>${some.map((key) => `<Object><Key>${key}</Key></Object>`).join("")}</Delete>`,
      );
    await server.must("PUT", "/papers");
    await Promise.all(keys.map((key) => server.must("PUT", `/papers/${key}`, key)));
    await untilCopied(server);
    await remove(keys.slice(0, 110));
    const isHeld = async () =>
      (await server.status()).problemDetails.some(({ kind }) => kind === "mass-change");
    await until(isHeld, "the report");
    await user.open("status", "Accept…");
    await press("Accept…");
    await page.waitForSelector("dialog .warning");
    const command = { "x-zs3-command": "1" };
    const planned = JSON.stringify({ action: "accept", bucket: "papers" });
    const { approval } = JSON.parse(
      (await server.must("POST", "/_zs3/consequences", planned, command)).text,
    );
    await remove(keys.slice(110));
    const headers = { ...command, "x-zs3-approval": approval };
    const refusal = await server.send(
      "POST",
      "/_zs3/replication/accept?bucket=papers",
      "",
      headers,
    );
    assertEquals(refusal.status, 412);
    await press("Accept");
    await sees(STALE);
    assert(await isHeld());
    await user.look("accept");
    await press("Accept");
    await until(async () => !await isHeld(), "the answer");
  });

  await step("dropping unsent files needs an answer", async () => {
    await server.must("PUT", "/camera");
    const expiring = EVICTING.replace("</Quota>", "<UnusedSeconds>9000</UnusedSeconds></Quota>");
    await server.must("PUT", "/camera?quota", expiring);
    await user.open(
      "settings/camera",
      "with eviction, and objects expire if unused for 150 minutes",
    );
    await press("ChangeSize limit");
    await fill("When the bucket is full", "drop-unsent");
    await press("Save");
    await sees("even those that have not been replicated yet");
    await sees("Unused files will no longer expire.");
    await user.has("/camera?quota", "<UnusedSeconds>9000<");
    await press("Evict unsent files too");
    await seesDialogs(0);
    await user.has("/camera?quota", "<StorageQuota>17000<", "<DropUnsent>true<");
  });

  await step("eviction in a served folder needs an answer", async () => {
    assertMatch(
      (await server.send("PUT", "/family?quota", EVICTING)).text,
      /was not changed.* --size=1M --force/,
    );
    await user.open("settings/family", "Settings");
    await press("ChangeSize limit");
    await fill("GB", "0.000017");
    await fill("When the bucket is full", "evict");
    await press("Save");
    await sees(`The bucket will no longer be copied to `);
    assertMatch(
      await user.text(),
      new RegExp(`About 3\\d of 5\\d files will be deleted now[^]*${mirror}`),
    );
    await user.look("evict");
    await press("Cancel");
    await seesDialogs(1);
    await user.has("/family?quota", "<StorageQuota>0<");
    assertEquals(countFiles(), 50);
    await press("Save", "Turn on eviction");
    await sees("with eviction");
    await press("ChangeSize limit");
    await fill("GB", "0.000002");
    await press("Save");
    await sees("will be deleted now");
    await user.has("/family?quota", "<StorageQuota>17000<");
    await server.must("PUT", "/family/late.txt", "x".repeat(1500));
    await press("Lower the limit");
    await seesDialogs(0);
    await user.has("/family?quota", "<StorageQuota>2000<");
  });

  await step("clearing a cache names the files that no build can make again", async () => {
    await server.must("PUT", "/camera/clip.mp4", "a");
    const warnings = {
      family: `That deletes the files in the folder ${folder}.`,
      camera: "That includes files that have not been replicated.",
    };
    for (const [bucket, warning] of Object.entries(warnings)) {
      await user.open(`cache/${bucket}`, "Hit rate");
      await press("Clear");
      await sees(warning);
    }
    await sees("1 file will be permanently deleted.");
    await server.must("PUT", "/camera/late.mp4", "a");
    await press("Clear cache");
    await sees("2 files will be permanently deleted.");
    await server.must("HEAD", "/camera/late.mp4");
    // A recorder never stops writing, so one more file must not prevent the action.
    await server.must("PUT", "/camera/later.mp4", "a");
    await press("Clear cache");
    await sees("Deleted 3 objects");
  });
}
