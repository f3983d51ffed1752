// Tags: soak

/**
 * Damages a random byte of an object that was written in each of the ways to write one, and reads
 * it in each of the ways to read one. No wrong byte may arrive, and no copy may hide the damage.
 */

import { assert, assertEquals } from "@std/assert";
import { AwsClient } from "aws4fetch";
import { Buffer } from "node:buffer";
import { hash } from "node:crypto";
import { removeDatabase } from "../../../src/base/disk/rebuildable_database.ts";
import { sumsPath } from "../../../src/standalone/files/sums/sum_table.ts";
import { md5, patternBytes } from "../../support/bytes.ts";
import { untilCopied } from "../../support/copies/until_copied.ts";
import { flipByte } from "../../support/disks/flip_byte.ts";
import { expectFaults } from "../../support/internal_errors.ts";
import { runInProcess } from "../../support/programs/run_in_process.ts";
import { ScrubbedServer } from "../../support/programs/scrubbed_server.ts";
import { seedsToRun } from "../../support/random_work.ts";
import { SeededRandom } from "../../support/seed.ts";
import { TempDir } from "../../support/temp_dir.ts";

const MiB = 1024 * 1024;
const SSE = { "x-amz-server-side-encryption": "AES256" };
const CUSTOMER_KEY = Buffer.alloc(32, 7);
const SSE_C = {
  "x-amz-server-side-encryption-customer-algorithm": "AES256",
  "x-amz-server-side-encryption-customer-key": CUSTOMER_KEY.toString("base64"),
  "x-amz-server-side-encryption-customer-key-md5": hash("md5", CUSTOMER_KEY, "base64"),
};
const signer = new AwsClient({
  accessKeyId: "minioadmin",
  secretAccessKey: "minioadmin",
  service: "s3",
  retries: 0,
});

/**
 * Each writer stores `bytes` under `key`. It may return how the object differs from a plain one.
 */
const WRITERS = {
  async put({ server, key, bytes }) {
    await server.put(`/bkt/${key}`, bytes);
  },
  async parts({ server, key, bytes, split }) {
    await server.putInParts(`/bkt/${key}`, [bytes.slice(0, split), bytes.slice(split)]);
    return { hasParts: true };
  },
  async copy({ server, key, bytes }) {
    await server.put("/bkt/source", bytes);
    await server.put(`/bkt/${key}`, "", { "x-amz-copy-source": "/bkt/source" });
  },
  async "part-copy"({ server, key, bytes }) {
    await server.put("/bkt/source", bytes);
    assert(await copyPart(server, "/bkt/source", key));
  },
  async rename({ server, key, bytes }) {
    await server.put("/bkt/source", bytes);
    await server.put(`/bkt/${key}?renameObject`, "", { "x-amz-rename-source": "bkt/source" });
  },
  async encrypted({ server, key, bytes }) {
    await server.put(`/bkt/${key}`, bytes, SSE);
    return { isEncrypted: true };
  },
  async "customer-key"({ server, key, bytes }) {
    await server.put(`/bkt/${key}`, bytes, SSE_C);
    return { isEncrypted: true, keyHeaders: SSE_C };
  },
  async form({ server, key, bytes }) {
    const body = new FormData();
    body.set("key", key);
    body.set("file", new Blob([bytes]), key);
    const { status, received } = await receive(
      new Request(`${server.url}/bkt`, { method: "POST", body }),
    );
    assertEquals(status, 204, received.toString());
  },
  async "by-hand"({ server, key, bytes }) {
    await Deno.writeFile(`${server.dataDir}/${key}`, bytes);
    await Deno.utime(`${server.dataDir}/${key}`, 1e9, 1e9);
    await Deno.rename(`${server.dataDir}/${key}`, `${server.dataDir}/bkt/${key}`);
    assertEquals((await server.send("HEAD", `/bkt/${key}`)).status, 200);
  },
  async noncurrent({ server, key, bytes }) {
    const id = await server.put(`/bkt/${key}`, bytes);
    await server.put(`/bkt/${key}`, "newer");
    return { query: `versionId=${id}`, file: `.versions/bkt/%~=${key}/${id}` };
  },
};

/** Each reader asks for the damaged byte, and checks every byte that arrives. */
const READERS = {
  whole: (object) => download(object, object.url, 0, object.bytes.length),
  range(object, random) {
    const { start, end } = around(object, random);
    return download(object, object.url, start, end, { range: `bytes=${start}-${end - 1}` });
  },
  part(object) {
    const { bytes, split, hasParts, at, url } = object;
    const isSecond = hasParts && at >= split;
    const [start, end] = isSecond ? [split, bytes.length] : [0, hasParts ? split : bytes.length];
    return download(object, `${url}&partNumber=${isSecond ? 2 : 1}`, start, end);
  },
  async website(object) {
    const { server, key, query, bytes } = object;
    // A website has no versions, and accepts no customer's key.
    if (query !== "" || object.keyHeaders) return await READERS.whole(object);
    // As its own proxy, the server receives a host name that needs no DNS.
    using client = Deno.createHttpClient({ proxy: { url: server.url } });
    const reply = await receive(new Request(`http://bkt.site.localhost/${key}`), { client });
    assertNoWrongByte(object, reply, 0, bytes.length);
  },
  async zip(object) {
    const { server, key, query, bytes, lacksSums, keyHeaders } = object;
    if (keyHeaders) return await READERS.whole(object); // A link cannot carry a customer's key.
    const link = await signer.sign(`${server.url}/bkt/${key}?${query}`, {
      aws: { signQuery: true },
    });
    const objects = [[key, new URL(link.url).search.slice(1)]];
    const manifest = { name: "a.zip", bucket: "bkt", prefix: "", query: "", objects };
    const request = await signer.sign(`${server.url}/_zs3/zip`, {
      method: "POST",
      body: `manifest=${JSON.stringify(manifest)}\r\n`,
    });
    const { received, isComplete } = await receive(request);
    if (isComplete) return assert(received.includes(`"${key}": InternalError`));
    const content = received.subarray(30 + key.length); // This skips the entry's header.
    assert(content.length < bytes.length);
    assert(lacksSums || content.equals(bytes.subarray(0, content.length)));
  },
  copy: (object) => assertNoCopy(object, {}),
  "copy-encrypted": (object) => assertNoCopy(object, SSE),
  async "part-copy"(object, random) {
    const { start, end } = around(object, random);
    const range = { "x-amz-copy-source-range": `bytes=${start}-${end - 1}` };
    const headers = { ...range, ...sourceKeyHeaders(object) };
    assertEquals(await copyPart(object.server, object.source, "laundered", headers), false);
  },
};

function sourceKeyHeaders({ keyHeaders = {} }) {
  return Object.fromEntries(
    Object.entries(keyHeaders).map(([name, it]) => [name.replace("amz", "amz-copy-source"), it]),
  );
}

function around({ at, bytes }, random) {
  const reach = random.pick([1, 100, 70_000, 600_000]);
  return {
    start: Math.max(0, at - random.below(reach)),
    end: Math.min(bytes.length, at + 1 + random.below(reach)),
  };
}

async function receive(request: Request, init = {}) {
  const chunks = [];
  const response = await fetch(request, init).catch(() => undefined);
  let isComplete = response !== undefined;
  try {
    for await (const chunk of response?.body ?? []) chunks.push(chunk);
  } catch {
    isComplete = false;
  }
  return { status: response?.status, received: Buffer.concat(chunks), isComplete };
}

async function download(object, url, start, end, headers = {}) {
  const request = await signer.sign(url, { headers: { ...headers, ...object.keyHeaders } });
  assertNoWrongByte(object, await receive(request), start, end);
}

function assertNoWrongByte({ bytes, lacksSums }, { status, received, isComplete }, start, end) {
  if (isComplete) return assertEquals(status, 500);
  assert(received.length < end - start);
  // A whole file without sums is the exception: only its last piece waits for the hash.
  if (lacksSums && end - start === bytes.length) return;
  assert(received.equals(bytes.subarray(start, start + received.length)), "a wrong byte arrived");
}

async function assertNoCopy(object, headers) {
  const { server, source } = object;
  const { text } = await server.send("PUT", "/bkt/laundered", {
    headers: { "x-amz-copy-source": source, ...sourceKeyHeaders(object), ...headers },
  });
  assert(text.includes("<Code>InternalError"), text);
  assertEquals((await server.send("HEAD", "/bkt/laundered")).status, 404);
}

/** Copies one part, and completes its upload. Returns false if the copy is refused. */
async function copyPart(server, source, key, headers = {}) {
  const created = await server.send("POST", `/bkt/${key}?uploads`);
  const upload = `/bkt/${key}?uploadId=${/<UploadId>(.*)<\/UploadId>/.exec(created.text)[1]}`;
  const { text } = await server.send("PUT", `${upload}&partNumber=1`, {
    headers: { "x-amz-copy-source": source, ...headers },
  });
  if (text.includes("<Code>InternalError")) return false;
  const part = `<Part><PartNumber>1</PartNumber>${/<ETag>.*<\/ETag>/.exec(text)[0]}</Part>`;
  const body = `<CompleteMultipartUpload>${part}</CompleteMultipartUpload>`;
  return (await server.send("POST", upload, { body })).status === 200;
}

async function writeObject(server, random, writer, reader) {
  const key = `${writer}.${reader}`;
  const split = 5 * MiB + random.below(100_000);
  const size = (writer === "parts" ? split : 0) + 1 + random.below(random.pick([2e5, 1e6]));
  const bytes = patternBytes(size, random.below(2 ** 30));
  const usual = { server, key, bytes, split, reader, query: "", file: `bkt/${key}` };
  const object = { ...usual, ...await WRITERS[writer](usual) };
  const source = `/bkt/${key}${object.query && `?${object.query}`}`;
  const at = random.pick([0, size - 1, random.below(size), random.below(size)]);
  return { ...object, at, source, url: `${server.url}/bkt/${key}?${object.query}` };
}

const SUBJECTS = {
  "no damaged byte leaves": damageObjects,
  "a damaged entry of a cache is a miss in every protocol": damageCache,
};
for (const [name, run] of Object.entries(SUBJECTS)) {
  const seeds = seedsToRun([1, 2]);
  Deno.test(name, async (t) => {
    for (const seed of seeds) {
      const lacksSums = seed % 2 === 0;
      await t.step(
        `${lacksSums ? "without" : "with"} sums: seed ${seed}`,
        () => run(seed, lacksSums),
      );
    }
  });
}

Deno.test("a file that was just replaced with the same size and time is judged by one request", async () => {
  await using dir = await TempDir.make();
  const folder = `${dir.path}/folder`;
  Deno.mkdirSync(folder);
  await using server = await ScrubbedServer.start(
    `${dir.path}/data`,
    `--buckets=bkt:dir=${folder}`,
  );
  expectFaults(/is damaged|bytes of .* are damaged|GetObject bkt\/file 500/);
  for (const round of [0, 1]) {
    const bytes = patternBytes(100_000, round);
    Deno.writeFileSync(`${dir.path}/draft`, bytes);
    Deno.utimeSync(`${dir.path}/draft`, 1e9, 1e9);
    Deno.renameSync(`${dir.path}/draft`, `${folder}/file`);
    const reply = await server.send("GET", "/bkt/file");
    // Unless the watcher has reported the change, it cannot be told from damage.
    if (round === 1 && reply.status !== 200) assert(reply.text.includes("is damaged"), reply.text);
    else assertEquals(md5(reply.bytes), md5(bytes));
  }
});

async function damageObjects(seed, lacksSums) {
  const random = new SeededRandom(seed);
  await using dir = await TempDir.make();
  const mirror = `${dir.path}/mirror`;
  const flags = [
    `--replicate=*=${mirror}`,
    "--buckets=bkt:public",
    "--website-domain=site.localhost",
  ];
  await using server = await ScrubbedServer.start(`${dir.path}/data`, ...flags);
  const index = "<IndexDocument><Suffix>index.html</Suffix></IndexDocument>";
  await server.put("/bkt?website", `<WebsiteConfiguration>${index}</WebsiteConfiguration>`);
  await server.enableVersioning();
  const Action = ["s3:GetObject", "s3:PutObject"];
  const Statement = [{ Effect: "Allow", Principal: "*", Action, Resource: "arn:aws:s3:::bkt/*" }];
  await server.send("PUT", "/bkt?policy", {
    body: JSON.stringify({ Version: "2012-10-17", Statement }),
  });
  const objects = [];
  for (const writer of Object.keys(WRITERS)) {
    for (const reader of Object.keys(READERS)) {
      objects.push({ ...await writeObject(server, random, writer, reader), lacksSums });
    }
  }
  await untilCopied(server.url);
  const current = objects.filter(({ query }) => query === "");
  await server.restart(() => lacksSums && removeDatabase(sumsPath(server.dataDir)));
  expectFaults(/is damaged|bytes of .* are damaged|Website .* 500/);
  for (const object of objects) {
    const { at, file, isEncrypted, key, reader } = object;
    // Each encrypted chunk of 64 KiB lies between a nonce of 12 bytes and a tag of 16.
    await flipByte(`${server.dataDir}/${file}`, isEncrypted ? at + 12 + 28 * (at >> 16) : at);
    await READERS[reader](object, random).catch((cause) => {
      throw new Error(`${key} has ${object.bytes.length} bytes, damaged at ${at}`, { cause });
    });
  }
  await server.untilDamaged(...objects.filter(({ query }) => query).map(({ key }) => key));
  for (const { key, bytes, keyHeaders: headers } of current) {
    const reply = await server.send("GET", `/bkt/${key}`, { headers });
    assertEquals(md5(reply.bytes), md5(bytes), key);
  }
  assertEquals((await server.status()).scrub.repairedCount, current.length);
}

async function damageCache(seed, lacksSums) {
  const random = new SeededRandom(seed);
  await using dir = await TempDir.make();
  await using server = await ScrubbedServer.start(dir.path);
  const port = `--port=${new URL(server.url).port}`;
  const created = await runInProcess(["cache", "create", "ci", "--size=1G", "--json", port]);
  const headers = { authorization: `Bearer ${JSON.parse(created.output).writeToken}` };
  const writers = {
    token: (path, body) =>
      receive(new Request(server.url + path, { method: "PUT", body, headers })),
    put: (path, bytes) => server.put(path, bytes),
    parts: (path, bytes) => server.putInParts(path, [bytes]),
  };
  const entries = [];
  for (const folder of ["plain", "v1/cache", "v8/artifacts", "cas"]) {
    for (const write of Object.values(writers)) {
      const bytes = patternBytes(1 + random.below(random.pick([2e5, 2e6])), entries.length);
      const path = `/ci/${folder}/${hash("sha256", bytes)}`;
      await write(path, bytes);
      const { received } = await receive(new Request(server.url + path, { headers }));
      assert(received.equals(bytes), path);
      entries.push({ path, at: random.below(bytes.length) });
    }
  }
  await server.restart(() => lacksSums && removeDatabase(sumsPath(server.dataDir)));
  for (const { path, at } of entries) {
    await flipByte(server.dataDir + path, at);
    const request = random.pick([
      new Request(server.url + path, { headers }),
      await signer.sign(server.url + path, { headers: { range: `bytes=${at}-${at}` } }),
    ]);
    assertEquals((await receive(request)).status, 404, `${path}, damaged at ${at}`);
  }
}
