/** Sends the same policy documents to the real MinIO and to zs3, and compares what they accept. */

import { assertEquals } from "@std/assert";
import { allActions } from "../../src/api/access/actions/action_names.ts";
import { startServer } from "../../src/mod.ts";
import { administrator, endpointOf } from "../support/clients/actions.ts";
import { adminClient } from "../support/clients/minio_admin.ts";
import { findMinio, startMinio } from "../support/services/other_servers.ts";

const minio = findMinio();
const ROOT = { accessKeyId: "minioadmin", secretKey: "minioadmin" };
const Version = "2012-10-17";
const BKT = "arn:aws:s3:::bkt";
const READ = { Effect: "Allow", Principal: "*", Action: "s3:GetObject", Resource: `${BKT}/*` };

const policyWith = (fields: object) => ({ Version, Statement: [{ ...READ, ...fields }] });
const equals = (key: string) => policyWith({ Condition: { StringEquals: { [key]: "x" } } });

const MINIO_ACTIONS = [
  ...["HeadBucket", "ForceDeleteBucket", "DeleteBucketCors", "ListAllMyBuckets"],
  ...["ListenNotification", "PutObjectFanOut", "ResetBucketReplicationState", "*Cors", "List*"],
  "Unknown",
];
const KEYS = [
  ...["aws:groups", "aws:principaltype", "aws:userid", "aws:username", "aws:Referer", "jwt:sub"],
  ...["jwt:groups", "ldap:user", "ldap:groups", "s3:versionid", "s3:authType", "s3:signatureAge"],
  ...["s3:ExistingObjectTag/a", "s3:x-amz-content-sha256"],
];

const DOCUMENTS = [
  { ID: "name", Version, Statement: [READ] },
  {
    id: "",
    VERSION: Version,
    statement: [{
      SID: "a",
      effect: "Allow",
      principal: { aws: "*" },
      ACTION: "s3:*",
      resource: `${BKT}/*`,
    }],
  },
  { Id: null, Version, Comment: "text", Statement: [{ ...READ, _comment: "text" }] },
  { Version, Statement: [] },
  { Version, Statement: null },
  policyWith({ Sid: null, Condition: null, NotResource: [] }),
  policyWith({ Condition: { StringEquals: {} } }),
  policyWith({ Condition: { StringEquals: null } }),
  policyWith({ Condition: { Null: { "aws:Referer": "T" } } }),
  policyWith({ Condition: { "ForAnyValue:StringLike": { "aws:Referer": ["a", "b"] } } }),
  policyWith({ Condition: { DateLessThan: { "aws:CurrentTime": "2030-01-01T00:00:00.5+01:00" } } }),
  policyWith({ Action: undefined, NotAction: "s3:PutObject" }),
  policyWith({ Action: undefined, NotAction: "s3:HeadBucket" }),
  ...["arn:aws:iam::123456789012:root", "123456789012", "app-*", ["*", "ann"]]
    .map((AWS) => policyWith({ Principal: { AWS } })),
  ...["*", "*/*", "b*", "bk?/*", "bkt*", "bkt/${jwt:sub}/*", "bkt/${unknown}/*", "bkt/${/*"]
    .map((path) => policyWith({ Resource: `arn:aws:s3:::${path}` })),
  ...["admin:ServerInfo", "kms:Status", "sts:AssumeRoleWithWebIdentity"]
    .map((Action) => ({ Version, Statement: [{ Effect: "Allow", Action }] })),
  ...KEYS.map(equals),
  ...[...allActions(), ...MINIO_ACTIONS].flatMap((name) =>
    [BKT, `${BKT}/*`].map((Resource) => policyWith({ Action: `s3:${name}`, Resource }))
  ),
];

/** Documents with a restriction that MinIO ignores, and that zs3 must therefore refuse. */
const IGNORED_BY_MINIO = [
  { Version, Statement: [READ], Statements: [{ ...READ, Effect: "Deny" }] },
  policyWith({ Conditions: { IpAddress: { "aws:SourceIp": "10.0.0.0/8" } } }),
  policyWith({ NotResouce: `${BKT}/private/*` }),
  policyWith({
    Effect: "Deny",
    Action: "s3:GetObject",
    Condition: { Null: { "s3:ExistingObjectTag": false } },
  }),
  policyWith({ Effect: "Deny", effect: "Allow" }),
  policyWith({ Effect: "Deny", Principal: { AWS: "app-*" } }),
  policyWith({ Effect: "Deny", Resource: `${BKT}/\${unknown}/*` }),
];

/** Returns a function for each way to submit a policy, which resolves to whether it is accepted. */
async function openSubmitters(server: { readonly url: string }) {
  const root = administrator(endpointOf(server), ROOT);
  const call = adminClient(endpointOf(server), ROOT);
  await root.s3("PUT", "/bkt");
  const keys = { accessKeyId: "ann", secretKey: "ann-secret" };
  assertEquals(await call("PUT add-user?accessKey=ann", { ...keys, status: "enabled" }), undefined);
  await call("PUT set-user-or-group-policy?userOrGroup=ann&policyName=readwrite&isGroup=false");
  const ann = administrator(endpointOf(server), keys);
  return {
    bucket: async (document: object) =>
      (await root.s3("PUT", "/bkt?policy", JSON.stringify(document))).status === 204,
    identity: async (document: object) =>
      await call("PUT add-canned-policy?name=own", document) === undefined,
    session: async (Policy: object) =>
      (await ann.act("AssumeRole", { Version: "2011-06-15", Policy })).status === 200,
  };
}

Deno.test({
  name: "zs3 accepts the policies that MinIO accepts, unless that would ignore a restriction",
  ignore: minio === undefined,
  async fn() {
    await using real = await startMinio(minio);
    await using own = await startServer();
    const theirs = await openSubmitters(real);
    const ours = await openSubmitters(own);
    const wrong: string[] = [];
    for (const kind of ["bucket", "identity", "session"]) {
      assertEquals(await theirs[kind](DOCUMENTS[0]), true, kind);
      for (const document of DOCUMENTS) {
        if (!await theirs[kind](document) || await ours[kind](document)) continue;
        wrong.push(`refused as ${kind} policy: ${JSON.stringify(document)}`);
      }
      for (const document of IGNORED_BY_MINIO) {
        assertEquals(await theirs[kind](document), true, JSON.stringify(document));
        if (await ours[kind](document)) {
          wrong.push(`accepted as ${kind} policy: ${JSON.stringify(document)}`);
        }
      }
    }
    // Outside bucket policies, MinIO ignores the Principal, which is a restriction.
    assertEquals(wrong.filter((line) => !/^refused as (?!bucket).*"AWS":"[a\d]/.test(line)), []);
  },
});
