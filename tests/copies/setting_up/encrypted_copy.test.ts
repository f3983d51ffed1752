// Tags: slow

/** The encrypted copy as its owner uses it. The contracts of targets and restores also cover it. */

import { assert, assertEquals, assertMatch, assertNotMatch, assertRejects } from "@std/assert";
import { Buffer } from "node:buffer";
import { dirname } from "node:path";
import { patternBytes } from "../../support/bytes.ts";
import { administrator, endpointOf, makeUserAs } from "../../support/clients/actions.ts";
import { startProviderMock } from "../../support/copies/provider_mock.ts";
import { createRemoteBucket, remoteCredentials } from "../../support/copies/remote_targets.ts";
import { openStoredName, RECOVERY_KEY, watchTraffic } from "../../support/copies/sealed_copies.ts";
import { ADMIN, clientOf, startSource } from "../../support/copies/whole_server.ts";
import { runInProcess } from "../../support/programs/run_in_process.ts";
import { TempDir } from "../../support/temp_dir.ts";
import { until } from "../../support/until.ts";
import { sealedNameOf } from "../../../src/copies/replication/format/sealed_history.ts";
import { FileHasher } from "../../../src/standalone/maintenance/file_hasher.ts";

const WRONG_KEY = RECOVERY_KEY.replace("ZS3", "ZS4");
const WITH_KEY = { ZS3_RECOVERY_KEY: RECOVERY_KEY };
/** Two chunks. */
const MOVIE = patternBytes(4.5 * 2 ** 20, 1);

/** Starts a server that serves the folder `family`, and a target that looks for its words. */
async function openWorld({ isEncrypted = true } = {}) {
  const stack = new AsyncDisposableStack();
  const dir = stack.use(await TempDir.make()).path;
  const target = stack.use(await startProviderMock());
  await createRemoteBucket(target.direct, "copy");
  if (isEncrypted) {
    stack.use(watchTraffic(target, ["family", "holiday", "seashells", "grandmother"]));
  }
  Deno.mkdirSync(`${dir}/family/holiday`, { recursive: true });
  const url = `${target.url}/copy/home`;
  const { accessKey: accessKeyId, secretKey: secretAccessKey } = target;
  const world = {
    dir,
    target,
    url,
    server: undefined,
    secret: ADMIN.secretAccessKey,
    provider: clientOf(target.direct.url, { accessKeyId, secretAccessKey }),
    async start(dataDir = "data", flags = []) {
      const buckets = [`family:dir=${dir}/family`];
      const options = { dataDir: `${dir}/${dataDir}`, buckets, flags };
      world.server = await startSource({ ...options, secretAccessKey: world.secret });
    },
    async stop() {
      await world.server?.close();
      world.server = undefined;
    },
    zs3: (line: string, environment = {}) =>
      runInProcess(line.split(" "), {
        ZS3_ACCESS_KEY: ADMIN.accessKeyId,
        ZS3_SECRET_KEY: world.secret,
        ZS3_PORT: world.server ? new URL(world.server.url).port : "0",
        ZS3_HOST: "127.0.0.1",
        ...remoteCredentials(target),
        ZS3_DURABILITY: "relaxed",
        ...environment,
      }).catch((error) => {
        if (!/^(Start|Usage)Error$/.test(error.constructor.name)) throw error;
        return { code: 1, output: error.message };
      }),
    async expect(line: string, code: number, pattern: RegExp, environment = {}) {
      const result = await world.zs3(line, environment);
      assertEquals(result.code, code, result.output);
      assertMatch(result.output, pattern);
      return result.output;
    },
    add: `replication add --all --to=${url}`,
    [Symbol.asyncDispose]: () => stack.disposeAsync(),
  };
  stack.defer(world.stop);
  return world;
}

Deno.test("the sheet alone restores the server", async ({ step }) => {
  await using world = await openWorld();
  const { dir, target, add, expect } = world;
  Deno.writeFileSync(`${dir}/family/holiday/movie`, MOVIE, { mode: 0o640 });
  // A new file in such a folder would get the mode 0664.
  Deno.chmodSync(`${dir}/family/holiday`, 0o2770);
  Deno.writeTextFileSync(`${dir}/family/holiday/postcard`, "seashells", { mode: 0o644 });
  for (let at = 0; at < 100; at++) Deno.writeTextFileSync(`${dir}/family/${at}`, "seashells");
  await world.start();
  await world.server.must("PUT", "/family/secret", "seashells", {
    "x-amz-server-side-encryption": "AES256",
  });
  const admin = administrator(endpointOf(world.server), { ...ADMIN, secretKey: world.secret });
  const { keys } = await makeUserAs(admin, endpointOf(world.server), "grandmother", {
    Effect: "Allow",
    Action: "s3:GetObject",
    Resource: "arn:aws:s3:::family/*",
  });
  const countWrites = () =>
    target.requests.filter((it) => it.method === "PUT" && it.key.includes(".zs3/")).length;
  let key = "";
  let command = "";

  await step("a terminal must type the end of the new key back", async () => {
    using terminal = new DisposableStack();
    const answers = [];
    const fakes = [[Deno.stdin, "isTerminal", () => true], [
      globalThis,
      "prompt",
      () => answers.push(1) && "wrong",
    ]];
    for (const [owner, name, fake] of fakes) {
      terminal.adopt(owner[name], (original) => owner[name] = original);
      owner[name] = fake;
    }
    const output = await expect(`${add} --encrypt`, 1, /the key was not confirmed/);
    assertNotMatch(output, /provider can read|administrator's access key/);
    [, key] = /^recovery key {2}((?:\w{5}-){7}\w{5})$/m.exec(output);
    [, command] = new RegExp(`^ZS3_RECOVERY_KEY=${key} zs3 (.*)`, "m").exec(output);
    assertEquals(answers.length, 3);
  });

  await step("a small file takes one write", async () => {
    await world.server.settle();
    assert(countWrites() > 100 && countWrites() < 125, `${countWrites()} writes`);
  });

  await step("an administrator prints the sheet again, and checks a typed key", async () => {
    await expect("replication sheet", 0, new RegExp(`recovery key {2}${key}`));
    await expect("replication list", 0, /encrypted/);
    const typed = key.toLowerCase().replaceAll("-", " ").replaceAll("0", "o");
    await expect("replication check-key", 0, /is right/, { ZS3_RECOVERY_KEY: typed });
    for (const dash of ["\u2010", "\u2011", " \u2013\u00a0", "\u2014", "\u2212", "\u00ad"]) {
      const variables = { ZS3_RECOVERY_KEY: key.replaceAll("-", dash) };
      await expect("replication check-key", 0, /is right/, variables);
    }
    await expect("replication check-key", 1, /is wrong/, WITH_KEY);
    await expect("replication check-key", 1, /is wrong, because/, { ZS3_RECOVERY_KEY: "short" });
    const member = { ZS3_ACCESS_KEY: keys.accessKeyId, ZS3_SECRET_KEY: keys.secretKey };
    assertNotMatch(await expect("replication sheet", 1, /./, member), new RegExp(key));
    assertNotMatch(JSON.stringify(await world.server.status()), new RegExp(key.slice(0, 5)));
  });

  await step("a moved folder is not sent again", async () => {
    let sentBytes = 0;
    target.faults.add((request, next) => (sentBytes += request.body.length, next(request)));
    Deno.renameSync(`${dir}/family/holiday`, `${dir}/family/holiday 2`);
    await world.server.must("GET", "/family");
    await until(() => target.requests.some((it) => "x-amz-copy-source" in it.headers), "a copy");
    await world.server.settle();
    assert(sentBytes < MOVIE.length / 100, `${sentBytes} bytes`);
  });

  await step("a file that changes while it is sent leaves no chunks behind", async () => {
    const path = `${dir}/family/edited`;
    const start = target.requests.length;
    const listChunks = (method: string) =>
      target.requests.slice(start).filter((it) =>
        it.method === method && it.key.includes("/versions/")
      );
    target.faults.add(function truncate(request, next) {
      if (listChunks("PUT").length > 0 && target.faults.delete(truncate)) {
        Deno.truncateSync(path, 5);
      }
      return next(request);
    });
    await world.server.must("PUT", "/family/edited", new Uint8Array(9 * 2 ** 20));
    await until(
      () => listChunks("DELETE").length >= 3,
      () =>
        JSON.stringify(
          target.requests.slice(start).map(({ method, key }) => [method, key.slice(95, 125)]),
        ),
    );
    await world.server.must("DELETE", "/family/edited");
    await world.server.settle();
  });

  await step("a restore calls a missing or wrong key by its name", async () => {
    await world.stop();
    for (const line of [`--all --detached --data-dir=${dir}/none`, `family --to=${dir}/none`]) {
      const restore = `restore ${line} --from=${world.url}`;
      await expect(restore, 1, /is encrypted: set ZS3_RECOVERY_KEY/);
      assertNotMatch(await expect(restore, 1, /recovery key is wrong/, WITH_KEY), /damaged/);
    }
  });

  await step("a trial ends with its verdict", async () => {
    const line = `restore --all --detached --from=${world.url} --data-dir=${dir}/trial`;
    await expect(line, 0, /no problems.*\n?$/, { ZS3_RECOVERY_KEY: key });
  });

  await step("plain files are restored without the server's master key", async () => {
    const line = `restore family/secret --from=${world.url} --to=${dir}/files`;
    await expect(line, 0, /no problems/, { ZS3_RECOVERY_KEY: key });
    assertEquals(Deno.readTextFileSync(`${dir}/files/secret`), "seashells");
  });

  await step("its command returns every byte, mode and member to a new administrator", async () => {
    for (const name of ["data", "family"]) Deno.removeSync(`${dir}/${name}`, { recursive: true });
    Deno.mkdirSync(`${dir}/family`);
    world.secret = "another secret key";
    // A directory that only the copy names is neither filled nor given to the new server's user.
    Deno.mkdirSync(`${dir}/unnamed`);
    if (Deno.uid() === 0) Deno.chownSync(`${dir}/unnamed`, 4242, 4242);
    const unnamed = `restore --all --yes --from=${world.url} --data-dir=${dir}/unnamed`;
    const plan = /was the folder \S+\/family, and is restored into \S+\/unnamed\/family/;
    await expect(unnamed, 0, plan, { ZS3_RECOVERY_KEY: key });
    assert(Buffer.from(MOVIE).equals(Deno.readFileSync(`${dir}/unnamed/family/holiday 2/movie`)));
    assertEquals(Deno.statSync(`${dir}/family`).uid, Deno.uid());
    assertEquals([...Deno.readDirSync(`${dir}/family`)], []);
    await expect(`${command.replaceAll("'", "")} --yes`, 0, /no problems/, {
      ZS3_RECOVERY_KEY: key,
    });
    const movie = `${dir}/family/holiday 2/movie`;
    assert(Buffer.from(MOVIE).equals(Deno.readFileSync(movie)));
    assertEquals(Deno.statSync(movie).mode & 0o777, 0o640);
    assertEquals(Deno.statSync(`${dir}/family/holiday 2/postcard`).mode & 0o777, 0o644);
    const writes = countWrites();
    await world.start();
    const member = clientOf(world.server.url, { ...keys, secretAccessKey: keys.secretKey });
    assertEquals((await member.must("GET", "/family/secret")).text, "seashells");
    await world.server.settle();
    assert(countWrites() - writes < 20, `${countWrites() - writes} writes`);
    await expect("replication verify --all --read", 0, /no problems/);
  });
});

Deno.test("nothing turns an encrypted copy into a plain one", async ({ step }) => {
  await using world = await openWorld();
  const { dir, target, add, expect } = world;
  const change = async () => {
    await world.server.must("PUT", `/family/holiday/${crypto.randomUUID()}`, "seashells");
    await world.server.settle();
  };
  await world.start();

  await step("it needs the whole server, S3 and an empty prefix", async () => {
    await world.provider.must("PUT", "/copy/used/a", "a");
    await expect(`${add.replace("home", "used")} --encrypt`, 1, /needs an empty/);
    await expect(`replication add family --to=${world.url} --encrypt`, 1, /--encrypt/);
    await expect(`replication add --all --to=${dir}/mirror --encrypt`, 1, /--encrypt/);
    await expect("replication list", 0, /no replication target/);
  });

  await step("a repeated add keeps the key, and does not print it", async () => {
    await expect(`${add} --encrypt`, 0, /is encrypted/, WITH_KEY);
    for (const line of [add, `${add} --encrypt`]) {
      assertNotMatch(await expect(line, 0, /is encrypted/), /ZS3TE/);
      await change();
    }
    await expect(add, 1, /key is wrong/, { ZS3_RECOVERY_KEY: WRONG_KEY });
  });

  await step("no plain target is accepted inside it", async () => {
    await expect(`replication add family --to=${world.url}/plain`, 1, /holds an encrypted copy/);
  });

  await step("a target that has lost everything stays encrypted", async () => {
    const { text } = await world.provider.must("GET", "/copy?prefix=home/");
    for (const [, key] of text.matchAll(/<Key>(.*?)</g)) {
      await world.provider.must("DELETE", `/copy/${key}`);
    }
    await expect(add, 0, /is encrypted/);
    await change();
  });

  await step(
    "the server keeps the key of a removed copy, and another server needs it",
    async () => {
      await expect("replication remove --all", 0, /recovery key/);
      const previous = `--previous-secret=${world.secret}`;
      world.secret = "a changed secret key";
      await world.stop();
      const readRecord = () => Deno.readTextFileSync(`${dir}/data/.zs3/former_targets.json`);
      const before = readRecord();
      await world.start("data", [previous]);
      await until(() => readRecord() !== before, "the key's encryption with the new secret");
      await world.stop();
      await world.start();
      await expect("replication sheet", 0, new RegExp(`${RECOVERY_KEY}.*no longer updates`, "s"));
      await expect("replication check-key", 0, /is right/, WITH_KEY);
      await expect(`${add}/inside`, 1, /holds an encrypted copy/);
      assertNotMatch(await expect(add, 0, /is encrypted/), /ZS3TE/);
      await change();
      await world.stop();
      Deno.removeSync(`${dir}/family`, { recursive: true });
      Deno.mkdirSync(`${dir}/family`);
      await world.start("other");
      await expect(`${add} --take-over`, 1, /set ZS3_RECOVERY_KEY/);
      await expect(`${add} --take-over --encrypt`, 1, /set ZS3_RECOVERY_KEY/);
      await expect(`${add} --take-over`, 0, /drop family\/holiday\//, WITH_KEY);
      await change();
    },
  );

  await step("the setting replicate keeps the key", async () => {
    await world.stop();
    const url = world.url.replace("//", `//${target.accessKey}:${target.secretKey}@`);
    await world.start("other", [`--replicate=*=${url}`]);
    await until(
      async () => (await world.server.status()).serverTargets[0].isDeclared,
      "the setting",
    );
    await change();
    await expect("replication verify --all --read", 0, /no problems/);
  });
});

Deno.test("add names a supplied key that no other copy has", async () => {
  await using world = await openWorld();
  const { add, expect } = world;
  await world.start();
  for (const line of [add, `${add}2`]) {
    assertNotMatch(await expect(line, 0, /is encrypted/, WITH_KEY), /differs/);
  }
  await expect(`replication remove --all --to=${world.url}2`, 0, /keeps its recovery key/);
  const warning = new RegExp(`^! this recovery key differs from that of ${world.url},`, "m");
  const output = await expect(`${add}3`, 0, warning, { ZS3_RECOVERY_KEY: WRONG_KEY });
  await expect(/own with zs3 (.*)/.exec(output)[1], 0, new RegExp(WRONG_KEY));
});

for (const kind of ["generated", "configured"]) {
  Deno.test(`the copy keeps a ${kind} master key that a namesake has replaced`, async () => {
    await using world = await openWorld();
    const { dir, expect } = world;
    const flagsOf = (letter: string) =>
      kind === "generated" ? [] : [`--encryption-keys=key-1:${btoa(letter.repeat(32))}`];
    const put = async (key: string) => {
      await world.server.must("PUT", `/family/${key}`, key, {
        "x-amz-server-side-encryption": "AES256",
      });
      await world.server.settle();
    };
    const restore = async (flags: string[]) => {
      const line = `restore --all --yes --from=${world.url} --data-dir=${dir}/data ` +
        `--buckets=family:dir=${dir}/family`;
      await expect([line, ...flags].join(" "), 0, /no problems/, WITH_KEY);
      await world.start("data", flags);
      for (const key of ["a", "b"]) {
        assertEquals((await world.server.must("GET", `/family/${key}`)).text, key);
      }
      await world.server.settle();
      assertEquals((await world.server.status()).problems, []);
      await expect("replication verify --all --read", 0, /no problems/);
      await world.stop();
    };
    await world.start("data", flagsOf("a"));
    await expect(world.add, 0, /is encrypted/, WITH_KEY);
    await put("a");
    await world.stop();
    if (kind === "generated") Deno.removeSync(`${dir}/data/.encryption-keys`);
    await world.start("data", flagsOf("b"));
    await put("b");
    const advice = (await world.server.status()).problems.join();
    assertMatch(advice, /master key.*The encrypted copy at .*zs3 replication sheet/);
    assertNotMatch(advice, /delete/);
    await world.stop();
    await restore(flagsOf("b"));
    for (const name of ["data", "family"]) Deno.removeSync(`${dir}/${name}`, { recursive: true });
    Deno.mkdirSync(`${dir}/family`);
    await restore([]);
  });
}

Deno.test("a declared target beside a recovery key never gets plaintext unasked", async () => {
  await using world = await openWorld();
  const { dir, target, expect } = world;
  const url = world.url.replace("//", `//${target.accessKey}:${target.secretKey}@`);
  const restart = async (suffix: string, key = RECOVERY_KEY) => {
    await world.stop();
    await world.start("data", [
      `--replicate=*=${url}${suffix}`,
      ...key ? [`--recovery-key=${key}`] : [],
    ]);
  };
  const awaitProblem = (pattern: RegExp) =>
    until(async () => pattern.test((await world.server.status()).problems.join()), `${pattern}`);
  Deno.writeTextFileSync(`${dir}/family/holiday/postcard`, "seashells");
  await assertRejects(() => restart(";encrypt", ""), Error, "needs ZS3_RECOVERY_KEY");
  await restart("");
  await awaitProblem(/has not started.*;encrypt or ;encrypt=off/);
  await world.provider.must("PUT", "/copy/home2/a", "a");
  await restart("2;encrypt");
  await awaitProblem(/needs an empty bucket or prefix/);
  await restart(";encrypt");
  await world.server.settle();
  await restart(";encrypt", WRONG_KEY);
  await awaitProblem(/recovery key is wrong/);
  await expect("replication sheet", 0, new RegExp(RECOVERY_KEY));
  await restart(";encrypt=off");
  await awaitProblem(/nothing is written/);
  for (const suffix of [";encrypt", ""]) {
    await restart(suffix);
    await world.server.settle();
  }
  await expect(`restore family --from=${world.url} --to=${dir}/out`, 0, /no problems/, WITH_KEY);
  assertEquals(Deno.readTextFileSync(`${dir}/out/holiday/postcard`), "seashells");
});

Deno.test("a changed, swapped, truncated or replayed record is damage", async ({ step }) => {
  await using world = await openWorld();
  const { dir, add, expect, provider } = world;
  const list = async (part: string) => {
    const { text } = await provider.must("GET", "/copy?prefix=home/.zs3/buckets/");
    const names = [...text.matchAll(/<Key>(.*?)</g)].map(([, name]) => name);
    return names.filter((it) => openStoredName(it).includes(part)).map((it) => `/copy/${it}`);
  };
  const read = async (path: string) => (await provider.must("GET", path)).bytes;
  await world.start();
  await world.server.must("PUT", "/family/a", "first");
  await world.server.must("PUT", "/family/b", "other");
  for (const seed of [1, 2]) {
    await world.server.must("PUT", `/family/large${seed}`, patternBytes(70_000, seed));
  }
  await expect(add, 0, /is encrypted/, WITH_KEY);
  await world.server.settle();
  const [a] = await list(sealedNameOf("a"));
  const [b] = await list(sealedNameOf("b"));
  const [first, second] = await list("/versions/");
  const earlier = await read(a);
  const chunk = await read(first);
  await world.server.must("PUT", "/family/a", "second");
  await world.server.settle();
  // Adding the target again writes a new manifest.
  await expect(add, 0, /is encrypted/);
  await world.server.settle();
  const flipped = (bytes: Uint8Array) => bytes.with(40, bytes[40] ^ 1);
  const faults = {
    "a changed history": [a, flipped(await read(a))],
    "a swapped history": [a, await read(b)],
    "a truncated history": [a, (await read(a)).subarray(0, -1)],
    "an earlier history": [a, earlier],
    "a lost history": [a, undefined],
    "a changed chunk": [first, flipped(chunk)],
    "a swapped chunk": [first, await read(second)],
    "a truncated chunk": [first, chunk.subarray(0, -1)],
    "an empty chunk": [first, new Uint8Array()],
  };
  for (const [name, [path, bytes]] of Object.entries(faults)) {
    await step(name, async () => {
      await provider.must(bytes ? "PUT" : "DELETE", path, bytes);
      const key = path === a ? "a" : "large\\d";
      const restore = `restore family --from=${world.url} --to=${dir}/${crypto.randomUUID()}`;
      await expect(restore, 1, new RegExp(`family/${key}: `), WITH_KEY);
      await expect(
        "replication verify family --read",
        1,
        new RegExp(`^\\w+: ${key}: .* now intact`, "m"),
      );
    });
  }
  await expect("replication verify --all --read", 0, /no problems/);
});

Deno.test("check-key accepts a former copy only by name, or if no other remains", async () => {
  await using world = await openWorld();
  const { add, expect, url } = world;
  await world.start();
  await expect(add, 0, /is encrypted/, WITH_KEY);
  await world.server.settle();
  await expect("replication remove --all", 0, /recovery key/);
  await expect("replication check-key", 0, /is right/, WITH_KEY);
  await expect(`${add}2`, 0, /is encrypted/, { ZS3_RECOVERY_KEY: WRONG_KEY });
  await world.server.settle();
  await expect("replication check-key", 1, /is wrong/, WITH_KEY);
  await expect(`replication check-key --to=${url}`, 0, /is right/, WITH_KEY);
});

Deno.test("verify notices the loss of a file's last chunk", async () => {
  await using world = await openWorld();
  Deno.writeFileSync(`${world.dir}/family/movie`, MOVIE);
  await world.start();
  await world.expect(world.add, 0, /is encrypted/, WITH_KEY);
  await world.server.settle();
  await world.expect("replication verify --all", 0, /no problems/);
  const { key } = world.target.requests
    .find(({ method, key }) => method === "PUT" && /versions\/\w+\.1$/.test(openStoredName(key)));
  await world.provider.must("DELETE", `/copy/${key}`);
  await world.expect("replication verify --all", 1, /movie/);
});

for (const kind of ["encrypted", "plain"]) {
  Deno.test(`verify passes the ${kind} copy of a file that was hashed later`, async () => {
    await using world = await openWorld({ isEncrypted: kind === "encrypted" });
    const { dir, expect, target } = world;
    using hashing = pauseHashing();
    // A listing reads only so many bytes, and leaves the remaining files to the hashing job.
    Deno.writeFileSync(`${dir}/family/film`, new Uint8Array());
    Deno.truncateSync(`${dir}/family/film`, 2 ** 30);
    Deno.writeFileSync(`${dir}/family/photo`, patternBytes(70_000, 1));
    await world.start();
    await world.server.must("GET", "/family");
    await world.server.must("DELETE", "/family/film");
    // In a plain copy, only a key with such attributes has a history.
    await world.server.must("PUT", "/family/photo?acl", "", { "x-amz-acl": "public-read" });
    await expect(world.add, 0, /./, kind === "encrypted" ? WITH_KEY : {});
    await world.server.settle();
    await hashing.runOnce();
    await expect("replication verify --all", 0, /no problems/);
    await expect("replication verify --all --read", 0, /no problems/);
    const { key } = target.requests.find(({ method, key }) =>
      method === "PUT" &&
      (kind === "plain" ? key.endsWith("family/photo") : /versions\//.test(openStoredName(key)))
    );
    await world.provider.must("PUT", `/copy/${key}`, "damage");
    await expect("replication verify --all", 1, /photo/);
  });
}

/** Holds back the hashing jobs of the servers in this process, including the provider's. */
function pauseHashing() {
  const { run } = FileHasher.prototype;
  const hashers = new Set<FileHasher>();
  FileHasher.prototype.run = function () {
    hashers.add(this);
    return Promise.resolve();
  };
  return {
    async runOnce(): Promise<void> {
      const findBusy = () => [...hashers].find(({ backlog }) => backlog > 0);
      await until(() => findBusy() !== undefined, "a hashing job with a backlog");
      await run.call(findBusy(), () => Promise.resolve());
    },
    [Symbol.dispose]() {
      FileHasher.prototype.run = run;
    },
  };
}

Deno.test("a downloaded copy is restored by the steps that its refusal names", async () => {
  await using world = await openWorld();
  const { dir, expect, provider } = world;
  Deno.writeFileSync(`${dir}/family/movie`, MOVIE);
  await world.start();
  await expect(world.add, 0, /is encrypted/, WITH_KEY);
  await world.server.settle();
  await world.stop();
  for (const [, key] of (await provider.must("GET", "/copy")).text.matchAll(/<Key>(.*?)</g)) {
    Deno.mkdirSync(dirname(`${dir}/${key}`), { recursive: true });
    Deno.writeFileSync(`${dir}/${key}`, (await provider.must("GET", `/copy/${key}`)).bytes);
  }
  Deno.mkdirSync(`${dir}/all`);
  const commands = {
    all: `restore --all --yes --detached --data-dir=${dir}/new --buckets=family:dir=${dir}/all`,
    files: `restore family --to=${dir}/files`,
  };
  for (const [name, command] of Object.entries(commands)) {
    const advice = await expect(`${command} --from=${dir}/home`, 1, /zs3 serve/, WITH_KEY);
    const buckets = /--buckets=(\S+)/.exec(advice).slice(1);
    await using copy = await startSource({ dataDir: `${dir}/copy-server`, buckets });
    const { accessKeyId: accessKey, secretAccessKey: secretKey } = ADMIN;
    const environment = { ...WITH_KEY, ...remoteCredentials({ accessKey, secretKey }) };
    await expect(`${command} --from=${copy.url}/copy`, 0, /./, environment);
    assertEquals(Buffer.compare(Deno.readFileSync(`${dir}/${name}/movie`), MOVIE), 0);
  }
});
