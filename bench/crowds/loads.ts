/** The loads of the benchmark `crowds`. Each throws if a request fails or a download differs. */

import { createHash, randomBytes } from "node:crypto";
import { AwsClient } from "aws4fetch";
import { eachLimited } from "../../src/base/async/concurrency.ts";
import { MiB } from "../../src/base/limits.ts";
import { runTool, type Tool } from "../../tests/support/clients/tools.ts";
import { delay } from "../harness/delay.ts";
import { BUCKET, type Subject } from "../harness/subject.ts";

export interface Crowd {
  readonly subject: Subject;
  readonly s5cmd: Tool;
  readonly dir: string;
}

interface Load {
  readonly name: string;
  readonly title: string;
  run(crowd: Crowd): Promise<void>;
}

const FILES = 200;
const FILE_BYTES = 3 * MiB;
const SLOW_CLIENTS = 500;
const SLOW_MS = 8_000;
const SLOW_PAUSE_MS = 500;
/** The slow clients that finally read the rest of their response, which is then verified. */
const FINISHING_CLIENTS = 10;
/** An object that exceeds the kernel's buffers of a connection. */
const LARGE = Uint8Array.from(randomBytes(16 * MiB));
const LARGE_MD5 = createHash("md5").update(LARGE).digest("hex");

/** `download` needs the objects of `upload`. */
export const LOADS: readonly Load[] = [
  { name: "upload", title: "`s5cmd` uploads 200 files of 3 MiB", run: uploadFiles },
  {
    name: "download",
    title: "`s5cmd` downloads them",
    run: (crowd) => copyFiles(crowd, `s3://${BUCKET}/files/*`, `${crowd.dir}/out/`),
  },
  { name: "fast", title: "20 fast downloads", run: downloadQuickly },
  { name: "slow", title: "500 slow downloads", run: downloadSlowly },
  { name: "copies", title: "200 copies of a part", run: copyParts },
  { name: "listings", title: "500 listings of 1,000 keys", run: listPages },
];

export async function prepare({ subject }: Crowd): Promise<void> {
  await (await send(subject, "large", { method: "PUT", body: LARGE })).text();
}

async function uploadFiles(crowd: Crowd): Promise<void> {
  Deno.mkdirSync(`${crowd.dir}/in`, { recursive: true });
  for (const index of range(FILES)) {
    // No two files share a block, which a cluster would store only once.
    Deno.writeFileSync(`${crowd.dir}/in/${index}`, LARGE.subarray(index, index + FILE_BYTES));
  }
  await copyFiles(crowd, `${crowd.dir}/in/`, `s3://${BUCKET}/files/`);
}

async function copyFiles({ subject, s5cmd }: Crowd, from: string, to: string): Promise<void> {
  const { accessKey, secretKey, region } = subject.credentials;
  await runTool(s5cmd, ["--endpoint-url", subject.url, "cp", from, to], {
    environment: {
      AWS_ACCESS_KEY_ID: accessKey,
      AWS_SECRET_ACCESS_KEY: secretKey,
      AWS_REGION: region,
    },
  });
}

async function downloadQuickly({ subject }: Crowd): Promise<void> {
  await eachLimited(range(60), 20, async () => {
    await (await send(subject, "large")).body?.pipeTo(new WritableStream());
  });
}

/** Also downloads at full speed in their midst, which the slow clients must not prevent. */
async function downloadSlowly({ subject }: Crowd): Promise<void> {
  let isOver = false;
  const responses = await Promise.all(range(SLOW_CLIENTS).map(() => send(subject, "large")));
  const reading = responses.map(async (response, index) => {
    if (index < FINISHING_CLIENTS) return await verify(response, () => !isOver);
    for await (const _ of response.body ?? []) {
      if (isOver) break;
      await delay(SLOW_PAUSE_MS);
    }
  });
  const overtaking = delay(SLOW_MS)
    .then(async () => await verify(await send(subject, "large"), () => false))
    .finally(() => isOver = true);
  await Promise.all([...reading, overtaking]);
}

async function verify({ body }: Response, isSlow: () => boolean): Promise<void> {
  const md5 = createHash("md5");
  for await (const chunk of body ?? []) {
    md5.update(chunk);
    if (isSlow()) await delay(SLOW_PAUSE_MS);
  }
  if (md5.digest("hex") !== LARGE_MD5) throw new Error("a download differs from its upload");
}

async function copyParts({ subject }: Crowd): Promise<void> {
  const created = await (await send(subject, "copy?uploads", { method: "POST" })).text();
  const path = `copy?uploadId=${/<UploadId>([^<]+)/.exec(created)?.[1]}`;
  await Promise.all(
    range(FILES).map(async (index) => {
      const headers = {
        "x-amz-copy-source": `${BUCKET}/large`,
        "x-amz-copy-source-range": `bytes=${index}-${index + 1.5 * MiB}`,
      };
      const part = `${path}&partNumber=${index + 1}`;
      const result = await (await send(subject, part, { method: "PUT", headers })).text();
      if (!result.includes("<ETag>")) throw new Error(`a copy failed: ${result}`);
    }),
  );
  await (await send(subject, path, { method: "DELETE" })).text();
}

/** No client reads its page before all have been answered. */
async function listPages({ subject }: Crowd): Promise<void> {
  await eachLimited(range(1000), 16, async (index) => {
    await (await send(subject, `list/${"k".repeat(200)}${index}`, { method: "PUT" })).text();
  });
  const path = "?list-type=2&prefix=list/";
  for (const page of await Promise.all(range(SLOW_CLIENTS).map(() => send(subject, path)))) {
    if (!(await page.text()).includes("<KeyCount>1000<")) throw new Error("a page is incomplete");
  }
}

async function send(subject: Subject, path: string, init: RequestInit = {}): Promise<Response> {
  const { accessKey: accessKeyId, secretKey: secretAccessKey, region } = subject.credentials;
  const client = new AwsClient({ accessKeyId, secretAccessKey, region, service: "s3", retries: 0 });
  const response = await client.fetch(`${subject.url}/${BUCKET}/${path}`, init);
  if (!response.ok) throw new Error(`${path}: ${await response.text()}`);
  return response;
}

function range(length: number): number[] {
  return Array.from({ length }, (_, index) => index);
}
