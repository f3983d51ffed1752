// Tags: soak
/** Tests a server process against the real quota of Garage and the real locks of MinIO. */

import { assert, assertEquals, assertMatch } from "@std/assert";
import { MiB } from "../../src/base/limits.ts";
import { patternBytes } from "../support/bytes.ts";
import { HomeLine } from "../support/copies/home_line.ts";
import { createRemoteBucket, remoteCredentials } from "../support/copies/remote_targets.ts";
import { RECOVERY_KEY } from "../support/copies/sealed_copies.ts";
import { ADMIN, clientOf } from "../support/copies/whole_server.ts";
import { Program, runProgram } from "../support/programs/program.ts";
import { runTool } from "../support/clients/tools.ts";
import * as servers from "../support/services/other_servers.ts";
import { TempDir } from "../support/temp_dir.ts";
import { until } from "../support/until.ts";

const garage = servers.findGarage();
const minio = servers.findMinio();
const CREDENTIALS = { ZS3_ACCESS_KEY: ADMIN.accessKeyId, ZS3_SECRET_KEY: ADMIN.secretAccessKey };

for (const kind of ["plain", "encrypted"]) {
  Deno.test(`a file beyond Garage's quota is not sent at every retry (${kind})`, {
    ignore: !garage,
  }, async () => {
    await using stack = new AsyncDisposableStack();
    const { path } = stack.use(await TempDir.make());
    const { port, environment } = await servers.configureGarage(path, "garage");
    await servers.spawn(stack, garage, ["server"], environment, /S3 API server listening/);
    const line = stack.use(new HomeLine(`http://127.0.0.1:${port}`));
    const target = { url: line.url, ...await servers.initializeGarage(garage, environment) };
    const bucket = (...words: string[]) => runTool(garage, ["bucket", ...words], { environment });
    await bucket("create", "copy");
    await bucket("allow", "copy", "--read", "--write", `--key=${target.accessKey}`);
    const setQuota = (size: string) => bucket("set-quotas", "copy", `--max-size=${size}`);
    await setQuota("22MiB");
    const server = await startSource(stack, target, kind === "encrypted");
    await server.add();
    await server.must("PUT", "/photos/film", patternBytes(40 * MiB));
    const hasProblem = async () => /quota is reached/.test((await server.status()).problems);
    await until(hasProblem, "the refusal");
    await until(async () => /files wait until/.test((await server.status()).problems), "a retry");
    assert(line.up.bytes < 42 * MiB, `${line.up.bytes / MiB} MiB were sent`);
    assert(await hasProblem());
    await setQuota("none");
    await server.add();
    await until(async () => !await hasProblem(), "the copy");
    await server.settle();
    await server.run("replication", "verify", "--all", "--read");
  });
}

Deno.test(
  "add and status say what MinIO's GOVERNANCE lock does not prevent",
  { ignore: !minio },
  async () => {
    await using stack = new AsyncDisposableStack();
    const target = stack.use(await servers.startMinio(minio));
    await createRemoteBucket(target, "copy", true);
    await clientOf(target.url, { accessKeyId: target.accessKey, secretAccessKey: target.secretKey })
      .must(
        "PUT",
        "/copy?object-lock",
        "<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled><Rule>" +
          "<DefaultRetention><Mode>GOVERNANCE</Mode><Days>30</Days></DefaultRetention>" +
          "</Rule></ObjectLockConfiguration>",
      );
    const server = await startSource(stack, target, false);
    const note = /GOVERNANCE mode, so .*s3:BypassGovernanceRetention can still delete/;
    assertMatch(await server.add(), note);
    await server.settle();
    assertMatch(await server.run("status"), note);
  },
);

async function startSource(stack: AsyncDisposableStack, target, isEncrypted: boolean) {
  const flags = ["--buckets=photos", "--disk-alert=100"];
  const { url } = stack.use(await Program.start({ flags, environment: CREDENTIALS }));
  const run = async (...words: string[]) => {
    const { code, stdout, stderr } = await runProgram([...words, `--port=${new URL(url).port}`], {
      ...CREDENTIALS,
      ...remoteCredentials(target),
      ...(isEncrypted && { ZS3_RECOVERY_KEY: RECOVERY_KEY }),
    });
    assertEquals(code, 0, stdout + stderr);
    return stdout;
  };
  return {
    ...clientOf(url),
    run,
    add: () => run("replication", "add", "--all", `--to=${target.url}/copy`),
  };
}
