// Tags: slow

/**
 * Tests that a server whose data directory disappears logs one line and responds with 503 until the
 * directory returns.
 */

import {
  CreateBucketCommand,
  DeleteObjectCommand,
  GetObjectCommand,
  HeadBucketCommand,
  ListBucketsCommand,
  ListObjectsV2Command,
  PutObjectCommand,
  S3ServiceException,
} from "@aws-sdk/client-s3";
import { assert, assertEquals } from "@std/assert";
import { existsSync } from "node:fs";
import { AwsClient } from "../../support/clients/aws_client.ts";
import { patternBytes } from "../../support/bytes.ts";
import { Program } from "../../support/programs/program.ts";
import { assertStatusAgrees } from "../../support/status_agrees.ts";
import { until } from "../../support/until.ts";

const Bucket = "there";
const SMALL = "small bytes";
const LARGE = patternBytes(300_000);
const Metadata = { colour: "red" };

interface Disappearance {
  readonly how: string;
  run(dataDir: string): Promise<void>;
  /** Restores the directory. Undefined if the loss is permanent. */
  readonly undo?: (dataDir: string) => Promise<void>;
}

const DISAPPEARANCES: readonly Disappearance[] = [
  {
    how: "moved away and back",
    run: (dataDir) => Deno.rename(dataDir, `${dataDir}.away`),
    undo: (dataDir) => Deno.rename(`${dataDir}.away`, dataDir),
  },
  { how: "removed", run: (dataDir) => Deno.remove(dataDir, { recursive: true }) },
  {
    how: "replaced by a new one with the same buckets",
    async run(dataDir) {
      await Deno.remove(dataDir, { recursive: true });
      for (const name of [Bucket, ".index", ".tmp"]) {
        await Deno.mkdir(`${dataDir}/${name}`, { recursive: true });
      }
    },
  },
];

for (const { how, run, undo } of DISAPPEARANCES) {
  Deno.test(`all requests are refused while the data directory is ${how}`, async () => {
    await using program = await Program.start({ flags: [`--buckets=${Bucket}`] });
    using client = new AwsClient(program);
    await client.send(new PutObjectCommand({ Bucket, Key: "a/small", Body: SMALL, Metadata }));
    await client.send(new PutObjectCommand({ Bucket, Key: "large", Body: LARGE, Metadata }));
    // A file that is materialized during the removal would make the removal fail.
    const isMaterialized = (key: string) => existsSync(`${program.dataDir}/${Bucket}/${key}`);
    if (undo === undefined) await until(() => ["a/small", "large"].every(isMaterialized), "files");
    await run(program.dataDir);
    assertEquals(await healthOf(program), [503, "the data directory is missing\n"]);
    await assertStatusAgrees(program, "directory-outage");
    for (let round = 0; round < 20; round++) await assertAllRefused(client);
    if (undo !== undefined) {
      await undo(program.dataDir);
      const { Body, Metadata: found } = await client.send(
        new GetObjectCommand({ Bucket, Key: "a/small" }),
      );
      assertEquals([await Body?.transformToString(), found], [SMALL, Metadata]);
      await client.send(new PutObjectCommand({ Bucket, Key: "new", Body: SMALL }));
      const { Contents = [] } = await client.send(new ListObjectsV2Command({ Bucket }));
      assertEquals(Contents.map(({ Key }) => Key), ["a/small", "large", "new"]);
    }
    const { code, stderr } = await program.stop();
    const logged = stderr.split("\n").filter((line) => / (fault|notice): /.test(line));
    assertEquals(logged.length, undo === undefined ? 1 : 2, logged.join("\n"));
    assert(logged.every((line) => line.includes(program.dataDir)));
    assertEquals(code, 0);
  });
}

async function assertAllRefused(client: AwsClient): Promise<void> {
  const requests = {
    list: client.send(new ListBucketsCommand({})),
    head: client.send(new HeadBucketCommand({ Bucket })),
    create: client.send(new CreateBucketCommand({ Bucket: "another" })),
    page: client.send(new ListObjectsV2Command({ Bucket })),
    get: client.send(new GetObjectCommand({ Bucket, Key: "a/small" })),
    getLarge: client.send(new GetObjectCommand({ Bucket, Key: "large" })),
    getMissing: client.send(new GetObjectCommand({ Bucket, Key: "missing" })),
    put: client.send(new PutObjectCommand({ Bucket, Key: "a/small", Body: "new" })),
    putLarge: client.send(new PutObjectCommand({ Bucket, Key: "new", Body: LARGE })),
    delete: client.send(new DeleteObjectCommand({ Bucket, Key: "large" })),
  };
  const statuses = Object.entries(requests).map(async ([name, request]) => [
    name,
    await statusOf(request),
  ]);
  const expected = Object.keys(requests).map((name) => [name, 503]);
  assertEquals(await Promise.all(statuses), expected);
}

async function healthOf({ url }: Program): Promise<[status: number, text: string]> {
  const response = await fetch(`${url}/_zs3/health`);
  return [response.status, await response.text()];
}

async function statusOf(request: Promise<unknown>): Promise<number | undefined> {
  try {
    await request;
    return 200;
  } catch (error) {
    if (!(error instanceof S3ServiceException)) throw error;
    return error.$metadata.httpStatusCode;
  }
}
