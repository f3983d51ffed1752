/** Table-driven tests of policy evaluation that cover the whole policy grammar. */

import { cpuUsage } from "node:process";
import { assert, assertEquals, assertThrows } from "@std/assert";
import { S3Error } from "../../../../src/base/errors.ts";
import type { Caller } from "../../../../src/api/auth/keyring.ts";
import { type Fact, UNKNOWN } from "../../../../src/api/access/policy/facts.ts";
import {
  evaluatePolicy,
  isPublic,
  type Verdict,
} from "../../../../src/api/access/policy/evaluate.ts";
import { parsePolicy } from "../../../../src/api/access/policy/policy.ts";

type Json = Readonly<Record<string, unknown>>;

const BKT = { kind: "bucket", bucket: "bkt" } as const;
const ANYBODY: Caller = { kind: "anonymous" };
const BOB: Caller = { kind: "signed", accessKeyId: "BOB", role: "user" };

const READ = {
  Effect: "Allow",
  Principal: "*",
  Action: "s3:GetObject",
  Resource: "arn:aws:s3:::bkt/*",
};
const ALL = { ...READ, Action: "s3:*", Resource: ["arn:aws:s3:::bkt", "arn:aws:s3:::bkt/*"] };
const DENY = { ...ALL, Effect: "Deny" };

interface Case {
  readonly statements: readonly Json[];
  readonly caller?: Caller;
  readonly action?: string;
  readonly resource?: string | undefined;
  readonly facts?: Readonly<Record<string, Fact>>;
  readonly verdict: Verdict;
}

const CASES: Readonly<Record<string, Case>> = {
  "a matching action and resource": { statements: [READ], verdict: "allow" },
  "another action": { statements: [READ], action: "PutObject", verdict: "silent" },
  "another resource": { statements: [READ], resource: "bkt", verdict: "silent" },
  "a Deny wins in any position": { statements: [DENY, READ], verdict: "deny" },
  "a Deny that does not match": {
    statements: [READ, { ...DENY, Action: "s3:PutObject" }],
    verdict: "allow",
  },
  "a pattern of actions": {
    statements: [{ ...READ, Action: ["s3:Get*"] }],
    action: "GetObjectTagging",
    verdict: "allow",
  },
  "actions are case-insensitive": {
    statements: [{ ...READ, Action: "S3:getobject" }],
    verdict: "allow",
  },
  "NotAction": {
    statements: [{ ...ALL, Action: undefined, NotAction: "s3:DeleteObject" }],
    action: "DeleteObject",
    verdict: "silent",
  },
  "NotResource": {
    statements: [{ ...DENY, Resource: undefined, NotResource: "arn:aws:s3:::bkt/pub/*" }],
    resource: "bkt/pub/a",
    verdict: "silent",
  },
  "a named access key": {
    statements: [{ ...READ, Principal: { AWS: "arn:aws:iam:::user/BOB" } }],
    caller: BOB,
    verdict: "allow",
  },
  "a named access key and another caller": {
    statements: [{ ...READ, Principal: { AWS: ["BOB"] } }],
    verdict: "silent",
  },
  "NotPrincipal": {
    statements: [{ ...DENY, Principal: undefined, NotPrincipal: { AWS: "BOB" } }],
    verdict: "deny",
  },
  "a service principal matches no caller": {
    statements: [{ ...READ, Principal: { Service: "logging.s3.amazonaws.com" } }],
    verdict: "silent",
  },
  "a per-user prefix": {
    statements: [{ ...READ, Resource: "arn:aws:s3:::bkt/${aws:username}/*" }],
    caller: BOB,
    resource: "bkt/BOB/x",
    facts: { "aws:username": ["BOB"] },
    verdict: "allow",
  },
  "a wildcard in a user name matches literally": {
    statements: [{ ...READ, Resource: "arn:aws:s3:::bkt/${aws:username}/*" }],
    resource: "bkt/BOB/x",
    facts: { "aws:username": ["*"] },
    verdict: "silent",
  },
  "a missing variable with a default": {
    statements: [{ ...READ, Resource: "arn:aws:s3:::bkt/${aws:username, 'all'}/*" }],
    resource: "bkt/all/x",
    verdict: "allow",
  },
  "an object whose key is authorized later": {
    statements: [{ ...READ, Action: "s3:DeleteObject" }, {
      ...DENY,
      Resource: "arn:aws:s3:::bkt/a",
    }],
    action: "DeleteObject",
    resource: undefined,
    verdict: "allow",
  },
};

const question = (test: Omit<Case, "verdict" | "statements">) => ({
  caller: test.caller ?? ANYBODY,
  action: `s3:${test.action ?? "GetObject"}`,
  resource: "resource" in test && test.resource === undefined
    ? undefined
    : `arn:aws:s3:::${test.resource ?? "bkt/key"}`,
  facts: {
    effort: { left: 5_000_000 },
    get: (name: string) => test.facts?.[name],
  },
});

const parse = (statements: readonly Json[]) =>
  parsePolicy(JSON.stringify({ Version: "2012-10-17", Statement: statements }), BKT);

for (const [name, { statements, verdict, ...rest }] of Object.entries(CASES)) {
  Deno.test(`policy: ${name}`, () => {
    assertEquals(evaluatePolicy(parse(statements), question(rest)), verdict);
  });
}

/**
 * Each row has an operator, a condition key, the policy's values, the request's value and the
 * result.
 */
const CONDITIONS: readonly [string, string, unknown, Fact, boolean | "unknown"][] = [
  ["StringEquals", "s3:prefix", ["a", "b"], ["b"], true],
  ["StringEquals", "s3:prefix", "a*", ["ab"], false],
  ["StringEquals", "s3:prefix", "a", undefined, false],
  ["StringEquals", "s3:prefix", "a", UNKNOWN, "unknown"],
  ["StringEqualsIfExists", "s3:prefix", "a", undefined, true],
  ["StringNotEquals", "s3:prefix", ["a", "b"], ["b"], false],
  ["StringNotEquals", "s3:prefix", "a", undefined, true],
  ["StringEqualsIgnoreCase", "s3:prefix", "A", ["a"], true],
  ["StringNotEqualsIgnoreCase", "s3:prefix", "A", ["a"], false],
  ["StringLike", "s3:prefix", "a?c*", ["abcd"], true],
  ["StringLike", "s3:prefix", "${*}", ["a"], false],
  ["StringNotLike", "s3:prefix", "home/*", ["home/a"], false],
  ["NumericLessThanEquals", "s3:max-keys", "10", ["10"], true],
  ["NumericGreaterThan", "s3:max-keys", 10, ["9"], false],
  ["NumericEquals", "s3:max-keys", "10", ["ten"], false],
  ["NumericNotEquals", "s3:max-keys", "10", ["10"], false],
  ["DateLessThan", "aws:CurrentTime", "2026-01-02T00:00:00Z", ["2026-01-01T00:00:00.000Z"], true],
  ["DateGreaterThan", "aws:CurrentTime", "2026-01-02", ["2026-01-01T00:00:00.000Z"], false],
  ["Bool", "aws:SecureTransport", false, ["false"], true],
  ["Bool", "aws:SecureTransport", "true", ["false"], false],
  ["IpAddress", "aws:SourceIp", ["10.0.0.0/8", "::1"], ["10.1.2.3"], true],
  ["IpAddress", "aws:SourceIp", "10.0.0.0/8", ["2001:db8::1"], false],
  ["IpAddress", "aws:SourceIp", "2001:db8::/32", ["2001:db8::1"], true],
  ["NotIpAddress", "aws:SourceIp", "10.0.0.1", ["10.0.0.1"], false],
  ["StringEqualsIgnoreCase", "s3:prefix", "${s3:delimiter}", ["Ab"], false],
  [
    "ArnEquals",
    "aws:PrincipalArn",
    "arn:aws:iam::123456789012:user/B",
    ["arn:aws:iam:::user/B"],
    true,
  ],
  ["ArnLike", "aws:PrincipalArn", "arn:aws:iam:::user/B*", ["arn:aws:iam:::user/BOB"], true],
  ...["${aws:PrincipalAccount}", "${aws:ResourceAccount}", "${s3:ResourceAccount}"].map((
    account,
  ) => [
    "ArnLike",
    "aws:PrincipalArn",
    `arn:aws:iam::${account}:user/*`,
    ["arn:aws:iam:::user/B"],
    true,
  ]),
  ["Null", "s3:VersionId", "true", undefined, true],
  ["Null", "s3:VersionId", "true", ["x"], false],
  ["ForAllValues:StringEquals", "s3:RequestObjectTagKeys", ["a", "b"], ["a", "c"], false],
  ["ForAllValues:StringEquals", "s3:RequestObjectTagKeys", ["a", "b"], undefined, true],
  ["ForAnyValue:StringEquals", "s3:RequestObjectTagKeys", ["a", "b"], ["a", "c"], true],
  ["ForAnyValue:StringNotEquals", "s3:RequestObjectTagKeys", "a", undefined, false],
  ["StringEquals", "s3:ExistingObjectTag/Colour", "red", ["red"], true],
];

for (const [operator, fact, value, actual, expected] of CONDITIONS) {
  Deno.test(`policy: ${operator} ${JSON.stringify(value)} of ${String(actual?.toString())}`, () => {
    const condition = { Condition: { [operator]: { [fact]: value } } };
    const name = fact.toLowerCase().replace("colour", "Colour");
    const facts: Record<string, Fact> = { [name]: actual };
    // An unknown value fails closed: it matches in a Deny, and not in an Allow.
    assertEquals(
      evaluatePolicy(parse([{ ...READ, ...condition }]), question({ facts })),
      expected === true ? "allow" : "silent",
    );
    assertEquals(
      evaluatePolicy(parse([{ ...DENY, ...condition }]), question({ facts })),
      expected === false ? "silent" : "deny",
    );
  });
}

const PUBLIC: readonly [statement: Json, isOpen: boolean][] = [
  [READ, true],
  [DENY, false],
  [{ ...READ, Principal: { AWS: "BOB" } }, false],
  [{ ...READ, Principal: undefined, NotPrincipal: { AWS: "BOB" } }, true],
  [{ ...READ, Condition: { IpAddress: { "aws:SourceIp": "10.0.0.0/8" } } }, false],
  [{ ...READ, Condition: { IpAddress: { "aws:SourceIp": "0.0.0.0/0" } } }, true],
  [{ ...READ, Condition: { NotIpAddress: { "aws:SourceIp": "10.0.0.0/8" } } }, true],
  [{ ...READ, Condition: { StringLike: { "aws:Referer": "https://a.example/*" } } }, true],
  [{ ...READ, Condition: { "ForAllValues:StringEquals": { "aws:username": "BOB" } } }, true],
  [{ ...READ, Condition: { StringEquals: { "aws:username": "BOB" } } }, false],
];

for (const [statement, isOpen] of PUBLIC) {
  Deno.test(`policy: ${isOpen ? "public" : "not public"}: ${JSON.stringify(statement)}`, () => {
    assertEquals(isPublic(parse([statement])), isOpen);
  });
}

Deno.test("policy: variables require version 2012-10-17", () => {
  const Resource = "arn:aws:s3:::bkt/${aws:username}/*";
  const text = JSON.stringify({ Statement: { ...READ, Resource } });
  const policy = parsePolicy(text, BKT);
  const facts = { "aws:username": ["BOB"] };
  assertEquals(evaluatePolicy(policy, question({ resource: "bkt/BOB/x", facts })), "silent");
  assertEquals(
    evaluatePolicy(policy, question({ resource: "bkt/${aws:username}/x", facts })),
    "allow",
  );
});

Deno.test("policy: long values against a long policy are denied by the step limit", () => {
  const Condition = {
    StringLike: { "aws:Referer": Array(200).fill("*${aws:UserAgent}b") },
  };
  const facts = { "aws:referer": ["a".repeat(5000)], "aws:useragent": ["a".repeat(2500)] };
  const policy = parse([{ ...DENY, Condition }]);
  assertThrows(() => evaluatePolicy(policy, question({ facts })), S3Error, "too long");
});

Deno.test("policy: a request for a thousand keys stays within the step limit of the largest policy", () => {
  const statements = Array.from({ length: 150 }, (_, n) => ({
    ...DENY,
    Resource: `arn:aws:s3:::bkt/${n}/*`,
  }));
  const policy = parse([...statements, READ]);
  const asked = question({ resource: `bkt/${"k".repeat(100)}`, facts: {} });
  for (let n = 0; n < 1000; n++) assertEquals(evaluatePolicy(policy, asked), "allow");
});

Deno.test("policy: a thousand keys against a thousand values are denied by the step limit", () => {
  const Condition = { DateLessThan: { "aws:CurrentTime": Array(1000).fill("2026-01-01") } };
  const policy = parse([{ ...DENY, Condition }]);
  const asked = question({ facts: { "aws:currenttime": ["2026-01-02T00:00:00.000Z"] } });
  assertEquals(evaluatePolicy(policy, asked), "silent");
  assertThrows(
    () => Array.from({ length: 1000 }, () => evaluatePolicy(policy, asked)),
    S3Error,
    "too long",
  );
});

Deno.test("policy: a thousand networks are checked once for all keys of a request", () => {
  const values = Array.from({ length: 1000 }, (_, n) => `10.${n % 250}.${n >> 2}.0/24`);
  const policy = parse([READ, { ...DENY, Condition: { IpAddress: { "aws:SourceIp": values } } }]);
  const asked = question({ facts: { "aws:sourceip": ["192.168.0.1"] } });
  const start = cpuUsage();
  for (let n = 0; n < 2000; n++) assertEquals(evaluatePolicy(policy, asked), "allow");
  // Rebuilding the network list for each key would take 18 s of CPU time.
  const { user, system } = cpuUsage(start);
  assert((user + system) / 1000 < 5_000);
  assertEquals(
    evaluatePolicy(policy, question({ facts: { "aws:sourceip": ["10.3.0.1"] } })),
    "deny",
  );
});

Deno.test("policy: a pattern with many wildcards is matched quickly", () => {
  const pattern = "*a".repeat(500);
  const statements = [{ ...READ, Resource: `arn:aws:s3:::bkt/${pattern}` }];
  const resource = `bkt/${"a".repeat(1000)}b`;
  assertEquals(evaluatePolicy(parse(statements), question({ resource })), "silent");
});
