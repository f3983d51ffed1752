/** Tests that an action names what it does to links, copies and the neighbors of a folder. */

import { assert, assertEquals, assertMatch, assertNotMatch } from "@std/assert";
import { allow, policy } from "../../support/clients/actions.ts";
import { ROOT } from "../../support/clients/console_browsers.ts";
import { untilCopied } from "../../support/copies/until_copied.ts";
import { STALE } from "./administrator.ts";

const LINK = "A symbolic link will become a copy of the file that it points to.";
const UNPROTECTED =
  "Deleting an object that starts with keep/ will then permanently delete its copy";

/** The server must have a mirror, which the last step removes. */
export async function testSideEffects(step, user, { url, dataDir }): Promise<void> {
  const { server, press, fill, sees, seesDialogs } = user;
  const setVersioning = (bucket, status) =>
    server.must(
      "PUT",
      `/${bucket}?versioning`,
      `<VersioningConfiguration><Status>${status}</Status></VersioningConfiguration>`,
    );
  const addRule = (rule) => {
    const { accessKeyId, secretAccessKey: secretKey } = ROOT;
    const body = JSON.stringify({ url: `${url}/receiver`, accessKeyId, secretKey, ...rule });
    return server.must("POST", "/_zs3/replication/add?bucket=sender", body, {
      "x-zs3-command": "1",
    });
  };

  await step("a change of metadata and a restore warn before they replace a link", async () => {
    await server.must("PUT", "/links");
    Deno.writeTextFileSync(`${dataDir}/links/secret`, "secret");
    Deno.symlinkSync("secret", `${dataDir}/links/link`);
    await user.open("objects/links/?key=secret", "Download");
    await press("Edit metadata");
    await user.valueOf("Value 1");
    assertNotMatch(await user.text(), /symbolic link/);
    await user.open("objects/links/?key=link", "Download");
    await press("Edit metadata");
    await sees(LINK);
    await press("Save");
    await seesDialogs(0);
    assert(Deno.lstatSync(`${dataDir}/links/link`).isSymlink);

    await setVersioning("links", "Enabled");
    await server.must("PUT", "/links/link", "plain");
    await user.open("objects/links/?key=link", "Versions");
    await press("Restore");
    await sees(LINK);
    await server.must("PUT", "/links/link?acl", "", { "x-amz-acl": "public-read" });
    await press("Overwrite");
    await sees("This object is shared by its ACL.");
    await press("Cancel");
    assertEquals(await user.read("/links/link"), "plain");
  });

  await step("a move that fails in part says that the old name stays public", async () => {
    await server.must("PUT", "/moving");
    for (const key of ["deep/a", "open/a", "open/stuck"]) {
      await server.must("PUT", `/moving/${key}`, "a");
    }
    const statements = [
      allow("s3:GetObject", "arn:aws:s3:::moving/open/*"),
      { ...allow("s3:DeleteObject", "arn:aws:s3:::moving/open/stuck"), Effect: "Deny" },
    ].map((it) => ({ ...it, Principal: "*" }));
    await server.must("PUT", "/moving?policy", JSON.stringify(policy(...statements)));
    await user.open("objects/moving/", "open");
    await user.select("open/");
    await press("Move", "deep/");
    await sees("moving/deep/");
    await press("Move", "Continue");
    await sees("1 object moved, 1 failed. The old name remains public: moving/open/.");
    await sees("open/stuck: Access Denied");
    await user.has("/moving?policy", "moving/open/*");
  });

  await step("typing a name after a conflict keeps another client's tag", async () => {
    await user.open("objects/links/?key=secret", "Tags");
    await press("Edit tags");
    await fill("Name 1", "mine");
    await press("Add another");
    await fill("Value 2", "unnamed");
    const tags = "<Tagging><TagSet><Tag><Key>job</Key><Value>1</Value></Tag></TagSet></Tagging>";
    await server.must("PUT", "/links/secret?tagging", tags);
    await press("Save");
    await sees(STALE);
    assertEquals([await user.valueOf("Value 2"), await user.valueOf("Name 3")], ["unnamed", "job"]);
    for (const name of ["job", "job-id"]) await fill("Name 2", name);
    await press("Save");
    await seesDialogs(0);
    await user.has("/links/secret?tagging", "<Key>job</Key><Value>1<", "job-id", "mine");
  });

  await step("a tag that two clients add needs a decision, and loses neither value", async () => {
    const setTags = (pairs) => {
      const tags = Object.entries(pairs)
        .map(([name, value]) => `<Tag><Key>${name}</Key><Value>${value}</Value></Tag>`);
      const document = `<Tagging><TagSet>${tags.join("")}</TagSet></Tagging>`;
      return server.must("PUT", "/links/secret?tagging", document);
    };
    await setTags({ job: "1" });
    await user.open("objects/links/?key=secret", "Tags");
    await press("Edit tags", "Add another");
    await fill("Name 2", "owner");
    await fill("Value 2", "ann");
    await setTags({ job: "2", owner: "bob" });
    await press("Save");
    await sees(STALE);
    assertEquals([await user.valueOf("Value 1"), await user.valueOf("Value 3")], ["2", "bob"]);
    await press("Save");
    await sees("Two rows have the name owner.");
    await fill("Name 1", "task");
    await fill("Name 2", "author");
    await press("Save");
    await seesDialogs(0);
    const pairs = (await user.read("/links/secret?tagging")).matchAll(/<Key>(\w+).*?<Value>(\w+)/g);
    assertEquals(
      Object.fromEntries(pairs.map(([, name, value]) => [name, value])),
      { task: "2", author: "ann", owner: "bob" },
    );
  });

  await step("Undo says that a lock stays with the noncurrent version", async () => {
    await server.must("PUT", "/onhold", "", { "x-amz-bucket-object-lock-enabled": "true" });
    await server.must("PUT", "/onhold/a", "a", { "x-amz-object-lock-legal-hold": "ON" });
    await untilCopied(server, { bucket: "onhold" });
    await user.open("objects/onhold/", "Show deleted");
    await user.select("a");
    await press("Delete");
    await seesDialogs(1);
    await press("Delete", "Undo");
    await sees("1 file restored. Any earlier retention or legal hold stays with the noncurrent");
  });

  await step("a restore refuses a version that has been replaced", async () => {
    await server.must("PUT", "/nulls");
    await server.must("PUT", "/nulls/a", "old");
    await setVersioning("nulls", "Enabled");
    await server.must("PUT", "/nulls/a", "two");
    await user.open("objects/nulls/?key=a", "Versions");
    await setVersioning("nulls", "Suspended");
    await server.must("PUT", "/nulls/a", "new");
    await press("Restore");
    await sees("This version was replaced in the meantime");
  });

  await step("a rename names a public pattern that also covers the neighbors", async () => {
    await server.must("PUT", "/wide");
    await server.must("PUT", "/wide/photos/a", "a");
    const statements = ["photos/*", "photos*"]
      .map((it) => ({ ...allow("s3:GetObject", `arn:aws:s3:::wide/${it}`), Principal: "*" }));
    await server.must("PUT", "/wide?policy", JSON.stringify(policy(...statements)));
    await user.open("objects/wide/", "Show deleted");
    await user.select("photos/");
    await press("Rename");
    await fill("New name", "pictures");
    await press("Rename");
    await sees("This also removes photos*, which matches other names too.");
    await server.must("PUT", "/wide/pictures/b", "b");
    await press("Continue");
    await sees("The destination already exists: wide/pictures/");
    await press("Continue");
    await seesDialogs(0);
  });

  await step("the deletion of a bucket says what its copies lose", async () => {
    for (const bucket of ["sender", "receiver"]) await server.must("PUT", `/${bucket}`);
    await untilCopied(server, { bucket: "sender" });
    await addRule({ copiesDeletions: false });
    await user.open("settings/sender", "Delete the bucket");
    await press("Delete");
    await sees("A copy that keeps earlier states deletes these files when its period has passed.");
    assertNotMatch(await user.text(), /copies deletions/);
    await addRule({ copiesDeletions: true });
    await addRule({ prefix: "keep/", copiesDeletions: false });
    await user.open("settings/sender", "Delete the bucket");
    await press("Delete");
    await sees("A target copies deletions until then, and can permanently lose these files too.");
  });

  await step("the removal of a rule says that deletions will be copied", async () => {
    await user.open("replication", "keep/");
    await press("Remove the rule: All objects, with deletions");
    await sees("The removal itself deletes nothing there.");
    assertNotMatch(await user.text(), /permanently delete/);
    await press("Cancel");
    await seesDialogs(0);
    await press("Remove the rule: Keys that start with keep/, without deletions");
    await sees(UNPROTECTED);
  });

  await step("a rule asks before it starts to delete, and spares narrower ones", async () => {
    await user.open("replication", "keep/");
    assertNotMatch(await user.text(), /overridden/);
    await press("Add rule");
    await fill("Source bucket", "sender");
    await fill("Target URL", `${url}/receiver`);
    await fill("Target access key", ROOT.accessKeyId);
    await fill("Target secret key", ROOT.secretAccessKey);
    await fill("When an object is deleted", "true");
    await fill("Key prefix", "keep/old/");
    await press("Add");
    await sees("Deleting an object that starts with keep/old/ will then permanently delete");
    await press("Continue");
    await sees("Keys that start with keep/old/, with deletions");
    await addRule({ prefix: "ke", copiesDeletions: true });
    await user.open("replication", "Keys that start with ke, with deletions");
    assertNotMatch(await user.text(), /overridden/);
  });

  await step("adding a paused target again names the rules that resume", async () => {
    const rules = await user.read("/sender?replication");
    await server.must(
      "PUT",
      "/sender?replication",
      rules.replaceAll(/(?<!Replication>)<Status>Enabled/g, "<Status>Disabled"),
    );
    await user.open("replication", "keep/");
    await press("Add rule");
    await fill("Source bucket", "sender");
    await fill("Target URL", `${url}/receiver`);
    await fill("Target access key", ROOT.accessKeyId);
    await fill("Target secret key", ROOT.secretAccessKey);
    await press("Add");
    await sees("The disabled rule for keep/ will copy objects again.");
    await sees("Deleting an object that starts with keep/old/ will then permanently delete");
  });

  await step("a default retention that is switched off and on keeps its period", async () => {
    const lock = "<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled><Rule>" +
      "<DefaultRetention><Mode>COMPLIANCE</Mode><Years>7</Years></DefaultRetention></Rule>" +
      "</ObjectLockConfiguration>";
    await server.must("PUT", "/onhold?object-lock", lock);
    await user.open("settings/onhold", "7 years");
    await press("ChangeObject lock");
    await fill("New versions", "");
    await user.page.waitForSelector("dialog .field-pair", { hidden: true });
    await fill("New versions", "GOVERNANCE");
    assertEquals(await user.valueOf("Period"), "7");
    await press("Save");
    await sees("7 years (governance)");
  });

  await step("a retention that is switched on and off is no input", async () => {
    const setLock = (rule) =>
      server.must(
        "PUT",
        "/onhold?object-lock",
        `<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled>${rule}</ObjectLockConfiguration>`,
      );
    await setLock("");
    await user.open("settings/onhold", "no default retention");
    await press("ChangeObject lock");
    await fill("New versions", "GOVERNANCE");
    await user.valueOf("Period");
    await fill("New versions", "");
    await setLock(
      "<Rule><DefaultRetention><Mode>COMPLIANCE</Mode><Years>7</Years></DefaultRetention></Rule>",
    );
    await press("Save");
    await sees(STALE);
    await press("Save");
    await seesDialogs(0);
    await user.has("/onhold?object-lock", "COMPLIANCE", "<Years>7<");
  });

  await step("a size limit without eviction says that cache tokens stop working", async () => {
    const quota =
      "<Quota><StorageQuota>1000000000</StorageQuota><WhenFull>evict</WhenFull></Quota>";
    await server.must("PUT", "/tokens");
    await server.must("PUT", "/tokens?quota", quota);
    await user.open("settings/tokens", "with eviction");
    await press("ChangeSize limit");
    await user.valueOf("GB");
    assertNotMatch(await user.text(), /cache tokens/);
    await fill("When the bucket is full", "refuse");
    await sees("cache tokens stop working");
  });

  await step("the public ACLs of noncurrent versions are named as such, and once", async () => {
    await server.must("PUT", "/former");
    await setVersioning("former", "Enabled");
    for (const acl of ["public-read", "public-read", "private"]) {
      await server.must("PUT", "/former/a", acl, { "x-amz-acl": acl });
    }
    await user.open("settings/former", "Anyone can read a noncurrent version of former/a,");
    assertEquals((await user.text()).match(/Anyone can read/g).length, 1);
    assertEquals(await user.anonymous("GET", "/former/a"), 403);
  });

  await step("a website's input stays visible after a change of its kind", async () => {
    const setWebsite = (content) =>
      server.must(
        "PUT",
        "/wide?website",
        `<WebsiteConfiguration>${content}</WebsiteConfiguration>`,
      );
    await setWebsite(
      "<RedirectAllRequestsTo><HostName>a.example</HostName></RedirectAllRequestsTo>",
    );
    await user.open("settings/wide", "a.example");
    await press("ChangeWebsite");
    await fill("Redirect to", "b.example");
    await setWebsite("<IndexDocument><Suffix>theirs.html</Suffix></IndexDocument>");
    await press("Save");
    await sees(STALE);
    const values = [await user.valueOf("Redirect to"), await user.valueOf("Index document")];
    assertEquals(values, ["b.example", "theirs.html"]);
  });

  await step("a member is told that only the administrator restores a link", async () => {
    await server.must("PUT", "/answers");
    Deno.writeTextFileSync(`${dataDir}/answers/pay`, "pay");
    Deno.symlinkSync("pay", `${dataDir}/answers/own`);
    await untilCopied(server, { bucket: "answers" });
    const ask = async () => {
      await user.open("objects/answers/", "own");
      await user.select("own");
      await press("Delete");
      await sees("files can be restored for 30 days");
      return await user.text();
    };
    assertNotMatch(await ask(), /Only the administrator/);
    const PolicyDocument = JSON.stringify(policy(allow("s3:*")));
    await user.iam.do("CreateUser", { UserName: "lin" });
    await user.iam.do("PutUserPolicy", { UserName: "lin", PolicyName: "all", PolicyDocument });
    const key = await user.iam.do("CreateAccessKey", { UserName: "lin", AccessKeyId: "lin-key" });
    await user.signIn("lin", /<SecretAccessKey>(.*?)</.exec(key)[1]);
    assertMatch(await ask(), /Only the administrator can restore a symbolic link/);
    await user.signIn(ROOT.accessKeyId, ROOT.secretAccessKey);
  });

  await step("a deletion asks again if the copy that it promised cannot be checked", async () => {
    await user.open("objects/wide/pictures/", "Show deleted");
    await user.select("b");
    await press("Delete");
    await sees("files can be restored for 30 days");
    await user.page.evaluate(() => {
      const send = fetch;
      globalThis.fetch = (url, init) =>
        String(url.url ?? url).includes("restore/reach")
          ? Promise.reject(new TypeError("offline"))
          : send(url, init);
    });
    await press("Delete");
    await sees("The server has not confirmed that a copy still keeps these files.");
    await press("Cancel");
    await sees("Nothing was changed.");
    assertEquals(await user.read("/wide/pictures/b"), "b");
    await press("Delete", "Continue");
    await seesDialogs(0);
    assertEquals((await server.send("HEAD", "/wide/pictures/b")).status, 404);
  });

  await step("a deletion stops if the copy that it promised is gone", async () => {
    await user.open("objects/wide/pictures/", "Show deleted");
    await user.select("a");
    await press("Delete");
    await sees("files can be restored for 30 days");
    await server.replication({}, "remove", "--all");
    await press("Delete");
    await sees(STALE);
    await sees("Deleted files can be restored only with versioning, or from a copy.");
    assertEquals(await user.read("/wide/pictures/a"), "a");
    await press("Delete");
    await seesDialogs(0);
    assertEquals((await server.send("HEAD", "/wide/pictures/a")).status, 404);
  });
}
