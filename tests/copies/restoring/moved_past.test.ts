// Tags: slow

/** Tests who can read the earlier states of a file that has left a shared folder. */

import { assertEquals } from "@std/assert";
import { globSync } from "node:fs";
import {
  decodeDocument,
  encodeDocument,
} from "../../../src/copies/replication/format/reserved_objects.ts";
import { allow, endpointOf, makeUserAs, TestUser } from "../../support/clients/actions.ts";
import { bothCopies, settleCopies } from "../../support/copies/past_copies.ts";
import { startProviderMock } from "../../support/copies/provider_mock.ts";
import { errorReply } from "../../support/copies/provider_quirks.ts";
import { createRemoteBucket } from "../../support/copies/remote_targets.ts";
import { ADMIN, clientOf, startSource } from "../../support/copies/whole_server.ts";
import { TempDir } from "../../support/temp_dir.ts";
import { untilCopied } from "../../support/copies/until_copied.ts";

const ARN = "arn:aws:s3:::home";

Deno.test("the past of a moved file needs permission for its new key", async (t) => {
  await using temp = await TempDir.make();
  await using target = await startProviderMock();
  for (const name of ["copy", "plain"]) await createRemoteBucket(target.direct, name);
  const dataDir = `${temp.path}/data`;
  const mirror = `${temp.path}/mirror`;
  const flags = [`--replicate=${bothCopies(target, mirror)}`];
  await using server = await startSource({ dataDir, buckets: ["home"], flags });
  const endpoint = endpointOf(server);
  const root = new TestUser(endpoint, { ...ADMIN, secretKey: ADMIN.secretAccessKey });
  const makeMember = async (name: string, ...folders: string[]) => {
    const objects = folders.map((folder) => allow("s3:*", `${ARN}/${folder}/*`));
    const { keys } = await makeUserAs(root, endpoint, name, allow("s3:List*", ARN), ...objects);
    return clientOf(server.url, { ...keys, secretAccessKey: keys.secretKey });
  };
  const guest = await makeMember("guest", "trip");
  const owner = await makeMember("owner", "trip", "own");
  const ask = async (user, path: string, fields: object) => {
    const body = JSON.stringify({ bucket: "home", ...fields });
    const { text } = await user.must("POST", `/_zs3/${path}`, body, { "x-zs3-command": "1" });
    return text.trim().split("\n").map((line) => JSON.parse(line));
  };
  /** Returns the `movedTo` of each earlier content, by key. */
  const listPast = async (user) => {
    const events = await ask(user, "restore/list", { path: "trip/", depth: "all" });
    assertEquals(events.pop(), { kind: "listed" });
    return Object.fromEntries(events.map(({ key, states }) => [
      key.slice("trip/".length),
      states.filter((it) => it.stateId).map((it) => it.movedTo),
    ]));
  };
  const download = async (user, key: string) => {
    const [{ states }] = await ask(server, "restore/list", { path: key, depth: "file" });
    const query = new URLSearchParams({ bucket: "home", key, stateId: states.at(-1).stateId });
    return (await user.send("GET", `/_zs3/restore/content?${query}`)).status;
  };
  const rename = (from: string, to: string) =>
    server.must("PUT", `/home/${to}?renameObject`, "", { "x-amz-rename-source": `/home/${from}` });

  await settleCopies(server);
  for (const name of ["diary", "by-hand", "twice", "deleted", "late"]) {
    await server.must("PUT", `/home/trip/${name}`, `the first ${name}`);
  }
  await settleCopies(server);
  await server.must("PUT", "/home/trip/diary", "the second diary");
  const atMs = await settleCopies(server);
  await rename("trip/diary", "own/diary");
  await rename("trip/twice", "trip/between");
  await server.must("DELETE", "/home/trip/deleted");
  Deno.renameSync(`${dataDir}/home/trip/by-hand`, `${dataDir}/home/own/by-hand`);
  await server.must("GET", "/home?list-type=2");
  await settleCopies(server);

  await t.step("a move within the shared folder withholds nothing", async () => {
    assertEquals((await listPast(guest)).twice, ["trip/between"]);
  });

  await rename("trip/between", "own/twice");
  await settleCopies(server);
  await server.must("PUT", "/home/trip/diary", "another file");
  await settleCopies(server);

  await t.step("it is neither listed nor sent to a member without that permission", async () => {
    assertEquals(await listPast(guest), { deleted: [undefined], diary: [], late: [] });
    for (const name of ["diary", "by-hand", "twice", "between"]) {
      const key = `trip/${name}`;
      assertEquals([await download(guest, key), await download(owner, key)], [404, 200], key);
    }
  });

  await t.step("a member with that permission sees where it went", async () => {
    const { diary, "by-hand": byHand } = await listPast(owner);
    assertEquals([diary, byHand], [["own/diary", "own/diary"], ["own/by-hand"]]);
  });

  await t.step("it is withheld while a copy has not recorded the move", async () => {
    target.faults.add(async (request, next) =>
      request.method === "PUT" ? errorReply(503, "SlowDown") : await next(request)
    );
    await rename("trip/late", "own/late");
    assertEquals((await listPast(guest)).late, undefined);
    target.faults.clear();
    await settleCopies(server);
  });

  await t.step("it is withheld if the file was once deleted and restored", async () => {
    await server.must("PUT", "/home/trip/back", "the first state");
    await settleCopies(server);
    await server.must("PUT", "/home/trip/back", "the second state");
    const beforeMs = await settleCopies(server);
    await server.must("DELETE", "/home/trip/back");
    await settleCopies(server);
    await ask(owner, "restore", { path: "trip/back", atMs: beforeMs });
    await settleCopies(server);
    await rename("trip/back", "own/back");
    await settleCopies(server);
    assertEquals((await listPast(guest)).back, undefined);
    const key = "trip/back";
    assertEquals([await download(guest, key), await download(owner, key)], [404, 200]);
  });

  await t.step("a move that release 0.8.0 recorded is withheld too", async () => {
    for (const path of globSync(`${mirror}/.past/home/*/past/*`)) {
      const past = decodeDocument(Deno.readFileSync(path));
      const states = past.states.map(({ move: _, ...state }) => state);
      Deno.writeFileSync(path, encodeDocument({ ...past, states }));
    }
    assertEquals(await listPast(guest), { deleted: [undefined], diary: [] });
    assertEquals((await listPast(owner))["by-hand"], ["own/by-hand"]);
  });

  await t.step("it is withheld in a copy that keeps no past", async () => {
    await server.replication(target, "add", "--all", `--to=${target.url}/plain`, "--keep=off");
    await server.must("PUT", "/home/trip/last", "last");
    await untilCopied(server);
    await rename("trip/last", "own/last");
    await untilCopied(server);
    assertEquals((await listPast(guest)).last, undefined);
  });

  await t.step("a member's restore does not bring it back", async () => {
    const events = await ask(guest, "restore", { path: "trip/", atMs });
    assertEquals(events.flatMap(({ kind, key }) => kind === "change" ? key : []), ["trip/deleted"]);
    assertEquals((await guest.must("GET", "/home/trip/diary")).text, "another file");
    await ask(owner, "restore", { path: "trip/twice", atMs });
    assertEquals((await owner.must("GET", "/home/trip/twice")).text, "the first twice");
  });
});
