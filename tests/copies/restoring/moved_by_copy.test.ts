// Tags: slow

/** Tests that a move also withholds versions, and the past of a file that it copies and deletes. */

import { assertEquals } from "@std/assert";
import { memberPolicy } from "../../../src/api/access/member_users.ts";
import { endpointOf, makeUserAs, TestUser } from "../../support/clients/actions.ts";
import { bothCopies, settleCopies } from "../../support/copies/past_copies.ts";
import { startProviderMock } from "../../support/copies/provider_mock.ts";
import { errorReply } from "../../support/copies/provider_quirks.ts";
import { createRemoteBucket } from "../../support/copies/remote_targets.ts";
import { ADMIN, clientOf, startSource } from "../../support/copies/whole_server.ts";
import { TempDir } from "../../support/temp_dir.ts";

const VERSIONING = "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>";
const BUCKETS = ["plain", "other", "versioned"];

Deno.test("a move that is a copy and a deletion takes the past along", async (t) => {
  await using temp = await TempDir.make();
  await using target = await startProviderMock();
  await createRemoteBucket(target.direct, "copy");
  const flags = [`--replicate=${bothCopies(target, `${temp.path}/mirror`)}`];
  await Deno.mkdir(`${temp.path}/served`);
  const buckets = BUCKETS.with(1, `other:dir=${temp.path}/served`);
  await using server = await startSource({ dataDir: `${temp.path}/data`, buckets, flags });
  await server.must("PUT", "/versioned?versioning", VERSIONING);
  const endpoint = endpointOf(server);
  const root = new TestUser(endpoint, { ...ADMIN, secretKey: ADMIN.secretAccessKey });
  const makeMember = async (name: string, ...prefixes: string[]) => {
    const { Statement } = JSON.parse(memberPolicy(
      BUCKETS.flatMap((bucket) => prefixes.map((prefix) => ({ bucket, prefix, isWritable: true }))),
    ));
    const { keys } = await makeUserAs(root, endpoint, name, ...Statement);
    return clientOf(server.url, { ...keys, secretAccessKey: keys.secretKey });
  };
  const bob = await makeMember("bob", "trip/");
  const ann = await makeMember("ann", "trip/", "own/");
  const ask = async (user, path: string, fields: object) => {
    const body = JSON.stringify(fields);
    const { text } = await user.must("POST", `/_zs3/${path}`, body, { "x-zs3-command": "1" });
    return text.trim().split("\n").map((line) => JSON.parse(line));
  };
  const listContents = async (user, path: string) => {
    const [, bucket, key] = /^(\w+)\/(.*)$/.exec(path);
    const [{ states = [] }] = await ask(user, "restore/list", { bucket, path: key, depth: "file" });
    return states.filter(({ size }) => size !== undefined).map((it) => ({ ...it, bucket, key }));
  };
  /** Returns the `movedTo` of each content that the user sees, and the status of each download. */
  const view = async (user, path: string) => {
    const statuses = await Array.fromAsync(await listContents(server, path), async (it) => {
      const { bucket, key, stateId, versionId } = it;
      const url = stateId
        ? `/_zs3/restore/content?${new URLSearchParams({ bucket, key, stateId })}`
        : `/${path}?versionId=${versionId}`;
      return (await user.send("GET", url)).status;
    });
    return [(await listContents(user, path)).map(({ movedTo }) => movedTo), statuses];
  };
  const move = async (from: string, to: string, headers = {}) => {
    await ann.must("PUT", `/${to}`, "", { "x-amz-copy-source": from, ...headers });
    await ann.must("DELETE", `/${from}`, undefined, { "x-zs3-moved-to": encodeURI(to) });
  };

  let atMs = await settleCopies(server);
  for (const content of ["first", "second"]) {
    for (const key of ["a", "b", "c", "d", "e", "f", "dated"]) {
      for (const bucket of ["plain", "versioned"]) {
        await ann.must("PUT", `/${bucket}/trip/${key}`, content);
      }
    }
    atMs = await settleCopies(server);
  }

  await t.step("in a versioned bucket", async () => {
    await move("versioned/trip/a", "versioned/own/a b");
    await settleCopies(server);
    assertEquals(await view(bob, "versioned/trip/a"), [[], [403, 403]]);
    assertEquals(await view(ann, "versioned/trip/a"), [["own/a b", "own/a b"], [200, 200]]);
    await ask(bob, "restore", { bucket: "versioned", path: "trip/a", atMs });
    assertEquals((await bob.send("GET", "/versioned/trip/a")).status, 404);
  });

  await t.step("into another bucket, and on from there", async () => {
    for (const [key, headers] of [["a", {}], ["dated", { "x-zs3-file-time": "1563099630" }]]) {
      await move(`plain/trip/${key}`, `other/trip/${key}`, headers);
      await settleCopies(server);
      const shared = [[`other/trip/${key}`, `other/trip/${key}`], [200, 200]];
      assertEquals(await view(bob, `plain/trip/${key}`), shared);
      await move(`other/trip/${key}`, `other/own/${key}`, headers);
      assertEquals(await view(bob, `plain/trip/${key}`), [[], [404, 404]]);
    }
  });

  await t.step("another file at the middle key does not end the chain", async () => {
    for (const headers of [{ "x-zs3-file-time": "1563099630" }, {}]) {
      await bob.must("PUT", "/other/trip/a", "another file", headers);
      assertEquals(await view(bob, "plain/trip/a"), [[], [404, 404]]);
    }
  });

  await t.step("within a bucket, before and after a copy has recorded the move", async () => {
    await move("plain/trip/b", "plain/trip/between");
    await settleCopies(server);
    target.faults.add(async (request, next) =>
      request.method === "PUT" ? errorReply(503, "SlowDown") : await next(request)
    );
    await move("plain/trip/between", "plain/own/b");
    await move("plain/trip/c", "plain/own/c");
    // The copy never has a file under this name.
    await move("plain/trip/e", "plain/trip/unseen");
    await move("plain/trip/unseen", "plain/own/e");
    // The copy has only a later file under this name.
    await move("plain/trip/f", "plain/trip/reused");
    await move("plain/trip/reused", "plain/own/f");
    await ann.must("PUT", "/plain/trip/reused", "another file");
    for (const settles of [false, true]) {
      if (settles) {
        target.faults.clear();
        await settleCopies(server);
      }
      for (const key of ["b", "c", "e", "f"]) {
        assertEquals(await view(bob, `plain/trip/${key}`), [[], [404, 404]], `${key} ${settles}`);
        assertEquals((await view(ann, `plain/trip/${key}`))[1], [200, 200]);
      }
    }
  });

  await t.step("a later file does not displace the record of a move", async () => {
    await ann.must("PUT", "/plain/trip/unseen", "another file");
    await settleCopies(server);
    assertEquals(await view(bob, "plain/trip/e"), [[], [404, 404]]);
  });

  await t.step("a client's own copy and deletion withhold nothing", async () => {
    for (const bucket of ["plain", "versioned"]) {
      await ann.must("PUT", `/${bucket}/own/d`, "", { "x-amz-copy-source": `${bucket}/trip/d` });
      await ann.must("DELETE", `/${bucket}/trip/d`);
      await settleCopies(server);
      assertEquals(await view(bob, `${bucket}/trip/d`), [[undefined, undefined], [200, 200]]);
    }
  });
});
