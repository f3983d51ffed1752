/** Opens the data that releases wrote before they were killed. See fixtures/write_release.ts. */

import { existsSync, globSync } from "node:fs";
import * as s3 from "@aws-sdk/client-s3";
import { assert, assertEquals, assertMatch, assertRejects } from "@std/assert";
import { createAclCalls } from "../../../src/base/disk/acl_calls.ts";
import { DAY_MS } from "../../../src/base/quantities.ts";
import { stampOf } from "../../../src/standalone/maintenance/kept_folder.ts";
import { testRestores } from "../../contract/restore_suite.ts";
import { extractDisks } from "../../contract/restore_world.ts";
import { administrator, endpointOf, TestUser } from "../../support/clients/actions.ts";
import { AwsClient } from "../../support/clients/aws_client.ts";
import { describeWithSettings } from "../../support/releases/describe_server.ts";
import { unpack } from "../../support/releases/fixtures.ts";
import { emptyDatabase, openTestDatabase, sql } from "../../support/cluster/postgres.ts";
import { Program, runProgram } from "../../support/programs/program.ts";
import {
  ACCIDENT,
  DISKS_ROOT,
  DISKS_SERVERS,
  familyNode,
  MEMBER,
  QUEUE_ARN,
  RELEASE_DEPLOYMENTS,
  RELEASE_ENVIRONMENT,
  REMOTE_KEYS,
  USER_SECRET,
} from "../../support/releases/release_data.ts";
import { COMMITS, isTestedRelease, releasesSince } from "../../support/releases/last_release.ts";
import { DAMAGED_READ, expectFaults } from "../../support/internal_errors.ts";
import { TempDir } from "../../support/temp_dir.ts";
import { until } from "../../support/until.ts";
import { untilCopied } from "../../support/copies/until_copied.ts";

const ROOT = { accessKeyId: "minioadmin", secretKey: "minioadmin" };
const FOLDER = `${DISKS_ROOT}/folder`;

const url = await openTestDatabase();

for (const release of releasesSince("0.3.0").filter(isTestedRelease)) {
  for (const [deployment, { flags, targetPort }] of Object.entries(RELEASE_DEPLOYMENTS)) {
    const isPostgres = deployment === "postgres";
    Deno.test(
      `data of ${release}: ${deployment}`,
      { ignore: isPostgres && !url },
      async ({ step }) => {
        await using temp = await TempDir.make();
        await unpack(`${COMMITS[release]}_${deployment}`, temp.path);
        const dataDir = `${temp.path}/data`;
        if (isPostgres) await emptyDatabase(url);
        if (isPostgres) await sql(url, await Deno.readTextFile(`${temp.path}/index.sql`));
        await using sqs = startSqs();
        const environment = {
          ...RELEASE_ENVIRONMENT,
          ZS3_SQS_ENDPOINT: sqs.url,
          ...(isPostgres && { ZS3_INDEX: url, ZS3_DISTRIBUTED: "on" }),
        };
        await step("check finds no damage", () => assertChecks(dataDir, environment));

        const targetOptions = { dataDir: `${temp.path}/target`, flags: [`--port=${targetPort}`] };
        await using target = await Program.start(targetOptions);
        await using server = await Program.start({ flags, environment, dataDir });
        await step(
          "the server serves all of it",
          () => assertServes(server, `${temp.path}/served.json`),
        );
        // With PostgreSQL, releases before 0.6.0 saved nothing that reveals a copy.
        if (
          deployment === "node" ||
          (isPostgres && releasesSince("0.6.0").includes(release))
        ) {
          await step("the unpacked node is recognized as a copy", () => confirmCopy(server));
        }
        await step("replication continues", () => assertReplicates(server, target));
        await step("the unfinished upload can be completed", () => assertCompletes(server));
        if (releasesSince("1.0.0-rc.2").includes(release)) {
          await step("the queued event reaches SQS", () => assertDelivers(server, sqs));
        }
      },
    );
  }

  Deno.test(`data of ${release}: a volume that was taken over from MinIO`, async () => {
    await using temp = await TempDir.make();
    await unpack(`${COMMITS[release]}_takeover`, temp.path);
    const options = { dataDir: `${temp.path}/data`, environment: RELEASE_ENVIRONMENT };
    await assertChecks(options.dataDir, options.environment);
    await using server = await Program.start({ ...options, flags: ["server"] });
    await assertServes(server, `${temp.path}/served.json`);
  });
}

for (const release of releasesSince("0.4.0").filter(isTestedRelease)) {
  Deno.test(`data of ${release}: copies, a served folder, a cache and block disks`, ({ step }) =>
    testDisks(release, step));
  for (const isMirror of [true, false]) {
    const kind = { release, isMirror, isWhole: true, hasPast: release !== "0.4.0" };
    Deno.test(`restores from the ${isMirror ? "mirror" : "S3 copy"} of ${release}`, ({ step }) =>
      testRestores(kind, step));
  }
}

for (const release of releasesSince("0.9.0").filter(isTestedRelease)) {
  Deno.test(`data of ${release}: an encrypted copy, kept files, a password and a drain`, (t) =>
    testFamily(release, t));
}

for (const release of releasesSince("1.0.0-rc.1").filter(isTestedRelease)) {
  Deno.test(`data of ${release}: an interrupted upload to a copy is resumed`, async () => {
    await using cleanup = new AsyncDisposableStack();
    await extractDisks(release, cleanup, "upload");
    const flags = [...DISKS_SERVERS.offsite.flags, "--log=json"];
    await using offsite = await Program.start({ ...DISKS_SERVERS.offsite, flags });
    await using server = await Program.start(DISKS_SERVERS.home);
    using client = new AwsClient(server);
    await until(async () => {
      const head = await client.send(new s3.HeadObjectCommand({ Bucket: "folder", Key: "large" }));
      return head.ReplicationStatus === "COMPLETED";
    }, "the copy");
    const port = `--port=${new URL(server.url).port}`;
    await assertSucceeds(["replication", "verify", "folder", "--read", port]);
    const { stderr } = await offsite.stop();
    assertEquals(stderr.match(/\w+(?=MultipartUpload")/g), ["Complete"]);
  });
}

for (const release of releasesSince("1.0.0-rc.2").filter(isTestedRelease)) {
  Deno.test(`data of ${release}: a folder whose marker was put back`, (t) =>
    testIdentities(release, t));

  Deno.test(`data of ${release}: kept files expire after their recorded period`, async () => {
    await using cleanup = new AsyncDisposableStack();
    await extractDisks(release, cleanup, "tidied");
    const backup = `${DISKS_ROOT}/backup`;
    const words = ["backup", `--data-dir=${DISKS_SERVERS.home.dataDir}`, `--to=${backup}`];
    const readKeptAtAge = async (days: number): Promise<string[]> => {
      const [kept] = globSync(`${backup}/.missing/*`);
      await Deno.rename(kept, `${backup}/.missing/${stampOf(Date.now() - days * DAY_MS)}`);
      await assertSucceeds(words, RELEASE_ENVIRONMENT);
      return globSync(`${backup}/.missing/*/folder/*`).map((path) => Deno.readTextFileSync(path));
    };
    // The release ran with --keep=365d.
    assertEquals(await readKeptAtAge(364), ["deleted"]);
    assertEquals(await readKeptAtAge(366), []);
  });
}

for (const release of releasesSince("1.0.0-rc.3").filter(isTestedRelease)) {
  Deno.test(`data of ${release}: an unanswered mass change is reported and undone`, async () => {
    await using cleanup = new AsyncDisposableStack();
    await extractDisks(release, cleanup, "accident");
    await using server = await Program.start(DISKS_SERVERS.home);
    await until(async () => {
      const { problemDetails } = await (await fetch(`${server.url}/_zs3/status`)).json();
      return problemDetails.some(({ kind }) => kind === "mass-change");
    }, "the mass change");
    const { at } = JSON.parse(await Deno.readTextFile(`${DISKS_ROOT}/past.json`));
    const port = `--port=${new URL(server.url).port}`;
    await assertSucceeds(["restore", "folder", `--at=${at}`, "--yes", port]);
    const admin = administrator(endpointOf(server), ROOT);
    for (const key of [...ACCIDENT.requested, ...ACCIDENT.overwritten]) {
      assertEquals((await admin.s3("GET", `/folder/${encodeURI(key)}`)).text, `before: ${key}`);
    }
  });

  Deno.test(`data of ${release}: a backup follows the deletions by requests`, async () => {
    await using cleanup = new AsyncDisposableStack();
    await extractDisks(release, cleanup, "accident");
    const backup = `${DISKS_ROOT}/backup`;
    const words = ["backup", `--data-dir=${DISKS_SERVERS.home.dataDir}`, `--to=${backup}`];
    await assertSucceeds(words, RELEASE_ENVIRONMENT);
    for (const key of ACCIDENT.requested) {
      assertEquals(existsSync(`${backup}/folder/${key}`), false);
      const [kept] = globSync(`${backup}/.missing/*/folder/${key}`);
      assertEquals(await Deno.readTextFile(kept), `before: ${key}`);
    }
  });
}

for (const release of releasesSince("1.0.0-rc.4").filter(isTestedRelease)) {
  Deno.test(`data of ${release}: its piece sums prove the sound part of a damaged file`, async () => {
    expectFaults(/damaged/, DAMAGED_READ);
    await using cleanup = new AsyncDisposableStack();
    await extractDisks(release, cleanup);
    await Deno.remove(`${DISKS_ROOT}/mirror`, { recursive: true });
    const path = `${DISKS_SERVERS.home.dataDir}/photos/multipart`;
    const { mtime } = Deno.statSync(path);
    await Deno.writeFile(path, (await Deno.readFile(path)).with(-1, 0));
    await Deno.utime(path, mtime, mtime);
    await using server = await Program.start(DISKS_SERVERS.home);
    using client = new AwsClient(server);
    const read = async (Range: string) => {
      const input = { Bucket: "photos", Key: "multipart", Range };
      return (await client.send(new s3.GetObjectCommand(input))).Body.transformToString();
    };
    assertEquals(await read("bytes=0-3"), "1111");
    await assertRejects(() => read("bytes=-4"));
  });
}

async function testIdentities(release: string, { step }): Promise<void> {
  const records = `${DISKS_SERVERS.home.dataDir}/.index/marked-folder`;
  const removeMarker = () => Deno.remove(`${FOLDER}/%~tmp`, { recursive: true });
  const assertStatusAfter = async (change: () => Promise<void>, status: number) => {
    await using cleanup = new AsyncDisposableStack();
    await extractDisks(release, cleanup, "tidied");
    await change();
    await using server = await Program.start(DISKS_SERVERS.home);
    const admin = administrator(endpointOf(server), ROOT);
    const reply = await admin.s3("GET", "/folder/a");
    assertEquals(reply.status, status, reply.text);
    if (status === 200) assertEquals(reply.text, "a");
    assertEquals((await admin.s3("PUT", "/folder/new", "new")).status, status);
  };

  await step("a copy with the marker is served", () => assertStatusAfter(async () => {}, 200));

  await step("a copy without the marker is refused", () => assertStatusAfter(removeMarker, 503));

  await step(
    "the recorded directory is served without the marker",
    () =>
      assertStatusAfter(async () => {
        const path = `${records}/identity`;
        await Deno.writeTextFile(path, withExtractedIdentity(await Deno.readTextFile(path)));
        await removeMarker();
      }, 200),
  );

  await step(
    "an emptied mount point is refused, although it got the marker back",
    () =>
      assertStatusAfter(async () => {
        const [record] = globSync(`${records}/remarked *`);
        await Deno.rename(record, withExtractedIdentity(record));
        for (const name of ["a", "b"]) await Deno.remove(`${FOLDER}/${name}`);
      }, 503),
  );
}

/**
 * Makes a record refer to the extracted folder, because no archive can preserve the creation time
 * and the inode number of a directory.
 */
function withExtractedIdentity(record: string): string {
  const identity = /\d+ \d+$/;
  assertMatch(record, identity);
  const { birthtime, ino } = Deno.statSync(FOLDER);
  return record.replace(identity, `${birthtime.getTime()} ${ino}`);
}

async function testFamily(release: string, t): Promise<void> {
  await using cleanup = new AsyncDisposableStack();
  await extractDisks(release, cleanup, "family");
  await using offsite = await Program.start(DISKS_SERVERS.offsite);
  const [, key] = /^recovery key +(\S+)$/m.exec(Deno.readTextFileSync(`${DISKS_ROOT}/sheet.txt`));
  const assertMemberReads = async (server) => {
    const member = new TestUser(endpointOf(server), MEMBER);
    assertEquals((await member.s3("GET", "/folder/encrypted")).text, "secret");
    assertEquals((await member.s3("GET", "/folder/2023/moved")).text, "before: unmoved");
  };

  await t.step("the sheet's key restores the objects, the ACL and the password", async () => {
    const dataDir = `${DISKS_ROOT}/restored`;
    const source = [`--from=${offsite.url}/copy`, "--detached", ...REMOTE_KEYS];
    await assertSucceeds(["restore", "--all", `--data-dir=${dataDir}`, ...source], {
      ZS3_RECOVERY_KEY: key,
    });
    assert(createAclCalls().read(`${dataDir}/folder/shared`, "access").includes("u:1234:r--"));
    await using server = await Program.start({ dataDir });
    await assertMemberReads(server);
  });

  await t.step("the server continues its copy and its backup", async () => {
    await using server = await Program.start(DISKS_SERVERS.home);
    await assertMemberReads(server);
    await untilCopied(server.url);
    await assertSucceeds([
      "replication",
      "verify",
      "--all",
      "--read",
      `--port=${new URL(server.url).port}`,
    ]);
    const backup = `${DISKS_ROOT}/backup`;
    await assertChecks(backup, RELEASE_ENVIRONMENT);
    await assertSucceeds(
      ["backup", `--data-dir=${DISKS_SERVERS.home.dataDir}`, `--to=${backup}`],
      RELEASE_ENVIRONMENT,
    );
  });

  await t.step("the remaining nodes serve what the drained one held", async () => {
    const start = async (index) => cleanup.use(await Program.start(familyNode(index)));
    const [server] = await Promise.all([0, 1].map(start));
    await assertServes(server, `${DISKS_ROOT}/staying.json`);
  });
}

async function testDisks(release: string, step): Promise<void> {
  await using cleanup = new AsyncDisposableStack();
  await extractDisks(release, cleanup);
  await using offsite = await Program.start(DISKS_SERVERS.offsite);
  const environment = RELEASE_ENVIRONMENT;

  const hasPast = release !== "0.4.0";
  const sources = {
    mirror: [`--from=${DISKS_ROOT}/mirror`, "--detached"],
    "whole-server copy": [`--from=${offsite.url}/copy`, "--detached", ...REMOTE_KEYS],
  };
  for (const [name, flags] of Object.entries(sources)) {
    await step(`the ${name} restores`, async () => {
      await using temp = await TempDir.make();
      const dataDir = `${temp.path}/data`;
      await assertSucceeds(
        ["restore", "--all", `--data-dir=${dataDir}`, ...flags],
        environment,
      );
      await using server = await Program.start({ dataDir, environment });
      await assertServes(server, `${DISKS_ROOT}/home.json`);
    });
    if (!hasPast) continue;
    const source = flags.filter((flag) => flag !== "--detached");
    await step(`the past of the ${name} restores`, () => assertRestoresPast(release, source));
  }

  await step("the server serves all of it, and both copies continue", async () => {
    await assertChecks(DISKS_SERVERS.home.dataDir, environment);
    await using server = await Program.start(DISKS_SERVERS.home);
    await assertServes(server, `${DISKS_ROOT}/home.json`);
    const { readToken } = JSON.parse(await Deno.readTextFile(`${DISKS_ROOT}/cache.json`));
    const headers = { authorization: `Bearer ${readToken}` };
    assertEquals(await (await fetch(`${server.url}/cache/entry`, { headers })).text(), "built");
    using client = new AwsClient(server);
    await client.send(new s3.PutObjectCommand({ Bucket: "folder", Key: "new", Body: "new" }));
    await untilCopied(server.url);
    await assertSucceeds([
      "replication",
      "verify",
      "--all",
      "--read",
      // The mirror still has the file that was removed by hand.
      ...(hasPast ? ["--delete-extra"] : []),
      `--port=${new URL(server.url).port}`,
    ]);
  });

  await step("a node serves the blocks of both disks", async () => {
    await assertChecks(DISKS_SERVERS.node.dataDir, environment);
    await using server = await Program.start(DISKS_SERVERS.node);
    await assertServes(server, `${DISKS_ROOT}/node.json`);
  });
}

async function assertRestoresPast(release: string, flags: string[]): Promise<void> {
  await using temp = await TempDir.make();
  const { at } = JSON.parse(await Deno.readTextFile(`${DISKS_ROOT}/past.json`));
  const to = `${temp.path}/files`;
  await assertSucceeds(
    ["restore", "folder", `--at=${at}`, `--to=${to}`, ...flags],
    RELEASE_ENVIRONMENT,
  );
  for (const key of ["edited", "deleted", "removed by hand"]) {
    assertEquals(await Deno.readTextFile(`${to}/${key}`), `before: ${key}`);
  }
  assertEquals((await Deno.stat(`${to}/2023/by hand.txt`)).mode & 0o777, 0o600);
  assertEquals((await Deno.stat(`${to}/empty`)).mode & 0o777, 0o750);
  if (release === "0.5.0") return;
  assertEquals(await Deno.readLink(`${to}/link`), "2023/by hand.txt");
  assertEquals(await Deno.readTextFile(`${to}/unmoved`), "".padEnd(100_000, "moved"));
  assertEquals(existsSync(`${to}/2023/moved`), false);
}

function assertChecks(dataDir: string, environment): Promise<void> {
  return assertSucceeds(["check", `--data-dir=${dataDir}`], environment);
}

async function assertSucceeds(words: string[], environment = {}): Promise<void> {
  const { code, stdout, stderr } = await runProgram(words, environment);
  assertEquals(code, 0, stdout + stderr);
}

async function assertServes(server: Program, description: string): Promise<void> {
  using client = new AwsClient(server);
  const served = JSON.parse(await Deno.readTextFile(description));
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

async function confirmCopy({ url }: Program): Promise<void> {
  const { problemDetails } = await (await fetch(`${url}/_zs3/status`)).json();
  assert(problemDetails.some(({ kind }) => kind === "cluster-unconfirmed"));
  await assertSucceeds(["nodes", "confirm", `--port=${new URL(url).port}`]);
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

/** Starts an SQS service that accepts every message. */
function startSqs() {
  const messages = [];
  const server = Deno.serve({ hostname: "127.0.0.1", port: 0, onListen() {} }, async (request) => {
    messages.push(await request.json());
    return Response.json({ MessageId: `${messages.length}` });
  });
  const url = `http://127.0.0.1:${server.addr.port}`;
  return { url, messages, [Symbol.asyncDispose]: () => server.shutdown() };
}

/** Checks the event that the release has queued, and that its rule still causes new events. */
async function assertDelivers(server: Program, { url, messages }): Promise<void> {
  await until(() => messages.length > 0, "the queued event");
  using client = new AwsClient(server);
  await client.send(new s3.PutObjectCommand({ Bucket: "plain", Key: "new", Body: "new" }));
  await until(() => messages.length > 1, "the new event");
  const queueUrl = [url, ...QUEUE_ARN.split(":").slice(-2)].join("/");
  const events = messages.map(({ QueueUrl, MessageBody }) => {
    const [{ eventName, s3: { configurationId, object } }] = JSON.parse(MessageBody).Records;
    return [QueueUrl, eventName, configurationId, object.key];
  });
  const expectedOf = (key: string) => [queueUrl, "ObjectCreated:Put", "uploads", key];
  assertEquals(events, ["announced", "new"].map(expectedOf));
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
