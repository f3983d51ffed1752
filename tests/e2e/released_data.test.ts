/** Opens the data that 0.3.0 wrote before it was killed. fixtures/write_release.ts describes it. */

import * as s3 from "@aws-sdk/client-s3";
import { assertEquals } from "@std/assert";
import { endpointOf, TestUser } from "../support/actions.ts";
import { AwsClient } from "../support/aws_client.ts";
import { describeWithSettings } from "../support/describe_server.ts";
import { unpack } from "../support/fixtures.ts";
import { openTestDatabase, sql } from "../support/postgres.ts";
import { Program, runProgram } from "../support/program.ts";
import { RELEASE_DEPLOYMENTS, RELEASE_ENVIRONMENT, USER_SECRET } from "../support/release_data.ts";
import { TempDir } from "../support/temp_dir.ts";
import { until } from "../support/until.ts";

const url = await openTestDatabase();

for (const [deployment, { flags, targetPort }] of Object.entries(RELEASE_DEPLOYMENTS)) {
  const isPostgres = deployment === "postgres";
  Deno.test(`data of 0.3.0: ${deployment}`, { ignore: isPostgres && !url }, async ({ step }) => {
    await using temp = await TempDir.make();
    await unpack(`08be8c23_${deployment}`, temp.path);
    const dataDir = `${temp.path}/data`;
    if (isPostgres) await sql(url, await Deno.readTextFile(`${temp.path}/index.sql`));
    const environment = {
      ...RELEASE_ENVIRONMENT,
      ...(isPostgres && { ZS3_INDEX: url, ZS3_DISTRIBUTED: "on" }),
    };
    await step("check finds no damage", () => assertChecks(dataDir, environment));

    const targetOptions = { dataDir: `${temp.path}/target`, flags: [`--port=${targetPort}`] };
    await using target = await Program.start(targetOptions);
    await using server = await Program.start({ flags, environment, dataDir });
    await step("the server serves all of it", () => assertServes(server, temp.path));
    await step("replication continues", () => assertReplicates(server, target));
    await step("the unfinished upload can be completed", () => assertCompletes(server));
  });
}

Deno.test("data of 0.3.0: a volume that was taken over from MinIO", async () => {
  await using temp = await TempDir.make();
  await unpack("08be8c23_takeover", temp.path);
  const options = { dataDir: `${temp.path}/data`, environment: RELEASE_ENVIRONMENT };
  await assertChecks(options.dataDir, options.environment);
  await using server = await Program.start({ ...options, flags: ["server"] });
  await assertServes(server, temp.path);
});

async function assertChecks(dataDir: string, environment): Promise<void> {
  const { code, stdout, stderr } = await runProgram(
    ["check", `--data-dir=${dataDir}`],
    environment,
  );
  assertEquals(code, 0, stdout + stderr);
}

async function assertServes(server: Program, dir: string): Promise<void> {
  using client = new AwsClient(server);
  const served = JSON.parse(await Deno.readTextFile(`${dir}/served.json`));
  assertEquals(await describeWithSettings(client), served);
  for (const accessKeyId of ["ann", "app"]) {
    const user = new TestUser(endpointOf(server), { accessKeyId, secretKey: USER_SECRET });
    assertEquals((await user.s3("GET", "/photos/encrypted")).text, "secret");
    assertEquals((await user.s3("DELETE", "/photos/encrypted")).code, "AccessDenied");
  }
  const anonymous = new TestUser(endpointOf(server), undefined);
  assertEquals((await anonymous.s3("GET", "/photos/locked")).status, 200);
  assertEquals((await anonymous.s3("GET", "/photos/versions")).status, 403);
}

/** The target has versions, so an object that was sent twice would be listed twice. */
async function assertReplicates(server: Program, target: Program): Promise<void> {
  using client = new AwsClient(target);
  const listCopies = async () => {
    const { Versions } = await client.send(new s3.ListObjectVersionsCommand({ Bucket: "copy" }));
    return Versions.map(({ Key }) => Key);
  };
  await until(async () => (await listCopies()).includes("queued"), "the queued copy");
  const port = `--port=${new URL(server.url).port}`;
  const { code, stdout, stderr } = await runProgram(["replication", "verify", "source", port]);
  assertEquals(code, 0, stdout + stderr);
  assertEquals(await listCopies(), ["copied", "queued"]);
}

async function assertCompletes(server: Program): Promise<void> {
  using client = new AwsClient(server);
  const object = { Bucket: "photos", Key: "unfinished" };
  const { Uploads } = await client.send(new s3.ListMultipartUploadsCommand({ Bucket: "photos" }));
  const upload = { ...object, UploadId: Uploads[0].UploadId };
  const { Parts } = await client.send(new s3.ListPartsCommand(upload));
  const MultipartUpload = { Parts: Parts.map(({ PartNumber, ETag }) => ({ PartNumber, ETag })) };
  await client.send(new s3.CompleteMultipartUploadCommand({ ...upload, MultipartUpload }));
  const { Body } = await client.send(new s3.GetObjectCommand(object));
  assertEquals(await Body.transformToString(), "".padEnd(7000, "part"));
}
