/** Tests that an editor that was left open overwrites nothing, and keeps the user's input. */

import { assertEquals, assertNotEquals, assertStringIncludes } from "@std/assert";
import { readdirSync } from "node:fs";
import { memberPolicy } from "../../../src/api/access/member_users.ts";
import { allow, policy } from "../../support/clients/actions.ts";
import { ROOT, SECRET_KEY } from "../../support/clients/console_browsers.ts";
import { untilCopied } from "../../support/copies/until_copied.ts";
import { STALE } from "./administrator.ts";

const denial = (folder) =>
  JSON.stringify(policy({
    Effect: "Deny",
    Principal: "*",
    Action: "s3:DeleteObject",
    Resource: `arn:aws:s3:::stale/${folder}/*`,
  }));

/** The buttons that open an editor, the input, another client's document, and a part of it. */
const SETTINGS = {
  "policy": [["EditPolicy"], { Policy: denial("mine") }, denial("theirs"), "theirs"],
  "website": [
    ["ChangeWebsite"],
    { "Error document": "mine.html" },
    "<WebsiteConfiguration><IndexDocument><Suffix>theirs.html</Suffix></IndexDocument></WebsiteConfiguration>",
    "theirs.html",
  ],
  "object-lock": [
    ["ChangeObject lock"],
    { "New versions": "GOVERNANCE", "Period": "3" },
    `<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled><Rule><DefaultRetention>
      <Mode>COMPLIANCE</Mode><Years>7</Years></DefaultRetention></Rule></ObjectLockConfiguration>`,
    "7",
  ],
  "cors": [
    ["ChangeCORS", "Add a rule"],
    { "Allowed origins": "https://mine.example" },
    `<CORSConfiguration><CORSRule><AllowedMethod>GET</AllowedMethod>
      <AllowedOrigin>https://theirs.example</AllowedOrigin></CORSRule></CORSConfiguration>`,
    "theirs.example",
  ],
  "lifecycle": [
    ["ChangeLifecycle", "Add a rule"],
    { "Key prefix": "mine/", "State": "Disabled" },
    `<LifecycleConfiguration><Rule><Status>Enabled</Status><Prefix>theirs/</Prefix>
      <Expiration><Days>9</Days></Expiration></Rule></LifecycleConfiguration>`,
    "theirs/",
  ],
  "notification": [
    ["ChangeEvents", "Add a rule"],
    { "Key prefix": "mine/", "Webhook": "hook" },
    `<NotificationConfiguration><QueueConfiguration><Id>theirs</Id><Event>s3:ObjectTagging:Put</Event>
      <Queue>arn:minio:sqs::hook:webhook</Queue></QueueConfiguration></NotificationConfiguration>`,
    "theirs",
  ],
};

const versioningOf = (status) =>
  `<VersioningConfiguration><Status>${status}</Status></VersioningConfiguration>`;

const upload = ({ page }, name) =>
  page.$eval('input[aria-label="Files"]', (input, name) => {
    const data = new DataTransfer();
    data.items.add(new File(["uploaded"], name));
    input.files = data.files;
    input.dispatchEvent(new Event("change"));
  }, name);

/** Stores the version "oldest" of a key, and then suspends versioning. */
async function suspendAfter(server, bucket, key) {
  const setVersioning = (status) =>
    server.must("PUT", `/${bucket}?versioning`, versioningOf(status));
  await setVersioning("Enabled");
  await server.must("PUT", `/${bucket}/${key}`, "oldest");
  await setVersioning("Suspended");
}

/** Needs a server without a copy, whose past would add states to the list of versions. */
export async function testSuspendedRestores(step, user): Promise<void> {
  const { server, press, fill, sees, seesDialogs } = user;

  await step("a stale Restore does not delete what has replaced a delete marker", async () => {
    await server.must("PUT", "/paused");
    await suspendAfter(server, "paused", "a.txt");
    await server.must("DELETE", "/paused/a.txt");
    await user.open("objects/paused/?key=a.txt", "Versions");
    await server.must("PUT", "/paused/a.txt", "newer");
    await press("Restore");
    await sees("nothing was restored");
    assertEquals(await user.read("/paused/a.txt"), "newer");
  });

  await step("Restore asks before it overwrites content that has no version", async () => {
    await user.open("objects/paused/?key=a.txt", "Versions");
    await press("Restore");
    await sees("The restore overwrites the content that was written without versioning");
    await press("Cancel");
    await seesDialogs(0);
    assertEquals(await user.read("/paused/a.txt"), "newer");
    await press("Restore", "Overwrite");
    await sees("Version restored");
    assertEquals(await user.read("/paused/a.txt"), "oldest");
  });

  await step("Restore removes a delete marker that is still there", async () => {
    await server.must("DELETE", "/paused/a.txt");
    await user.open("objects/paused/?key=a.txt", "Versions");
    await press("Restore");
    await sees("Object restored");
    assertEquals(await user.read("/paused/a.txt"), "oldest");
  });

  await step("Restore removes every delete marker, unless a newer one has come", async () => {
    await server.must("PUT", "/twice", "", { "x-amz-bucket-object-lock-enabled": "true" });
    for (const key of ["a", "ab"]) await server.must("PUT", `/twice/${key}`, "first");
    await server.must("DELETE", "/twice/a");
    await user.open("objects/twice/?key=a", "Versions");
    await server.must("PUT", "/twice/a", "second");
    for (let count = 0; count < 2; count++) await server.must("DELETE", "/twice/a");
    const restoreMarker = () => user.click('.versions [aria-label="Restore"]');
    await restoreMarker();
    await sees("nothing was restored");
    await user.open("objects/twice/?key=a", "Versions");
    await restoreMarker();
    await sees("Object restored");
    assertEquals(await user.read("/twice/a"), "second");
  });

  await step("a user who may list only whole folders restores a deleted object", async () => {
    for (const key of ["home/a", "home/b"]) await server.must("PUT", `/twice/${key}`, "kept");
    await server.must("DELETE", "/twice/home/b");
    const Condition = { StringEquals: { "s3:prefix": ["", "home/"] } };
    const PolicyDocument = JSON.stringify({
      Version: "2012-10-17",
      Statement: [
        { Effect: "Allow", Action: "s3:List*", Resource: "arn:aws:s3:::twice", Condition },
        { Effect: "Allow", Action: "s3:*", Resource: "arn:aws:s3:::twice/home/*" },
      ],
    });
    const keys = { AccessKeyId: "eva-key", SecretAccessKey: SECRET_KEY };
    await user.iam.do("CreateUser", { UserName: "eva" });
    await user.iam.do("CreateAccessKey", { UserName: "eva", ...keys });
    await user.iam.do("PutUserPolicy", { UserName: "eva", PolicyName: "home", PolicyDocument });
    await user.signIn("eva", SECRET_KEY);
    try {
      await user.open("objects/twice/home/?key=home/b", "Versions");
      await user.click('.versions [aria-label="Restore"]');
      await sees("Object restored");
      assertEquals(await user.read("/twice/home/b"), "kept");
    } finally {
      await user.signIn(ROOT.accessKeyId, ROOT.secretAccessKey);
    }
  });

  await step("a stale dialog does not bypass a retention that it has not shown", async () => {
    const retainUntil = (year) =>
      server.must(
        "PUT",
        "/twice/ab?retention",
        `<Retention><Mode>GOVERNANCE</Mode>
        <RetainUntilDate>${year}-06-01T00:00:00Z</RetainUntilDate></Retention>`,
      );
    await server.must("PUT", "/twice/ab", "kept");
    await retainUntil(2090);
    await user.open("objects/twice/?key=ab", "Versions");
    await press("Permanently delete this version", "Bypass the retention");
    await retainUntil(2095);
    await press("Delete");
    await sees(STALE);
    await sees("2095");
    assertEquals(await user.read("/twice/ab"), "kept");
    await press("Delete");
    await seesDialogs(0);
    assertEquals(await user.read("/twice/ab"), "first");
  });

  const LOSS = "This permanently deletes 1 noncurrent version";
  /** Stores a key whose version "null" is noncurrent, in a bucket with suspended versioning. */
  const hideNull = async (key) => {
    await server.must("PUT", `/paused/${key}`, "first");
    await suspendAfter(server, "paused", key);
  };
  const declineLoss = async (key, button = "Cancel") => {
    await sees(LOSS);
    await press(button);
    await seesDialogs(button === "Cancel" ? 1 : 0);
    assertEquals(await user.read(`/paused/${key}?versionId=null`), "first");
  };

  await step("an edit, a move and a deletion ask before they destroy a version", async () => {
    await hideNull("dir/b.txt");
    await user.open("objects/paused/dir/?key=dir/b.txt", "Tags");
    await press("Edit metadata");
    await fill("Value 1", "text/x-new");
    await press("Save");
    await declineLoss("dir/b.txt");
    await user.open("objects/paused/", "dir");
    await user.select("dir/");
    await press("Rename");
    await fill("New name", "other");
    await press("Rename");
    await declineLoss("dir/b.txt");
    await press("Cancel", "Delete");
    await seesDialogs(1);
    await press("Delete");
    await declineLoss("dir/b.txt");
    await press("Delete", "Continue");
    await seesDialogs(0);
    assertEquals((await server.must("GET", "/paused?prefix=dir/")).text.includes("b.txt"), false);
  });

  await step("an upload asks before it destroys the version of a deleted object", async () => {
    await hideNull("c.txt");
    const setStatus = (status) => server.must("PUT", "/paused?versioning", versioningOf(status));
    await setStatus("Enabled");
    await server.must("DELETE", "/paused/c.txt");
    await setStatus("Suspended");
    await user.open("objects/paused/", "a.txt");
    await upload(user, "c.txt");
    await declineLoss("c.txt", "Skip");
    await upload(user, "c.txt");
    await press("Replace");
    await user.select("c.txt");
    assertEquals(await user.read("/paused/c.txt"), "uploaded");
  });

  await step("Replace asks again if versioning has ended since it promised a version", async () => {
    await server.must("PUT", "/paused?versioning", versioningOf("Enabled"));
    await upload(user, "c.txt");
    await sees("a replaced object can be restored");
    await server.must("PUT", "/paused?versioning", versioningOf("Suspended"));
    await press("Replace");
    await sees("replacing can be permanent");
    await press("Skip");
    // The browser would ask before it reloads a page with an unfinished upload.
    await user.page.waitForFunction(() =>
      dispatchEvent(new Event("beforeunload", { cancelable: true }))
    );
  });

  await step("Restore asks before it makes a public object private", async () => {
    await server.must("PUT", "/paused?versioning", versioningOf("Enabled"));
    await server.must("PUT", "/paused/d.txt", "old");
    await server.must("PUT", "/paused/d.txt", "new", { "x-amz-acl": "public-read" });
    await user.open("objects/paused/?key=d.txt", "Versions");
    await press("Restore");
    await sees("The restored version gets a private ACL");
    assertEquals(await user.anonymous("GET", "/paused/d.txt"), 200);
    await press("Overwrite");
    await sees("Version restored");
    assertEquals(await user.anonymous("GET", "/paused/d.txt"), 403);
  });
}

export async function testLongSelections(step, user): Promise<void> {
  const { server, press, fill, seesDialogs } = user;

  await step("files whose keys exceed 64 KiB in total are moved and deleted", async () => {
    const path = `${"x".repeat(240)}/`.repeat(4);
    const count = async (prefix) =>
      (await user.read(`/long?prefix=${prefix}`)).split("<Key>").length - 1;
    await server.must("PUT", "/long");
    for (let at = 0; at < 70; at++) await server.must("PUT", `/long/old/${path}${at}.txt`, "a");
    await user.open("objects/long/", "old");
    await user.select("old/");
    await press("Rename");
    await fill("New name", "new");
    await press("Rename");
    await seesDialogs(0);
    assertEquals(await count("new/"), 70);
    await user.open(`objects/long/new/${path}`, "1.txt");
    await press("Select all");
    await user.sees("70 selected");
    await user.remove();
    assertEquals(await count(""), 0);
  });
}

/** Needs a server without a copy, so that the restore reads the bucket's versions. */
export async function testExcludedRestore(step, user, dataDir: string): Promise<void> {
  const { server, press, sees } = user;

  await step("a restore saves the version that it displaces under an exclusion", async () => {
    await server.must("PUT", "/excluded");
    await server.must("PUT", "/excluded/a.txt", "first");
    await server.must("PUT", "/excluded?versioning", versioningOf("Enabled"));
    await server.must("PUT", "/excluded/a.txt", "second");
    await server.must("DELETE", "/excluded/a.txt");
    const exclusion = "</Status><ExcludedPrefixes><Prefix>a</Prefix></ExcludedPrefixes>";
    const setting = versioningOf("Enabled").replace("</Status>", exclusion);
    await server.must("PUT", "/excluded?versioning", setting);
    await user.open("objects/excluded/?key=a.txt", "Versions");
    await press("Restore this file");
    await sees("This moves 1 noncurrent version from a time without versioning out of the bucket");
    await press("Restore");
    await sees("1 file restored");
    assertEquals(await user.read("/excluded/a.txt"), "second");
    const folder = `${dataDir}/.replaced`;
    const saved = readdirSync(folder, { recursive: true, withFileTypes: true })
      .filter((it) => it.isFile())
      .map((it) => Deno.readTextFileSync(`${it.parentPath}/${it.name}`));
    assertEquals(saved.includes("first"), true);
  });
}

export async function testStalePages(step, user): Promise<void> {
  const { server, iam, page, press, fill, sees, seesDialogs, has } = user;
  await server.must("PUT", "/stale", "", { "x-amz-bucket-object-lock-enabled": "true" });
  await server.must("PUT", "/stale/a.txt", "a");
  const seesCurrent = async (text) => {
    await sees(STALE);
    assertStringIncludes(await page.$eval(".current", (it) => it.innerText), text);
  };

  for (const [name, [buttons, input, theirs, part]] of Object.entries(SETTINGS)) {
    await step(`a stale editor does not overwrite ?${name}`, async () => {
      const save = buttons.length > 1 ? "Add rule" : "Save";
      await user.open("settings/stale", "Settings");
      await press(...buttons);
      for (const [label, value] of Object.entries(input)) await fill(label, value);
      await server.must("PUT", `/stale?${name}`, theirs);
      const stored = await user.read(`/stale?${name}`);
      await press(save);
      await seesCurrent(part);
      await user.look(`stale-${name}`);
      assertEquals(await user.read(`/stale?${name}`), stored);
      for (const [label, value] of Object.entries(input)) {
        assertEquals(await user.valueOf(label), value);
      }
      await press(save);
      await seesDialogs(buttons.length - 1);
      assertNotEquals(await user.read(`/stale?${name}`), stored);
      // The other fields are separate, so both changes apply. A policy or a retention is one value.
      if (name === "object-lock") await has(`/stale?${name}`, "GOVERNANCE", "<Days>3<");
      else if (name !== "policy") await has(`/stale?${name}`, part, "mine");
    });
  }

  await step(
    "a toggle keeps its direction after another client has made the same change",
    async () => {
      // A pointer could miss the button, which moves while the dialog loads the new state.
      const submitTwice = async (action) => {
        await press(action);
        await sees(STALE);
        await press(action);
        await seesDialogs(0);
      };
      await server.must("PUT", "/toggled");
      await server.must("PUT", "/toggled/pub/a", "a");
      await user.open("settings/toggled", "Settings");
      await press("ChangeVersioning");
      await sees("Enable versioning?");
      const enabled = "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>";
      await server.must("PUT", "/toggled?versioning", enabled);
      await submitTwice("Enable versioning");
      await has("/toggled?versioning", "Enabled");

      const Resource = "arn:aws:s3:::toggled/pub/*";
      const grant = { Effect: "Allow", Principal: "*", Action: "s3:GetObject", Resource };
      await server.must("PUT", "/toggled?policy", JSON.stringify(policy(grant)));
      await user.open("objects/toggled/pub/", "Show deleted");
      await press("More actions", "Public access");
      await sees("Anyone can read toggled/pub/");
      await sees("Remove public access");
      await server.must("DELETE", "/toggled?policy");
      await submitTwice("Remove public access");
      assertEquals(await user.anonymous("GET", "/toggled/pub/a"), 403);
    },
  );

  await step("stale editors keep another client's tags and metadata", async () => {
    const tags = "<Tagging><TagSet><Tag><Key>theirs</Key><Value>1</Value></Tag></TagSet></Tagging>";
    const changes = {
      tags: () => server.must("PUT", "/stale/a.txt?tagging", tags),
      metadata: () => server.must("PUT", "/stale/a.txt", "a", { "x-amz-meta-theirs": "1" }),
    };
    for (const [name, change] of Object.entries(changes)) {
      await user.open("objects/stale/?key=a.txt", "Tags");
      await press(`Edit ${name}`, "Add another");
      await fill("Name 2", "mine");
      await fill("Value 2", "2");
      await change();
      await press("Save");
      await seesCurrent("theirs");
      await press("Save");
      await seesDialogs(0);
      if (name === "tags") await has("/stale/a.txt?tagging", "theirs", "mine");
    }
    const { headers } = await server.must("HEAD", "/stale/a.txt");
    assertEquals([headers.get("x-amz-meta-theirs"), headers.get("x-amz-meta-mine")], ["1", "2"]);
  });

  await step(
    "a stale dialog neither restores a member's folder nor replaces a policy",
    async () => {
      const put = (PolicyName, PolicyDocument) =>
        iam.do("PutUserPolicy", { UserName: "mia", PolicyName, PolicyDocument });
      const get = async (PolicyName) =>
        decodeURIComponent(await iam.do("GetUserPolicy", { UserName: "mia", PolicyName }));
      const foldersOf = (...names) =>
        memberPolicy(names.map((it) => ({ bucket: "stale", prefix: `${it}/`, isWritable: true })));
      await iam.do("CreateUser", { UserName: "mia" });
      await put("member", foldersOf("one", "revoked"));
      await put("console", policy(allow("s3:GetObject")));
      await user.open("users", "mia");
      await press("mia");
      await sees("stale/revoked/");
      await fill("Inline policy", JSON.stringify(policy(allow("s3:PutObject"))));
      await put("member", foldersOf("one", "granted"));
      await put("console", policy(allow("s3:ListBucket")));
      await press("Save policy");
      await seesCurrent("s3:ListBucket");
      assertStringIncludes(await get("console"), "s3:ListBucket");
      await press("Remove stale/one/");
      await sees("stale/granted/");
      assertStringIncludes(await get("member"), foldersOf("one", "granted"));
      await press("Remove stale/one/");
      await page.waitForSelector('[aria-label="Remove stale/one/"]', { hidden: true });
      assertStringIncludes(await get("member"), foldersOf("granted"));
      await page.focus("dialog textarea");
      await user.holding("Control", () => page.keyboard.press("Enter"));
      await sees("Saved");
      assertStringIncludes(await get("console"), "s3:PutObject");
    },
  );

  await step("a stale dialog erases nothing that it has not shown", async () => {
    await server.must("PUT", "/pasts");
    for (const key of ["shown", "late", "kept"]) await server.must("PUT", `/pasts/old/${key}`, key);
    await untilCopied(server);
    const remove = async (key) => {
      await server.must("DELETE", `/pasts/old/${key}`);
      await untilCopied(server);
    };
    await remove("shown");
    await user.open("objects/pasts/old/", "Show deleted");
    await press("More actions", "Erase the past…");
    await sees("Erases 1 earlier object");
    await remove("late");
    await press("Erase");
    await sees(STALE);
    await sees("Erases 2 earlier objects");
    await press("Erase");
    await sees("Erased from the listed copies");
  });

  await step("a stale restore deletes no object that it has not counted", async () => {
    await server.must("PUT", "/pasts/work/a.txt", "a");
    await untilCopied(server);
    await user.open(`objects/pasts/work/?at=${new Date().toISOString()}`, "a.txt");
    await press("Restore this folder");
    await press("Also delete objects that did not exist then");
    await sees("It removes 0.");
    await server.must("PUT", "/pasts/work/late.txt", "late");
    await untilCopied(server);
    await press("Restore");
    await sees(STALE);
    await sees("It removes 1.");
    assertEquals(await user.read("/pasts/work/late.txt"), "late");
    await press("Restore");
    await sees("0 files restored, 1 newer object deleted");
  });

  await step("a stale restore replaces no object that it has not shown", async () => {
    await user.open(`objects/pasts/work/?at=${new Date().toISOString()}`, "a.txt");
    await press("Restore this folder");
    await sees("and replaces 0.");
    await server.must("PUT", "/pasts/work/a.txt", "edited");
    await untilCopied(server);
    await press("Restore");
    await sees(STALE);
    await sees("and replaces 1.");
    assertEquals(await user.read("/pasts/work/a.txt"), "edited");
  });

  await step("Delete spares content that was replaced after it was listed", async () => {
    const encrypted = { "x-amz-server-side-encryption": "AES256" };
    for (const showsDeleted of [false, true]) {
      await server.must("PUT", "/pasts/swap/replaced", "old");
      await server.must("PUT", "/pasts/swap/same", "old", encrypted);
      // The ETag of a single part has the form of a provisional one.
      const { text } = await server.must("POST", "/pasts/swap/part?uploads");
      const path = `/pasts/swap/part?uploadId=${/<UploadId>(.*?)</.exec(text)[1]}`;
      const { headers } = await server.must("PUT", `${path}&partNumber=1`, "old");
      const part = `<Part><PartNumber>1</PartNumber><ETag>${headers.get("etag")}</ETag></Part>`;
      await server.must("POST", path, `<CompleteMultipartUpload>${part}</CompleteMultipartUpload>`);
      await server.must("PUT", "/pasts/swap/gone", "old");
      await untilCopied(server);
      await server.must("DELETE", "/pasts/swap/gone");
      await user.open("objects/pasts/swap/", "replaced");
      if (showsDeleted) {
        await press("Show deleted");
        await sees("gone");
      }
      for (const name of ["replaced", "same", "part"]) await user.select(name);
      await server.must("PUT", "/pasts/swap/replaced", "new");
      await user.remove();
      await sees("swap/replaced: It was replaced in the meantime.");
      await sees("Deleted 2 objects");
      assertEquals(await user.read("/pasts/swap/replaced"), "new");
    }
  });

  await step("a stale dialog does not delete the content that has replaced a version", async () => {
    await suspendAfter(server, "pasts", "a.txt");
    await server.must("PUT", "/pasts/a.txt", "shown");
    await user.open("objects/pasts/?key=a.txt", "Versions");
    await press("Permanently delete this version");
    await page.waitForSelector("dialog [type=submit]:enabled");
    await server.must("PUT", "/pasts/a.txt", "newer");
    await press("Delete");
    await sees(STALE);
    assertEquals(await user.read("/pasts/a.txt"), "newer");
  });

  const Password = "a password for mia";
  const signIn = async (password = Password) => {
    await fill("User name or access key", "mia");
    await fill("Password or secret key", password);
    await press("Sign in");
  };
  /** Ends the session, and submits the open dialog. */
  const expireSession = async () => {
    await iam.do("SetPassword", { UserName: "mia", Password });
    // `press` would look for the button again if the page reloaded before it had finished.
    await page.evaluate(() => document.querySelector("dialog [type=submit]").click());
    await sees("Your session has expired.");
  };

  await step("an editor's input outlasts a session that expires", async () => {
    await iam.do("SetPassword", { UserName: "mia", Password });
    await iam.do("AttachUserPolicy", {
      UserName: "mia",
      PolicyArn: "arn:aws:iam::aws:policy/AmazonS3FullAccess",
    });
    await page.evaluate(() => sessionStorage.clear());
    await user.open("settings/stale", "Sign in");
    await signIn();
    await press("ChangeWebsite");
    await fill("Error document", "draft.html");
    const stored = await user.read("/stale?website");
    // A row that is still loading would notice the end of the session before Save does.
    await page.waitForFunction(() =>
      [...document.querySelectorAll(".setting .state")].slice(0, -1).every((it) => it.textContent)
    );
    await expireSession();
    assertEquals(await user.read("/stale?website"), stored);
    await signIn();
    await press("ChangeWebsite");
    assertEquals(await user.valueOf("Error document"), "draft.html");
    await press("Save");
    await seesDialogs(0);
    await has("/stale?website", "draft.html", "theirs.html");
  });

  await step("a folder's draft does not make its bucket public", async () => {
    await server.must("PUT", "/drafts");
    for (const key of ["secret", "pub/a"]) await server.must("PUT", `/drafts/${key}`, "a");
    const Resource = "arn:aws:s3:::drafts/pub/part/*";
    const grant = { Effect: "Allow", Principal: "*", Action: "s3:GetObject", Resource };
    await server.must("PUT", "/drafts?policy", JSON.stringify(policy(grant)));
    const openFolder = async () => {
      await user.open("objects/drafts/pub/", "Show deleted");
      await press("More actions", "Public access");
      await sees("Anyone can read drafts/pub/part/");
    };
    await openFolder();
    await fill("Make this folder", "public");
    await sees("Make public");
    await expireSession();
    await signIn();
    await sees("Show deleted");
    await user.open("settings/drafts", "Settings");
    await press("ChangePublic access");
    await seesDialogs(1);
    await press("Save");
    await seesDialogs(0);
    assertEquals(await user.anonymous("GET", "/drafts/secret"), 403);
    await openFolder();
    assertEquals(await user.valueOf("Make this folder"), "public");
  });

  await step("a new password is reported although the next sign-in fails", async () => {
    const chosen = "another password for mia";
    await user.iam.do("CreateAccessKey", { UserName: "mia", AccessKeyId: "mia-phone" });
    await press("Close", "Change password");
    await fill("Current password or secret key", Password);
    for (const label of ["New password", "Repeat the password"]) await fill(label, chosen);
    await page.waitForSelector("dialog [type=submit]:enabled");
    await page.evaluate(() => {
      const send = fetch;
      globalThis.fetch = (url, init) =>
        /Action=SignIn/.test(init?.body) ? Promise.reject(new TypeError()) : send(url, init);
      document.querySelector("dialog [type=submit]").click();
    });
    await sees("Your password has changed. Sign in with the new one.");
    await sees("These access keys remain: mia-phone.");
    await signIn(chosen);
    await page.waitForSelector('[aria-label="Sign out"]');
    await user.signIn(ROOT.accessKeyId, ROOT.secretAccessKey);
  });
}
