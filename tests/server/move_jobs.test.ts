/** Tests the job that moves or copies a selection, through its endpoints. */

import { assert, assertEquals, assertMatch, assertRejects } from "@std/assert";
import { memberPolicy } from "../../src/api/access/member_users.ts";
import { REREAD_MS } from "../../src/api/auth/keyring.ts";
import { diskFiles } from "../../src/base/disk/files.ts";
import { FileReconciler } from "../../src/standalone/objects/file_reconciler.ts";
import { allow, endpointOf, makeUserAs, policy, TestUser } from "../support/clients/actions.ts";
import { texts } from "../support/clients/s3_client.ts";
import { ADMIN, startSource } from "../support/copies/whole_server.ts";
import { holdBefore, listMoves, move, sendMove, stopMove } from "../support/moves.ts";
import { TempDir } from "../support/temp_dir.ts";
import { until } from "../support/until.ts";

const VERSIONING = "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>";
const MANY = Array.from({ length: 20 }, (_, at) => `a/${10 + at}`);
const ON_POSIX = { ignore: Deno.build.os === "windows" };

const forAll = (pattern: string, Effect = "Allow") => ({
  ...allow("s3:GetObject", `arn:aws:s3:::bkt/${pattern}`),
  Principal: "*",
  Effect,
});

function usersOf(server) {
  const endpoint = endpointOf(server);
  const admin = new TestUser(endpoint, { ...ADMIN, secretKey: ADMIN.secretAccessKey });
  const keys = async (bucket = "bkt") =>
    texts((await server.must("GET", `/${bucket}`)).text, "Key");
  return {
    admin,
    keys,
    read: async (path) => (await server.must("GET", path)).text,
    /** Writes objects whose content is their key. */
    async put(...keys) {
      for (const key of keys) await server.must("PUT", `/bkt/${key}`, key.endsWith("/") ? "" : key);
    },
    setPolicy: (...all) => server.must("PUT", "/bkt?policy", JSON.stringify(policy(...all))),
    isPublic: async (path) => (await new TestUser(endpoint).s3("GET", path)).status === 200,
    member(...more) {
      const folders = ["bkt", "other"].map((bucket) => ({
        bucket,
        prefix: "a/",
        isWritable: true,
      }));
      const { Statement } = JSON.parse(memberPolicy(folders));
      return makeUserAs(admin, endpoint, "ann", ...Statement, ...more);
    },
  };
}

/** Starts a server whose bucket `bkt` is a served folder. */
async function start(stack: AsyncDisposableStack) {
  const { path } = stack.use(await TempDir.make());
  const folder = `${path}/folder`;
  Deno.mkdirSync(folder);
  const options = { dataDir: `${path}/data`, buckets: [`bkt:dir=${folder}`, "other"] };
  const server = stack.use(await startSource(options));
  /** Creates files, folders, and links for the values that start with an arrow. */
  const create = (entries: Record<string, string>) => {
    for (const [name, content] of Object.entries(entries)) {
      Deno.mkdirSync(`${folder}/${name}`.replace(/[^/]*$/, ""), { recursive: true });
      if (content.startsWith("->")) Deno.symlinkSync(content.slice(2), `${folder}/${name}`);
      else if (!name.endsWith("/")) Deno.writeTextFileSync(`${folder}/${name}`, content);
    }
  };
  return { server, options, folder, other: `${path}/data/other`, create, ...usersOf(server) };
}

const namesIn = (folder) =>
  [...Deno.readDirSync(folder)].map(({ name }) => name)
    .filter((name) => !name.startsWith("%~")).sort();
const modeOf = (path) => Deno.statSync(path).mode & 0o7777;

Deno.test("a move does exactly what was approved, and counts every file", async () => {
  await using stack = new AsyncDisposableStack();
  const { admin, put, keys, read, server } = await start(stack);
  await put("a/", "a/1", "a/sub/2", "b/", "b/1");
  const order = { from: "a/", to: "b/" };
  const { preview } = await sendMove(admin, order);
  assertEquals([preview.files, preview.bytes, preview.conflicts.keys], [3, 10, ["b/1"]]);
  await server.must("PUT", "/bkt/a/1", "new");
  const stale = await sendMove(admin, { ...order, approval: preview.approval });
  assertEquals([stale.kind, (await keys()).length], ["preview", 5]);
  assertEquals((await move(admin, order)).counts, [2, 1, 0]);
  assertEquals(await keys(), ["a/1", "b/", "b/1", "b/sub/2"]);
  await move(admin, { ...order, action: "copy", onConflict: "keepBoth" });
  assertEquals([await read("/bkt/b/1"), await read("/bkt/b/1%20(2)")], ["b/1", "new"]);
  await move(admin, { ...order, onConflict: "replace" });
  assertEquals([await read("/bkt/b/1"), (await keys())[0]], ["new", "b/"]);
  assertEquals(await listMoves(admin), []);
});

Deno.test("a file that keeps growing is renamed, alone and with its folder", async () => {
  await using stack = new AsyncDisposableStack();
  const { admin, create, folder, keys, read } = await start(stack);
  create({ "live/a": "a", "live/log": "", "merged/b": "b" });
  const log = Deno.openSync(`${folder}/live/log`, { append: true });
  let isWriting = true;
  stack.defer(() => {
    isWriting = false;
    log.close();
  });
  const grow = () => isWriting && log.writeSync(new Uint8Array(1));
  // The writer is so fast that the catalog never describes the whole file.
  const { refresh } = FileReconciler.prototype;
  stack.defer(() => void (FileReconciler.prototype.refresh = refresh));
  FileReconciler.prototype.refresh = function (...target) {
    return refresh.apply(this, target).finally(grow);
  };
  const renames = [["live/", "done/", 2], ["done/", "merged/", 2], ["merged/log", "log", 1]];
  for (const [from, to, files] of renames) {
    const { preview: { approval } } = await sendMove(admin, { from, to });
    grow();
    const { kind, report } = await sendMove(admin, { from, to, approval });
    assertEquals([kind, report?.account.verified, report?.account.items], ["done", files, []]);
  }
  assertEquals(await keys(), ["log", "merged/a", "merged/b"]);
  assertEquals(Deno.statSync(`${folder}/log`).ino, log.statSync().ino);
  isWriting = false;
  assertEquals((await read("/bkt/log")).length, log.statSync().size);
});

Deno.test("a bad order is refused, and changes nothing", async () => {
  await using stack = new AsyncDisposableStack();
  const { admin, put, keys, create } = await start(stack);
  await put("a/a/f", "a/a/a/f");
  create({ notes: "the owner's" });
  const refusals = [
    [{ from: "a/", to: "a/b/" }, "into itself"],
    [{ from: "a/", to: "a/" }, "a different name"],
    [{ from: "a/", to: "b" }, "end with a slash"],
    [{ from: "a/", to: "b/", names: [] }, "not empty"],
    [{ from: "a/", to: "b/", toBucket: ".zs3" }, "must name buckets"],
    [{ from: "a/", to: "b/", toBucket: "missing" }, "does not exist"],
    [{ from: "a/", to: "b/", onConflict: "force" }, "onConflict must be"],
    [{ from: "a/", names: ["a/"], to: "" }, "a/a/f is both a source and a destination"],
    [{ from: "a/", to: "notes/" }, "a/a/a/f: The name notes is taken by a file"],
  ];
  for (const [order, message] of refusals) {
    await assertRejects(() => move(admin, order), Error, message);
  }
  assertEquals(await keys(), ["a/a/a/f", "a/a/f", "notes"]);
});

Deno.test("folders keep their modes when their files move one by one", ON_POSIX, async () => {
  await using stack = new AsyncDisposableStack();
  const { server, admin, member, create, folder, other } = await start(stack);
  create({ "a/x/1": "1", "a/x/sub/2": "2", "a/x/empty/": "" });
  const modes = { "": 0o2750, "sub": 0o700, "empty": 0o710 };
  for (const [name, mode] of Object.entries(modes)) Deno.chmodSync(`${folder}/a/x/${name}`, mode);
  const modesIn = (path) => Object.keys(modes).map((name) => modeOf(`${path}/${name}`));
  assertEquals((await move(admin, { from: "a/x/", toBucket: "other", to: "x/" })).counts, [
    2,
    0,
    0,
  ]);
  assertEquals([modesIn(`${other}/x`), namesIn(folder)], [Object.values(modes), []]);
  await move(admin, { action: "copy", bucket: "other", from: "x/", toBucket: "bkt", to: "a/x/" });
  // A member may not remove versions, so the server copies and deletes.
  await server.must("PUT", "/bkt?versioning", VERSIONING);
  create({ "a/x/link": "->1" });
  const { counts, effects } = await move(await member(), { from: "a/x/", to: "a/y/" });
  assertEquals([counts, effects.length], [[3, 0, 0], 1]);
  assertEquals(modesIn(`${folder}/a/y`), Object.values(modes));
});

Deno.test("links that move with their targets stay links, and keep working", ON_POSIX, async () => {
  await using stack = new AsyncDisposableStack();
  const { admin, create, folder, read } = await start(stack);
  const links = {
    "cover": "album/photo",
    "album/self": "../album/photo",
    "best/pick": "../album/photo",
    "best/absolute": `${folder}/file`,
    "best/out": "../stays",
    "l0": "file",
    "l1": "l0",
    "l2": "l1",
    "detour": "unselected",
    "through": "alias/photo",
  };
  create({ "album/photo": "x", "file": "x", "stays": "x", "unselected": "->file" });
  create({ "alias": "->album", "best/folder": "->../album" });
  for (const [name, target] of Object.entries(links)) create({ [name]: `->${target}` });
  const names = ["album/", "best/", "cover", "detour", "file", "l0", "l1", "l2", "through"];
  const { counts, effects } = await move(admin, { from: "", names, to: "deep/" });
  assertEquals([counts, effects], [[12, 0, 0], []]);
  for (const name of Object.keys(links)) {
    assert(Deno.lstatSync(`${folder}/deep/${name}`).isSymlink, name);
    assertEquals(await read(`/bkt/deep/${name}`), "x", name);
  }
  assertEquals(["l2", "best/folder"].map((it) => Deno.readLinkSync(`${folder}/deep/${it}`)), [
    "l1",
    "../album",
  ]);
  assertEquals(namesIn(folder), ["alias", "deep", "stays", "unselected"]);

  await move(admin, { from: "deep/album/", to: "deep/trip/" });
  assertEquals(await read("/bkt/deep/trip/self"), "x");
});

Deno.test(
  "a link follows its own target through a merge, or becomes a copy",
  ON_POSIX,
  async () => {
    await using stack = new AsyncDisposableStack();
    const { admin, create, folder, read } = await start(stack);
    create({ "a/t": "ours", "a/l": "->t", "a/m": "->l", "b/t": "theirs" });
    assertEquals((await move(admin, { from: "a/", to: "b/" })).counts, [2, 1, 0]);
    assertEquals([await read("/bkt/b/m"), Deno.readLinkSync(`${folder}/b/l`)], ["ours", "../a/t"]);
    create({ "c/t": "ours", "c/n": "->t" });
    await move(admin, { from: "c/", to: "b/", onConflict: "keepBoth" });
    assertEquals([Deno.readLinkSync(`${folder}/b/n`), await read("/bkt/b/t")], ["t (2)", "theirs"]);

    const { effects, counts } = await move(admin, { from: "b/", toBucket: "other", to: "b/" });
    assertMatch(effects.join(), /link becomes a copy .*: b\/l, b\/m, b\/n\./);
    assertEquals([counts, namesIn(folder)], [[5, 0, 0], ["a"]]);
    for (const name of ["l", "m", "n"]) assertEquals(await read(`/other/b/${name}`), "ours");
  },
);

Deno.test("a move between buckets names every entry that stays behind", ON_POSIX, async () => {
  await using stack = new AsyncDisposableStack();
  const { admin, create, folder, keys } = await start(stack);
  create({ "x/sub/t": "t", "x/dl": "->sub", "x/sub/dead": "->nowhere", "x/l": "->sub/t" });
  create({ "x/@eaDir/thumbnail": "" });
  const order = { from: "x/", toBucket: "other" };
  assertEquals((await move(admin, { ...order, action: "copy", to: "c/" })).counts, [2, 2, 0]);
  const { counts, items, remarks } = await move(admin, { ...order, to: "x/" });
  const left = ["x/@eaDir", "x/dl", "x/sub/dead"];
  assertEquals([counts, items.map((it) => it.subject).sort()], [[2, 3, 0], left]);
  for (const name of left) assert(remarks[0].includes(name), remarks[0]);
  assertEquals(namesIn(`${folder}/x`), ["@eaDir", "dl", "sub"]);
  assertEquals(await keys("other"), ["c/l", "c/sub/t", "x/l", "x/sub/t"]);
});

Deno.test("an unreadable subfolder is named, and the other files move", ON_POSIX, async () => {
  await using stack = new AsyncDisposableStack();
  const { admin, create, folder, keys, read } = await start(stack);
  create({ "ud/a": "a", "ud/sub/b": "b", "ud/lost/f": "f", "stays": "x" });
  create({ "ud/z": "->../stays" });
  // Root can read every directory, so the denial is injected. The link comes after that folder.
  const { readDirectory } = diskFiles;
  stack.defer(() => void (diskFiles.readDirectory = readDirectory));
  diskFiles.readDirectory = async function* (path) {
    if (path === `${folder}/ud/lost`) throw new Deno.errors.PermissionDenied("Permission denied");
    const entries = await Array.fromAsync(readDirectory(path));
    yield* entries.sort((a, b) => a.name.localeCompare(b.name));
  };
  for (const [action, to] of [["copy", "c/"], ["move", "deep/m/"]]) {
    const { counts, items, remarks } = await move(admin, { action, from: "ud/", to });
    assertEquals([counts, items[0].subject], [[3, 1, 0], "ud/lost/"]);
    assertMatch(items[0].reason, /cannot be read/);
    assertEquals(remarks, ["These entries remain only in the source: ud/lost/."]);
  }
  const copies = ["c/", "deep/m/"].flatMap((to) => ["a", "sub/b", "z"].map((it) => to + it));
  assertEquals([await keys(), await read("/bkt/deep/m/z")], [[...copies, "stays"], "x"]);
});

Deno.test("public access follows a folder with its exceptions, once all has moved", async () => {
  await using stack = new AsyncDisposableStack();
  const { admin, put, setPolicy, isPublic, read } = await start(stack);
  await put("pub/a", "pub/hidden/b", "new/a", "kept/c");
  const Condition = { StringEquals: { "aws:PrincipalType": "Anonymous" } };
  const exception = { ...forAll("pub/hidden/*", "Deny"), Condition };
  await setPolicy(forAll("pub/*"), exception, forAll("kept/*"));
  const order = { from: "pub/", to: "new/" };
  const partial = await move(admin, order);
  assertMatch(partial.effects.join(), /follows bkt\/pub\/ to bkt\/new\/.*already in bkt\/new\//);
  assertMatch(partial.remarks.join(), /The old name remains public: bkt\/pub\//);
  assertEquals([await isPublic("/bkt/pub/a"), await isPublic("/bkt/new/a")], [true, false]);
  assertEquals((await move(admin, { ...order, onConflict: "replace" })).remarks, []);
  await put("pub/later");
  const paths = ["new/a", "new/hidden/b", "pub/later", "kept/c"];
  assertEquals(await Promise.all(paths.map((it) => isPublic(`/bkt/${it}`))), [
    true,
    false,
    false,
    true,
  ]);

  await move(admin, { from: "new/", toBucket: "other", to: "x*/" });
  assertEquals([await isPublic("/other/x%2A/a"), await isPublic("/other/x%2A/hidden/b")], [
    true,
    false,
  ]);
  assertEquals(
    JSON.parse(await read("/bkt?policy")).Statement.filter((it) => it.Effect === "Allow"),
    [forAll("kept/*")],
  );
});

Deno.test("an incomplete move into a public folder publishes no denied file", async (t) => {
  const Condition = { StringEquals: { "aws:PrincipalType": "Anonymous" } };
  const secret = { ...forAll("a/pub/secret/*", "Deny"), Condition };
  const frozen = { ...forAll("a/pub/secret/*", "Deny"), Action: "s3:PutObject" };
  await using stack = new AsyncDisposableStack();
  const { server, admin, member, put, setPolicy, isPublic } = await start(stack);
  await put("a/pub/1", "a/pub/secret/pay", "a/www/pub/1");
  await setPolicy(forAll("a/pub/*"), forAll("a/www/*"), secret, frozen);
  const order = { from: "a/pub/", to: "a/www/pub/" };

  await t.step("a copy and a member's move, which leave the policy, name the file", async () => {
    for (const [user, action] of [[admin, "copy"], [await member(), "move"]]) {
      const { preview } = await sendMove(user, { ...order, action });
      assertMatch(preview.effects.join(), /able to read bkt\/a\/www\/pub\/secret\/pay\./);
    }
  });

  await t.step("a name is skipped", async () => {
    assertEquals((await move(admin, order)).counts, [1, 1, 0]);
    await server.must("HEAD", "/bkt/a/www/pub/secret/pay");
    assertEquals(await isPublic("/bkt/a/www/pub/secret/pay"), false);
    assert(await isPublic("/bkt/a/www/pub/1"));
  });

  await t.step("the job is still running, between buckets", async () => {
    const everything = { ...forAll("*"), Resource: "arn:aws:s3:::other/*" };
    await server.must("PUT", "/other?policy", JSON.stringify(policy(everything)));
    await setPolicy(forAll("a/pub/*"), secret);
    await put("a/pub/secret/pay");
    using hold = holdBefore("delete", "a/pub/secret/pay");
    const ended = move(admin, { from: "a/pub/", toBucket: "other", to: "x/" });
    await hold.reached;
    const wasPublic = await isPublic("/other/x/secret/pay");
    hold.release();
    assertEquals([wasPublic, (await ended).counts], [false, [2, 0, 0]]);
    assertEquals(await isPublic("/other/x/secret/pay"), false);
  });
});

Deno.test("a member leaves the policy alone, and is told what is public", async () => {
  await using stack = new AsyncDisposableStack();
  const { member, put, setPolicy, read, isPublic } = await start(stack);
  await put("a/pub/1", "a/secret");
  await setPolicy(forAll("a/pub/*"));
  const before = await read("/bkt?policy");
  const ann = await member();
  const { effects, remarks } = await move(ann, { from: "a/pub/", to: "a/mine/" });
  for (const said of [effects, remarks]) {
    assertMatch(said[0], /old name remains public: bkt\/a\/pub\//);
  }
  assertEquals([await read("/bkt?policy"), await isPublic("/bkt/a/mine/1")], [before, false]);
  const { preview } = await sendMove(ann, { from: "a/secret", to: "a/pub/secret" });
  assertMatch(preview.effects.join(), /The destination is public.* bkt\/a\/pub\/secret/);
  const publicReads = async (prefix) =>
    JSON.parse((await ann.s3("GET", `/_zs3/permissions?bucket=bkt&prefix=${prefix}`)).text)
      .publicReads;
  assertEquals(await Promise.all(["a/pub/", "a/pub/new/", "a/"].map(publicReads)), [
    "all",
    "all",
    undefined,
  ]);
});

Deno.test("a member is told that the old name still accepts anonymous uploads", async () => {
  await using stack = new AsyncDisposableStack();
  const { admin, member, put, setPolicy } = await start(stack);
  await put("a/drop/1", "a/inbox/1");
  await setPolicy(
    ...["a/drop/*", "a/inbox/*"].map((it) => ({ ...forAll(it), Action: "s3:PutObject" })),
  );
  const { effects, remarks } = await move(await member(), { from: "a/drop/", to: "a/mine/" });
  for (const said of [effects, remarks]) {
    assertMatch(said.join(), /^The old name remains writable: bkt\/a\/drop\/\. Anyone can upload/);
  }
  assertEquals((await move(admin, { from: "a/inbox/", to: "a/new/" })).remarks, []);
});

Deno.test("each key is authorized as the caller", async () => {
  await using stack = new AsyncDisposableStack();
  const { member, put, keys } = await start(stack);
  await put("a/x/free", "a/x/kept", "a/x/secret", "b/private");
  const deny = (action, key) => ({ ...allow(action, `arn:aws:s3:::bkt/${key}`), Effect: "Deny" });
  const ann = await member(deny("s3:DeleteObject", "a/x/kept"), deny("s3:GetObject", "a/x/secret"));
  await assertRejects(() => move(ann, { from: "b/", to: "a/b/" }), Error, "may not list bkt/b/");
  await assertRejects(() => move(ann, { from: "b/private", to: "a/p" }), Error, "Access Denied");
  await assertRejects(() => move(ann, { from: "a/x/", to: "b/x/" }), Error, "Access Denied");
  const { effects, counts, items } = await move(ann, { from: "a/x/", to: "a/y/" });
  assertMatch(effects[0], /^2 objects cannot be moved\. a\/x\/kept: Access Denied/);
  assertEquals([counts, items.map((it) => it.subject).sort()], [[1, 0, 2], [
    "a/x/kept",
    "a/x/secret",
  ]]);
  assertEquals(await keys(), ["a/x/kept", "a/x/secret", "a/y/free", "b/private"]);
});

Deno.test("a job stops changing files when its caller loses access", async (t) => {
  const revocations = {
    policy: (admin) => admin.do("DeleteUserPolicy", { UserName: "ann", PolicyName: "own" }),
    key: (admin, ann) =>
      admin.do("DeleteAccessKey", { UserName: "ann", AccessKeyId: ann.keys.accessKeyId }),
  };
  for (const [name, revoke] of Object.entries(revocations)) {
    await t.step(name, async () => {
      await using stack = new AsyncDisposableStack();
      const { admin, member, put, keys } = await start(stack);
      await put(...MANY);
      const ann = await member();
      using hold = holdBefore("copy", MANY[0]);
      const ended = move(ann, { from: "a/", toBucket: "other", to: "a/" }).catch((error) => error);
      await until(async () => (await keys()).length === 13, "the rest of the first batch");
      await revoke(admin, ann);
      await until(async () => (await ann.s3("GET", "/bkt/a/29")).status === 403, "the revocation");
      // A running request reuses its caller's policies for a moment.
      const revokedMs = performance.now();
      await until(() => performance.now() > revokedMs + 2 * REREAD_MS, "the next reading");
      hold.release();
      const result = await ended;
      if (name === "policy") assertEquals(result.counts, [7, 0, 13]);
      else assertMatch(result.message, /access key/i);
      assertEquals([(await keys()).length, (await keys("other")).length], [13, 7]);
    });
  }
});

Deno.test("a file that changes while the job runs is neither lost nor replaced", async () => {
  await using stack = new AsyncDisposableStack();
  const { server, admin, put, read } = await start(stack);
  await put(...MANY);
  using hold = holdBefore("delete", MANY[0]);
  const ended = move(admin, { from: "a/", toBucket: "other", to: "a/" });
  await hold.reached;
  for (const path of ["/bkt/a/10", "/bkt/a/28", "/other/a/29"]) {
    await server.must("PUT", path, "new");
  }
  hold.release();
  assertEquals((await ended).counts, [17, 0, 3]);
  const paths = ["/bkt/a/10", "/other/a/10", "/bkt/a/28", "/bkt/a/29", "/other/a/29"];
  assertEquals(await Promise.all(paths.map(read)), ["new", "a/10", "new", "a/29", "new"]);
});

Deno.test("a job that a shutdown interrupts is reported, and a second one finishes it", async () => {
  await using stack = new AsyncDisposableStack();
  const { server, options, admin, put, setPolicy } = await start(stack);
  await put(...MANY);
  await setPolicy(forAll("a/*"));
  const order = { from: "a/", toBucket: "other", to: "a/" };
  using hold = holdBefore("delete", MANY[0]);
  const ended = move(admin, order).catch((error) => error);
  await hold.reached;
  const stopped = server[Symbol.asyncDispose]();
  hold.release();
  await Promise.all([stopped, ended]);

  const next = usersOf(stack.use(await startSource(options)));
  const [job] = await listMoves(next.admin);
  assertEquals([job.state, job.plannedFiles], ["interrupted", 20]);
  assertMatch(job.remarks[0], /remains public/);
  assertEquals([...await next.keys("other"), ...await next.keys()].sort(), MANY);
  await move(next.admin, order);
  assertEquals([await next.keys("other"), await next.keys()], [MANY, []]);
  assert(await next.isPublic("/other/a/10"));
});

Deno.test("a cluster copies and deletes, and every node shows and stops the job", async () => {
  await using stack = new AsyncDisposableStack();
  const { path } = stack.use(await TempDir.make());
  const flags = ["--distributed", "--discovery=off", `--cluster-secret=${crypto.randomUUID()}`];
  const first = stack.use(await startSource({ dataDir: `${path}/1`, flags }));
  flags.push(`--bootstrap=${new URL(first.url).host}`);
  const second = stack.use(await startSource({ dataDir: `${path}/2`, flags }));
  for (const node of [first, second]) {
    const count = async () =>
      (await node.status()).nodes.filter((it) => it.state === "settled").length;
    await until(async () => await count() === 2, "two members");
  }
  await first.must("PUT", "/bkt");
  const { admin, put, setPolicy, member } = usersOf(first);
  const other = usersOf(second);
  await put(...MANY);
  const headers = { "x-amz-meta-by": "ann", "x-amz-tagging": "k=v", "content-type": "text/x-a" };
  await first.must("PUT", "/bkt/a/29", "a/29", headers);
  await setPolicy(forAll("a/*"));
  const ann = await member();
  using hold = holdBefore("delete", MANY[0]);
  const ended = move(admin, { from: "a/", to: "b/" }).catch((error) => error);
  await hold.reached;
  const [{ id, state }] = await listMoves(other.admin);
  assertEquals([state, await listMoves(ann), await stopMove(ann, id)], ["running", [], []]);
  const stopping = stopMove(other.admin, id);
  await until(async () => (await listMoves(admin))[0].isCanceling, "the request");
  const { updatedMs } = (await listMoves(other.admin))[0];
  await until(async () => (await listMoves(other.admin))[0].updatedMs > updatedMs, "a heartbeat");
  hold.release();
  assertMatch((await ended).message, /was stopped/);
  assertEquals((await stopping)[0].state, "canceled");
  assertEquals((await move(other.admin, { from: "a/", to: "b/" })).counts, [12, 0, 0]);
  assertEquals(await other.keys(), MANY.map((key) => key.replace("a/", "b/")));
  const moved = (await second.must("HEAD", "/bkt/b/29")).headers;
  const names = ["x-amz-meta-by", "x-amz-tagging-count", "content-type"];
  assertEquals(names.map((it) => moved.get(it)), ["ann", "1", "text/x-a"]);
  assert(await other.isPublic("/bkt/b/10"));
});
