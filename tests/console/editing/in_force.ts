/** Tests what the console says is in force against real requests. */

import { assert, assertEquals, assertMatch, assertNotMatch } from "@std/assert";
import { allow, policy } from "../../support/clients/actions.ts";
import { ROOT, SECRET_KEY } from "../../support/clients/console_browsers.ts";
import { textOf } from "../../support/clients/s3_client.ts";
import { untilCopied } from "../../support/copies/until_copied.ts";
import { STALE } from "./administrator.ts";

const grant = (Action, Resource, more = {}) => ({
  Effect: "Allow",
  Principal: { AWS: ["*"] },
  Action,
  Resource: `arn:aws:s3:::${Resource}`,
  ...more,
});

/** Needs a server without a copy, whose past would make every deletion reversible. */
export async function testExclusions(step, user): Promise<void> {
  await step("a deletion that versioning excludes is not called reversible", async () => {
    const { server, press, sees } = user;
    await server.must("PUT", "/mixed");
    const excluded = "<ExcludedPrefixes><Prefix>*/tmp/</Prefix></ExcludedPrefixes>";
    const body =
      `<VersioningConfiguration><Status>Enabled</Status>${excluded}</VersioningConfiguration>`;
    await server.must("PUT", "/mixed?versioning", body);
    for (const key of ["kept.txt", "work/tmp/lost.txt"]) {
      await server.must("PUT", `/mixed/${key}`, "a");
    }
    const cases = [
      ["", "kept.txt", "until their versions expire"],
      ["", "work/", "Versioning excludes"],
      ["work/tmp/", "lost.txt", "Versioning excludes"],
    ];
    for (const [folder, name, text] of cases) {
      await user.open(`objects/mixed/${folder}`, name);
      await user.select(name);
      await press("Delete");
      await sees(text);
    }
    await press("Delete");
    await user.seesDialogs(0); // The dialog has the word "Deleted" too.
    await sees("Deleted");
    assertNotMatch(await user.text(), /Undo/);
    assertNotMatch(await user.read("/mixed?versions"), /lost/);
  });

  await step("a deletion that was called reversible stops if versioning has ended", async () => {
    const { server, press, sees } = user;
    await user.open("objects/mixed/", "kept.txt");
    await user.select("kept.txt");
    await press("Delete");
    await sees("until their versions expire");
    const body = "<VersioningConfiguration><Status>Suspended</Status></VersioningConfiguration>";
    await server.must("PUT", "/mixed?versioning", body);
    await press("Delete");
    await sees(STALE);
    await sees("can be restored only with versioning");
    await server.must("HEAD", "/mixed/kept.txt");
  });
}

export async function testInForce(step, user): Promise<void> {
  const { server, iam, page, press, fill, sees, seesDialogs, anonymous } = user;

  const sharePanelObject = () =>
    page.evaluate(() =>
      [...document.querySelectorAll(".panel button")].find((it) => it.textContent === "Share")
        .click()
    );

  await step("an ACL makes a bucket public, until a block overrides it", async () => {
    await server.must("PUT", "/drop", "", { "x-amz-acl": "public-read-write" });
    await user.open("settings/drop", "Anyone can upload to drop/, because of the bucket's ACL.");
    assertEquals(await anonymous("PUT", "/drop/a"), 200);
    await press("ChangePublic access", "Save");
    await sees("This is still public.");
    await user.look("public");
    await press("ChangeBlock", "Ignore public ACLs", "Save");
    await seesDialogs(0);
    await sees("The public access block overrides the bucket's ACL");
    assertMatch(await page.$eval(".public-access", (it) => it.innerText), /^Private/);
    assertEquals(await anonymous("PUT", "/drop/b"), 403);
    await press("ChangeBlock", "Refuse a new public policy", "Save");
    await seesDialogs(0);
    await press("ChangePublic access");
    await fill("Who can read", "read");
    await press("Save");
    await sees("The bucket's BlockPublicPolicy setting refuses public policies.");
  });

  await step(
    "removing public access also ends listings and subfolders, and names an ACL",
    async () => {
      await server.must("PUT", "/site");
      await server.must("PUT", "/site/pub/sub/a", "a");
      await server.must("PUT", "/site/pub/open", "a", { "x-amz-acl": "public-read" });
      // These are the statements that `mc anonymous set download` writes.
      const Condition = { StringEquals: { "s3:prefix": ["pub", "pub/sub/"] } };
      const document = policy(
        grant("s3:ListBucket", "site", { Condition }),
        grant("s3:GetObject", "site/pub*"),
        grant("s3:GetObject", "site/pub/sub/*"),
      );
      await server.must("PUT", "/site?policy", JSON.stringify(document));
      const statuses = () =>
        Promise.all(
          ["/pub/sub/a", "?prefix=pub", "?prefix=pub/sub/", "/pub/open"].map((it) =>
            anonymous("GET", `/site${it}`)
          ),
        );
      assertEquals(await statuses(), [200, 200, 200, 200]);
      await user.open("objects/site/pub/", "sub/");
      await press("More actions", "Public access");
      await sees("Anyone can list site/pub/sub/");
      await sees("This also removes pub*, which matches other names too.");
      await press("Remove public access");
      await sees(
        "This is still public. Anyone can read site/pub/open, because of the object's ACL.",
      );
      assertEquals(await statuses(), [403, 403, 403, 200]);
    },
  );

  await step("a folder with a public subfolder becomes public in one step", async () => {
    const document = policy(grant("s3:GetObject", "site/pub/sub/*"));
    await server.must("PUT", "/site?policy", JSON.stringify(document));
    await server.must("PUT", "/site/pub/top", "a");
    await user.open("objects/site/pub/", "sub/");
    await press("More actions", "Public access");
    await fill("Make this folder", "public");
    await press("Make public");
    await sees("The folder is public");
    assertEquals(await anonymous("GET", "/site/pub/top"), 200);
  });

  await step("a folder with an exception is not called public", async () => {
    const document = policy(grant("s3:GetObject", "site/pub/sub/*", { Effect: "Deny" }));
    await server.must("PUT", "/site?policy", JSON.stringify(document));
    await press("More actions", "Public access", "Make public");
    await sees("a Deny statement or the public access block limits it");
    assertEquals(await anonymous("GET", "/site/pub/sub/a"), 403);
  });

  await step("the link to a folder's marker is described as a link to the folder", async () => {
    await server.must("PUT", "/site/pub/", "");
    await user.open("objects/site/?key=pub/", "Metadata");
    await sharePanelObject();
    await sees("Anyone with the link can read everything in site/pub/");
  });

  await step("a link is said to end with the temporary credentials that sign it", async () => {
    const issued = await iam.do("GetSessionToken", { DurationSeconds: "900" });
    const [accessKeyId, secretAccessKey, sessionToken] = ["AccessKeyId", "SecretAccessKey"]
      .concat("SessionToken").map((name) => textOf(issued, name));
    const session = JSON.stringify({ accessKeyId, secretAccessKey, sessionToken });
    await page.evaluate((it) => sessionStorage.setItem("zs3-session", it), session);
    await user.open("objects/site/pub/?key=pub/top", "Metadata");
    await sharePanelObject();
    await sees("Anyone with the link can read this object until");
    const [, end] = /this object until (.*?) at the latest/.exec(await user.text());
    assert(Date.parse(end) <= Date.parse(textOf(issued, "Expiration")), end);
    await user.signIn(ROOT.accessKeyId, ROOT.secretAccessKey);
  });

  await step("the dialog for public access says that its report has failed", async () => {
    await user.open("settings/site", "Anyone can read");
    await page.evaluate(() => {
      const send = fetch;
      globalThis.fetch = (url, init) =>
        /\/public-access/.test(url) ? Promise.reject(new TypeError()) : send(url, init);
    });
    await press("ChangePublic access");
    await sees("Public access is unknown. Cannot connect");
  });

  await step("a policy with a conditional public statement is not called private", async () => {
    const Condition = { NotIpAddress: { "aws:SourceIp": "192.0.2.0/24" } };
    const document = policy(grant("s3:GetObject", "site/*", { Condition }));
    await server.must("PUT", "/site?policy", JSON.stringify(document));
    assertEquals(await anonymous("GET", "/site/pub/sub/a"), 200);
    await user.open("settings/site", "Anyone who meets the policy's conditions");
    await press("ChangePublic access");
    const report = await page.waitForSelector("dialog .public-access");
    assertMatch(await report.evaluate((it) => it.textContent), /^Public/);
    assertNotMatch(await user.text(), /grants nothing/);
    await press("Save");
    await sees("This is still public.");
  });

  await step("a copy is proved only by a Verify that passes every bucket", async () => {
    await untilCopied(server);
    const provedAt = async () => (await server.status()).serverTargets[0].provedAt;
    await user.open("replication", "Last check");
    // The request for the second bucket fails, as it does when the user cancels.
    await page.evaluate(() => {
      const send = fetch;
      let first;
      globalThis.fetch = (url, init) => {
        const bucket = /\/verify\?.*bucket=(\w+)/.exec(url)?.[1];
        first ??= bucket;
        return bucket && bucket !== first ? Promise.reject(new TypeError()) : send(url, init);
      };
    });
    await press("Verify…", "Verify");
    await sees("Cannot connect");
    assertEquals(await provedAt(), null);
    await user.open("replication", "Last check");
    assertMatch(await user.text(), /Last check\s+Incomplete[^]* has not been checked yet/);
    await press("Verify…", "Verify");
    await seesDialogs(0);
    assert(await provedAt());
    await sees("all content");
  });

  await step("a disabled group is shown as disabled, with its members", async () => {
    await iam.do("CreateGroup", { GroupName: "staff" });
    await iam.do("CreateUser", { UserName: "gil" });
    await iam.do("AddUserToGroup", { GroupName: "staff", UserName: "gil" });
    const PolicyDocument = policy(allow("s3:ListBucket"));
    await iam.do("PutUserPolicy", { UserName: "gil", PolicyName: "own", PolicyDocument });
    const keys = { AccessKeyId: "gil", SecretAccessKey: SECRET_KEY };
    await iam.do("CreateAccessKey", { UserName: "gil", ...keys });
    const gil = user.as({ accessKeyId: "gil", secretKey: SECRET_KEY });
    assertEquals((await gil.s3("GET", "/site")).status, 200);
    await server.must("PUT", "/minio/admin/v3/set-group-status?group=staff&status=disabled", "");
    await user.open("groups", "Disabled");
    await user.open("users", "gil");
    await press("gil");
    await sees("This group is disabled, so its members have no permissions.");
    assertNotMatch((await gil.s3("GET", "/")).text, /<Bucket>/);
    assertEquals((await gil.s3("GET", "/site")).status, 403);
    assertEquals(await page.$$eval("dialog :checked", (all) => all.length), 1);
    assertNotMatch(await iam.do("ListGroupsForUser", { UserName: "gil" }), /staff/);
  });

  await step("a new password names the keys that go on, and an inactive key", async () => {
    const other = textOf(await iam.do("CreateAccessKey", { UserName: "gil" }), "AccessKeyId");
    await iam.do("UpdateAccessKey", { UserName: "gil", AccessKeyId: "gil", Status: "Inactive" });
    await press("Set password");
    await sees("other access keys keep working, but their sessions and links can end too");
    for (const label of ["New password", "Repeat the password"]) {
      await fill(label, "a new password");
    }
    await press("Set");
    await sees("but that access key is inactive");
    await sees(`These access keys remain: ${other}.`);
  });

  await step(
    "a user's dialog names the boundary, and the accounts that a key resumes",
    async () => {
      const account = { accessKeyId: "una-app", secretKey: SECRET_KEY };
      const PermissionsBoundary = "arn:aws:iam::aws:policy/AmazonS3ReadOnlyAccess";
      await iam.do("CreateUser", { UserName: "una", PermissionsBoundary });
      await iam.do("CreateAccessKey", { UserName: "una", AccessKeyId: "una" });
      const body = { targetUser: "una", accessKey: "una-app", secretKey: SECRET_KEY };
      await user.minio("PUT add-service-account", body);
      const works = async () => (await user.as(account).act("GetCallerIdentity")).status === 200;
      await user.open("users", "una");
      await press("una");
      await sees(`The permissions boundary ${PermissionsBoundary} limits this user.`);
      await press("Deactivate una");
      await sees("Suspended");
      const warning =
        "These service accounts work again once una has an active access key: una-app.";
      for (const action of ["Activate una", "Set password", "New access key"]) {
        await press(action);
        if (action === "Set password") {
          for (const label of ["New password", "Repeat the password"]) {
            await fill(label, SECRET_KEY);
          }
          await press("Set");
        }
        await sees(warning);
        assertEquals(await works(), false);
        await press(action === "New access key" ? "Continue" : "Cancel");
        if (action === "Set password") await seesDialogs(2).then(() => press("Cancel"));
        await seesDialogs(1);
      }
      await sees("Save the secret key now.");
      assertEquals(await works(), true);
    },
  );

  await step(
    "a service account that outlasts its user's keys is not called suspended",
    async () => {
      await iam.do("CreateUser", { UserName: "ria" });
      await iam.do("CreateAccessKey", { UserName: "ria", AccessKeyId: "ria" });
      const body = { targetUser: "ria", accessKey: "ria-app", secretKey: SECRET_KEY };
      await user.minio("PUT add-service-account", body);
      await user.open("users", "ria");
      await press("ria");
      await sees("Service accounts are suspended while");
      await press("Delete ria", "Delete");
      await page.waitForSelector('[aria-label="Delete ria"]', { hidden: true });
      await user.as({ accessKeyId: "ria-app", secretKey: SECRET_KEY }).do("GetCallerIdentity");
      assertNotMatch(await user.text(), /suspended/i);
    },
  );

  await step(
    "a dialog shows a boundary or a group's state that is newer than its list",
    async () => {
      const PermissionsBoundary = "arn:aws:iam::aws:policy/IAMReadOnlyAccess";
      await user.open("users", "ria");
      await iam.do("PutUserPermissionsBoundary", { UserName: "ria", PermissionsBoundary });
      await press("ria");
      await sees(`The permissions boundary ${PermissionsBoundary} limits this user.`);
      const setStatus = (status) =>
        server.must("PUT", `/minio/admin/v3/set-group-status?group=crew&status=${status}`, "");
      await iam.do("CreateGroup", { GroupName: "crew" });
      await user.open("groups", "crew");
      await setStatus("disabled");
      await press("crew");
      await sees("This group is disabled");
      await setStatus("enabled");
      await press("Delete group", "Delete");
      await sees(STALE);
      await setStatus("disabled");
      await press("Delete");
      await sees("They regain their other permissions.");
      await iam.do("GetGroup", { GroupName: "crew" });
    },
  );

  await step("a link that an access key signs is not said to end with a password", async () => {
    await user.open("objects/site/pub/?key=pub/top", "Metadata");
    await sharePanelObject();
    await sees("It ends earlier if you lose your own access.");
  });

  await step("a folder is still public while a rarer action on its objects remains", async () => {
    await server.must("PUT", "/safe", "", { "x-amz-bucket-object-lock-enabled": "true" });
    await server.must("PUT", "/safe/pub/a.txt", "a", { "x-amz-object-lock-legal-hold": "OFF" });
    const document = policy(
      grant("s3:GetObject", "safe/pub/*"),
      grant("s3:GetObjectLegalHold", "safe/*"),
    );
    await server.must("PUT", "/safe?policy", JSON.stringify(document));
    await user.open("objects/safe/pub/", "a.txt");
    await press("More actions", "Public access", "Remove public access");
    await sees("This is still public. Anyone can use s3:GetObjectLegalHold on safe/pub/");
    assertEquals(await anonymous("GET", "/safe/pub/a.txt?legal-hold"), 200);
  });

  await step("a grant that no sample meets, or that needs a version id, is shown", async () => {
    const put = (statement) =>
      server.must("PUT", "/safe?policy", JSON.stringify(policy(statement)));
    const Condition = { StringLike: { "aws:userid": "AIDA*" } };
    await put(grant("s3:GetObject", "safe/*", { Condition }));
    await user.open("settings/safe", "This may be public");
    await user.open("", "Public access unknown");
    await put(grant("s3:GetObjectVersion", "safe/*"));
    await user.open("settings/safe", "Anyone can use s3:GetObjectVersion on safe/");
    assertEquals(await anonymous("GET", "/safe/pub/a.txt"), 403);
  });

  await step("a grant to all users and an exception for one prefix are named", async () => {
    await server.must("PUT", "/club", "", { "x-amz-acl": "authenticated-read" });
    await user.open("settings/club", "Any signed-in user can list club/, because of the bucket's");
    const Condition = { StringNotEquals: { "s3:prefix": "" } };
    const document = policy(grant("s3:ListBucket", "club", { Condition }));
    await server.must("PUT", "/club?policy", JSON.stringify(document));
    await server.must("PUT", "/club?acl", "", { "x-amz-acl": "private" });
    await user.open("settings/club", "cannot list club/ with exactly this prefix.");
    assertEquals(await anonymous("GET", "/club?prefix="), 403);
  });

  await step("a legal hold is named first, and metadata does not hide the type", async () => {
    await server.must("PUT", "/held", "", { "x-amz-bucket-object-lock-enabled": "true" });
    const headers = {
      "x-amz-object-lock-legal-hold": "ON",
      "content-type": "text/plain",
      "x-amz-meta-content-type": "letter",
    };
    for (const body of ["1", "2"]) await server.must("PUT", "/held/a", body, headers);
    await user.open("objects/held/?key=a", "x-amz-meta-content-type");
    await press("Permanently delete this version");
    await sees("A legal hold prevents the deletion of this version.");
    await press("Cancel", "Edit metadata");
    assertEquals([await user.valueOf("Value 1"), await user.valueOf("Value 2")], [
      "text/plain",
      "letter",
    ]);
    await fill("Value 2", "memo");
    await press("Save");
    await seesDialogs(0);
    const saved = (await server.must("HEAD", "/held/a")).headers;
    assertEquals([saved.get("content-type"), saved.get("x-amz-meta-content-type")], [
      "text/plain",
      "memo",
    ]);
  });

  await step("a lifecycle rule in a served folder counts by the server's date", async () => {
    await server.must("PUT", "/family/old.txt", "old", { "x-zs3-file-time": "1000000000" });
    await user.open("settings/family", "No rules");
    await press("ChangeLifecycle", "Add a rule");
    await fill("Key prefix", "old");
    await press("Add rule");
    await sees("The first existing object expires on");
    const [date] = /(?<=expires on )\S+/.exec(await user.text());
    await press("Save this rule");
    await seesDialogs(1);
    const { headers } = await server.must("HEAD", "/family/old.txt");
    const expiry = new Date(/"(.*?)"/.exec(headers.get("x-amz-expiration"))[1]);
    assertEquals(expiry.toISOString().slice(0, 10), date);
  });

  await step("deleting a file that is already gone says so", async () => {
    await server.must("PUT", "/site/gone.txt", "a");
    await user.open("objects/site/", "gone.txt");
    await user.select("gone.txt");
    await server.must("DELETE", "/site/gone.txt");
    await user.remove();
    await sees("1 object had already been deleted or moved.");
    assertNotMatch(await user.text(), /^Deleted/m);
  });

  await step("a bucket is not created under a name that is taken", async () => {
    await user.open("", "family");
    await press("Create bucket");
    await fill("Name", "site");
    await press("Create");
    await sees("You already have a bucket with this name.");
  });
}
