/** Tests who can read the noncurrent versions of a file that has left a shared folder. */

import { assertEquals } from "@std/assert";
import { memberPolicy } from "../../../src/api/access/member_users.ts";
import { administrator, makeUser } from "../../support/clients/actions.ts";
import { openTestServer, texts } from "../../support/clients/s3_client.ts";

const VERSIONING = "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>";

async function openWorld() {
  const server = await openTestServer();
  const admin = administrator(server);
  await admin.s3("PUT", "/bkt");
  await admin.s3("PUT", "/bkt?versioning", VERSIONING);
  const makeMember = (name: string, ...prefixes: string[]) => {
    const folders = prefixes.map((prefix) => ({ bucket: "bkt", prefix, isWritable: true }));
    return makeUser(server, name, ...JSON.parse(memberPolicy(folders)).Statement);
  };
  const bob = await makeMember("bob", "trip/");
  const ann = await makeMember("ann", "trip/", "own/");
  for (const content of ["first", "second"]) await ann.s3("PUT", "/bkt/trip/a", content);
  const ids = texts((await admin.s3("GET", "/bkt?versions")).text, "VersionId");
  const first = `/bkt/trip/a?versionId=${ids.at(-1)}`;
  const move = async (from: string, to: string) => {
    await ann.s3("PUT", `/bkt/${to}`, "", { "x-amz-copy-source": `bkt/${from}` });
    const headers = { "x-zs3-moved-to": `bkt/${to}` };
    assertEquals((await ann.s3("DELETE", `/bkt/${from}`, undefined, headers)).status, 204);
  };
  const read = () =>
    Promise.all([bob, ann, admin].map(async (user) => (await user.s3("GET", first)).status));
  return { server, admin, ann, bob, first, move, read };
}

Deno.test("the versions of a moved file need permission for its present key", async () => {
  const { admin, ann, bob, first, move, read } = await openWorld();
  await move("trip/a", "trip/b");
  assertEquals(await read(), [200, 200, 200]);
  await admin.s3("PUT", "/bkt/own/b?renameObject", "", { "x-amz-rename-source": "bkt/trip/b" });
  for (const key of ["a", "b"]) await ann.s3("PUT", `/bkt/trip/${key}`, "another file");
  assertEquals(await read(), [403, 200, 200]);
  const refused = [
    await bob.s3("HEAD", first),
    await bob.s3("PUT", "/bkt/trip/copy", "", { "x-amz-copy-source": first }),
  ];
  assertEquals(refused.map(({ status }) => status), [403, 403]);
  assertEquals((await bob.s3("GET", "/bkt/trip/a")).text, "another file");
  await move("own/b", "trip/back");
  assertEquals(await read(), [200, 200, 200]);
});

Deno.test("the versions of a moved file stay withheld when its new key is purged", async () => {
  const { admin, move, read } = await openWorld();
  await move("trip/a", "trip/b");
  await move("trip/b", "own/b");
  const listing = await admin.s3("GET", "/bkt?versions&prefix=trip/b");
  for (const id of texts(listing.text, "VersionId")) {
    await admin.s3("DELETE", `/bkt/trip/b?versionId=${id}`);
  }
  assertEquals(await read(), [403, 403, 200]);
});

Deno.test("a deletion can name only an existing, writable object as its destination", async () => {
  const { ann, bob, first, read } = await openWorld();
  await ann.s3("PUT", "/bkt/own/a", "private");
  const cases = { "bkt/own/a": 403, "bkt/trip/missing": 400, "bkt/trip/a": 400, "bkt": 400 };
  for (const [to, status] of Object.entries(cases)) {
    const answer = await bob.s3("DELETE", "/bkt/trip/a", undefined, { "x-zs3-moved-to": to });
    assertEquals(answer.status, status, to);
  }
  assertEquals((await bob.s3("GET", "/bkt/trip/a")).text, "second");
  await bob.s3("DELETE", "/bkt/trip/a");
  assertEquals(await read(), [200, 200, 200], first);
});

Deno.test("the right to list does not reveal a file that was moved and then deleted", async () => {
  const { server, ann, first, move, read } = await openWorld();
  const lister = await makeUser(
    server,
    "lister",
    { Effect: "Allow", Action: "s3:ListBucket", Resource: "arn:aws:s3:::bkt" },
    { Effect: "Allow", Action: "s3:Get*", Resource: "arn:aws:s3:::bkt/trip/*" },
  );
  assertEquals((await lister.s3("GET", first)).status, 200);
  await move("trip/a", "own/a");
  await ann.s3("DELETE", "/bkt/own/a");
  assertEquals([(await lister.s3("GET", first)).status, ...await read()], [403, 403, 200, 200]);
});

Deno.test("a policy on the headers of uploads does not refuse the deletion of a move", async () => {
  for (
    const [name, value] of [["x-amz-server-side-encryption", "AES256"], ["if-none-match", "*"]]
  ) {
    const { admin, ann, bob, read } = await openWorld();
    const Statement = [{
      Effect: "Deny",
      Principal: "*",
      Action: "s3:PutObject",
      Resource: "arn:aws:s3:::bkt/*",
      Condition: { Null: { [`s3:${name}`]: "true" } },
    }];
    await admin.s3("PUT", "/bkt?policy", JSON.stringify({ Version: "2012-10-17", Statement }));
    const source = { "x-amz-copy-source": "bkt/trip/a" };
    const to = { "x-zs3-moved-to": "bkt/own/a" };
    const answers = [
      await ann.s3("PUT", "/bkt/own/a", "", source),
      await ann.s3("PUT", "/bkt/own/a", "", { ...source, [name]: value }),
      await bob.s3("DELETE", "/bkt/trip/a", undefined, to),
      await ann.s3("DELETE", "/bkt/trip/a", undefined, to),
    ];
    assertEquals(answers.map(({ status }) => status), [403, 200, 403, 204], name);
    assertEquals(await read(), [403, 200, 200]);
  }
});

Deno.test("a move while versioning is suspended outlasts later changes of the old key", async () => {
  for (const isRename of [false, true]) {
    const { admin, ann, bob, move, read } = await openWorld();
    await admin.s3("PUT", "/bkt?versioning", VERSIONING.replace("Enabled", "Suspended"));
    await ann.s3("PUT", "/bkt/trip/a", "third");
    if (isRename) {
      await admin.s3("PUT", "/bkt/own/a?renameObject", "", { "x-amz-rename-source": "bkt/trip/a" });
    } else await move("trip/a", "own/a");
    assertEquals((await bob.s3("GET", "/bkt/trip/a?versionId=null")).status, isRename ? 404 : 403);
    await bob.s3("DELETE", "/bkt/trip/a");
    assertEquals(await read(), [403, 200, 200]);
    await bob.s3("PUT", "/bkt/trip/a", "another file");
    assertEquals(await read(), [403, 200, 200]);
  }
});
