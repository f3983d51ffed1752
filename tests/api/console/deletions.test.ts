/** Tests that the console's changes of users, groups and policies never stop halfway unnoticed. */

import { assertEquals, assertRejects } from "@std/assert";
import { addMember } from "../../../src/api/access/member_users.ts";
import { administrator, allow, makeUser, policy } from "../../support/clients/actions.ts";
import { openTestServer, textOf } from "../../support/clients/s3_client.ts";

const WithParts = "";
const deny = (action) => ({ ...allow(action), Effect: "Deny" });

/** Creates a user, a group and a policy that have every kind of part. */
async function openRichServer() {
  const server = await openTestServer();
  const admin = administrator(server);
  const PolicyDocument = policy(allow("iam:*"));
  const ida = await makeUser(server, "ida", allow("s3:ListBucket"));
  const created = await admin.do("CreatePolicy", { PolicyName: "all", PolicyDocument });
  const user = { UserName: "ida" };
  const group = { GroupName: "staff" };
  const managed = { PolicyArn: textOf(created, "Arn") };
  await admin.do("CreatePolicyVersion", { ...managed, PolicyDocument });
  await admin.do("CreateGroup", group);
  await admin.do("AddUserToGroup", { ...user, ...group });
  await admin.do("PutGroupPolicy", { ...group, PolicyName: "own", PolicyDocument });
  await admin.do("AttachGroupPolicy", { ...group, ...managed });
  await admin.do("AttachUserPolicy", { ...user, ...managed });
  const read = async () =>
    (await admin.do("GetAccountAuthorizationDetails") + await admin.do("ListAccessKeys", user))
      .replace(/<RequestId>.*?</g, "");
  return { server, admin, ida, read, names: { User: user, Group: group, Policy: managed } };
}

const STEPS = {
  User: ["DeleteAccessKey", "DetachUserPolicy", "DeleteUserPolicy", "RemoveUserFromGroup"],
  Group: ["RemoveUserFromGroup", "DetachGroupPolicy", "DeleteGroupPolicy"],
  Policy: ["DeletePolicyVersion", "DetachUserPolicy", "DetachGroupPolicy"],
};

for (const [noun, steps] of Object.entries(STEPS)) {
  Deno.test(`Delete${noun} with its parts needs every permission, or changes nothing`, async () => {
    const { server, admin, read, names } = await openRichServer();
    const action = `Delete${noun}`;
    const parameters = { ...names[noun], WithParts };
    const needed = [action, ...steps].map((step) => `iam:${step}`);
    for (const step of needed) {
      const caller = await makeUser(server, `no-${step.slice(4)}`, allow("iam:*"), deny(step));
      const before = await read();
      assertEquals((await caller.act(action, parameters)).code, "AccessDenied", step);
      assertEquals(await read(), before);
    }
    assertEquals((await admin.act(action, names[noun])).code, "DeleteConflict");
    await (await makeUser(server, "hal", allow(needed))).do(action, parameters);
    assertEquals((await admin.act(`Get${noun}`, names[noun])).code, "NoSuchEntity");
  });
}

Deno.test("WithParts accepts true and false, and no other word", async () => {
  const { admin, names } = await openRichServer();
  const codes = [];
  for (const WithParts of ["yes", "false", "true"]) {
    codes.push((await admin.act("DeleteUser", { ...names.User, WithParts })).code);
  }
  assertEquals(codes, ["ValidationError", "DeleteConflict", undefined]);
  assertEquals((await admin.act("GetUser", names.User)).code, "NoSuchEntity");
});

Deno.test("a refused step names the permission, but not the user's group", async () => {
  const { server, names } = await openRichServer();
  const hal = await makeUser(server, "hal", allow("iam:*"), deny("iam:RemoveUserFromGroup"));
  const { text } = await hal.act("DeleteUser", { ...names.User, WithParts });
  assertEquals([text.includes("iam:RemoveUserFromGroup"), text.includes("staff")], [true, false]);
});

Deno.test("a user can delete the group that permits it, but not themselves", async () => {
  const { admin, ida, read, names } = await openRichServer();
  const before = await read();
  assertEquals((await ida.act("DeleteUser", { ...names.User, WithParts })).code, "DeleteConflict");
  assertEquals(await read(), before);
  await admin.do("DetachUserPolicy", { ...names.User, ...names.Policy });
  await ida.do("DeleteGroup", { ...names.Group, WithParts });
  assertEquals((await admin.act("GetGroup", names.Group)).code, "NoSuchEntity");
});

Deno.test("a policy that is a boundary stays attached when its deletion is refused", async () => {
  const { admin, read, names } = await openRichServer();
  const boundary = { ...names.User, PermissionsBoundary: names.Policy.PolicyArn };
  await admin.do("PutUserPermissionsBoundary", boundary);
  const before = await read();
  const { code } = await admin.act("DeletePolicy", { ...names.Policy, WithParts });
  assertEquals([code, await read()], ["DeleteConflict", before]);
});

Deno.test("adding a member names the user that it cannot remove after a refusal", async () => {
  const hal = await makeUser(await openTestServer(), "hal", allow("iam:CreateUser"));
  const folders = [{ bucket: "home", prefix: "", isWritable: true }];
  const adding = () => addMember((action, fields) => hal.do(action, fields), "ann", folders);
  await assertRejects(adding, Error, "The user ann was created");
});
