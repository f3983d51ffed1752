/** Tests that invalid policy documents are rejected. */

import { assertEquals, assertThrows } from "@std/assert";
import { S3Error } from "../../../../src/base/errors.ts";
import { publicPolicy } from "../../../../src/store/rules/public_policy.ts";
import { respellPolicy } from "../../../../src/api/access/policy/minio_spelling.ts";
import { parsePolicy } from "../../../../src/api/access/policy/policy.ts";

const BKT = { kind: "bucket", bucket: "bkt" } as const;
const GOOD = {
  Effect: "Allow",
  Principal: "*",
  Action: "s3:GetObject",
  Resource: "arn:aws:s3:::bkt/*",
};
const DENY = { ...GOOD, Effect: "Deny" };
const BUCKET = { Resource: "arn:aws:s3:::bkt" };

const BAD: Readonly<Record<string, unknown>> = {
  "invalid JSON": "{",
  "not an object": [],
  "no fields": {},
  "a statement that is a string": { Statement: "x" },
  "an unknown field": { Statement: GOOD, Statements: [DENY] },
  "an unknown version": { Version: "2026-01-01", Statement: GOOD },
  "an unknown effect": { Statement: { ...GOOD, Effect: "allow" } },
  "no effect": { Statement: { ...GOOD, Effect: undefined } },
  "no principal": { Statement: { ...GOOD, Principal: undefined } },
  "both Principal and NotPrincipal": { Statement: { ...GOOD, NotPrincipal: "*" } },
  "a principal that is a string": { Statement: { ...GOOD, Principal: "BOB" } },
  "an account": { Statement: { ...DENY, Principal: { AWS: "123456789012" } } },
  "an account's root": {
    Statement: { ...DENY, Principal: { AWS: "arn:aws:iam::123456789012:root" } },
  },
  "no action": { Statement: { ...GOOD, Action: [] } },
  "a misspelt action": { Statement: { ...GOOD, Action: "s3:GetObjects" } },
  "an unknown action in a Deny": { Statement: { ...DENY, ...BUCKET, Action: "s3:ListBuckets" } },
  "an unknown action in NotAction": {
    Statement: { ...GOOD, ...BUCKET, Action: undefined, NotAction: "s3:ListBuckets" },
  },
  "an account in NotPrincipal": {
    Statement: { ...GOOD, Principal: undefined, NotPrincipal: { AWS: "123456789012" } },
  },
  "an unknown variable in NotResource": {
    Version: "2012-10-17",
    Statement: { ...GOOD, Resource: undefined, NotResource: "arn:aws:s3:::bkt/${aws:user}/*" },
  },
  "a pattern for other buckets": { Statement: { ...GOOD, Resource: "arn:aws:s3:::a*" } },
  "a prefix of the bucket's name": { Statement: { ...GOOD, Resource: "arn:aws:s3:::bk/*" } },
  "a field in two spellings": { Statement: { ...DENY, effect: "Allow" } },
  "a misspelled condition": { Statement: { ...GOOD, Conditions: { Bool: {} } } },
  "a comment that is not a string": { Statement: GOOD, _Statement: DENY },
  "a pattern that matches no action": { Statement: { ...GOOD, Action: "s3:Git*" } },
  "an action of another service": { Statement: { ...GOOD, Action: "ec2:Run" } },
  "another bucket": { Statement: { ...GOOD, Resource: "arn:aws:s3:::other/*" } },
  "another bucket with the same prefix": {
    Statement: { ...GOOD, Resource: "arn:aws:s3:::bkt2/*" },
  },
  "an object's action on the bucket": { Statement: { ...GOOD, Resource: "arn:aws:s3:::bkt" } },
  "the bucket's action on objects": { Statement: { ...GOOD, Action: "s3:ListBucket" } },
  "an unknown operator": { Statement: { ...GOOD, Condition: { Equals: { "s3:prefix": "a" } } } },
  "an unknown condition key": {
    Statement: { ...GOOD, Condition: { StringEquals: { "s3:colour": "a" } } },
  },
  "an invalid IP address": {
    Statement: { ...GOOD, Condition: { IpAddress: { "aws:SourceIp": "10.0" } } },
  },
  "an invalid network prefix length": {
    Statement: { ...GOOD, Condition: { IpAddress: { "aws:SourceIp": "10.0.0.0/33" } } },
  },
  "an invalid number": {
    Statement: { ...GOOD, Condition: { NumericEquals: { "s3:max-keys": "ten" } } },
  },
  "a principal with a wildcard": { Statement: { ...DENY, Principal: { AWS: "B*" } } },
  "an empty Principal": { Statement: { ...GOOD, Principal: {} } },
  "an unknown variable": {
    Version: "2012-10-17",
    Statement: { ...DENY, Resource: "arn:aws:s3:::bkt/${aws:user}/*" },
  },
  "a condition key from Object.prototype": {
    Statement: { ...GOOD, Condition: { StringEquals: { constructor: "a" } } },
  },
  "an address with a zone": {
    Statement: { ...GOOD, Condition: { IpAddress: { "aws:SourceIp": "fe80::1%eth0/64" } } },
  },
  "excessive nesting": `{"Statement":${"[".repeat(9000)}${"]".repeat(9000)}}`,
  "a duplicate field": JSON.stringify({ Statement: GOOD })
    .replace('{"Effect"', '{"Effect":"Deny","Effect"'),
  "more than 20 KB": { Id: "x".repeat(20 * 1024), Statement: GOOD },
};

for (const [name, document] of Object.entries(BAD)) {
  Deno.test(`invalid policy: ${name}`, () => {
    const text = typeof document === "string" ? document : JSON.stringify(document);
    const error = assertThrows(() => parsePolicy(respellPolicy(text, "bucket"), BKT), S3Error);
    assertEquals(error.code, "MalformedPolicy");
  });
}

Deno.test("the policy of public buckets is valid", () => {
  assertEquals(parsePolicy(publicPolicy("bkt"), BKT).statements.length, 2);
  assertEquals(parsePolicy(JSON.stringify({ Statement: GOOD }), BKT).statements.length, 1);
});
