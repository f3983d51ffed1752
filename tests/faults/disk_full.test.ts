/**
 * Tests that a full disk refuses writes, still serves other requests, and loses no stored object.
 */

import {
  AbortMultipartUploadCommand,
  CreateMultipartUploadCommand,
  DeleteObjectCommand,
  GetObjectCommand,
  ListObjectsV2Command,
  PutObjectCommand,
  S3ServiceException,
  UploadPartCommand,
} from "@aws-sdk/client-s3";
import { assert, assertEquals, equal } from "@std/assert";
import type { Durability } from "../../src/standalone/catalog/catalog.ts";
import { AwsClient } from "../support/clients/aws_client.ts";
import { patternBytes, sha256 } from "../support/bytes.ts";
import { expectFaults } from "../support/internal_errors.ts";
import { Program } from "../support/programs/program.ts";
import { type DiskKind, isMountable, SmallDisk } from "../support/disks/small_disk.ts";
import { assertStatusAgrees } from "../support/status_agrees.ts";
import { until } from "../support/until.ts";

const KiB = 1024;
const MiB = 1024 * KiB;
const DISK_MIB = 32;
/** More objects than can fit on the test disk. */
const PUTS_MAX = 20_000;
const PUTS_AT_ONCE = 4;
const SIZES = [3 * MiB, 100 * KiB, 1000];
const Bucket = "filling";

interface Case {
  readonly disk: DiskKind;
  readonly durability: Durability;
}

const CASES: readonly Case[] = [
  { disk: "tmpfs", durability: "strict" },
  { disk: "ext4", durability: "strict" },
  { disk: "ext4", durability: "relaxed" },
];

const mountable = new Map<DiskKind, boolean>();
for (const disk of ["tmpfs", "ext4"] as const) mountable.set(disk, await isMountable(disk));

for (const { disk, durability } of CASES) {
  const ignore = mountable.get(disk) !== true;
  Deno.test({
    name: `a full disk refuses writes and loses nothing, ${disk}, ${durability}`,
    ignore,
    fn: () => fillAndFree(disk, durability),
  });
}

async function fillAndFree(kind: DiskKind, durability: Durability): Promise<void> {
  await using disk = await SmallDisk.mount(kind, DISK_MIB);
  const options = {
    dataDir: `${disk.path}/data`,
    flags: [`--durability=${durability}`, `--buckets=${Bucket}`],
  };
  const stored = new Stored();
  {
    await using program = await Program.start(options);
    using client = new AwsClient(program);
    await assertHealth(program, [200, "OK\n"]);
    await fill(client, stored);
    await assertHealth(program, [503, "the disk is full\n"]);
    await assertStatusAgrees(program, "outage");
    const ready = await fetch(`${program.url}/minio/health/ready`);
    assertEquals([ready.status, await ready.text()], [200, "OK\n"]);
    await assertPartIsRefused(client);
    await stored.assertAllThere(client);
    await withNoRoomAtAll(disk.path, async () => {
      for (const size of SIZES) assertEquals(await stored.put(client, "none", size), false);
      await stored.assertAllThere(client);
      for (const key of stored.keys.filter((key) => key.startsWith("1000/")).slice(0, 20)) {
        await stored.delete(client, key);
      }
    });
    assertQuietLog(program.stderr);
    program.signal("SIGKILL");
    await program.ended();
  }
  await using program = await Program.start(options);
  using client = new AwsClient(program);
  await stored.assertAllThere(client);
  await free(client, stored);
  await assertStatusAgrees(program, "none");
  await assertHealth(program, [200, "OK\n"]);
  await stored.assertAllThere(client);
  assertQuietLog(program.stderr);
  const { code } = await program.stop();
  assertEquals(code, 0);
  assertEquals(await namesIn(`${options.dataDir}/.tmp`), []);
}

Deno.test({
  name: "a node with a full disk fails its health check",
  ignore: mountable.get("tmpfs") !== true,
  fn: async () => {
    await using disk = await SmallDisk.mount("tmpfs", DISK_MIB);
    const dataDir = `${disk.path}/data`;
    await using program = await Program.start({ dataDir, flags: ["--distributed"] });
    await assertHealth(program, [200, "OK\n"]);
    await withNoRoomAtAll(disk.path, async () => {
      await assertHealth(program, [503, "the disk is full\n"]);
      await assertStatusAgrees(program, "outage");
      const reads = await fetch(`${program.url}/minio/health/cluster/read`);
      assertEquals([reads.status, await reads.text()], [200, "OK\n"]);
    });
    await assertHealth(program, [200, "OK\n"]);
  },
});

/** Polls until the health check returns `expected`, because its result may be cached briefly. */
async function assertHealth({ url }: Program, expected: readonly [number, string]): Promise<void> {
  let answer: unknown[] = [];
  await until(async () => {
    const response = await fetch(`${url}/_zs3/health`);
    answer = [response.status, await response.text()];
    return equal(answer, expected);
  }, () => `the answer ${expected}, not ${answer}`);
}

/** The objects that the server has acknowledged. */
class Stored {
  readonly #hashes = new Map<string, string>();

  get keys(): string[] {
    return [...this.#hashes.keys()];
  }

  /** Returns false if the PUT was refused for lack of space. */
  async put(client: AwsClient, Key: string, size: number): Promise<boolean> {
    const Body = patternBytes(size, this.#hashes.size + size);
    const isDone = await hasCapacity(client.send(new PutObjectCommand({ Bucket, Key, Body })));
    if (isDone) this.#hashes.set(Key, sha256(Body));
    return isDone;
  }

  async delete(client: AwsClient, Key: string): Promise<void> {
    await client.send(new DeleteObjectCommand({ Bucket, Key }));
    this.#hashes.delete(Key);
  }

  async assertAllThere(client: AwsClient): Promise<void> {
    for (const [Key, hash] of this.#hashes) {
      const { Body } = await client.send(new GetObjectCommand({ Bucket, Key }));
      const bytes = await Body?.transformToByteArray() ?? new Uint8Array();
      assertEquals(sha256(bytes), hash, Key);
    }
    const names: string[] = [];
    let token: string | undefined;
    do {
      const page = await client.send(
        new ListObjectsV2Command({ Bucket, ContinuationToken: token }),
      );
      names.push(...(page.Contents ?? []).map(({ Key = "" }) => Key));
      token = page.NextContinuationToken;
    } while (token !== undefined);
    assertEquals(names, this.keys.sort());
  }
}

/** Fills the disk with smaller and smaller objects until none fits. */
async function fill(client: AwsClient, stored: Stored): Promise<void> {
  assert(await stored.put(client, "kept", 1000));
  for (const size of SIZES) {
    let count = 0;
    let hasCapacity = true;
    const fillOn = async () => {
      while (hasCapacity && count < PUTS_MAX) {
        if (!await stored.put(client, `${size}/${count++}`, size)) hasCapacity = false;
      }
    };
    await Promise.all(Array.from({ length: PUTS_AT_ONCE }, fillOn));
    assert(!hasCapacity, `${count} objects of ${size} bytes found room`);
  }
  // The old object must survive if the new one does not fit.
  await stored.put(client, "kept", 200 * KiB);
}

/** Runs `run` while another program's file occupies the server's reserve. */
async function withNoRoomAtAll(disk: string, run: () => Promise<void>): Promise<void> {
  // Background work, such as trimming the journal, may fail meanwhile.
  expectFaults(/ - fault: .*(?:StorageFull|ENOSPC)/);
  const path = `${disk}/another program's`;
  using file = await Deno.open(path, { write: true, createNew: true });
  const block = new Uint8Array(4096);
  try {
    for (;;) file.writeSync(block);
  } catch (error) {
    if (!(error instanceof Error) || !("code" in error) || error.code !== "ENOSPC") throw error;
  }
  await run();
  await Deno.remove(path);
}

/** Asserts that a part is refused and that its upload can still be aborted. */
async function assertPartIsRefused(client: AwsClient): Promise<void> {
  const target = { Bucket, Key: "upload" };
  let UploadId: string | undefined;
  const created = client.send(new CreateMultipartUploadCommand(target)).then((upload) => {
    UploadId = upload.UploadId;
  });
  if (!await hasCapacity(created)) return;
  const Body = patternBytes(5 * MiB);
  const part = client.send(
    new UploadPartCommand({ ...target, UploadId, PartNumber: 1, Body }),
  );
  assertEquals(await hasCapacity(part), false);
  await client.send(new AbortMultipartUploadCommand({ ...target, UploadId }));
}

/** Deletes objects, which must work on a full disk and free space. */
async function free(client: AwsClient, stored: Stored): Promise<void> {
  const [large = "", ...others] = stored.keys.filter((key) => key !== "kept");
  await stored.delete(client, large);
  assert(await stored.put(client, "in its place", MiB), "what was just deleted left no room");
  for (const key of others) await stored.delete(client, key);
  for (const size of SIZES) {
    assert(await stored.put(client, `again/${size}`, size));
  }
}

async function hasCapacity(request: Promise<unknown>): Promise<boolean> {
  try {
    await request;
    return true;
  } catch (error) {
    if (!(error instanceof S3ServiceException)) throw error;
    assertEquals([error.name, error.$metadata.httpStatusCode], ["StorageFull", 507]);
    return false;
  }
}

/** Asserts that a full disk does not flood the log with faults. */
function assertQuietLog(stderr: string): void {
  const faults = stderr.split("\n").filter((line) => line.includes(" fault: "));
  assert(
    faults.length <= 10,
    `${faults.length} faults, the first: ${faults.slice(0, 3).join("\n")}`,
  );
}

async function namesIn(dir: string): Promise<string[]> {
  return (await Array.fromAsync(Deno.readDir(dir))).map(({ name }) => name);
}
