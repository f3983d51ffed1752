/** Tests that a report, a refusal or a conflict omits nothing that the user needs in order to act. */

import { assertEquals, assertNotMatch, assertStringIncludes } from "@std/assert";
import { allow, policy } from "../../support/clients/actions.ts";
import { ROOT, SECRET_KEY } from "../../support/clients/console_browsers.ts";
import { STALE } from "./administrator.ts";

const publicRead = (pattern, more = {}) => ({
  ...allow("s3:GetObject", `arn:aws:s3:::told/${pattern}`),
  Principal: "*",
  ...more,
});

export async function testStatements(step, user): Promise<void> {
  const { server, iam, page, press, fill, sees, seesDialogs, anonymous } = user;
  await server.must("PUT", "/told");
  for (const key of ["pub/a", "pub/hidden/a", "b"]) await server.must("PUT", `/told/${key}`, "a");
  const putPolicy = (...statements) =>
    server.must("PUT", "/told?policy", JSON.stringify(policy(...statements)));
  const seesCurrent = async (text) => {
    await sees(STALE);
    assertStringIncludes(await page.$eval(".current", (it) => it.innerText), text);
  };
  const rename = async (path, name, to) => {
    await user.open(`objects/told/${path}`, "Show deleted");
    await user.select(name);
    await press("Rename");
    await fill("New name", to);
    await press("Rename");
  };
  const cancelRename = async () => {
    for (const remaining of [1, 0]) await press("Cancel").then(() => seesDialogs(remaining));
  };
  const asUser = async (UserName, statements, work) => {
    await iam.do("CreateUser", { UserName });
    const PolicyDocument = policy(...statements);
    await iam.do("PutUserPolicy", { UserName, PolicyName: "own", PolicyDocument });
    const keys = { AccessKeyId: `${UserName}-key`, SecretAccessKey: SECRET_KEY };
    await iam.do("CreateAccessKey", { UserName, ...keys });
    await user.signIn(UserName, SECRET_KEY);
    await work().finally(() => user.signIn(ROOT.accessKeyId, ROOT.secretAccessKey));
  };

  await step("the list of buckets says that it leaves out the ACLs of objects", async () => {
    await server.must("PUT", "/told/open", "a", { "x-amz-acl": "public-read" });
    assertEquals(await anonymous("GET", "/told/open"), 200);
    await user.open("", "Objects can also be public through their own ACLs");
    assertNotMatch(await user.text(), /private/i);
    await user.open("settings/told", "Anyone can read told/open, because of the object's ACL.");
    await server.must("DELETE", "/told/open");
  });

  await step("an undecided statement is shown beside a grant", async () => {
    const Condition = { StringLike: { "aws:userid": "AIDA*" } };
    await putPolicy(publicRead("pub/*"), publicRead("other/*", { Condition }));
    await user.open("settings/told", "Anyone can read told/pub/");
    await sees("This may be public");
  });

  await step("a conflict shows a changed routing rule", async () => {
    const redirectTo = (host) =>
      server.must(
        "PUT",
        "/told?website",
        `<WebsiteConfiguration><IndexDocument><Suffix>i.html</Suffix></IndexDocument><RoutingRules>
        <RoutingRule><Redirect><HostName>${host}</HostName></Redirect></RoutingRule>
        </RoutingRules></WebsiteConfiguration>`,
      );
    await redirectTo("old.example");
    await user.open("settings/told", "1 routing rule");
    await press("ChangeWebsite");
    await fill("Error document", "mine.html");
    await redirectTo("new.example");
    await press("Save");
    await seesCurrent("Redirect / HostName: new.example (was old.example)");
  });

  await step("a conflict shows a changed ACL", async () => {
    await user.open("objects/told/?key=b", "Tags");
    await press("Edit metadata");
    await fill("Value 1", "text/x-mine");
    await server.must("PUT", "/told/b?acl", "", { "x-amz-acl": "public-read" });
    await press("Save");
    await seesCurrent('Added x-amz-grant-read: uri="http://acs.amazonaws.com/groups/global/All');
  });

  await step("a move does not call an exception from a public folder public", async () => {
    const Condition = { StringEquals: { "aws:PrincipalType": "Anonymous" } };
    await putPolicy(publicRead("pub/*"), publicRead("pub/hidden/*", { Effect: "Deny", Condition }));
    assertEquals(await anonymous("GET", "/told/pub/hidden/a"), 403);
    await rename("pub/", "hidden/", "shown");
    await sees("may be able to read told/pub/shown/a.");
    assertNotMatch(await user.text(), /source is public/);
    await cancelRename();
  });

  await step("a move promises no change of the policy that the user may not make", async () => {
    await putPolicy(publicRead("pub/*"));
    const rights = allow(["s3:Get*", "s3:List*", "s3:PutObject*", "s3:DeleteObject*"]);
    await asUser("moe", [rights], async () => {
      await rename("", "pub/", "moved");
      await sees("The old name remains public: told/pub/.");
      assertNotMatch(await user.text(), /access follows/);
      await cancelRename();
    });
  });

  await step("a move does not call a folder public that the block protects", async () => {
    const block = "<PublicAccessBlockConfiguration><RestrictPublicBuckets>true" +
      "</RestrictPublicBuckets></PublicAccessBlockConfiguration>";
    await server.must("PUT", "/told?publicAccessBlock", block);
    assertEquals(await anonymous("GET", "/told/pub/a"), 403);
    await rename("", "pub/", "moved");
    await sees("Public access follows told/pub/ to told/moved/");
    assertNotMatch(await user.text(), /is public/);
    await cancelRename();
  });

  await step("the block's editor shows what turning it off makes public", async () => {
    await user.open("settings/told", "Ignore a public policy");
    await press("ChangeBlock");
    const report = await page.waitForSelector("dialog .public-access");
    const text = await report.evaluate((it) => it.textContent);
    assertStringIncludes(text, "which would let anyone read told/pub/");
  });

  await step("a refused Add member names the permission, and the user that remains", async () => {
    await asUser("ned", [allow(["s3:*", "iam:ListUsers", "iam:CreateUser"])], async () => {
      await user.open("users", "Add member");
      await press("Add member");
      await fill("Name", "halfway");
      await press("Add folder", "told/", "Choose");
      await seesDialogs(1);
      await press("Add");
      await sees("ned is not authorized to perform: iam:PutUserPolicy");
      await sees("The user halfway was created, and could not be removed again.");
      await press("Cancel", "halfway");
    });
  });
}
