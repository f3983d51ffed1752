/** Tests that no API stores a restriction whose resource can match nothing. */

import { assertEquals, assertMatch, assertStringIncludes, assertThrows } from "@std/assert";
import { findResourceFault } from "../../../src/api/access/actions/malformed_resource.ts";
import { describeTypos } from "../../../src/api/access/actions/unknown_actions.ts";
import { fromMinio } from "../../../src/api/access/named_policies.ts";
import { checkDocument } from "../../../src/api/access/policy/check_document.ts";
import { findOwnPolicy } from "../../../src/api/access/policy/policy_cache.ts";
import { requireCompleted } from "../../../src/console/app/forms/placeholders.ts";
import { administrator, allow, makeUser, policy } from "../../support/clients/actions.ts";
import { adminClient } from "../../support/clients/minio_admin.ts";
import { KEY_PAIRS, openTestServer } from "../../support/clients/s3_client.ts";

const MEANT = "arn:aws:s3:::photos/Private/*";
const TYPOS = ["arn:aws:s3::photos/Private/*", "arn:aws:s3:::Photos/Private/*"];

const deny = (Resource: string) => ({ Effect: "Deny", Action: "s3:GetObject", Resource });

Deno.test("a malformed ARN is named, with the one that was meant", () => {
  const starts = [
    ...["arn:aws:s3:", "arn:aws:s3::::", "arn:aws::s3:::", "arn:s3:::", "arn:aws:S3:::"],
    ...["arn:AWS:s3:::", "arn:aws:ss3:::", "arn:aws:s3:us-east-1:123456789012:"],
  ];
  for (const typo of [...TYPOS, ...starts.map((start) => `${start}photos/Private/*`)]) {
    assertStringIncludes(findResourceFault(typo) ?? typo, `Did you mean "${MEANT}"?`);
  }
  const others = [
    ...["arn:aws:s3:::", "arn:aws:s3:::/photos", "arn:aws:s3::: photos", "arn:aws:s3:::Pho*"],
    ...["arn:aws:s3::${aws:username}/*", "arn:aws:s3::pho*", "arn:aws:iam:123456789012:user/ann"],
  ];
  for (const typo of others) assertMatch(findResourceFault(typo) ?? typo, /matches no request/);
});

Deno.test("patterns, variables, access points and the ARNs of other services pass", () => {
  const resources = [
    ...["*", "arn:*", "arn:aws:*", "arn:aws:s3:*", "arn:aws:s3:*:*:photos/*", "arn:*:s3:::a/*"],
    ...[MEANT, "arn:aws:s3:::*", "arn:aws:s3:::*Secret*", "arn:aws:s3:::photos?Private/a: b"],
    ...["arn:aws:s3:::${aws:PrincipalTag/Team}-data/*", "arn:aws:s3:::home/${aws:username}/*"],
    "arn:aws:s3:us-west-2:123456789012:accesspoint/my-point/object/*",
    "arn:aws:s3::${aws:PrincipalAccount}:accesspoint/mfzwi23gnjvgw.mrap",
    ...["arn:aws:s3:us-west-2:123456789012:*", "arn:aws:s3:*:*:job/*", "arn:aws-cn:s3:::photos"],
    "arn:aws:s3-object-lambda:us-west-2:123456789012:accesspoint/a",
    ...["arn:aws:iam::*:user/${aws:username}", "arn:aws:iam:::role/A", "arn:minio:kms:::Key"],
  ];
  assertEquals(resources.flatMap((resource) => findResourceFault(resource) ?? []), []);
});

Deno.test("every API and the console refuse a restriction with a malformed ARN", async () => {
  const server = await openTestServer();
  const admin = administrator(server);
  const minio = adminClient(server, KEY_PAIRS.admin);
  await makeUser(server, "ann");
  await admin.s3("PUT", "/photos");
  const tryAll = async (statement: object) => {
    const document = policy(allow("s3:ListBucket", "arn:aws:s3:::photos"), statement);
    const named = { PolicyName: "own", PolicyDocument: document };
    const ofBucket = JSON.stringify(policy({ ...statement, Principal: { AWS: "ann" } }));
    const account = await minio("PUT add-service-account", { targetUser: "ann", policy: document });
    return [
      (await admin.act("CreatePolicy", named)).code,
      (await admin.act("PutUserPolicy", { ...named, UserName: "ann" })).code,
      (await admin.act("AssumeRole", { Policy: document })).code,
      await minio("PUT add-canned-policy?name=canned", document),
      account.credentials ? undefined : account,
      (await admin.s3("PUT", "/photos?policy", ofBucket)).code,
    ];
  };
  for (const typo of TYPOS) {
    const exception = { Effect: "Allow", Action: "s3:GetObject", NotResource: typo };
    for (const statement of [deny(typo), exception]) {
      assertEquals(await tryAll(statement), [
        ...Array(3).fill("MalformedPolicyDocument"),
        ...Array(2).fill("XMinioMalformedIAMPolicy"),
        "MalformedPolicy",
      ]);
      assertThrows(() => requireCompleted(JSON.stringify(policy(statement))), Error, MEANT);
    }
  }
  assertEquals((await minio("GET list-canned-policies")).canned, undefined);
  assertEquals(await tryAll(deny(MEANT)), Array(6).fill(undefined));
});

Deno.test("a malformed ARN that only grants less is stored, and reported", async () => {
  const PolicyDocument = JSON.stringify(policy(allow("s3:GetObject", TYPOS[0])));
  await administrator(await openTestServer()).do("CreatePolicy", {
    PolicyName: "a",
    PolicyDocument,
  });
  assertEquals(describeTypos(requireCompleted(PolicyDocument)).length, 1);
});

Deno.test("stored, declared and imported policies with a malformed ARN keep working", () => {
  const text = JSON.stringify(policy(allow("s3:PutObject"), ...TYPOS.map(deny)));
  for (const document of [text, checkDocument(text, "identity"), fromMinio(text).document]) {
    assertEquals(findOwnPolicy(document, "identity").statements[0].isAllow, true);
    assertEquals(describeTypos(document).length, 2);
  }
});
