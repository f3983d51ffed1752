/** Tests `zs3 user add` with folders, against the real program. */

import { assertEquals, assertMatch } from "@std/assert";
import { memberPolicy } from "../../../src/api/access/member_users.ts";
import { administrator, endpointOf, TestUser } from "../../support/clients/actions.ts";
import { textOf, texts } from "../../support/clients/s3_client.ts";
import { Program, runProgram } from "../../support/programs/program.ts";
import { TempDir } from "../../support/temp_dir.ts";

Deno.test("one command creates a member", async (t) => {
  await using films = await TempDir.make();
  const flags = [`--buckets=photos,music,films:dir=${films.path}:readonly`];
  await using program = await Program.start({ flags });
  const server = endpointOf(program);
  const admin = administrator(server, { accessKeyId: "minioadmin", secretKey: "minioadmin" });
  const run = (...words: string[]) => runProgram([...words, `--port=${new URL(program.url).port}`]);
  const add = (...words: string[]) => run("user", "add", ...words);
  const versioning = "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>";
  await admin.s3("PUT", "/photos?versioning", versioning);
  for (const path of ["/photos/Rome%2C%202020/a", "/photos/anna/a", "/music/a"]) {
    await admin.s3("PUT", path, "content");
  }

  await t.step("the member has the named folders and their past, and nothing else", async () => {
    const { stdout } = await add(
      "ann",
      "--can-write=photos/ann",
      "--can-read=photos/Rome, 2020,music",
    );
    assertMatch(stdout, /^can write +photos\/ann\/ \(empty.*\ncan read +photos\/Rome, 2020\/\n/m);
    assertMatch(stdout, /can also read the noncurrent versions/);
    const [, secretKey] = /^access key +ann\nsecret key +(\S+)$/m.exec(stdout);
    const ann = new TestUser(server, { accessKeyId: "ann", secretKey });
    assertEquals((await ann.s3("PUT", "/photos/ann/a", "first")).status, 200);
    const id = textOf((await ann.s3("GET", "/photos?versions&prefix=ann/")).text, "VersionId");
    const expected = {
      "DELETE /photos/ann/a": 204,
      [`GET /photos/ann/a?versionId=${id}`]: 200,
      [`DELETE /photos/ann/a?versionId=${id}`]: 403,
      "GET /photos/Rome%2C%202020/a": 200,
      "PUT /photos/Rome%2C%202020/b": 403,
      "GET /music": 200,
      "DELETE /music/a": 403,
      "GET /photos/anna/a": 403,
      "HEAD /photos/ann/missing": 404,
      "GET /photos/Rome%2C%202020/missing": 404,
      "HEAD /photos/anna/missing": 403,
      "GET /photos?prefix=ann": 403,
      "GET /photos?uploads": 403,
      "GET /photos?uploads&prefix=ann": 403,
      "GET /photos/anna/a?acl": 403,
      "PUT /another": 403,
    };
    for (const [request, status] of Object.entries(expected)) {
      assertEquals((await ann.s3(...request.split(" "))).status, status, request);
    }
    const published = await ann.s3("PUT", "/photos/ann/b", "", { "x-amz-acl": "public-read" });
    assertEquals(published.status, 403);
    for (const key of ["al/a", "ann/a", "anna/a"]) await admin.s3("POST", `/photos/${key}?uploads`);
    const uploads = await ann.s3("GET", "/photos?uploads&prefix=ann/&key-marker=a");
    assertEquals(texts(uploads.text, "Key"), ["ann/a"]);
  });

  await t.step("a policy of an earlier release is renewed, and an edited one is not", async () => {
    const current = (await run("policy", "show", "member", "ann")).stdout;
    const unnamed = await run("policy", "show", "member");
    assertEquals([unnamed.code, unnamed.stdout], [1, ""]);
    assertMatch(unnamed.stderr, /as in `zs3 policy show member ann`/);
    const put = (PolicyDocument: string) =>
      admin.do("PutUserPolicy", { UserName: "ann", PolicyName: "member", PolicyDocument });
    await put(current.replace('"s3:DeleteObject",', ""));
    assertMatch((await run("user", "renew", "ann")).stderr, /was edited/);
    await put(current.replace(/,\s+"s3:(?:ListBucketMultipartUploads|\w+Acl|\w+Attributes)"/g, ""));
    assertMatch((await run("user", "renew", "ann")).stdout, /^renewed .* for photos\/ann\/, /);
    assertEquals((await run("policy", "show", "member", "ann")).stdout, current);
  });

  await t.step("a wildcard in a folder's name is literal", async () => {
    const { stdout } = await add("Jo Lee", "--can-write=photos/an*", "--json");
    const [{ key: accessKeyId, secret: secretKey }] = JSON.parse(stdout);
    const jo = new TestUser(server, { accessKeyId, secretKey });
    assertEquals((await jo.s3("PUT", "/photos/an%2A/a", "")).status, 200);
    assertEquals((await jo.s3("GET", "/photos/anna/a")).status, 403);
    assertEquals((await jo.s3("GET", "/photos?prefix=anna/")).status, 403);
  });

  await t.step("a member can have folders in 60 buckets", async () => {
    const folders = Array.from({ length: 60 }, (_, n) => (
      { bucket: `project-${n}`, prefix: "reports/", isWritable: true }
    ));
    const PolicyDocument = memberPolicy(folders);
    await admin.do("PutUserPolicy", { UserName: "Jo Lee", PolicyName: "member", PolicyDocument });
    assertMatch((await run("policy", "show", "member", "Jo Lee")).stdout, /project-59\/reports/);
  });

  await t.step("a mistake changes nothing", async () => {
    const taken = { UserName: "ann", AccessKeyId: "bob", SecretAccessKey: "its-secret" };
    await admin.do("CreateAccessKey", taken);
    const readUsers = async () =>
      (await admin.do("GetAccountAuthorizationDetails")).replace(/<RequestId>.*/s, "");
    const before = await readUsers();
    const mistakes = [
      [["cat", "--can-write=fotos/cat"], 1, /there is no bucket fotos/],
      [["cat", "--can-write=/mnt/photos"], 2, /--can-write needs BUCKET or BUCKET\/FOLDER/],
      [["cat", "--can-write=photos", "--can-read=photos/old"], 2, /cannot be read-only/],
      [["ann", "--can-write=music"], 1, /already exists.*console.*`zs3 user remove ann`/],
      [["cat", "--can-read=photos/anna, photos/ann"], 1, /commas and no spaces/],
      [["cat", "--can-read=music, photos/ann"], 2, /commas and no spaces/],
      [["cat", "--can-write=films/cat"], 1, /films is served read-only: name it in --can-read/],
      [["bob", "--can-write=music"], 1, /bob/],
    ];
    for (const [words, expected, message] of mistakes) {
      const { code, stderr } = await add(...words);
      assertMatch(stderr, message);
      assertEquals(code, expected, stderr);
    }
    assertEquals(await readUsers(), before);
  });
});
