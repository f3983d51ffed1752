/** Tests creating, viewing, editing, attaching and deleting managed policies. */

import { assertEquals } from "@std/assert";
import { allow, policy } from "../../support/clients/actions.ts";
import { texts } from "../../support/clients/s3_client.ts";
import { type AdminVisit, MARKUP, tryListing } from "./admin_visit.ts";

const PolicyArn = "arn:aws:iam::000000000000:policy/viewer";
const LISTING = policy(allow("s3:ListBucket", "arn:aws:s3:::photos"));

export async function testPolicies(screens: AdminVisit): Promise<void> {
  const { step, visit, page, admin, press, type, toggle } = screens;
  const ann = await screens.makeUser("ann");
  await admin.do("CreateGroup", { GroupName: "staff" });
  const listVersions = async () =>
    texts(await admin.do("ListPolicyVersions", { PolicyArn }), "VersionId");

  await step("a built-in policy is shown, but cannot be changed", async () => {
    await screens.follow("Policies");
    await press("AmazonS3ReadOnlyAccess");
    await visit.sees('"s3:Get*"');
    await visit.seesNo("Save policy");
    await visit.seesNo("Delete policy");
    await screens.close();
  });

  await step("a policy is created only from a valid document", async () => {
    await press("Create policy");
    await type("Name", "viewer");
    await type("Description", MARKUP);
    await page.keyboard.press("Enter");
    await visit.sees("Replace the placeholder BUCKET");
    await type("Document", JSON.stringify(policy(allow("s3:ListObjects"))));
    await visit.sees('Did you mean "s3:ListBucket"?');
    await type("Document", JSON.stringify(LISTING));
    await visit.seesNo("Did you mean");
    await press("Create");
    await visit.sees("Attached users");
    await visit.sees(MARKUP);
    assertEquals(JSON.parse(await visit.valueOf("Document")), LISTING);
  });

  await step("a policy is attached to and detached from users and groups", async () => {
    await toggle("ann");
    assertEquals(await tryListing(ann), "allowed");
    await toggle("ann");
    assertEquals(await tryListing(ann), "AccessDenied");
    await toggle("ann");
    await toggle("staff");
    const holders = await admin.do("ListEntitiesForPolicy", { PolicyArn });
    assertEquals([texts(holders, "UserName"), texts(holders, "GroupName")], [["ann"], ["staff"]]);
  });

  await step("an edit replaces the oldest of five versions, unless it is invalid", async () => {
    for (let count = 0; count < 4; count++) {
      const version = { PolicyArn, PolicyDocument: LISTING, SetAsDefault: "true" };
      await admin.do("CreatePolicyVersion", version);
    }
    await type("Document", "{");
    await press("Save policy");
    await page.waitForSelector("dialog .fault");
    assertEquals(await listVersions(), ["v5", "v4", "v3", "v2", "v1"]);
    await type("Document", JSON.stringify(policy(allow("s3:GetObjects"))));
    await visit.sees('"s3:GetObjects" is not an S3 action');
    await type("Document", JSON.stringify(policy(allow("s3:GetObject"))));
    await press("Save policy");
    await visit.sees("Saving permanently deletes v1");
    await admin.do("SetDefaultPolicyVersion", { PolicyArn, VersionId: "v4" });
    await visit.press("Delete and save");
    await visit.sees("changed elsewhere in the meantime");
    assertEquals(await listVersions(), ["v5", "v4", "v3", "v2", "v1"]);
    await press("Save policy");
    await visit.press("Delete and save");
    await visit.sees("Saved");
    assertEquals(await listVersions(), ["v6", "v5", "v4", "v3", "v2"]);
    assertEquals(await tryListing(ann), "AccessDenied");
  });

  await step("a policy is deleted while attached, but not while it is a boundary", async () => {
    const boundary = { UserName: "ann", PermissionsBoundary: PolicyArn };
    await admin.do("PutUserPermissionsBoundary", boundary);
    await press("Delete policy");
    await press("Delete");
    await visit.sees("permissions boundary of ann");
    assertEquals(texts(await admin.do("GetPolicy", { PolicyArn }), "AttachmentCount"), ["2"]);
    await admin.do("DeleteUserPermissionsBoundary", { UserName: "ann" });
    await press("Delete");
    await screens.seesDialogs(0);
    assertEquals((await admin.act("GetPolicy", { PolicyArn })).code, "NoSuchEntity");
  });
}
