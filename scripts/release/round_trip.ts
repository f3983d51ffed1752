/** Takes an installed zs3 through uploads, its console, a crash, and the loss of all its data. */

import { assertEquals, assertMatch } from "@std/assert";
import { AwsClient } from "aws4fetch";
import { hash, randomBytes } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import type { Credentials, Installation } from "./installation.ts";

/** An existing, empty bucket on another server. */
export interface CopyTarget extends Credentials {
  /** The URL, including the bucket's name. */
  readonly url: string;
}

type Bytes = Uint8Array<ArrayBuffer>;
/** The contents of objects, by their URL-encoded paths. */
type Objects = Readonly<Record<string, Bytes>>;

const BUCKET = "round-trip";
const READER: Credentials = { accessKey: "round-trip-reader", secretKey: crypto.randomUUID() };
const COPY_TIMEOUT_MS = 120_000;

/** Throws unless the restored server has the same bytes and credentials. Leaves it running. */
export async function roundTrip(site: Installation, target: CopyTarget): Promise<void> {
  const objects = await loadObjects();
  const first = await site.start();
  await request(site, "PUT", `${first.url}/${BUCKET}`);
  for (const [path, bytes] of Object.entries(objects)) {
    await request(site, "PUT", `${first.url}/${BUCKET}/${path}`, bytes);
  }
  await site.run(["user", "add", "reader"]);
  await site.run(["policy", "attach", "readonly", "reader"]);
  await site.run(["key", "add", "reader", READER.accessKey, READER.secretKey]);
  await checkConsole(first.consoleUrl);
  await site.kill();

  await checkObjects(site, (await site.start()).url, objects);
  const remote = {
    ZS3_REMOTE_ACCESS_KEY: target.accessKey,
    ZS3_REMOTE_SECRET_KEY: target.secretKey,
  };
  await site.run(["replication", "add", "--all", `--to=${target.url}`], remote);
  await waitForCopy(site);
  await site.kill();

  await site.replaceFrom(target.url, remote);
  const { url } = await site.start();
  await checkObjects(site, url, objects);
  const added = `${url}/${BUCKET}/added`;
  await request(READER, "PUT", added, new Uint8Array(1), 403);
  await request(site, "PUT", added, new Uint8Array(1));
  await request(site, "DELETE", added, null, 204);
  await request(site, "GET", added, null, 404);
}

/** Sends a signed request and returns the response's body. Throws for any other status. */
export async function request(
  { accessKey: accessKeyId, secretKey: secretAccessKey }: Credentials,
  method: string,
  url: string,
  body: Bytes | null = null,
  status = 200,
): Promise<Bytes> {
  const options = { service: "s3", region: "us-east-1", retries: 0 };
  const client = new AwsClient({ accessKeyId, secretAccessKey, ...options });
  const response = await client.fetch(url, { method, body });
  const bytes = await response.bytes();
  const start = new TextDecoder().decode(bytes.subarray(0, 500));
  assertEquals(response.status, status, `${method} ${url}: ${start}`);
  return bytes;
}

async function loadObjects(): Promise<Objects> {
  const read = (path: string) => Deno.readFile(new URL(`../../${path}`, import.meta.url));
  return {
    "README.md": await read("README.md"),
    "Zo%C3%AB/screen%20shot.png": await read("src/manual/console.png"),
    "empty": new Uint8Array(),
    "folder/large.bin": new Uint8Array(randomBytes(6_000_000)), // It is hashed by a worker.
  };
}

async function checkObjects(administrator: Credentials, url: string, objects: Objects) {
  const listing = await request(administrator, "GET", `${url}/${BUCKET}?list-type=2`);
  const keys: string[] = new TextDecoder().decode(listing).match(/(?<=<Key>)[^<]+/g) ?? [];
  assertEquals(keys, Object.keys(objects).map(decodeURIComponent));
  for (const [path, bytes] of Object.entries(objects)) {
    const found = await request(READER, "GET", `${url}/${BUCKET}/${path}`);
    assertEquals(hash("sha256", found), hash("sha256", bytes), path);
  }
}

/** Loads the console's page and its script, both of which the build embeds. */
async function checkConsole(url: string): Promise<void> {
  const page = await fetch(url);
  const [, source] = /<script[^>]* src="([^"]+)"/.exec(await page.text()) ?? [];
  if (source === undefined) throw new Error(`the console at ${url} has no script`);
  const script = await fetch(new URL(source, page.url));
  assertEquals([script.status, await script.text() !== ""], [200, true], script.url);
  assertMatch(script.headers.get("content-type") ?? "", /javascript/);
}

export async function waitForCopy(site: Installation): Promise<void> {
  const deadline = Date.now() + COPY_TIMEOUT_MS;
  while (true) {
    try {
      await site.run(["replication", "verify", "--all"]);
      return;
    } catch (error) {
      if (Date.now() > deadline) throw error;
      await sleep(1000);
    }
  }
}
