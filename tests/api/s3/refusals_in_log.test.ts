/** The log of a rejected request has the client's address and claimed access key, but no secret. */

import { assertEquals } from "@std/assert";
import { findClaimedKey } from "../../../src/api/s3/claimed_key.ts";
import { createKeyring } from "../../../src/api/auth/keyring.ts";
import { administrator, makeUser, sessionOf, TestUser } from "../../support/clients/actions.ts";
import { adminClient } from "../../support/clients/minio_admin.ts";
import { KEY_PAIRS, openTestServer } from "../../support/clients/s3_client.ts";

Deno.test("a rejected request is logged with its claimed access key", async () => {
  const server = await openTestServer();
  const headers = {
    "authorization": `AWS ${KEY_PAIRS.writer.accessKeyId}:bm9uc2Vuc2U=`,
    "x-amz-date": "x",
  };
  await server.as("anonymous")("GET", "/", { headers });
  const last = server.records.at(-1);
  assertEquals([last?.accessKeyId, last?.claimedKeyId], [undefined, "WRITERKEY"]);
  await server.as("writer")("GET", "/none");
  assertEquals(server.records.at(-1)?.claimedKeyId, undefined);
});

Deno.test("the log names a known access key that cannot be used, and says why", async () => {
  const server = await openTestServer();
  const admin = administrator(server);
  const user = await makeUser(server, "pipeline");
  const { accessKeyId } = user.keys;
  const session = sessionOf(server, await user.do("GetSessionToken", { DurationSeconds: "900" }));
  const findLogged = async (sender) => {
    const { text } = await sender.s3("GET", "/");
    assertEquals(/disabled/.test(text), false, text);
    const { claimedKeyId, reason } = server.records.at(-1);
    return [claimedKeyId, reason];
  };
  const account = { accessKeyId: "nightly-build", secretKey: "nightly-secret" };
  const created = await adminClient(server, KEY_PAIRS.admin)("PUT add-service-account", {
    accessKey: account.accessKeyId,
    secretKey: account.secretKey,
    targetUser: "pipeline",
    expiration: new Date(server.clock.nowMs + 1_000_000).toISOString(),
  });
  assertEquals(typeof created, "object", created);
  const expired = [session.keys.accessKeyId, "the temporary credentials have expired"];
  server.clock.nowMs += 1_001_000;
  assertEquals(await findLogged(session), expired);
  const ofAccount = await findLogged(new TestUser(server, account));
  assertEquals(ofAccount, ["nightly-build", "the access key has expired"]);
  const key = { UserName: "pipeline", AccessKeyId: accessKeyId };
  await admin.do("UpdateAccessKey", { ...key, Status: "Inactive" });
  assertEquals(await findLogged(user), [accessKeyId, "the access key is disabled"]);
  await admin.do("DeleteAccessKey", key);
  assertEquals(await findLogged(user), ["AKIA…", undefined]);
});

const CLAIMS:
  readonly (readonly [authorization: string, url: string, claimed: string | undefined])[] = [
    [
      "AWS4-HMAC-SHA256 Credential=WRITERKEY/20260102/x/s3/aws4_request, …",
      "http://h/",
      "WRITERKEY",
    ],
    ["", "http://h/a?X-Amz-Credential=WRITERKEY%2F20260102", "WRITERKEY"],
    ["", "http://h/a?b&AWSAccessKeyId=WRITERKEY&Signature=x", "WRITERKEY"],
    // Truncated, because it may be a misplaced secret key.
    ["AWS writer-secret:x", "http://h/", "writ…"],
    [`Basic ${btoa("WRITERKEY:wrong")}`, "http://h/", "WRITERKEY"],
    ["Bearer writer-secret:WRITERKEY", "http://h/", undefined],
    ["", "http://h/a?X-Amz-Credential=%", undefined],
    ["AWS a b:x", "http://h/", undefined],
    ["", "http://h/", undefined],
  ];

for (const [authorization, url, claimed] of CLAIMS) {
  Deno.test(`the claimed access key is extracted from ${JSON.stringify(authorization)} at ${url}`, () => {
    const headers = new Headers(
      authorization === "" ? {} : { authorization: authorization.replace("…", "") },
    );
    assertEquals(findClaimedKey({ headers, url }, createKeyring([KEY_PAIRS.writer]))?.id, claimed);
  });
}
