/** Tests the search for misspelled actions in a policy. */

import { assertEquals } from "@std/assert";
import { IAM_ACTION_NAMES } from "../../../src/api/access/actions/intended_action.ts";
import {
  describeUnknownActions,
  findMisspelledRestriction,
} from "../../../src/api/access/actions/unknown_actions.ts";
import { memberPolicy } from "../../../src/api/access/member_users.ts";
import { CANNED_POLICIES } from "../../../src/api/access/named_policies.ts";
import { IAM_ACTIONS } from "../../../src/api/iam/run_action.ts";

const suggest = (Statement) =>
  describeUnknownActions(JSON.stringify({ Statement })).map((it) => /mean "(.*)"/.exec(it)[1]);

Deno.test("a misspelled action and the name of an operation get the action that was meant", () => {
  const meant = {
    "s3:DeleteObjects": "s3:DeleteObject",
    "s3:DelteObject": "s3:DeleteObject",
    "S3:putobjectacls": "s3:PutObjectAcl",
    "s3:GetObject ": "s3:GetObject",
    "s3:HeadObject": "s3:GetObject",
    "s3:ListObjectsV2": "s3:ListBucket",
    "s3:ListBuckets": "s3:ListAllMyBuckets",
    "s3:Delte*": "s3:Delete*",
    "s3:DeleteObjects*": "s3:DeleteObject*",
    "s3:ListObjects*": "s3:ListBucket*",
    "s3:*Objcet": "s3:*Object",
    "s3:GetObject?": "s3:GetObject",
  };
  assertEquals(suggest([{ Action: Object.keys(meant) }]), Object.values(meant));
  assertEquals(suggest({ notaction: "s3:GetObjects" }), ["s3:GetObject"]);
});

Deno.test("actions of AWS and MinIO, matching wildcards and other services are not typos", () => {
  const Action = [
    ...["s3:CreateAccessPoint", "s3:PutAccountPublicAccessBlock", "s3:ListJobs", "s3:getobject"],
    ...["s3:ForceDeleteBucket", "s3:ListAllMyBuckets", "s3:ReplicateObject"],
    ...["s3:*Object", "s3:get*acl", "s3:*Multipart*", "s3:GetObject*", "s3:**"],
    ...["*", "s3:*", "s3:Get*", "s3:Describe*", "s3:???Object", "iam:Nothing", "s3express:Other"],
  ];
  assertEquals(suggest([{ Action }]), []);
  const member = memberPolicy([{ bucket: "bkt", prefix: "", isWritable: true }]);
  assertEquals([member, ...CANNED_POLICIES.values()].flatMap(describeUnknownActions), []);
});

Deno.test("a clear misspelling of an IAM action or of a service is found, and nothing else", () => {
  const meant = {
    "iam:CreateUsr": "iam:CreateUser",
    "IAM:deleteusers": "iam:DeleteUser",
    "ima:CraeteUser": "iam:CreateUser",
    "ss3:DeleteObject": "s3:DeleteObject",
    "3s:*": "s3:*",
    " s3:GetObject": "s3:GetObject",
  };
  const Statement = { Effect: "Deny", Action: Object.keys(meant) };
  assertEquals(suggest(Statement), Object.values(meant));
  assertEquals(typeof findMisspelledRestriction(JSON.stringify({ Statement })), "string");
  const Action = [
    ...Object.keys(IAM_ACTIONS).map((name) => `iam:${name.toLowerCase()}`),
    ...["iam:PassRole", "iam:CreateLoginProfile", "iam:GetMFADevice", "iam:*", "iam:Get?ser"],
    ...["ram:*", "oam:*", "sqs:*", "sts:*", "ec2:*", "kms:*", "admin:*", "s3tables:*", "s?:*"],
  ];
  assertEquals(suggest({ Action }), []);
  assertEquals(Object.keys(IAM_ACTIONS).filter((name) => !IAM_ACTION_NAMES.includes(name)), []);
});

Deno.test("a typo is refused only where it would allow more than was meant", () => {
  const isRefused = (Effect, field, action = "s3:DelteObject") => {
    const Statement = [{ Effect: "Allow", Action: "s3:*" }, { Effect, [field]: [action] }];
    return findMisspelledRestriction(JSON.stringify({ Statement })) !== undefined;
  };
  assertEquals([isRefused("Deny", "Action"), isRefused("Allow", "NotAction")], [true, true]);
  assertEquals([isRefused("Allow", "Action"), isRefused("Deny", "NotAction")], [false, false]);
  assertEquals(isRefused("Deny", "Action", "s3:CreateAccessPoint"), false);
});

Deno.test("a malformed policy is left to the parser", () => {
  const documents = ["", "{", "null", "7", '{"Statement":[null,{"Action":[1,{}]}]}'];
  assertEquals(documents.flatMap(describeUnknownActions), []);
});
