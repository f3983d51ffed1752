import { assertEquals } from "@std/assert";
import { memberPolicy } from "../../../src/api/access/member_users.ts";
import { administrator, allow, makeUser, policy } from "../../support/clients/actions.ts";
import { openTestServer } from "../../support/clients/s3_client.ts";

/** Returns the names of the permissions that are true. */
async function granted(user, bucket?: string, prefix = ""): Promise<string[]> {
  const query = bucket === undefined
    ? ""
    : `?bucket=${bucket}&prefix=${encodeURIComponent(prefix)}`;
  const { text } = await user.s3("GET", `/_zs3/permissions${query}`);
  return Object.entries(JSON.parse(text)).filter(([, is]) => is).map(([name]) => name).sort();
}

Deno.test("a member is offered changes only in writable folders, and no administration", async () => {
  const server = await openTestServer();
  await administrator(server).s3("PUT", "/home");
  const { Statement } = JSON.parse(memberPolicy([
    { bucket: "home", prefix: "ann/", isWritable: true },
    { bucket: "home", prefix: "shared/", isWritable: false },
  ]));
  const ann = await makeUser(server, "ann", ...Statement);
  assertEquals(await granted(ann), []);
  for (const prefix of ["ann/", "ann/2020/"]) {
    assertEquals(await granted(ann, "home", prefix), ["delete", "history", "tag", "write"]);
  }
  for (const prefix of ["", "shared/", "anna/"]) {
    assertEquals(await granted(ann, "home", prefix), ["history"]);
  }
  assertEquals(await granted(ann, "missing"), []);
});

Deno.test("every source of a permission offers it, also under a condition", async () => {
  const server = await openTestServer();
  const admin = administrator(server);
  for (const name of ["home", "team"]) await admin.s3("PUT", `/${name}`);
  await admin.s3("PUT", "/drop", "", { "x-amz-acl": "public-read-write" });
  const Principal = { AWS: "arn:aws:iam:::user/ann" };
  const Condition = { StringEquals: { "s3:x-amz-server-side-encryption": "AES256" } };
  const ann = await makeUser(
    server,
    "ann",
    { ...allow("s3:PutObject", "arn:aws:s3:::home/${aws:username}/*.jpg"), Condition },
    allow(["admin:ServerInfo", "iam:ListAccessKeys", "s3:CreateBucket"]),
  );
  const bob = await makeUser(server, "bob");
  const document = policy({ ...allow("s3:DeleteObject", "arn:aws:s3:::team/*"), Principal });
  assertEquals((await admin.s3("PUT", "/team?policy", JSON.stringify(document))).code, undefined);
  assertEquals(await granted(ann), ["createBucket", "ownKeys", "reports"]);
  assertEquals(await granted(ann, "home", "ann/"), ["write"]);
  assertEquals([await granted(ann, "team"), await granted(bob, "team")], [["delete"], []]);
  assertEquals(await granted(bob, "drop"), ["delete", "history", "write"]);
  assertEquals((await granted(admin)).length, 7);
  assertEquals((await granted(admin, "home")).length, 8);
});

Deno.test("locks are offered only in a bucket with Object Lock, each by its permission", async () => {
  const server = await openTestServer();
  await administrator(server).s3("PUT", "/plain");
  await administrator(server).s3("PUT", "/held", "", {
    "x-amz-bucket-object-lock-enabled": "true",
  });
  const ann = await makeUser(server, "ann", allow("s3:PutObjectLegalHold"));
  const bob = await makeUser(server, "bob", allow("s3:PutObjectRetention"));
  assertEquals(await granted(ann, "plain"), []);
  assertEquals(await granted(ann, "held"), ["hasObjectLock", "legalHold"]);
  assertEquals(await granted(bob, "held"), ["hasObjectLock", "retention"]);
});
