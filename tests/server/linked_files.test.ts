// Tags: slow

/** Tests that a symbolic link gives no access to a file that the caller's policy denies. */

import { assert, assertEquals, assertStringIncludes } from "@std/assert";
import { hash } from "node:crypto";
import { existsSync } from "node:fs";
import { allow, endpointOf, makeUserAs, TestUser } from "../support/clients/actions.ts";
import { ADMIN, clientOf, restoreAll, startSource } from "../support/copies/whole_server.ts";
import { TempDir } from "../support/temp_dir.ts";
import { until } from "../support/until.ts";

const COMMAND = { "x-zs3-command": "1" };
const VERSIONED = "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>";
const SECRET = "bob's secret";
const ADMIN_KEYS = { ...ADMIN, secretKey: ADMIN.secretAccessKey };

async function addAnn(server) {
  const endpoint = endpointOf(server);
  const rights = [allow("s3:List*"), allow("s3:*", "arn:aws:s3:::home/ann/*")];
  const { keys } = await makeUserAs(new TestUser(endpoint, ADMIN_KEYS), endpoint, "ann", ...rights);
  const credentials = { ...keys, secretAccessKey: keys.secretKey };
  return { ...clientOf(server.url, credentials), keys: credentials };
}

function denyReading(path: string): string {
  const denial = { ...allow("s3:GetObject", `arn:aws:s3:::${path}`), Effect: "Deny" };
  return JSON.stringify({ Version: "2012-10-17", Statement: [{ ...denial, Principal: "*" }] });
}

Deno.test("a symbolic link in a member's folder", {
  ignore: Deno.build.os === "windows",
}, async (t) => {
  await using temp = await TempDir.make();
  const root = `${temp.path}/home`;
  for (const name of ["ann", "bob", "#recycle"]) {
    Deno.mkdirSync(`${root}/${name}`, { recursive: true });
  }
  Deno.writeTextFileSync(`${root}/ann/own`, "ann's");
  Deno.writeTextFileSync(`${root}/bob/small`, SECRET);
  Deno.writeTextFileSync(`${root}/bob/large`, SECRET.repeat(100_000));
  Deno.writeTextFileSync(`${root}/#recycle/old`, SECRET);
  const links = {
    small: "../bob/small",
    large: "../bob/large",
    chained: "small",
    keyless: "../#recycle/old",
  };
  for (const [name, target] of Object.entries({ ...links, alias: "own" })) {
    Deno.symlinkSync(target, `${root}/ann/${name}`);
  }
  const buckets = [`home:dir=${root}`];
  await using server = await startSource({ dataDir: `${temp.path}/data`, buckets });
  const ann = await addAnn(server);

  await t.step("is listed without the name of a denied target", async () => {
    const targetOf = async (client, name) => {
      const query = `list-type=2&x-zs3-file-time=true&prefix=ann/${name}`;
      const { text } = await client.must("GET", `/home?${query}`);
      return Array.from(text.matchAll(/<Symlink>(.*?)</g), ([, key]) => key).join();
    };
    assertEquals(await targetOf(ann, "small"), "");
    assertEquals(await targetOf(ann, "alias"), "ann/own");
    assertEquals(await targetOf(server, "small"), "bob/small");
    assertEquals(await targetOf(ann, "chained"), "");
    assertEquals(await targetOf(server, "chained"), "ann/small,bob/small");
    // This link leads to ann's own file, but through a name that she may not know.
    Deno.symlinkSync("../ann/own", `${root}/bob/detour`);
    Deno.symlinkSync("../bob/detour", `${root}/ann/detour`);
    await ann.must("HEAD", "/home/ann/detour");
    assertEquals(await targetOf(ann, "detour"), "ann/own");
    assertEquals(await targetOf(server, "detour"), "bob/detour,ann/own");
  });

  await t.step("needs permission for its target in every kind of read", async () => {
    const [, id] = /<UploadId>(.*?)</.exec((await ann.must("POST", "/home/ann/new?uploads")).text);
    const readAll = (name) => {
      const path = `/home/ann/${name}`;
      const source = { "x-amz-copy-source": `home/ann/${name}` };
      return Array.fromAsync([
        ["GET", path],
        ["HEAD", path],
        ["GET", `${path}?attributes`, undefined, { "x-amz-object-attributes": "ETag" }],
        ["PUT", "/home/ann/copy", "", source],
        ["PUT", `/home/ann/new?partNumber=1&uploadId=${id}`, "", source],
        ["PUT", path, "", { ...source, "x-amz-metadata-directive": "REPLACE" }],
      ], async (request) => (await ann.send(...request)).status);
    };
    for (const name of Object.keys(links)) {
      assertEquals(await readAll(name), Array(6).fill(403), name);
      assertStringIncludes((await server.must("GET", `/home/ann/${name}`)).text, SECRET);
    }
    assertEquals(await readAll("alias"), Array(6).fill(200));
  });

  await t.step("is listed without the size and the hash of a denied target", async () => {
    for (const query of ["", "&list-type=2", "&versions"]) {
      const describe = async (client, name) => {
        const { text } = await client.must("GET", `/home?prefix=ann/${name}${query}`);
        return /<ETag>&quot;(\w+).*<Size>(\d+)/.exec(text).slice(1);
      };
      const factsOf = (text) => [hash("md5", text), `${text.length}`];
      assertEquals(await describe(ann, "small"), factsOf(""));
      assertEquals(await describe(ann, "alias"), factsOf("ann's"));
      assertEquals(await describe(server, "small"), factsOf(SECRET));
    }
  });

  await t.step("no longer restricts a plain file that replaces it", async () => {
    const path = `${root}/ann/gift`;
    for (const isListed of [false, true]) {
      Deno.writeTextFileSync(`${root}/bob/gift`, SECRET);
      Deno.symlinkSync("../bob/gift", path);
      assertEquals((await ann.send("GET", "/home/ann/gift")).status, 403);
      await server.must("DELETE", "/home/ann/gift?tagging");
      Deno.renameSync(`${root}/bob/gift`, path);
      const list = async () => (await ann.must("GET", "/home?prefix=ann/gift")).text;
      if (isListed) await until(async () => (await list()).includes(hash("md5", SECRET)));
      assertEquals((await ann.must("GET", "/home/ann/gift")).text, SECRET);
      await ann.must("DELETE", "/home/ann/gift");
      await until(() => !existsSync(path));
    }
  });

  await t.step("is checked again when it gets a target of the same size and time", async () => {
    const folder = `${temp.path}/data/plain`;
    await server.must("PUT", "/plain");
    for (const name of ["open", "closed"]) {
      Deno.writeTextFileSync(`${folder}/${name}`, name[0].repeat(2_000_000));
      Deno.utimeSync(`${folder}/${name}`, 1e9, 1e9);
    }
    await server.must("PUT", "/plain?policy", denyReading("plain/closed"));
    Deno.symlinkSync("open", `${folder}/link`);
    await server.must("GET", "/plain/link");
    Deno.removeSync(`${folder}/link`);
    Deno.symlinkSync("closed", `${folder}/link`);
    assertEquals((await server.send("GET", "/plain/link")).status, 403);
    Deno.removeSync(`${folder}/link`);
  });

  await t.step("does not reveal its target through a mirror's past", async () => {
    await server.replication({}, "add", "--all", `--to=${temp.path}/mirror`);
    await server.settle();
    Deno.symlinkSync("../bob/small", `${root}/ann/brief`);
    await server.must("HEAD", "/home/ann/brief");
    await server.settle();
    const atMs = Date.now();
    await until(() => Date.now() > atMs);
    for (const key of ["ann/brief", "ann/chained"]) {
      await ann.must("DELETE", `/home/${key}`);
      await server.settle();
      const order = { bucket: "home", path: key };
      const body = JSON.stringify({ ...order, depth: "file" });
      const { text } = await server.must("POST", "/_zs3/restore/list", body, COMMAND);
      const { stateId } = JSON.parse(text.split("\n")[0]).states.findLast((it) => it.stateId);
      const path = `/_zs3/restore/content?bucket=home&key=${key}&stateId=${stateId}`;
      assertEquals((await ann.send("GET", path)).status, 403);
      assertEquals((await server.must("GET", path)).text, SECRET);
      await ann.must("POST", "/_zs3/restore", JSON.stringify({ ...order, atMs }), COMMAND);
      assert(!(await ann.send("GET", `/home/${key}`)).text.includes(SECRET));
    }
  });

  await t.step("does not reveal its target as a noncurrent or promoted version", async () => {
    await server.must("PUT", "/home?versioning", VERSIONED);
    const { headers } = await ann.must("PUT", "/home/ann/small", "new");
    const old = "/home/ann/small?versionId=null";
    assertEquals((await ann.send("GET", old)).status, 403);
    assertEquals((await server.must("GET", old)).text, SECRET);
    await ann.must("DELETE", `/home/ann/small?versionId=${headers.get("x-amz-version-id")}`);
    assertEquals((await ann.send("GET", "/home/ann/small")).status, 403);
  });
});

for (const kind of ["a mirror", "an S3 copy"]) {
  Deno.test(`the past of a short-lived link in ${kind} needs permission for its target`, {
    ignore: Deno.build.os === "windows",
  }, async () => {
    await using temp = await TempDir.make();
    const root = `${temp.path}/home`;
    for (const name of ["ann", "bob"]) Deno.mkdirSync(`${root}/${name}`, { recursive: true });
    Deno.writeTextFileSync(`${root}/ann/own`, "ann's");
    Deno.writeTextFileSync(`${root}/bob/secret`, SECRET);
    await using target = await startSource({ dataDir: `${temp.path}/target`, buckets: ["copy"] });
    const buckets = [`home:dir=${root}`];
    await using server = await startSource({ dataDir: `${temp.path}/data`, buckets });
    const ann = await addAnn(server);
    const to = kind === "a mirror" ? `${temp.path}/mirror` : `${target.url}/copy`;
    await server.replication(
      { ...ADMIN_KEYS, accessKey: ADMIN.accessKeyId },
      "add",
      "--all",
      `--to=${to}`,
    );
    await server.settle();
    const links = { denied: "../bob/secret", allowed: "own" };
    for (const [name, target] of Object.entries(links)) {
      Deno.symlinkSync(target, `${root}/ann/${name}`);
      await server.must("HEAD", `/home/ann/${name}`);
    }
    await server.settle();
    const atMs = Date.now();
    await until(() => Date.now() > atMs);
    for (const name of Object.keys(links)) await ann.must("PUT", `/home/ann/${name}`, "new");
    await server.settle();

    const post = (client, route, name, fields) => {
      const body = JSON.stringify({ bucket: "home", path: `ann/${name}`, ...fields });
      return client.must("POST", `/_zs3/${route}`, body, COMMAND);
    };
    const readPast = async (client, name) => {
      const { text } = await post(client, "restore/list", name, { depth: "file" });
      const { stateId, size } = JSON.parse(text.split("\n")[0]).states.findLast((it) => it.stateId);
      const query = `bucket=home&key=ann/${name}&stateId=${encodeURIComponent(stateId)}`;
      const reply = await client.send("GET", `/_zs3/restore/content?${query}`);
      return [size, reply.status === 200 ? reply.text : reply.status];
    };
    assertEquals(await readPast(ann, "denied"), [0, 403]);
    assertEquals(await readPast(ann, "allowed"), [5, "ann's"]);
    assertEquals(await readPast(server, "denied"), [SECRET.length, SECRET]);
    await post(ann, "restore", "denied", { atMs });
    assertEquals((await ann.must("GET", "/home/ann/denied")).text, "new");

    await server.must("PUT", "/home?policy", denyReading("home/bob/*"));
    assertEquals(await readPast(server, "denied"), [0, 403]);
    assertEquals(await readPast(server, "allowed"), [5, "ann's"]);
  });
}

for (const kind of ["a mirror", "an S3 copy"]) {
  Deno.test(`the records of a link follow moves, also in ${kind}`, {
    ignore: Deno.build.os === "windows",
  }, async (t) => {
    await using temp = await TempDir.make();
    const root = `${temp.path}/home`;
    for (const name of ["ann", "bob/trip"]) Deno.mkdirSync(`${root}/${name}`, { recursive: true });
    Deno.writeTextFileSync(`${root}/bob/trip/photo`, "photo");
    Deno.writeTextFileSync(`${root}/ann/diary`, SECRET);
    Deno.symlinkSync("photo", `${root}/bob/trip/best`);
    for (const name of ["link", "by-hand"]) Deno.symlinkSync("diary", `${root}/ann/${name}`);
    await using target = await startSource({ dataDir: `${temp.path}/target`, buckets: ["copy"] });
    const buckets = [`home:dir=${root}`];
    await using server = await startSource({ dataDir: `${temp.path}/data`, buckets });
    const ann = await addAnn(server);
    await server.must("PUT", "/home?versioning", VERSIONED);
    const to = kind === "a mirror" ? `${temp.path}/mirror` : `${target.url}/copy`;
    const remote = { ...ADMIN_KEYS, accessKey: ADMIN.accessKeyId };
    await server.replication(remote, "add", "--all", `--to=${to}`);
    await server.settle();
    const rename = (from, to) =>
      server.must("PUT", `/home/${to}?renameObject`, "", { "x-amz-rename-source": `home/${from}` });
    /** Overwrites a link, and returns the path of the version that it was. */
    const overwrite = async (key) => {
      const id = (await server.must("HEAD", `/home/${key}`)).headers.get("x-amz-version-id");
      await server.must("PUT", `/home/${key}`, "new");
      await server.settle();
      return `/home/${key}?versionId=${id}`;
    };
    const statuses = new Map<string, number>();
    const expect = async (path, status) =>
      assertEquals((await ann.send("GET", path)).status, statuses.set(path, status).get(path));

    await t.step("a link that moves with its target", async () => {
      await rename("bob/trip/", "ann/trip/");
      assertStringIncludes((await ann.must("GET", "/home?prefix=ann/trip/best")).text, "<Size>5<");
      await expect(await overwrite("ann/trip/best"), 200);
    });

    await t.step("a target that leaves, and a link that is changed to follow it", async () => {
      const version = await overwrite("ann/link");
      await expect(version, 200);
      await rename("ann/diary", "bob/diary");
      await expect(version, 403);
      Deno.removeSync(`${root}/ann/by-hand`);
      Deno.symlinkSync("../bob/diary", `${root}/ann/by-hand`);
      await expect(await overwrite("ann/by-hand"), 403);
    });

    await t.step("a restored server", async () => {
      const verified = await server.replication(remote, "verify", "--all");
      assertEquals(verified.code, 0, verified.output);
      const dataDir = `${temp.path}/new`;
      const folder = `${temp.path}/new-home`;
      Deno.mkdirSync(folder);
      const buckets = [`home:dir=${folder}`];
      const words = [`--from=${to}`, `--data-dir=${dataDir}`, `--buckets=${buckets}`];
      const { output } = await restoreAll(remote, [...words, "--detached"]);
      await using restored = await startSource({ dataDir, buckets });
      const member = clientOf(restored.url, ann.keys);
      for (const [path, status] of statuses) {
        assertEquals((await member.send("GET", path)).status, status, `${path}: ${output}`);
      }
    });
  });
}
