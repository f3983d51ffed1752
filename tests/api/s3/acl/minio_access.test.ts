import { assertEquals, assertStringIncludes } from "@std/assert";
import { describeProblem } from "../../../../src/base/problem.ts";
import { PublicAclSurvey } from "../../../../src/api/s3/acl/public_acl_survey.ts";
import { MINIO_ACCESS } from "../../../../src/store/minio_origin.ts";
import { administrator, allow, makeUser, TestUser } from "../../../support/clients/actions.ts";
import { openTestServer } from "../../../support/clients/s3_client.ts";

const PUBLIC = { "x-amz-acl": "public-read" };

async function survey(
  store,
  replacesMinio,
  found = new PublicAclSurvey(store, replacesMinio),
  isMissing = false,
) {
  const buckets = (await store.listBuckets()).map((bucket) => ({ ...bucket, isMissing }));
  await found.run({
    signal: new AbortController().signal,
    listBuckets: () => Promise.resolve(buckets),
    eachBucket: (visit) => Promise.all(buckets.map(visit)),
  });
  return found.listProblems();
}

Deno.test("a bucket with public ACLs keeps MinIO's rules after one start as minio server", async () => {
  const server = await openTestServer();
  const admin = administrator(server);
  await admin.s3("PUT", "/bucket");
  await admin.s3("PUT", "/bucket/old", "a", PUBLIC);
  const publicAccess = JSON.stringify({ blockPublicPolicy: true });
  await server.store.updateBucket("bucket", { settings: { publicAccess } });
  assertEquals(await survey(server.store, false), []);
  const found = new PublicAclSurvey(server.store, true);
  const describe = async (isMissing) =>
    (await survey(server.store, true, found, isMissing))[0].message;
  assertStringIncludes(await describe(true), "not been searched yet");
  for (const isMissing of [false, true]) assertStringIncludes(await describe(isMissing), '"old"');
  const [problem] = await survey(server.store, false);
  assertStringIncludes(describeProblem(problem), " BlockPublicPolicy=true,IgnorePublicAcls=true");
  assertEquals((await admin.s3("PUT", "/bucket/new", "a", PUBLIC)).status, 200);
  assertEquals((await new TestUser(server, undefined).s3("GET", "/bucket/new")).status, 403);
});

Deno.test("a policy sees the ACL that the bucket ignores", async () => {
  const server = await openTestServer();
  await server.store.createBucket("bucket", { acl: "private", settings: MINIO_ACCESS });
  const Condition = { StringEquals: { "s3:x-amz-acl": "private" } };
  const user = await makeUser(server, "ann", { ...allow("s3:PutObject"), Condition });
  assertEquals((await user.s3("PUT", "/bucket/a", "a", { "x-amz-acl": "private" })).status, 200);
  assertEquals((await user.s3("PUT", "/bucket/a", "a", PUBLIC)).status, 403);
});
