// Tags: slow, soak

/**
 * Kills a server under a random workload while it replicates to many server-wide targets.
 * A restore from each target must then answer as the source does. The exhaustive variant has a
 * mock of each provider, and so every switch.
 */

import { assert, assertEquals, assertMatch } from "@std/assert";
import { AwsClient } from "aws4fetch";
import { gzipSync } from "node:zlib";
import { parseConfig } from "../../../src/server/config/config.ts";
import { startServer } from "../../../src/server/start_server.ts";
import { patternBytes } from "../../support/bytes.ts";
import { IS_EXHAUSTIVE } from "../../support/exhaustive.ts";
import { Program } from "../../support/programs/program.ts";
import { type ProviderMock, startProviderMock } from "../../support/copies/provider_mock.ts";
import { PROVIDERS, QUIRK_NAMES, type QuirkName } from "../../support/copies/provider_quirks.ts";
import {
  createRemoteBucket,
  findTarget,
  remoteCredentials,
} from "../../support/copies/remote_targets.ts";
import { runInProcess } from "../../support/programs/run_in_process.ts";
import { readAnswers } from "../../support/releases/same_answers.ts";
import { roundsToRun } from "../../support/random_work.ts";
import { type SeededRandom, withSeed } from "../../support/seed.ts";
import { TempDir } from "../../support/temp_dir.ts";
import { until, untilFinished } from "../../support/until.ts";
import { RECOVERY_KEY } from "../../support/copies/sealed_copies.ts";
import { letCopiesRun } from "../../support/copies/held_copies.ts";

const WRITERS = 2;
/** The requests of a round before the kill. Each one is multiplied by the number of targets. */
const STEPS = IS_EXHAUSTIVE ? 4 : 16;
const IN_PROVIDERS: readonly string[] = Object.values(PROVIDERS).flat();
/** An archived copy cannot be restored; copies/restoring/replication_evidence tests that switch. */
const OTHERS = QUIRK_NAMES.filter((name) => name !== "archived" && !IN_PROVIDERS.includes(name));
const MOCKS: Record<string, readonly QuirkName[]> = IS_EXHAUSTIVE
  ? {
    ...Object.fromEntries(Object.entries(PROVIDERS).map(([name, all]) => [`mock of ${name}`, all])),
    "the other switches": OTHERS,
  }
  : { "Cloudflare R2": PROVIDERS["Cloudflare R2"] };
const ADMIN = { accessKeyId: "source-admin", secretAccessKey: "source-secret" };
const ENVIRONMENT = {
  ZS3_ACCESS_KEY: ADMIN.accessKeyId,
  ZS3_SECRET_KEY: ADMIN.secretAccessKey,
  ZS3_ENCRYPTION_KEYS: `test:${new Uint8Array(32).fill(9).toBase64()}`,
};
/** Names that some targets confuse with each other, refuse or hide. */
const NAMES = ["a", "a/b", "/a", "\u00e9", "e\u0301", "a b+c%", "back\\slash", "dir/"];
const client = new AwsClient({ ...ADMIN, service: "s3", region: "us-east-1", retries: 0 });

interface Target {
  readonly name: string;
  readonly url: string;
  readonly environment: Record<string, string>;
  readonly mock?: ProviderMock;
}

async function startTargets(stack: AsyncDisposableStack, directory: string): Promise<Target[]> {
  await Deno.mkdir(directory);
  const targets: Target[] = [{ name: "a directory", url: directory, environment: {} }];
  for (const name of ["MinIO", "Garage"] as const) {
    const start = findTarget(name);
    if (start === undefined) continue;
    const server = stack.use(await start());
    await createRemoteBucket(server, "copy");
    targets.push({ name, url: `${server.url}/copy`, environment: remoteCredentials(server) });
  }
  for (const [name, quirks] of Object.entries(MOCKS)) {
    const mock = stack.use(await startProviderMock(quirks));
    // MFA delete requires versioning.
    await createRemoteBucket(mock.direct, "copy", quirks.includes("mfaDelete"));
    targets.push({ name, url: `${mock.url}/copy`, environment: remoteCredentials(mock), mock });
  }
  const sealed = stack.use(await startProviderMock());
  await createRemoteBucket(sealed.direct, "copy");
  const environment = { ...remoteCredentials(sealed), ZS3_RECOVERY_KEY: RECOVERY_KEY };
  return [...targets, { name: "encrypted", url: `${sealed.url}/copy`, environment }];
}

/** Returns the response's text. A request may find its object deleted, or its bucket there. */
async function send(method: string, url: string, init: RequestInit = {}): Promise<string> {
  const response = await client.fetch(url, { method, ...init });
  const text = await response.text();
  assert(response.ok || [404, 405, 409].includes(response.status), `${method} ${url}: ${text}`);
  return text;
}

function findTexts(xml: string, name: string): string[] {
  return Array.from(xml.matchAll(new RegExp(`<${name}>(.*?)</`, "g")), ([, text]) => text);
}

/** Makes one random change. Later rounds use other keys, so they rarely hide a lost change. */
async function change(origin: string, round: number, random: SeededRandom): Promise<void> {
  const bucket = `${origin}/${random.pick(["plain", "versioned"])}`;
  const era = Math.floor((random.oneIn(4) ? random.below(round + 1) : round) / 5);
  const key = encodeURIComponent(`${random.pick(NAMES)}`.replace(/[a\u00e9e]/, `${era}$&`));
  const url = `${bucket}/${key}`;
  const note = String(random.below(1000));
  const body = patternBytes(random.oneIn(8) || key.endsWith("%2F") ? 0 : random.below(3000), +note);
  const tagging =
    `<Tagging><TagSet><Tag><Key>k</Key><Value>${note}</Value></Tag></TagSet></Tagging>`;
  const put = (headers = {}, bytes = body) => () =>
    send("PUT", url, { body: bytes, headers: { "x-amz-meta-note": note, ...headers } });
  await random.pick([
    put(),
    put({ "cache-control": "no-cache", "x-amz-website-redirect-location": "/elsewhere" }),
    put({ "x-amz-tagging": `k=${note}` }),
    put({ "x-amz-acl": "public-read" }),
    put({ "x-amz-server-side-encryption": "AES256" }),
    put({ "content-encoding": "gzip" }, gzipSync(body)),
    () => send("DELETE", url),
    () => send("PUT", `${url}?tagging`, { body: tagging }),
    async function uploadInParts() {
      const [id] = findTexts(await send("POST", `${url}?uploads`), "UploadId");
      await send("PUT", `${url}?uploadId=${id}&partNumber=1`, { body });
      const [etag] = findTexts(await send("GET", `${url}?uploadId=${id}`), "ETag");
      const part = `<Part><PartNumber>1</PartNumber><ETag>${etag}</ETag></Part>`;
      await send("POST", `${url}?uploadId=${id}`, {
        body: `<CompleteMultipartUpload>${part}</CompleteMultipartUpload>`,
      });
    },
    async function deleteVersion() {
      const xml = await send("GET", `${origin}/versioned?versions&encoding-type=url`);
      const keys = findTexts(xml, "Key");
      const ids = findTexts(xml, "VersionId");
      if (keys.length === 0) return;
      const index = random.below(keys.length);
      const path = keys[index].replaceAll("+", "%20");
      await send("DELETE", `${origin}/versioned/${path}?versionId=${ids[index]}`);
    },
    () =>
      random.pick([
        () => send("PUT", `${bucket}?tagging`, { body: tagging }),
        () => send("PUT", `${origin}/added-${random.below(2)}`),
        () =>
          send("POST", origin, {
            body: `Action=CreateUser&Version=2010-05-08&UserName=user${note}`,
            headers: { "content-type": "application/x-www-form-urlencoded" },
            aws: { service: "iam" },
          }),
      ])(),
  ])();
}

Deno.test("every copy restores the server after kills of the source", async ({ step }) => {
  using _copies = letCopiesRun();
  await using temp = await TempDir.make();
  await using stack = new AsyncDisposableStack();
  const targets = await startTargets(stack, `${temp.path}/mirror`);
  const startSource = () =>
    Program.start({
      dataDir: `${temp.path}/source`,
      flags: ["--buckets=plain,versioned", "--log-level=error", "--console-port=off"],
      environment: { ...ENVIRONMENT, ZS3_THREADS: "1" },
    });
  const run = ({ url }: Program, words: string[], environment = {}) =>
    runInProcess(["replication", ...words, `--port=${new URL(url).port}`], {
      ...ENVIRONMENT,
      ...environment,
    });
  const countWrites = () =>
    targets.flatMap(({ mock }) => mock?.requests ?? []).filter((it) => it.method === "PUT").length;

  await withSeed(import.meta.url, async (random) => {
    for (const round of roundsToRun(2)) {
      await using source = await startSource();
      if (round === 0) {
        const body = "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>";
        await send("PUT", `${source.url}/versioned?versioning`, { body });
        for (const { url, environment } of targets) {
          await run(source, ["add", "--all", `--to=${url}`, "--deletions"], environment);
        }
      }
      const write = async () => {
        for (let step = 0; step < STEPS / WRITERS; step++) await change(source.url, round, random);
      };
      const writesBefore = countWrites();
      await Promise.all(Array.from({ length: WRITERS }, write));
      // This write has to be copied, so the kill can wait until the replication is under way.
      await send("PUT", `${source.url}/plain/round`, { body: String(round) });
      const writes = writesBefore + 1 + random.below(Object.keys(MOCKS).length);
      await until(() => countWrites() >= writes, "a copy");
      const last = change(source.url, round, random).catch((error) =>
        assert(error instanceof TypeError, error)
      );
      await new Promise((resolve) => setTimeout(resolve, random.below(20)));
      await source.stop("SIGKILL");
      await last;
    }
  });

  await using source = await startSource();
  // A restore does not bring back incomplete uploads.
  for (const bucket of ["plain", "versioned"]) {
    const xml = await send("GET", `${source.url}/${bucket}?uploads&encoding-type=url`);
    const keys = findTexts(xml, "Key");
    for (const [index, id] of findTexts(xml, "UploadId").entries()) {
      const path = keys[index].replaceAll("+", "%20");
      await send("DELETE", `${source.url}/${bucket}/${path}?uploadId=${id}`);
    }
  }
  let status;
  const isSettled = async () => {
    status = JSON.parse(await send("GET", `${source.url}/_zs3/replication`));
    // The workload overwrites most of its keys, which is rightly reported as a mass change.
    return status.problemDetails.every(({ kind }) => kind === "mass-change") &&
      [...status.targets, ...status.serverTargets].every(({ state }) => state === "current");
  };
  // The kills leave most of the copying undone, which takes minutes on a busy machine.
  let progress = 0;
  const measure = () => {
    const steps = status.targets.map((it) => it.copiedObjects + Number(it.state === "current"));
    return progress = Math.max(progress, steps.reduce((a, b) => a + b));
  };
  await untilFinished(isSettled, measure, () => `the copies: ${JSON.stringify(status)}`);
  const expected = await readAnswers(source.url, ADMIN);
  await source.stop();

  for (const [index, { name, url, environment }] of targets.entries()) {
    await step(name, async () => {
      const dataDir = `${temp.path}/restored-${index}`;
      const words = ["restore", "--all", `--from=${url}`, `--data-dir=${dataDir}`];
      // An attached server would write to the copies that the later steps read.
      const { output } = await runInProcess([...words, "--detached"], {
        ...ENVIRONMENT,
        ...environment,
        ZS3_DURABILITY: "relaxed",
      });
      // Without a past, nothing tells a copied deletion since the manifest from a loss.
      const doubts = output.match(/^.*: not verified: .*/gm) ?? [];
      for (const line of doubts) assertMatch(line, /deleted on purpose|it was deleted since/);
      if (doubts.length === 0) assertMatch(output, /: no problems \(/);
      else assertMatch(output, / 0 left out, 0 failed/);
      const flags = [`--data-dir=${dataDir}`, "--port=0", "--host=127.0.0.1", "--console-port=off"];
      await using restored = await startServer(parseConfig(flags, ENVIRONMENT));
      const actual = await readAnswers(restored.url, ADMIN);
      for (const request of Object.keys({ ...expected, ...actual })) {
        assertEquals(actual[request], expected[request], request);
      }
    });
  }
});
