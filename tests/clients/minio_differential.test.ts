// Tags: soak

/**
 * Applies random writes, copies, deletions and administration to a real MinIO, imports its drives,
 * and compares the answers of the two servers.
 */

import { assertEquals, assertRejects, assertStringIncludes } from "@std/assert";
import { isDeepStrictEqual } from "node:util";
import { printLine } from "../../src/cli/print.ts";
import { IS_EXHAUSTIVE } from "../support/exhaustive.ts";
import { findMinio, startMinio } from "../support/services/other_servers.ts";
import { Program, runProgram } from "../support/programs/program.ts";
import { SeededRandom, withSeed } from "../support/seed.ts";
import { TempDir } from "../support/temp_dir.ts";
import { KMS_KEY, send, setVersioning, valuesOf } from "./minio_data_set.ts";
import { ADMIN_STEPS } from "./minio_differential/admin_steps.ts";
import { readAnswers } from "./minio_differential/answers.ts";
import { KMS_CONTEXT, OBJECT_STEPS, SSE } from "./minio_differential/object_steps.ts";
import { runSteps } from "./minio_differential/run.ts";

const minio = findMinio();
const ROUNDS = IS_EXHAUSTIVE ? 4 : 1;
/**
 * MinIO damages an object if a copy onto itself changes whether it qualifies for compression. The
 * key's extension therefore decides alone, and the steps avoid the exceptions to that rule.
 */
const COMPRESSION = {
  MINIO_COMPRESSION_ENABLE: "on",
  MINIO_COMPRESSION_ALLOW_ENCRYPTION: "on",
  MINIO_COMPRESSION_MIME_TYPES: "x/none",
};

/** Each variant is the number of drives, whether MinIO computes every MD5, and compression. */
const VARIANTS = IS_EXHAUSTIVE
  ? [1, 4].flatMap((drives) => [0, 1, 2, 3].map((bits) => [drives, bits < 2, bits % 2 === 1]))
  : [[1, false, true], [4, true, false]];

/** CI uses a fixed seed, because a new one can also hit a bug of MinIO. */
function withRandom(usualSeed: number, test: (random: SeededRandom) => Promise<void>) {
  const isFixed = !IS_EXHAUSTIVE && !Deno.env.has("ZS3_TEST_SEED");
  return isFixed ? test(new SeededRandom(usualSeed)) : withSeed(import.meta.url, test);
}

/**
 * Leaves out the content of a current object that zs3 serves, but for which MinIO answers 503, as
 * it does on four drives with seed 59706193. Its size and ETag are still compared.
 */
function skipUnreadable(expected, actual) {
  for (const [path, answers] of Object.entries(expected)) {
    if (answers?.[0] !== 503 || actual[path]?.[0]?.sha256 === undefined) continue;
    printLine(Deno.stdout, `SKIPPED: the content of ${path}, which MinIO cannot read`);
    answers[0] = actual[path][0];
  }
}

for (const [driveCount, isCompatible, compresses] of VARIANTS) {
  const name = `zs3 answers like MinIO after importing ${driveCount} of its drives` +
    (isCompatible ? "" : ", with --no-compat") + (compresses ? ", with compression" : "");
  Deno.test(name, { ignore: !minio }, () =>
    withRandom(driveCount, async (random) => {
      await using temp = await TempDir.make();
      await using hook = Deno.serve(
        { hostname: "127.0.0.1", port: 0, onListen() {} },
        () => new Response(),
      );
      const environment = {
        MINIO_KMS_SECRET_KEY: KMS_KEY,
        MINIO_NOTIFY_WEBHOOK_ENABLE_hook: "on",
        MINIO_NOTIFY_WEBHOOK_ENDPOINT_hook: `http://127.0.0.1:${hook.addr.port}/`,
      };
      const drives = Array.from({ length: driveCount }, (_, at) => `${temp.path}/drive${at}`);
      let expected;
      {
        await using server = await startMinio(minio, {
          drives,
          flags: isCompatible ? [] : ["--no-compat"],
          environment: { ...environment, ...(compresses && COMPRESSION) },
        });
        const run = { url: server.url, random, dir: temp.path };
        await runSteps(run, { ...OBJECT_STEPS, ...ADMIN_STEPS }, ROUNDS);
        expected = await readAnswers(server.url);
      }

      // A single drive is taken over by the server. The order of several drives must not matter.
      const dataDir = driveCount === 1 ? drives[0] : `${temp.path}/imported`;
      if (driveCount > 1) {
        const words = ["import", `--from=${drives.toReversed()}`, `--data-dir=${dataDir}`];
        const { code, stdout, stderr } = await runProgram(words, environment);
        const uploads = stdout.split("this incomplete multipart upload is not copied").length - 1;
        assertStringIncludes(stdout, ` ${uploads} left out, 0 failed)`, stdout + stderr);
        assertEquals(code, uploads === 0 ? 0 : 1);
      }
      const flags = [...driveCount === 1 ? ["server"] : [], "--console-port=off"];
      await using zs3 = await Program.start({ dataDir, flags, environment });
      const actual = await readAnswers(zs3.url);
      skipUnreadable(expected, actual);
      const differing = Object.keys({ ...expected, ...actual })
        .filter((request) => !isDeepStrictEqual(actual[request], expected[request]));
      const only = (answers) => Object.fromEntries(differing.map((each) => [each, answers[each]]));
      assertEquals(only(actual), only(expected));

      await zs3.stop();
      const commands = driveCount === 1 ? ["check", "rm-minio"] : ["check"];
      for (const command of commands) {
        const outcome = await runProgram([command, `--data-dir=${dataDir}`], environment);
        assertEquals(outcome.code, 0, outcome.stdout + outcome.stderr);
      }
    }));
}

Deno.test(
  "copies that retain their source's KMS context are imported",
  { ignore: !minio },
  async () => {
    await using temp = await TempDir.make();
    const environment = { MINIO_KMS_SECRET_KEY: KMS_KEY };
    const dataDir = temp.path;
    const copies = { "/data/plain": {}, "/data/kms": { [SSE]: "aws:kms" } };
    const body = "MinIO cannot read these copies, although they are intact";
    {
      await using server = await startMinio(minio, { drives: [dataDir], environment });
      await send(server.url, "PUT", "/data");
      await send(server.url, "PUT", "/data/source", { body, headers: KMS_CONTEXT });
      for (const [path, sse] of Object.entries(copies)) {
        await send(server.url, "PUT", path, {
          headers: { ...sse, "x-amz-copy-source": "/data/source" },
        });
      }
    }
    await using zs3 = await Program.start({
      dataDir,
      flags: ["server", "--console-port=off"],
      environment,
    });
    for (const path in copies) assertEquals((await send(zs3.url, "GET", path)).text, body);
  },
);

Deno.test(
  "a version that MinIO lists without its data is reported",
  { ignore: !minio },
  async () => {
    await using temp = await TempDir.make();
    const path = "/data/tmp/key";
    {
      await using server = await startMinio(minio, { drives: [temp.path] });
      await send(server.url, "PUT", "/data");
      await send(server.url, "PUT", path, { body: "old" });
      await setVersioning(server.url, "data", "Enabled");
      await send(server.url, "PUT", path, { body: "new" });
      const excluded = "<ExcludedPrefixes><Prefix>tmp/</Prefix></ExcludedPrefixes>";
      await setVersioning(server.url, "data", "Enabled", excluded);
      await send(server.url, "DELETE", path);
      const { text } = await send(server.url, "GET", "/data?versions");
      assertEquals(valuesOf(text, "VersionId").at(-1), "null");
      assertEquals((await send(server.url, "GET", `${path}?versionId=null`)).status, 404);
    }
    const options = { dataDir: temp.path, flags: ["server", "--console-port=off"] };
    const startAndStop = async () => {
      await using _zs3 = await Program.start(options);
    };
    await assertRejects(startAndStop, Error, "data/tmp/key: it can't be read");
    const environment = { ZS3_ACCEPT_INCOMPLETE_IMPORT: "true" };
    await using zs3 = await Program.start({ ...options, environment });
    assertEquals((await send(zs3.url, "GET", path)).text, "new");
    assertEquals(valuesOf((await send(zs3.url, "GET", "/data?versions")).text, "Key"), ["tmp/key"]);
    assertEquals((await send(zs3.url, "GET", `${path}?versionId=null`)).status, 404);
  },
);
