/**
 * Sends the same requests to real MinIO and to the zs3 that replaces it, and compares who gets in.
 */

import { S3Client } from "@aws-sdk/client-s3";
import { createPresignedPost } from "@aws-sdk/s3-presigned-post";
import { assertEquals, assertStringIncludes } from "@std/assert";
import { allow, endpointOf, policy, TestUser } from "../support/clients/actions.ts";
import { findMc, Mc } from "../support/clients/mc.ts";
import { findMinio, startMinio } from "../support/services/other_servers.ts";
import { Program, runProgram } from "../support/programs/program.ts";
import { REMOTE_KEYS } from "../support/releases/release_data.ts";
import { findRelease } from "../support/releases/releases.ts";
import { texts } from "../support/clients/s3_client.ts";
import { TempDir } from "../support/temp_dir.ts";
import { until } from "../support/until.ts";

const minioTool = findMinio();
const mcTool = findMc();
const release = await findRelease("0.5.0");
const ignore = !minioTool || !mcTool;
const PUBLIC = { "x-amz-acl": "public-read" };
const GRANT = { "x-amz-grant-read": 'uri="http://acs.amazonaws.com/groups/global/AllUsers"' };
const EVERYONE = "<URI>http://acs.amazonaws.com/groups/global/AllUsers</URI>";
const documentOf = (owner, ...grants) =>
  `<AccessControlPolicy>${owner}<AccessControlList>` +
  grants.map(([to, permission]) =>
    `<Grant><Grantee>${to}</Grantee><Permission>${permission}</Permission></Grant>`
  ).join("") +
  "</AccessControlList></AccessControlPolicy>";
const DOCUMENTS = {
  "as MinIO returns it": documentOf("<Owner><ID/></Owner>", [
    "<Type>CanonicalUser</Type>",
    "FULL_CONTROL",
  ]),
  "with a later public grant": documentOf("<Owner><ID>a</ID></Owner>", [
    "<ID>a</ID>",
    "FULL_CONTROL",
  ], [EVERYONE, "READ"]),
  "with public control": documentOf("", [EVERYONE, "FULL_CONTROL"]),
  "with public reads": documentOf("", [EVERYONE, "READ"]),
  "without grants": documentOf(""),
};
/** The actions of each limited user. All have the secret key of the administrator. */
const USERS = {
  uploader: ["s3:CreateBucket", "s3:PutObject", "s3:GetObject"],
  creator: ["s3:CreateBucket"],
  full: ["s3:*"],
  locator: ["s3:GetBucketLocation"],
};

/** Uses a new connection, because MinIO may close the previous one after a refusal. */
async function send(request) {
  using client = Deno.createHttpClient({});
  const response = await fetch(request, { client });
  return new Response(await response.text() || null, response);
}

const as = (server, accessKeyId?) =>
  new TestUser(
    { ...endpointOf(server), fetch: send },
    accessKeyId && { accessKeyId, secretKey: "minioadmin" },
  );

Deno.test("replacing MinIO changes nobody's access", { ignore }, async ({ step }) => {
  await using temp = await TempDir.make();
  const volume = `${temp.path}/volume`;
  const imported = `${temp.path}/imported`;
  let expected, expectedNames;
  {
    await using minio = await startMinio(minioTool, { drives: [volume] });
    await as(minio, "minioadmin").s3("PUT", "/old");
    await addUsers(minio, temp.path);
    const flags = [`--from=${minio.url}`, `--data-dir=${imported}`, ...REMOTE_KEYS];
    assertEquals((await runProgram(["import", ...flags])).code, 0);
    expected = await probe(minio, "first");
    assertEquals(expected["uploader, old: public-read"], [200, 403, 403]);
    expectedNames = await probeNames(minio);
    assertEquals(expectedNames.locator, [true, 403]);
  }
  await step("after a takeover", async () => {
    await using server = await Program.start({ flags: ["server"], dataDir: volume });
    assertEquals(await probe(server, "second"), expected);
    assertEquals(await probeNames(server), expectedNames);
  });
  await step("after an import into an ordinary server", async () => {
    await using server = await Program.start({ dataDir: imported });
    await addUsers(server, temp.path);
    assertEquals(await probe(server, "second"), expected);
  });
});

Deno.test(
  "status names the buckets that 0.5.0 made public",
  { ignore: ignore || !release },
  async () => {
    await using temp = await TempDir.make();
    const options = { flags: ["server"], dataDir: `${temp.path}/volume` };
    {
      await using minio = await startMinio(minioTool, { drives: [options.dataDir] });
      for (const name of ["clean", "old"]) await as(minio, "minioadmin").s3("PUT", `/${name}`);
    }
    {
      await using server = await Program.start({ ...options, main: release });
      const admin = as(server, "minioadmin");
      await admin.s3("PUT", "/new");
      for (const name of ["new", "old"]) await admin.s3("PUT", `/${name}/a`, "a", PUBLIC);
    }
    await using server = await Program.start(options);
    const admin = as(server, "minioadmin");
    const problems = async () => {
      const { problemDetails } = await (await fetch(`${server.url}/_zs3/status`)).json();
      return problemDetails.filter(({ kind, message }) =>
        kind === "public-acls" && /example/.test(message)
      );
    };
    await until(async () => (await problems()).length === 2, "the survey");
    const [inNew, inOld] = await problems();
    assertEquals([inNew.subject, inOld.subject], ["new", "old"]);
    assertStringIncludes(inOld.remedy, "put-public-access-block --bucket old");

    const block = "<PublicAccessBlockConfiguration><IgnorePublicAcls>true</IgnorePublicAcls>" +
      "</PublicAccessBlockConfiguration>";
    await admin.s3("PUT", "/old?publicAccessBlock", block);
    assertEquals((await as(server).s3("GET", "/old/a")).status, 403);

    const ownership = "<OwnershipControls><Rule><ObjectOwnership>BucketOwnerPreferred" +
      "</ObjectOwnership></Rule></OwnershipControls>";
    await admin.s3("PUT", "/new?ownershipControls", ownership);
    await admin.s3("PUT", "/new/b", "b", PUBLIC);
    assertEquals((await as(server).s3("GET", "/new/b")).status, 200);
    assertEquals(await problems(), []);
  },
);

async function addUsers(server, dir) {
  const mc = new Mc(mcTool, dir, { s: server });
  for (const [name, actions] of Object.entries(USERS)) {
    const document = JSON.stringify(policy(allow(actions, "arn:aws:s3:::*")));
    await Deno.writeTextFile(`${dir}/policy.json`, document);
    await mc.run("admin", "policy", "create", "s", name, "policy.json");
    await mc.run("admin", "user", "add", "s", name, "minioadmin");
    await mc.run("admin", "policy", "attach", "s", name, `--user=${name}`);
  }
}

/**
 * Returns each request's status, and then those of reads without credentials and without rights.
 */
async function probe(server, round) {
  const results = {};
  for (const name of ["minioadmin", "uploader", "creator", "full"]) {
    const user = as(server, name);
    for (const [age, bucket] of [["old", "/old"], ["new", `/${round}-${name}`]]) {
      const note = async (label, path, request) => {
        const answers = [await request];
        for (const reader of [undefined, "creator"]) {
          answers.push(await as(server, reader).s3("GET", path));
        }
        results[`${name}, ${age}: ${label}`] = answers.map(({ status }) => status);
      };
      const key = `${bucket}/${round}-${name}`;
      if (age === "new") await note("create", bucket, user.s3("PUT", bucket, undefined, PUBLIC));
      for (const acl of ["private", "public-read", "authenticated-read", "unknown"]) {
        await note(acl, key, user.s3("PUT", key, "a", { "x-amz-acl": acl }));
      }
      await note("grant", key, user.s3("PUT", key, "a", GRANT));
      const copy = { ...PUBLIC, "x-amz-copy-source": key };
      await note("copy", `${key}2`, user.s3("PUT", `${key}2`, undefined, copy));
      const url = await user.presign(`${key}?x-amz-acl=public-read`, "PUT");
      await note("presigned", key, as(server).s3("PUT", url, "a"));
      await note("multipart", key, uploadParts(user, key));
      await note("form", key, postForm(server, name, key));
      for (const [kind, path] of [["object", key], ["bucket", bucket]]) {
        for (const acl of ["private", "public-read"]) {
          const request = user.s3("PUT", `${path}?acl`, undefined, { "x-amz-acl": acl });
          await note(`${kind} ACL ${acl}`, path, request);
        }
        for (const [label, document] of Object.entries(name === "full" ? DOCUMENTS : {})) {
          await note(`${kind} ACL ${label}`, path, user.s3("PUT", `${path}?acl`, document));
        }
      }
      await note("missing", key, user.s3("GET", `${key}-missing`));
      await note("list", bucket, user.s3("GET", bucket));
      await note("delete", key, user.s3("DELETE", key));
    }
  }
  return results;
}

/** Returns whether each caller sees the bucket `old` listed, and its status for a missing one. */
async function probeNames(server) {
  const results = {};
  for (const name of [undefined, ...Object.keys(USERS)]) {
    const { text } = await as(server, name).s3("GET", "/");
    const { status } = await as(server, name).s3("GET", "/missing/key");
    results[name] = [texts(text, "Name").includes("old"), status];
  }
  return results;
}

async function uploadParts(user, key) {
  const headers = { ...PUBLIC, "x-amz-tagging": "a=b" };
  const started = await user.s3("POST", `${key}?uploads`, undefined, headers);
  if (started.status !== 200) return started;
  const upload = `${key}?uploadId=${texts(started.text, "UploadId")[0]}`;
  await user.s3("PUT", `${upload}&partNumber=1`, "a");
  const part = "<PartNumber>1</PartNumber><ETag>0cc175b9c0f1b6a831c399e269772661</ETag>";
  const body = `<CompleteMultipartUpload><Part>${part}</Part></CompleteMultipartUpload>`;
  return await user.s3("POST", upload, body);
}

async function postForm({ url: endpoint }, accessKeyId, path) {
  const credentials = { accessKeyId, secretAccessKey: "minioadmin" };
  const client = new S3Client({
    endpoint,
    credentials,
    region: "us-east-1",
    forcePathStyle: true,
    maxAttempts: 1,
  });
  const [, Bucket, Key] = path.split("/");
  const post = await createPresignedPost(client, { Bucket, Key, Fields: { acl: "public-read" } });
  const body = new FormData();
  for (const [name, value] of Object.entries(post.fields)) body.set(name, value);
  body.set("file", new Blob(["a"]));
  return await send(new Request(post.url, { method: "POST", body }));
}
