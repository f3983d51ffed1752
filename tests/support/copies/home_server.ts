/**
 * Sets up a home server with a served folder, a versioned bucket, a restricted member, a mirror and
 * an off-site copy. It keeps a snapshot of everything from before the last changes.
 */

import { cpSync, existsSync } from "node:fs";
import { assert, assertEquals } from "@std/assert";
import { AwsClient } from "aws4fetch";
import { AWKWARD } from "../advice.ts";
import { administrator, endpointOf, makeUserAs, policy } from "../clients/actions.ts";
import { flipByte } from "../disks/flip_byte.ts";
import { runInProcess } from "../programs/run_in_process.ts";
import { TempDir } from "../temp_dir.ts";
import { until } from "../until.ts";
import { remoteCredentials, startZs3 } from "./remote_targets.ts";
import { ADMIN, clientOf, startSource } from "./whole_server.ts";
import { letCopiesRun } from "./held_copies.ts";

const VERSIONING = "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>";
const META = { "x-amz-meta-by": "alice" };
const ENCRYPTED = { "x-amz-server-side-encryption": "AES256" };
const YEAR_MS = 366 * 86_400_000;
/** The objects, whose final content is their name. */
const OBJECTS = [
  ...["kept", "decayed", "edited", "emptied", "older", "private/tax"].map((key) => `photos/${key}`),
  ...["report", "secret"].map((key) => `docs/${key}`),
];

export type Home = Awaited<ReturnType<typeof openHome>>;

export async function openHome({ hasCopies = true } = {}) {
  await using stack = new AsyncDisposableStack();
  stack.use(letCopiesRun()); // A held copy could not show that a lost server leaves it alone.
  const dir = `${stack.use(await TempDir.make()).path}/${AWKWARD}`;
  Deno.mkdirSync(`${dir}/photos`, { recursive: true });
  const target = stack.use(await startZs3({ buckets: ["copy"] }));
  const direct = clientOf(target.url, {
    accessKeyId: target.accessKey,
    secretAccessKey: target.secretKey,
  });
  const listOffsite = async () =>
    [...(await direct.must("GET", "/copy")).text.matchAll(/<Key>(.*?)</g)].map(([, key]) => key);
  const readCopies = async () => {
    const copies = new Map();
    for (const name of OBJECTS) {
      const { status, text, headers } = await direct.send("GET", `/copy/${name}`);
      if (status === 200) copies.set(`offsite ${name}`, text + headers.get("x-amz-meta-by"));
      const path = `${dir}/mirror/${name}`;
      // A restore may encrypt the same content again.
      if (name === "docs/secret") continue;
      if (existsSync(path)) copies.set(`mirror ${name}`, Deno.readTextFileSync(path));
    }
    return copies;
  };
  const copy = (from: string, to: string) =>
    cpSync(`${dir}/${from}`, `${dir}/${to}`, { recursive: true, preserveTimestamps: true });
  let server;
  /** The last status that `settle` has read. */
  let status;
  let lateMember;
  let goodCopies = new Map();
  const earlierOffsite = new Map();

  /** No copy can become current while the served folder is missing. */
  const lacksFolder = (problems: string[]) => /bucket photos is missing/.test(problems.join());

  /** A mirror that was taken over is `down` until its next check, and `settle` accepts `down`. */
  async function untilMirrorIsUp(): Promise<void> {
    let mirror;
    await until(async () => {
      const { serverTargets, problems } = await server.status();
      mirror = serverTargets.find(({ url }) => url === home.mirror);
      return mirror.state !== "down" || lacksFolder(problems);
    }, () => `the next check of the mirror: ${JSON.stringify(mirror)}`);
  }

  const home = {
    dataDir: `${dir}/data`,
    mirror: `${dir}/mirror`,
    offsite: `${target.url}/copy`,
    flags: [`--data-dir=${dir}/data`, `--buckets=photos:dir=${dir}/photos`],
    serverFlags: [] as string[],
    secret: ADMIN.secretAccessKey,
    /** The outputs of all commands since the set-up. */
    outputs: [] as string[],

    async start(dataDir = `${dir}/data`) {
      const flags = [...home.flags.slice(1), ...home.serverFlags];
      server = await startSource({ dataDir, flags, secretAccessKey: home.secret });
    },
    async stop() {
      await server?.close();
      server = undefined;
    },
    async zs3(...words: string[]) {
      const result = await runInProcess(words, {
        ZS3_HOST: "127.0.0.1",
        ZS3_PORT: server ? new URL(server.url).port : "0",
        ...remoteCredentials(target),
        ZS3_ACCESS_KEY: ADMIN.accessKeyId,
        ZS3_SECRET_KEY: home.secret,
      }).catch((error) => {
        if (error.constructor.name !== "StartError") throw error;
        return { code: 1, output: error.message };
      });
      home.outputs.push(`$ zs3 ${words.join(" ")}`, result.output);
      const takesMirror = words.includes("--take-over") && words.includes(`--to=${home.mirror}`);
      if (takesMirror && result.code === 0) await untilMirrorIsUp();
      return result;
    },
    /** Waits until no target has work left that it can do, and returns the problems. */
    async settle(): Promise<string[]> {
      await until(async () => {
        const { replication = [], serverTargets = [], problemDetails } = status = await server
          .status();
        const isDown = (id) => serverTargets.some((it) => it.id === id && it.state === "down");
        return lacksFolder(status.problems) ||
          !problemDetails.some(({ kind }) => kind === "target-not-started") &&
            [...replication, ...serverTargets].every(({ state, id, serverTargetId }) =>
              ["current", "down"].includes(state) || isDown(serverTargetId ?? id)
            );
      }, () => JSON.stringify(status));
      return status.problems;
    },

    async lose(path: string, { decays = false, isReplaced = false } = {}) {
      Deno.removeSync(`${dir}/${path}`, { recursive: true });
      if (isReplaced) Deno.mkdirSync(`${dir}/${path}`);
      if (decays) await flipByte(`${dir}/photos/decayed`, 1);
      await noteGoodCopies();
    },
    emptyDataDir() {
      for (const { name } of Deno.readDirSync(`${dir}/data`)) {
        if (name !== ".encryption-keys") {
          Deno.removeSync(`${dir}/data/${name}`, { recursive: true });
        }
      }
    },
    async rollBack(path: string) {
      Deno.removeSync(`${dir}/${path}`, { recursive: true });
      copy(`earlier/${path}`, path);
      await noteGoodCopies();
    },
    /** Empties two files, and replaces a third with an older one. */
    spoilFiles() {
      for (const path of ["photos/emptied", "data/docs/report"]) {
        Deno.truncateSync(`${dir}/${path}`);
      }
      Deno.writeTextFileSync(`${dir}/photos/older`, "old");
      Deno.utimeSync(`${dir}/photos/older`, 1e9, 1e9);
    },
    /** Puts a result of `zs3 backup` in the place of the data directory and the served folder. */
    async putBackupBack() {
      const backup = ["backup", home.flags[0], `--to=${dir}/backup`];
      assertEquals((await home.zs3(...backup)).code, 0);
      await home.lose("data");
      await home.lose("photos");
      copy("backup", "data");
      home.flags.pop();
    },
    /** Takes a snapshot of the running server, and rolls `path` back to it after more work. */
    async rollBackRunning(path: string) {
      await home.start();
      await put("photos/kept");
      await home.settle();
      // All threads of the server wait during this synchronous copy, as they do in a snapshot.
      copy("data", "running/data");
      await home.work();
      await home.stop();
      goodCopies = await readCopies();
      await home.lose(path);
      copy(`running/${path}`, path);
    },
    /** Adds an object and a user, which the server must have from then on. */
    async work() {
      await put("docs/late");
      lateMember = await makeUser("late");
      await home.settle();
    },
    async runClone() {
      copy("data", "clone");
      await home.start(`${dir}/clone`);
      await home.settle();
      await home.stop();
    },
    async loseOffsite() {
      for (const key of await listOffsite()) await direct.must("DELETE", `/copy/${key}`);
      await noteGoodCopies();
    },
    async rollBackOffsite() {
      await home.loseOffsite();
      for (const [key, { bytes, headers }] of earlierOffsite) {
        const kept = [...headers].filter(([name]) => /^x-amz-(meta|server)|-type$/.test(name));
        await direct.must("PUT", `/copy/${key}`, bytes, Object.fromEntries(kept));
      }
      await noteGoodCopies();
    },

    /** Returns whether a restore has doubted the object, or `--take-over` has listed `pattern`. */
    isNamed: (name: string, pattern: string) =>
      new RegExp(`^(${name}\\b.*: not verified:|  ${pattern})`, "m").test(home.outputs.join("\n")),
    /** Returns the objects whose intact, latest copy has changed since the loss. */
    async listReplacedCopies(): Promise<string[]> {
      const now = await readCopies();
      return [...goodCopies].filter(([place, content]) => now.get(place) !== content)
        .map(([place]) => place.split(" ")[1]);
    },
    /** Returns what the server lacks of its last state. */
    async listLosses(): Promise<string[]> {
      const losses = await home.memberReads("kept") ? [] : ["users"];
      for (const name of OBJECTS) {
        const { text, headers } = await read(name);
        if (text !== name || headers.get("x-amz-meta-by") !== "alice") losses.push(name);
      }
      if (lateMember !== undefined) losses.push(...await listLostWork());
      const first = await read(`docs/report?versionId=${firstVersion}`);
      return first.text === "draft" ? losses : [...losses, "docs/report"];
    },
    async memberReads(key: string, { keys } = member): Promise<boolean> {
      const { accessKeyId, secretKey: secretAccessKey } = keys;
      return (await read(`photos/${key}`, { accessKeyId, secretAccessKey })).status === 200;
    },
    hasWork: async () => (await listLostWork()).length === 0,
    put: (name: string) => put(name),
    /** A new status would show `copying` whenever a routine search is reading the folders. */
    listSettledStates: () => status.serverTargets.map(({ state }) => state),
    hasTargets: async () => (await server.status()).serverTargets !== undefined,
    async assertProtected() {
      const { code, output } = await home.zs3("replication", "verify", "--all", "--read");
      // A mirror that was taken over retains the versions that the server lacks.
      assert(code === 0 || /^(extra: .*\n)+(?![a-z]+: )/.test(output), output);
      await home.assertKeepsAYear();
    },
    async assertKeepsAYear() {
      const { serverTargets = [] } = await server.status();
      assert(serverTargets.every(({ keepMs }) => keepMs === YEAR_MS), home.outputs.join("\n"));
    },
    [Symbol.asyncDispose]: () => resources.disposeAsync(),
  };
  stack.defer(home.stop);

  /** Forgets the copies that the loss itself has destroyed or outdated. */
  async function noteGoodCopies() {
    const now = await readCopies();
    goodCopies = new Map([...goodCopies].filter(([place, content]) => now.get(place) === content));
  }
  async function listLostWork(): Promise<string[]> {
    const losses = (await read("docs/late")).text === "docs/late" ? [] : ["docs/late"];
    return await home.memberReads("kept", lateMember) ? losses : [...losses, "users"];
  }
  /** Sends a GET without retries. */
  async function read(path: string, keys = { ...ADMIN, secretAccessKey: home.secret }) {
    const client = new AwsClient({ ...keys, service: "s3", retries: 0 });
    const response = await client.fetch(`${server.url}/${path}`);
    return { status: response.status, headers: response.headers, text: await response.text() };
  }
  const put = (name: string, content = name) =>
    server.must("PUT", `/${name}`, content, { ...META, ...(name === "docs/secret" && ENCRYPTED) });
  const openAdmin = () =>
    administrator(endpointOf(server), { ...ADMIN, secretKey: ADMIN.secretAccessKey });
  const reading = { Action: "s3:GetObject", Resource: "arn:aws:s3:::photos/*" };
  const makeUser = (name: string) =>
    makeUserAs(openAdmin(), endpointOf(server), name, { Effect: "Allow", ...reading });

  await home.start();
  await server.must("PUT", "/docs");
  await server.must("PUT", "/docs?versioning", VERSIONING);
  const firstVersion = (await put("docs/report", "draft")).headers.get("x-amz-version-id");
  await put("photos/edited", "draft");
  const later = ["docs/report", "photos/edited"];
  for (const name of OBJECTS) if (!later.includes(name)) await put(name);
  const member = await makeUser("member");
  const Principal = {
    AWS: /<Arn>(.*?)</.exec(await openAdmin().do("GetUser", { UserName: "member" }))[1],
  };
  const denial = {
    ...reading,
    Effect: "Deny",
    Principal,
    Resource: "arn:aws:s3:::photos/private/*",
  };
  await server.must("PUT", "/photos?policy", JSON.stringify(policy(denial)));
  for (const to of hasCopies ? [home.mirror, home.offsite] : []) {
    assertEquals(
      (await home.zs3("replication", "add", "--all", `--to=${to}`, "--keep=1y")).code,
      0,
    );
  }
  await home.settle();
  await home.stop();
  for (const path of hasCopies ? ["data", "mirror"] : []) copy(path, `earlier/${path}`);
  for (const key of await listOffsite()) {
    earlierOffsite.set(key, await direct.must("GET", `/copy/${key}`));
  }
  await home.start();
  for (const name of later) await put(name);
  assertEquals(await home.settle(), []);
  assertEquals([await home.listLosses(), await home.memberReads("private/tax")], [[], false]);
  await home.stop();
  goodCopies = await readCopies();
  home.outputs.length = 0;
  const resources = stack.move();
  return home;
}
