/** `zs3 cache`, `zs3 share` and the setting `caches`, on each deployment. */

import { assert, assertEquals, assertMatch, assertNotEquals, assertNotMatch } from "@std/assert";
import { AwsClient } from "aws4fetch";
import { runCacheCommand } from "../../../src/cli/commands/cache_command.ts";
import { share } from "../../../src/cli/commands/share_command.ts";
import { silentLog } from "../../../src/base/log.ts";
import { runUserCommand } from "../../../src/cli/commands/user_commands.ts";
import { parseConfig } from "../../../src/server/config/config.ts";
import { startServer } from "../../../src/server/start_server.ts";
import { LocalCluster } from "../../support/cluster/local_cluster.ts";
import { openTestDatabase } from "../../support/cluster/postgres.ts";
import { Program, runProgram } from "../../support/programs/program.ts";
import { TempDir } from "../../support/temp_dir.ts";
import { until } from "../../support/until.ts";

const ADMIN = "minioadmin:minioadmin";
const QUOTA = "<Quota><StorageQuota>0</StorageQuota></Quota>";
const VERSIONING = "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>";

/** A client of one server. Commands run in this process, which is cheaper than a child. */
class Client {
  constructor(readonly url: string) {}

  /** Returns the output, or the error message. A nonzero exit code precedes the output. */
  async run(line: string | string[], environment = {}): Promise<string> {
    const words = typeof line === "string" ? line.split(" ") : line;
    const lines: string[] = [];
    const print = (text: string) => void lines.push(text);
    try {
      const config = parseConfig([...words, `--port=${new URL(this.url).port}`], environment);
      const code = config.command === "cache"
        ? await runCacheCommand(config, print, () => {})
        : config.command === "share"
        ? await share(config, print, () => {})
        : await runUserCommand(config.command, { config, log: silentLog, print });
      return (code ? `${code} ` : "") + lines.join("\n");
    } catch (error) {
      return `error: ${error.message}`;
    }
  }

  async json(line: string) {
    const output = await this.run(`${line} --json`);
    assert(!output.startsWith("error"), output);
    return JSON.parse(output);
  }

  async send(token: string, method: string, path: string, body?: string, options = {}) {
    const [accessKeyId, secretAccessKey] = token.split(":");
    const client = new AwsClient({ accessKeyId, secretAccessKey, service: "s3", retries: 0 });
    const response = await client.fetch(this.url + path, { method, body, ...options });
    return { status: response.status, text: await response.text() };
  }

  async status(...request: Parameters<Client["send"]>): Promise<number> {
    return (await this.send(...request)).status;
  }
}

async function start(dir: TempDir, environment = {}) {
  const flags = ["--port=0", "--threads=1", "--durability=relaxed", `--data-dir=${dir.path}`];
  const server = await startServer(parseConfig(flags, environment));
  return Object.assign(new Client(server.url), { [Symbol.asyncDispose]: server.close });
}

/** Creates, uses, resizes, clears and removes a cache. `other` is another node, if there is one. */
async function useCache(client: Client, other: Client): Promise<void> {
  const cache = await client.json("cache create ci --size=50M --unused=14d");
  assertEquals([cache.url, cache.outcome], [`${client.url}/ci`, "created"]);
  const { writeToken, readToken } = cache;
  assertEquals(await other.status(readToken, "GET", "/ci/entry"), 404);
  assertEquals(await other.status(writeToken, "PUT", "/ci/entry", "built"), 200);
  assertEquals(await other.status(readToken, "PUT", "/ci/entry", "poisoned"), 403);
  assertEquals((await client.send(readToken, "GET", "/ci/entry")).text, "built");
  assertEquals(await (await fetch(await client.run("share ci/entry"))).text(), "built");

  await until(async () => (await other.json("cache list")).length === 1, "the list");
  const listed = await other.json("cache list");
  assertEquals(listed.map(({ name, sizeBytes }) => [name, sizeBytes]), [["ci", 50 * 2 ** 20]]);
  assertMatch(await other.run("cache list"), /^ci +52\.4 MB .* 14 days$/m);
  const stats = () => other.run("cache stats ci");
  await until(
    async () => /hits +2\n +misses +\d\n[^]*cache-ci-read/.test(await stats()),
    "the hits",
  );
  assertMatch(await other.run("cache stats absent"), /^error/);
  // Every node accepts a link that another one has signed.
  const link = (await client.run("share ci/ --force")).replace(client.url, other.url);
  assertMatch(await (await fetch(link)).text(), /href="\.\/entry"/);
  assertEquals(await (await fetch(`${link}entry`)).text(), "built");

  const resized = await other.json("cache create ci --size=60M");
  assertEquals(
    [resized.outcome, resized.bytes, resized.unusedMs, resized.writeToken, resized.readToken],
    ["updated", 60 * 2 ** 20, 14 * 86_400_000, writeToken, readToken],
  );
  assertMatch((await client.json("cache create ci --size=4P")).warnings[0], /disk space is only/);
  assertEquals(await other.run("cache clear ci"), "deleted 1 entry (5 bytes) from the cache ci");
  assertEquals(await client.status(readToken, "GET", "/ci/entry"), 404);
  assertEquals(await client.status(writeToken, "PUT", "/ci/entry", "again"), 200);
  assertMatch(await client.run("cache remove ci"), /^removed the cache ci with 1 entry/);
  assertEquals(await other.status(writeToken, "PUT", "/ci/entry", "late"), 403);
  await until(async () => await other.status(ADMIN, "HEAD", "/ci") === 404, "the removal");
  assertEquals(await other.json("user list"), []);
  await until(async () => /^there is no cache/.test(await client.run("cache list")), "no caches");
}

Deno.test("a cache on a single server", async (t) => {
  await using dir = await TempDir.make();
  await using client = await start(dir);

  await t.step("is created, resized, cleared and removed", () => useCache(client, client));

  await t.step(
    "is printed with the settings of every tool, and warnings go to stderr",
    async () => {
      const words = ["cache", "create", "shown", "--size=9M", `--port=${new URL(client.url).port}`];
      const { code, stdout, stderr } = await runProgram(words);
      assertEquals(code, 0, stderr);
      const { writeToken, readToken, settings } = await client.json("cache create shown");
      assert(stdout.includes(readToken));
      for (const tool of ["Gradle", "Bazel", "ccache", "sccache", "Nx", "Turborepo", "vcpkg"]) {
        const { text } = settings.find((each) => each.tool === tool);
        assert(stdout.includes(text) && text.includes(writeToken.split(":")[1]), tool);
      }
      assertMatch(stderr, /^warning: only this machine can reach /m);
      const proxied = await client.json(
        "cache create shown --size=1M --server-url=https://s3.example.com",
      );
      assertEquals([proxied.url, proxied.warnings], ["https://s3.example.com/shown", []]);
    },
  );

  await t.step("has keys that change no setting, even if other policies allow it", async () => {
    const { writeToken, readToken } = await client.json("cache create keys --size=9M");
    assertEquals(await client.status(ADMIN, "PUT", "/elsewhere"), 200);
    assertEquals(await client.status(writeToken, "PUT", "/elsewhere/key", "x"), 403);
    assertEquals(await client.status(writeToken, "PUT", "/keys/entry", "x"), 200);
    const headers = { "x-amz-acl": "public-read" };
    for (const token of [writeToken, readToken]) {
      const [user] = token.split(":");
      assertMatch(await client.run(`policy attach readwrite ${user}`), /has policy readwrite/);
      const statuses = [
        await client.status(token, "PUT", "/keys?quota", QUOTA),
        await client.status(token, "PUT", "/keys?versioning", VERSIONING),
        await client.status(token, "DELETE", "/keys?lifecycle"),
        await client.status(token, "DELETE", "/keys?policy"),
        await client.status(token, "PUT", "/keys?acl", undefined, { headers }),
        await client.status(token, "PUT", "/keys/entry?acl", undefined, { headers }),
        await client.status(token, "PUT", "/keys/public", "x", { headers }),
        await client.status(token, "DELETE", "/keys"),
        await client.status(token, "PUT", "/minio/admin/v3/set-bucket-quota?bucket=keys", "{}"),
      ];
      assertEquals(statuses, statuses.map(() => 403));
      const [ZS3_ACCESS_KEY, ZS3_SECRET_KEY] = token.split(":");
      for (
        const line of ["cache create keys --size=10M", "cache clear keys", "cache remove keys"]
      ) {
        assertMatch(await client.run(line, { ZS3_ACCESS_KEY, ZS3_SECRET_KEY }), /^error.*rejected/);
      }
    }
    assertEquals(await client.status(readToken, "DELETE", "/keys/entry"), 403);
    assertEquals(await client.status(writeToken, "PUT", "/elsewhere/key", "x"), 200);
  });

  await t.step("has tokens that a rotation revokes with everything derived from them", async () => {
    const old = await client.json("cache create rotated --size=9M");
    const { text } = await client.send(old.writeToken, "POST", "/", "Action=GetSessionToken", {
      aws: { service: "sts" },
      headers: { "content-type": "application/x-www-form-urlencoded" },
    });
    const field = (name: string) => new RegExp(`<${name}>([^<]+)`).exec(text)[1];
    await client.run("key disable cache-rotated-read cache-rotated-read");
    assertMatch((await client.json("cache create rotated")).warnings[0], /is disabled/);
    assertMatch(await client.run("cache create rotated --rotate"), /^replaced both tokens/m);
    assertNotMatch(await client.run("cache create rotated"), /replaced/);
    const next = await client.json("cache create rotated");
    for (const name of ["writeToken", "readToken"]) {
      assertNotEquals(next[name], old[name]);
      assertEquals(await client.status(old[name], "GET", "/rotated/entry"), 403);
      assertEquals(await client.status(next[name], "GET", "/rotated/entry"), 404);
    }
    const session = `${field("AccessKeyId")}:${field("SecretAccessKey")}`;
    const aws = { sessionToken: field("SessionToken") };
    assertEquals(await client.status(session, "PUT", "/rotated/entry", "x", { aws }), 403);
  });

  await t.step("never takes over, clears or removes a bucket with data unasked", async () => {
    await client.send(ADMIN, "PUT", "/photos");
    await client.send(ADMIN, "PUT", "/photos/beach.jpg", "x");
    assertMatch(
      await client.run("cache create photos --size=1M"),
      /^error.*would evict \d+ object version.*cache create photos --size=SIZE --force/,
    );
    assertMatch(await client.run("cache clear photos"), /^error.*photos is not a cache/);
    assertMatch(await client.run("cache remove photos"), /^error.*photos is not a cache/);
    assertMatch(await client.run("cache remove absent"), /^error.*no cache absent/);
    assertMatch((await client.send(ADMIN, "GET", "/photos?quota")).text, /<StorageQuota>0</);
    assertEquals((await client.json("cache create photos --size=1M --force")).outcome, "converted");

    await client.send(ADMIN, "PUT", "/photos?quota", QUOTA);
    const removed = await client.json("cache remove photos");
    assertEquals([removed.isBucketDeleted, removed.accessKeys.length], [false, 2]);
    assertEquals(await client.status(ADMIN, "GET", "/photos/beach.jpg"), 200);

    await client.send(ADMIN, "PUT", "/empty");
    assertEquals((await client.json("cache create empty --size=1M")).outcome, "converted");
  });

  await t.step("is not created from bad input or over other credentials", async () => {
    await client.run("user add cache-bad-read");
    await client.run("key add cache-bad-read cache-worse-write its-own-secret");
    const before = await client.json("user list");
    for (
      const [line, message] of [
        ["create bad --size=9M", /user cache-bad-read exists/],
        ["create worse --size=9M", /cache-worse-write is already in use/],
        ["create new", /needs a size/],
        ["create new --size=10", /--size must be a size/],
        ["create new --size=9M --unused=14", /--unused must be a duration/],
        ["create New --size=9M", /must be a bucket name/],
        ["clear new --size=9M", /flag of cache create/],
        ["remove bad", /no cache bad/],
      ]
    ) assertMatch(await client.run(`cache ${line}`), message);
    assertEquals(await client.json("user list"), before);
    for (const name of ["bad", "worse", "new"]) {
      assertEquals(await client.status(ADMIN, "HEAD", `/${name}`), 404);
    }
  });

  await t.step("is removed without the access keys that it did not create", async () => {
    await client.json("cache create extra --size=9M");
    await client.run("key add cache-extra-write second its-own-secret");
    assertMatch(
      (await client.json("cache create extra --rotate")).warnings[0],
      /second, is unchanged/,
    );
    assertMatch((await client.json("cache remove extra")).warnings[0], /other access keys/);
    assertEquals((await client.json("key list cache-extra-write")).map(({ key }) => key), [
      "second",
    ]);
  });

  await t.step("is cleared in batches, with all versions except the locked ones", async () => {
    const lock = { "x-amz-bucket-object-lock-enabled": "true" };
    await client.send(ADMIN, "PUT", "/large", undefined, { headers: lock });
    await client.json("cache create large --size=9M");
    const headers = { "x-amz-object-lock-legal-hold": "ON" };
    assertEquals(await client.status(ADMIN, "PUT", "/large/held", "x", { headers }), 200);
    for (const text of ["1", "2"]) await client.send(ADMIN, "PUT", "/large/twice", text);
    await client.send(ADMIN, "DELETE", "/large/twice");
    for (let n = 0; n < 1100; n++) Deno.writeTextFileSync(`${dir.path}/large/${n}`, "x");
    assertMatch(await client.run("cache clear large"), /^1 deleted 1102 entries.*1 locked object/);
    const { text } = await client.send(ADMIN, "GET", "/large?versions");
    assertEquals(text.match(/<Key>[^<]*/g), ["<Key>held"]);
    assertMatch(await client.run("cache remove large"), /^error.*bucket large remains/);
  });

  await t.step("shares only an object that exists, under any key", async () => {
    const { writeToken, readToken } = await client.json("cache create links --size=9M");
    const key = "a b/ü+%41?#&(1)*//x.zip";
    const path = key.split("/").map(encodeURIComponent).join("/");
    assertEquals(await client.status(writeToken, "PUT", `/links/${path}`, "zip"), 200);
    const [ZS3_ACCESS_KEY, ZS3_SECRET_KEY] = readToken.split(":");
    const reader = { ZS3_ACCESS_KEY, ZS3_SECRET_KEY };
    const link = await client.run(["share", `s3://links/${key}`, "--expires=2h"], reader);
    assertMatch(link, /X-Amz-Expires=7200&.*cache-links-read/);
    assertEquals(await (await fetch(link)).text(), "zip");
    assertMatch(await client.run("share links/absent"), /^error: there is no object links\/absent/);
    assertMatch(await client.run("share photos/beach.jpg", reader), /^error.*may not read/);
    assertMatch(await client.run("share links"), /^error.*BUCKET\/KEY/);
    for (const time of ["366d", "0", "7"]) {
      assertMatch(await client.run(`share links/a --expires=${time}`), /^error.*from 1s to 365d,/);
    }
    const folder = await client.run(["share", "links/a b/", "--expires=14d"], reader);
    assertEquals(await (await fetch(folder + path.slice("a%20b/".length))).text(), "zip");
  });

  await t.step("shares no link that a policy would refuse", async () => {
    const { writeToken } = await client.json("cache create private --size=9M");
    const Statement = [{
      Effect: "Deny",
      Principal: "*",
      Action: "s3:GetObject",
      Resource: "arn:aws:s3:::private/*",
      Condition: { StringEquals: { "s3:authType": "REST-QUERY-STRING" } },
    }];
    const policy = JSON.stringify({ Version: "2012-10-17", Statement });
    assertEquals(await client.status(ADMIN, "PUT", "/private?policy", policy), 204);
    assertEquals(await client.status(writeToken, "PUT", "/private/entry", "x"), 200);
    assertEquals(await client.status(writeToken, "GET", "/private/entry"), 200);
    const [ZS3_ACCESS_KEY, ZS3_SECRET_KEY] = writeToken.split(":");
    assertMatch(
      await client.run("share private/entry", { ZS3_ACCESS_KEY, ZS3_SECRET_KEY }),
      /^error.*may not read/,
    );
  });
});

Deno.test("the caches setting is applied at every start, and spares other buckets", async () => {
  await using dir = await TempDir.make();
  const declare = (caches: object) => ({ ZS3_CACHES: JSON.stringify(caches), W: "chosen-secret" });
  const write = { secretKeyVariable: "W" };
  let readToken: string;
  {
    await using client = await start(dir, declare({ ci: { size: "1M", unused: "1d", write } }));
    assertEquals(await client.status("cache-ci-write:chosen-secret", "PUT", "/ci/entry", "x"), 200);
    const rotated = await client.json("cache create ci --rotate");
    assertMatch(rotated.warnings[0], /caches setting will restore its own secret keys/);
    ({ readToken } = rotated);
    await client.send(ADMIN, "PUT", "/photos");
    await client.send(ADMIN, "PUT", "/photos/beach.jpg", "x");
  }
  const refusal = await start(dir, declare({ photos: { size: "1M" } })).catch((error) => error);
  assertMatch(refusal.message, /^cannot create the cache photos: .*would evict/);
  await using client = await start(dir, declare({ ci: { size: "2M", write } }));
  const cache = await client.json("cache create ci");
  assertEquals(
    [cache.outcome, cache.bytes, cache.unusedMs, cache.writeToken, cache.readToken],
    ["unchanged", 2 ** 21, undefined, "cache-ci-write:chosen-secret", readToken],
  );
});

Deno.test("a served folder can be a cache, unless it is read-only", async () => {
  await using dir = await TempDir.make();
  await using disk = await TempDir.make();
  for (const name of ["ssd", "fixed", "home"]) await Deno.mkdir(`${disk.path}/${name}`);
  await Deno.writeTextFile(`${disk.path}/home/photo`, "the only copy");
  await using client = await start(dir, {
    ZS3_BUCKETS:
      `home:dir=${disk.path}/home,ssd:dir=${disk.path}/ssd,fixed:dir=${disk.path}/fixed:readonly`,
    ZS3_CACHES: '{"ssd": {"size": "9M"}}',
  });
  const refusal = /evict 1 object version, by deleting the files in \S+home\./;
  assertMatch(await client.run("cache create home --size=9M"), refusal);
  assertMatch(await client.run("cache create fixed --size=9M --force"), /^error.*read-only/);
  const { writeToken } = await client.json("cache create ssd");
  assertEquals(await client.status(writeToken, "PUT", "/ssd/entry", "x"), 200);
  const { objects, isBucketDeleted, warnings } = await client.json("cache remove ssd");
  assertEquals([objects, isBucketDeleted], [1, false]);
  assertMatch(warnings[0], /remains until you remove its folder/);
});

const DECLARED = '--caches={"declared":{"size":"10M"}}';

async function useCluster(nodes: readonly Program[]): Promise<void> {
  const [first, second] = nodes.map(({ url }) => new Client(url));
  const { writeToken } = await first.json("cache create declared");
  assertEquals(await second.status(writeToken, "PUT", "/declared/entry", "x"), 200);
  assertMatch((await second.json("cache remove declared")).warnings[0], /create the cache again/);
  await useCache(first, second);
}

Deno.test("a cache in a cluster of peers", async () => {
  await using cluster = await LocalCluster.start({ nodes: 2, flags: [DECLARED] });
  await useCluster(cluster.programs);
});

const database = await openTestDatabase();

Deno.test("a cache in a cluster with PostgreSQL", { ignore: !database }, async () => {
  const options = {
    flags: ["--distributed", `--index=${database}`, DECLARED],
    environment: { ZS3_CLUSTER_SECRET: crypto.randomUUID() },
  };
  await using nodes = new AsyncDisposableStack();
  const startNode = async () => nodes.use(await Program.start(options));
  await useCluster(await Promise.all([startNode(), startNode()]));
});
