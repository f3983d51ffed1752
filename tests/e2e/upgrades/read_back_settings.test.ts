// Tags: soak-only
// Starts many servers. Instead, CI tests the settings of both releases in api/s3/read_back.

/** The fields that are only read back survive a restore. Data of 1.0.0-rc.2 lacks them. */

import { assertEquals, assertNotEquals } from "@std/assert";
import { DEFAULT_KEYS } from "../../support/clients/aws_client.ts";
import { runTool } from "../../support/clients/tools.ts";
import { clientOf } from "../../support/copies/whole_server.ts";
import { MAIN, Program } from "../../support/programs/program.ts";
import { findRelease } from "../../support/releases/releases.ts";
import { TempDir } from "../../support/temp_dir.ts";
import { until } from "../../support/until.ts";

const main = await findRelease("1.0.0-rc.2");
const environment = { ZS3_ENCRYPTION_KEYS: `first:${new Uint8Array(32).toBase64()}` };
const SSE = "x-amz-server-side-encryption";
const KEY_ARN = "arn:aws:kms:us-east-1:000000000000:key/first";

async function write(url) {
  const { must } = clientOf(url, DEFAULT_KEYS);
  await must("PUT", "/bkt", undefined, { "x-amz-bucket-object-lock-enabled": "true" });
  await must(
    "PUT",
    "/bkt?versioning",
    "<VersioningConfiguration><Status>Enabled</Status><MfaDelete>Disabled</MfaDelete>" +
      "</VersioningConfiguration>",
  );
  await must(
    "PUT",
    "/bkt?encryption",
    "<ServerSideEncryptionConfiguration><Rule><ApplyServerSideEncryptionByDefault>" +
      `<SSEAlgorithm>aws:kms</SSEAlgorithm><KMSMasterKeyID>${KEY_ARN}</KMSMasterKeyID>` +
      "</ApplyServerSideEncryptionByDefault><BlockedEncryptionTypes><EncryptionType>NONE" +
      "</EncryptionType></BlockedEncryptionTypes></Rule></ServerSideEncryptionConfiguration>",
  );
  await must("PUT", "/bkt/key", "content", {
    [SSE]: "aws:kms",
    [`${SSE}-aws-kms-key-id`]: KEY_ARN,
    "x-amz-object-lock-legal-hold": "OFF",
  });
}

/** Returns the answers that depend on the new fields, and checks that uploads work. */
async function read(url) {
  const { must } = clientOf(url, DEFAULT_KEYS);
  await must("PUT", "/bkt/other", "x");
  const { text, headers } = await must("GET", "/bkt/key");
  assertEquals(text, "content");
  return [
    (await must("GET", "/bkt?versioning")).text,
    (await must("GET", "/bkt?encryption")).text,
    headers.get(`${SSE}-aws-kms-key-id`),
    headers.get("x-amz-object-lock-legal-hold"),
  ];
}

async function serve(main, dataDir, work) {
  await using server = await Program.start({ main, dataDir, environment });
  const result = await work(server.url);
  await server.stop();
  return result;
}

const writeAndRead = async (url) => (await write(url), await read(url));

Deno.test("old settings read back as before, and new ones as sent", { ignore: !main }, async () => {
  await using temp = await TempDir.make();
  const [old, current, mirror] = ["old", "current", "mirror"].map((it) => `${temp.path}/${it}`);
  const released = await serve(main, old, writeAndRead);
  assertEquals(await serve(undefined, old, read), released);

  const run = (...words) =>
    runTool({ path: Deno.execPath() }, ["run", "-A", MAIN, ...words], {
      environment,
    });
  await Deno.mkdir(mirror);
  const asSent = await serve(undefined, current, async (url) => {
    const answers = await writeAndRead(url);
    await run("replication", "add", "--all", `--to=${mirror}`, `--port=${new URL(url).port}`);
    const { status } = clientOf(url, DEFAULT_KEYS);
    await until(async () => (await status()).serverTargets[0].state === "current", "the mirror");
    return answers;
  });
  for (const [at, answer] of asSent.entries()) assertNotEquals(answer, released[at]);

  const restored = `${temp.path}/restored`;
  await run("restore", "--all", "--yes", `--from=${mirror}`, `--data-dir=${restored}`);
  assertEquals(await serve(undefined, restored, read), asSent);
  assertEquals(await serve(undefined, current, read), asSent);
});
