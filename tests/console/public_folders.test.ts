/** Tests which policies make the console warn that a destination may be public. */

import { assertEquals } from "@std/assert";
import { mayBePublic } from "../../src/console/app/pages/settings/public_folders.ts";

const ARN = "arn:aws:s3:::photos";
const GRANT = { Effect: "Allow", Principal: "*", Action: "s3:GetObject", Resource: `${ARN}/*` };

const CASES = [
  [{}, true],
  [{ Condition: { Bool: { "aws:SecureTransport": "true" } } }, true],
  [{ Principal: { AWS: ["*"] }, Action: ["s3:PutObject", "S3:GetO*"] }, true],
  [{ Principal: undefined, NotPrincipal: { AWS: "arn:aws:iam:::user/ann" } }, true],
  [{ Action: undefined, NotAction: "s3:PutObject" }, true],
  [{ Resource: undefined, NotResource: `${ARN}/private/*` }, true],
  [{ Resource: `${ARN}/*.jpg` }, true],
  [{ Resource: `${ARN}/*/shared/?.jpg` }, true],
  [{ Resource: `${ARN}/ann/shared/a.jpg` }, true],
  [{ Resource: `${ARN}/\${s3:ExistingObjectTag/owner}/*` }, true],
  [{ Resource: `${ARN}/*.png` }, false],
  [{ Resource: `${ARN}/*/public/*` }, false],
  [{ Resource: `${ARN}/bob/*` }, false],
  [{ Resource: `${ARN}/ann/shared/a.jpg*.jpg` }, false],
  [{ Resource: ARN }, false],
  [{ Action: ["s3:List*", "s3:GetObjectTagging"] }, false],
  [{ Principal: { AWS: "arn:aws:iam:::user/ann" } }, false],
  [{ Effect: "Deny" }, false],
];

Deno.test("a key may be public if an anonymous grant could cover it", () => {
  for (const [change, expected] of CASES) {
    const policy = JSON.stringify({ Statement: [{ ...GRANT, ...change }] });
    assertEquals(mayBePublic(policy, "photos", ["ann/shared/a.jpg"]), expected, policy);
  }
  assertEquals(mayBePublic(undefined, "photos", ["a"]), false);
});
