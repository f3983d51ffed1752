/**
 * Audits the input members of every implemented IAM and STS operation against botocore's models
 * (scripts/iam_members.py). An operation must read each member, unless the member is listed here as
 * refused, or in src/api/iam/actions/input.ts as harmless.
 */

import { assert, assertEquals, assertStringIncludes } from "@std/assert";
import { Input } from "../../../src/api/iam/actions/input.ts";
import { noIdentities } from "../../../src/api/access/identities/identities.ts";
import { IAM_ACTIONS } from "../../../src/api/iam/run_action.ts";
import { STS_ACTIONS } from "../../../src/api/iam/sts.ts";
import { systemRandom } from "../../../src/base/async/clock.ts";
import { S3Error } from "../../../src/base/errors.ts";
import MEMBERS from "../../fixtures/iam_members.json" with { type: "json" };
import { administrator, allow, policy } from "../../support/clients/actions.ts";
import { openProvider } from "../../support/services/identity_provider.ts";
import { openTestServer, textOf } from "../../support/clients/s3_client.ts";

const REFUSED = {
  CreateRole: ["MaxSigninSessionDuration"],
  UpdateRole: ["MaxSigninSessionDuration", "ResetMaxSigninSessionDuration"],
  CreateOpenIDConnectProvider: ["ContextProvider", "IdentityCenterInstanceArn"],
  AssumeRole: ["SerialNumber", "TokenCode", "ProvidedContexts"],
  AssumeRoleWithWebIdentity: ["ProviderId"],
  GetSessionToken: ["SerialNumber", "TokenCode"],
};
/** These operations always fail with NoSuchEntity. */
const ALWAYS_FAILING = ["GetLoginProfile", "DeleteLoginProfile"];

const ARN = "arn:aws:iam::000000000000";
const DOCUMENT = JSON.stringify(policy(allow("*")));
const TRUST = JSON.stringify(policy({ Effect: "Allow", Action: "*", Principal: { AWS: "ann" } }));
/** Valid parameters by member. Every other member is sent as "x". */
const SAMPLES = {
  AssumeRolePolicyDocument: TRUST,
  ClientIDList: { ".member.1": "x" },
  DurationSeconds: "900",
  Filter: { ".member.1": "User" },
  MaxSessionDuration: "3600",
  NewPath: "/",
  OpenIDConnectProviderArn: `${ARN}:oidc-provider/x`,
  Path: "/",
  PathPrefix: "/",
  PermissionsBoundary: "arn:aws:iam::aws:policy/IAMFullAccess",
  Policy: DOCUMENT,
  PolicyArn: `${ARN}:policy/x`,
  PolicyArns: { ".member.1.arn": "arn:aws:iam::aws:policy/IAMFullAccess" },
  PolicyDocument: DOCUMENT,
  SourceIdentity: "xx",
  Status: "Active",
  TagKeys: { ".member.1": "x" },
  Tags: { ".member.1.Key": "x", ".member.1.Value": "x" },
  ThumbprintList: { ".member.1": "x" },
  TransitiveTagKeys: { ".member.1": "x" },
  Url: "https://x",
  VersionId: "v1",
};

function parametersOf(members, special = {}) {
  return Object.fromEntries(members.flatMap((member) => {
    const sample = special[member] ?? SAMPLES[member] ?? "x";
    if (typeof sample === "string") return [[member, sample]];
    return Object.entries(sample).map(([suffix, value]) => [member + suffix, value]);
  }));
}

function membersOf(action) {
  assert(action in MEMBERS, `${action} is not an operation of AWS`);
  return MEMBERS[action].split(" ").filter((member) => member !== "");
}

/** Runs an operation with all of its members, and returns those that it did not read. */
function run(action, identities) {
  const special = action === "UpdateAssumeRolePolicy" ? { PolicyDocument: TRUST } : {};
  const input = new Input(Object.entries(parametersOf(membersOf(action), special)));
  const context = { caller: {}, nowMs: 0, random: systemRandom, isConfigured: () => false };
  try {
    IAM_ACTIONS[action].run({ ...context, input, identities, sealSecret: () => "" });
  } catch (error) {
    // These fail if their subject is missing, but only after they have read their members.
    if (
      !(error instanceof S3Error && /^(?:Delete|Detach|UpdateAccessKey|GetAccessKey)/.test(action))
    ) {
      throw error;
    }
  }
  return input.unread(action);
}

Deno.test("IAM operations read every input member that is not refused or harmless", () => {
  const existing = noIdentities();
  const creations = ["User", "Group", "Role", "Policy", "OpenIDConnectProvider"]
    .map((noun) => `Create${noun}`);
  for (const action of creations) run(action, existing);
  for (const noun of ["User", "Group", "Role"]) run(`Put${noun}Policy`, existing);
  for (const action of Object.keys(IAM_ACTIONS).filter((name) => !ALWAYS_FAILING.includes(name))) {
    const identities = creations.includes(action) ? noIdentities() : structuredClone(existing);
    assertEquals(run(action, identities), REFUSED[action] ?? [], action);
  }
});

Deno.test("a parameter that an IAM operation does not read is refused, and changes nothing", async () => {
  const admin = administrator(await openTestServer());
  const role = { RoleName: "x", AssumeRolePolicyDocument: TRUST };
  const answer = await admin.act("CreateRole", { ...role, MaxSigninSessionDuration: "900" });
  assertEquals(answer.code, "ValidationError");
  assertStringIncludes(answer.text, "MaxSigninSessionDuration");
  assertEquals((await admin.act("GetRole", { RoleName: "x" })).code, "NoSuchEntity");
  assertEquals((await admin.act("ListUsers", { Unknown: "x" })).code, "ValidationError");
  await admin.do("CreateRole", { ...role, Tags: "", Version: "2010-05-08" });
});

Deno.test("STS operations read every input member that is not refused or harmless", async () => {
  const server = await openTestServer();
  const admin = administrator(server);
  await using provider = await openProvider(server.clock.nowMs);
  const client = { Url: provider.url, "ClientIDList.member.1": "zs3" };
  await admin.do("CreateOpenIDConnectProvider", client);
  const subject = `${provider.url.replace("http://", "")}:sub`;
  const trusted = { Effect: "Allow", Principal: "*" };
  const AssumeRolePolicyDocument = policy(
    { ...trusted, NotAction: "sts:AssumeRoleWithWebIdentity" },
    { ...trusted, Action: "sts:*", Condition: { StringEquals: { [subject]: "repo:a/b" } } },
  );
  const role = await admin.do("CreateRole", { RoleName: "x", AssumeRolePolicyDocument });
  const special = { RoleArn: textOf(role, "Arn"), WebIdentityToken: await provider.sign({}) };
  for (const action of [...Object.keys(STS_ACTIONS), "AssumeRoleWithWebIdentity"]) {
    const refused = REFUSED[action] ?? [];
    const handled = membersOf(action).filter((member) => !refused.includes(member));
    await admin.do(action, parametersOf(handled, special));
    for (const member of [...refused, "Unknown"]) {
      const { code } = await admin.act(action, parametersOf([...handled, member], special));
      const isMfa = member === "SerialNumber" || member === "TokenCode";
      assertEquals(code, isMfa ? "AccessDenied" : "ValidationError", `${action} ${member}`);
    }
  }
});
