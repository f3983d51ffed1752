// Tags: slow

/** Tests that permissions stay with the intended user or role when names are changed or reused. */

import { assertEquals } from "@std/assert";
import { administrator, allow, makeUser, policy, TestUser } from "../../support/clients/actions.ts";
import { adminClient } from "../../support/clients/minio_admin.ts";
import {
  KEY_PAIRS,
  openTestServer,
  type TestServer,
  textOf,
} from "../../support/clients/s3_client.ts";

const ACCOUNT = "arn:aws:iam::000000000000:";

async function openWorld() {
  const server = await openTestServer();
  const admin = administrator(server);
  await admin.s3("PUT", "/bkt");
  await admin.s3("PUT", "/bkt/a", "x");
  const setPolicy = async (...statements: readonly object[]) => {
    const about = { Action: "s3:GetObject", Resource: "arn:aws:s3:::bkt/*" };
    const text = policy(...statements.map((statement) => ({ ...about, ...statement })));
    assertEquals((await admin.s3("PUT", "/bkt?policy", JSON.stringify(text))).status, 204);
  };
  return { server, admin, setPolicy };
}

/** Deletes a user and creates a different one with the same name. */
async function remake(server: TestServer, user: TestUser, name: string): Promise<TestUser> {
  const admin = administrator(server);
  const AccessKeyId = user.keys?.accessKeyId ?? "";
  await admin.do("DeleteAccessKey", { UserName: name, AccessKeyId });
  await admin.do("DeleteUser", { UserName: name });
  return await makeUser(server, name);
}

const read = async (user: TestUser) => (await user.s3("GET", "/bkt/a")).status;

Deno.test("bucket policies grant nothing to a new user with a deleted user's name", async () => {
  const { server, setPolicy } = await openWorld();
  const ann = await makeUser(server, "ann");
  const AWS = `${ACCOUNT}user/ann`;
  await setPolicy({ Effect: "Allow", Principal: { AWS } });
  assertEquals(await read(ann), 200);
  const next = await remake(server, ann, "ann");
  assertEquals(await read(next), 403);
  await setPolicy({ Effect: "Allow", Principal: { AWS } });
  assertEquals(await read(next), 200);
  await setPolicy({ Effect: "Allow", Principal: "*" }, { Effect: "Deny", Principal: { AWS } });
  const last = await remake(server, next, "ann");
  assertEquals(await read(last), 403);
  await setPolicy({ Effect: "Allow", Principal: "*" }, { Effect: "Deny", NotPrincipal: { AWS } });
  assertEquals([await read(last), await read(await remake(server, last, "ann"))], [200, 403]);
});

Deno.test("a user named after a removed access key inherits none of its permissions", async () => {
  const { server, setPolicy } = await openWorld();
  await setPolicy({ Effect: "Allow", Principal: { AWS: "ALICEKEY" } });
  assertEquals(await read(new TestUser(server, KEY_PAIRS.alice)), 200);
  const later = await openTestServer({ store: server.store, pairs: [KEY_PAIRS.admin] });
  assertEquals(await read(await makeUser(later, "ALICEKEY")), 403);
});

Deno.test("trust policies grant nothing to a new user with a deleted user's name", async () => {
  const { server, admin } = await openWorld();
  const ann = await makeUser(server, "ann");
  const trust = { Effect: "Allow", Action: "sts:AssumeRole" };
  const trusted = policy({ ...trust, Principal: { AWS: `${ACCOUNT}user/ann` } });
  await admin.do("CreateRole", { RoleName: "job", AssumeRolePolicyDocument: trusted });
  const take = { RoleArn: `${ACCOUNT}role/job`, RoleSessionName: "now" };
  assertEquals((await ann.act("AssumeRole", take)).status, 200);
  const next = await remake(server, ann, "ann");
  assertEquals((await next.act("AssumeRole", take)).code, "AccessDenied");
  await admin.do("UpdateAssumeRolePolicy", { RoleName: "job", PolicyDocument: trusted });
  assertEquals((await next.act("AssumeRole", take)).status, 200);
});

Deno.test("policies see a user's current name, path and tags", async () => {
  const { server, admin, setPolicy } = await openWorld();
  const ann = await makeUser(server, "ann", allow("s3:GetObject"));
  const deny = (Condition: object) => setPolicy({ Effect: "Deny", Principal: "*", Condition });
  await deny({ ArnLike: { "aws:PrincipalArn": `${ACCOUNT}user/guests/*` } });
  assertEquals(await read(ann), 200);
  await admin.do("UpdateUser", { UserName: "ann", NewPath: "/guests/" });
  assertEquals(await read(ann), 403);
  assertEquals(textOf(await ann.do("GetCallerIdentity"), "Arn"), `${ACCOUNT}user/guests/ann`);
  await deny({ StringEquals: { "aws:PrincipalTag/team": "out" } });
  assertEquals(await read(ann), 200);
  const tag = { "Tags.member.1.Key": "team", "Tags.member.1.Value": "out" };
  await admin.do("TagUser", { UserName: "ann", ...tag });
  assertEquals(await read(ann), 403);
});

Deno.test("permissions on some users, policies and providers do not extend to others", async () => {
  const { server, admin } = await openWorld();
  const own = ["user/guests/*", "group/guests/*", "policy/guests/*", "oidc-provider/good.example"];
  const bob = await makeUser(server, "bob", {
    ...allow("iam:*"),
    Resource: own.map((name) => ACCOUNT + name),
  });
  await bob.do("CreateUser", { UserName: "ann", Path: "/guests/" });
  await bob.do("CreateGroup", { GroupName: "few", Path: "/guests/" });
  const PolicyDocument = policy(allow("*"));
  const attempts = [
    ["UpdateUser", { UserName: "ann", NewPath: "/" }],
    ["UpdateGroup", { GroupName: "few", NewPath: "/" }],
    ["CreatePolicy", { PolicyName: "all", PolicyDocument, PolicyArn: `${ACCOUNT}policy/guests/x` }],
    ["CreateOpenIDConnectProvider", {
      Url: "https://bad.example",
      OpenIDConnectProviderArn: `${ACCOUNT}oidc-provider/good.example`,
    }],
    ["ListGroupsForUser", { UserName: "bob", GroupName: "few" }],
  ] as const;
  for (const [action, parameters] of attempts) {
    assertEquals((await bob.act(action, parameters)).code, "AccessDenied", action);
  }
  assertEquals((await bob.act("UpdateUser", { UserName: "ann", NewUserName: "eve" })).status, 200);
  assertEquals((await admin.act("GetUser", { UserName: "eve" })).status, 200);
});

Deno.test("users, groups and policies can have the names that MinIO allows", async () => {
  const { server, admin } = await openWorld();
  const root = adminClient(server, KEY_PAIRS.admin);
  const deny = { ...allow("s3:GetObject", "arn:aws:s3:::bkt/*"), Effect: "Deny" };
  const names = ["staff/external", "/staff", "oidc:ops", "Domain Users", "Büro <&> 100%"];
  for (const name of names) {
    const query = encodeURIComponent(name);
    const keys = { accessKeyId: name, secretKey: "long-enough" };
    const attach = (fields) => root("POST idp/builtin/policy/attach", fields);
    assertEquals(await root(`PUT add-user?accessKey=${query}`, keys), undefined, name);
    assertEquals(await root(`PUT add-canned-policy?name=${query}`, policy(deny)), undefined);
    await attach({ user: name, policies: ["readonly"] });
    const user = new TestUser(server, keys);
    // Header values are Latin-1 in JavaScript, so the test's signer cannot send other access keys.
    const canSign = !name.includes("ü");
    if (canSign) assertEquals(await read(user), 200, name);
    await root("PUT update-group-members", { group: name, members: [name] });
    assertEquals((await attach({ group: name, policies: [name] })).policiesAttached, [name]);
    if (canSign) assertEquals(await read(user), 403, name);
    assertEquals((await root(`GET group?group=${query}`)).policy, name);
    const entities = await root(`GET idp/builtin/policy-entities?policy=${query}`);
    assertEquals(entities.policyMappings, [{ policy: name, users: null, groups: [name] }]);

    const attached = await admin.do("ListAttachedGroupPolicies", { GroupName: name });
    const PolicyArn = `${ACCOUNT}policy/${name}`;
    assertEquals(textOf(attached, "PolicyName"), name);
    assertEquals(textOf(attached, "PolicyArn"), PolicyArn);
    const below = { GroupName: name, PathPrefix: "/staff/" };
    assertEquals((await admin.do("ListAttachedGroupPolicies", below)).includes("<member>"), false);
    await admin.do("DetachGroupPolicy", { GroupName: name, PolicyArn });
    await admin.do("RemoveUserFromGroup", { GroupName: name, UserName: name });
    await admin.do("DeleteGroup", { GroupName: name });
    await admin.do("CreateGroup", { GroupName: name });
    await admin.do("DeletePolicy", { PolicyArn });
    await admin.do("CreatePolicy", { PolicyName: name, PolicyDocument: policy(deny) });
  }
  for (const GroupName of [" a", "a ", "a\nb", "a\u2028b", "a\uffff", "a%2Fb", "a".repeat(256)]) {
    assertEquals((await admin.act("CreateGroup", { GroupName })).code, "ValidationError");
  }
  const role = { RoleName: "openid:ann", AssumeRolePolicyDocument: "{}" };
  assertEquals((await admin.act("CreateRole", role)).code, "ValidationError");
});

Deno.test("two policies cannot share an ARN", async () => {
  const { server, admin } = await openWorld();
  const PolicyDocument = policy(allow("s3:GetObject"));
  const create = async (PolicyName, Path = "/") =>
    (await admin.act("CreatePolicy", { PolicyName, Path, PolicyDocument })).code;
  assertEquals([await create("a/b"), await create("b", "/a/")], [undefined, "EntityAlreadyExists"]);
  assertEquals([await create("d", "/c/"), await create("c/d")], [undefined, "EntityAlreadyExists"]);
  const root = adminClient(server, KEY_PAIRS.admin);
  assertEquals(await root("PUT add-canned-policy?name=c/d", PolicyDocument), "EntityAlreadyExists");
});

Deno.test("a slash in a user's name is not taken for a path", async () => {
  const { server, admin, setPolicy } = await openWorld();
  const Resource = ["user/${aws:username}", "user/*/${aws:username}"].map((arn) => ACCOUNT + arn);
  const ann = await makeUser(server, "ann", { ...allow("iam:ListAccessKeys"), Resource });
  await admin.do("UpdateUser", { UserName: "ann", NewPath: "/team/" });
  const other = await makeUser(server, "team/ann", { ...allow("iam:ListAccessKeys"), Resource });
  const list = (UserName) =>
    Promise.all(
      [ann, other].map(async (by) => (await by.act("ListAccessKeys", { UserName })).status),
    );
  assertEquals([await list("ann"), await list("team/ann")], [[200, 403], [403, 200]]);
  const arn = textOf(await other.do("GetCallerIdentity"), "Arn");
  assertEquals(arn, `${ACCOUNT}user/team%2Fann`);
  const grants = [
    { Principal: { AWS: arn } },
    { Principal: { AWS: "team/ann" } },
    { Principal: "*", Condition: { ArnEquals: { "aws:PrincipalArn": arn } } },
  ];
  for (const grant of grants) {
    await setPolicy({ Effect: "Allow", ...grant });
    assertEquals([await read(ann), await read(other)], [403, 200]);
  }
});

Deno.test("a principal is refused if its path and name spell the name of another user", async () => {
  const { server, admin, setPolicy } = await openWorld();
  const ann = await makeUser(server, "ann");
  const other = await makeUser(server, "team/ann");
  const ambiguous = { Effect: "Allow", Principal: { AWS: `${ACCOUNT}user/team/ann` } };
  const text = policy({ ...ambiguous, Action: "s3:GetObject", Resource: "arn:aws:s3:::bkt/*" });
  assertEquals((await admin.s3("PUT", "/bkt?policy", JSON.stringify(text))).status, 400);
  const AssumeRolePolicyDocument = policy({ ...ambiguous, Action: "sts:AssumeRole" });
  const { code } = await admin.act("CreateRole", { RoleName: "job", AssumeRolePolicyDocument });
  assertEquals(code, "MalformedPolicyDocument");
  await setPolicy({ Effect: "Allow", Principal: { AWS: `${ACCOUNT}user/team%2Fann` } });
  assertEquals([await read(ann), await read(other)], [403, 200]);
  await setPolicy({ Effect: "Allow", Principal: { AWS: `${ACCOUNT}user/guests/ann` } });
  assertEquals([await read(ann), await read(other)], [200, 403]);
});
