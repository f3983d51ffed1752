// Tags: own-process

/** Tests that SIGHUP reloads credentials and certificates without disturbing connected clients. */

import {
  CreateBucketCommand,
  GetObjectCommand,
  ListBucketsCommand,
  PutObjectCommand,
  type S3Client,
} from "@aws-sdk/client-s3";
import { assertEquals, assertMatch, assertRejects, fail } from "@std/assert";
import { Readable } from "node:stream";
import { readTls } from "../../../src/server/ports/tls_files.ts";
import { AwsClient } from "../../support/clients/aws_client.ts";
import { LocalCluster } from "../../support/cluster/local_cluster.ts";
import {
  makeCertificate,
  type TestCertificate,
  writeCertificate,
} from "../../support/services/certificate.ts";
import { clientOf } from "../../support/copies/whole_server.ts";
import { Program } from "../../support/programs/program.ts";
import { untilReceiving } from "../../support/programs/receiving.ts";
import { TempDir } from "../../support/temp_dir.ts";
import { openFetch } from "../../support/clients/trusting_fetch.ts";
import { until } from "../../support/until.ts";

const ROOT = { accessKeyId: "root", secretAccessKey: "a long secret" };
const HALF = new Uint8Array(200_000).fill(7);

async function said(program: Program, pattern: RegExp): Promise<void> {
  await until(() => pattern.test(program.stderr), () => `${pattern} in\n${program.stderr}`);
}

/** Starts an upload and sends its first half. Calling `finish` sends the rest. */
async function beginUpload(program: Program, client: S3Client, Key: string) {
  const rest = Promise.withResolvers<void>();
  const begun = Promise.withResolvers<void>();
  const Body = Readable.from((async function* () {
    yield HALF;
    begun.resolve();
    await rest.promise;
    yield HALF;
  })());
  const ended = client.send(
    new PutObjectCommand({ Bucket: "bucket", Key, Body, ContentLength: 2 * HALF.length }),
  );
  ended.catch(begun.reject);
  await begun.promise;
  await untilReceiving(program.dataDir, 1);
  return {
    finish: async () => {
      rest.resolve();
      await ended;
    },
  };
}

async function sizeOf(client: S3Client, Key: string): Promise<number | undefined> {
  const { Body } = await client.send(new GetObjectCommand({ Bucket: "bucket", Key }));
  return (await Body?.transformToByteArray())?.length;
}

Deno.test({
  name: "SIGHUP reloads credentials from the config file, even during an upload",
  ignore: Deno.build.os === "windows",
  fn: async () => {
    await using temp = await TempDir.make();
    const file = `${temp.path}/zs3.json`;
    const write = (settings: object) => Deno.writeTextFile(file, JSON.stringify(settings));
    await write({ "access-key": "root", "secret-key": ROOT.secretAccessKey });
    await using program = await Program.start({ flags: [`--config=${file}`, "--log-level=info"] });
    using old = new AwsClient(program, { credentials: ROOT });
    await old.send(new CreateBucketCommand({ Bucket: "bucket" }));
    const upload = await beginUpload(program, old, "slow");

    await write({
      "access-key": "root",
      "secret-key": "another secret",
      "acl": ["reader:r:readers secret"],
      "region": "eu-west-1",
    });
    program.signal("SIGHUP");
    await said(program, /notice: SIGHUP: 2 access keys loaded: added r, changed root\n/);
    await said(program, /notice: SIGHUP: restart the server to apply the changes to region\n/);
    const refused = await assertRejects(() => old.send(new ListBucketsCommand()), Error);
    assertEquals(refused.name, "SignatureDoesNotMatch");
    await upload.finish();
    using reader = new AwsClient(program, {
      credentials: { accessKeyId: "r", secretAccessKey: "readers secret" },
    });
    assertEquals(await sizeOf(reader, "slow"), 2 * HALF.length);

    await Deno.writeTextFile(file, '{"access-key": "stranger", "secret-key": "stranger secret"');
    program.signal("SIGHUP");
    await said(
      program,
      /fault: SIGHUP: reload failed, nothing changed: \S+zs3\.json:1: expected "\}"\n/,
    );
    assertEquals(await sizeOf(reader, "slow"), 2 * HALF.length);
    assertEquals(/another secret|readers secret|stranger secret/.test(program.stderr), false);

    const admin = clientOf(program.url, { ...ROOT, secretAccessKey: "another secret" });
    const readProblems = async (): Promise<string> => (await admin.status()).problems.join("\n");
    assertMatch(await readProblems(), /the last reload failed, so the previous credentials/);
    await write({ "access-key": "root", "secret-key": "another secret" });
    program.signal("SIGHUP");
    await until(async () => !(await readProblems()).includes("reload"), "the problem to end");
    assertEquals((await program.stop()).code, 0);
  },
});

Deno.test({
  name: "the status needs credentials as soon as SIGHUP replaces the default ones",
  ignore: Deno.build.os === "windows",
  fn: async () => {
    await using temp = await TempDir.make();
    const file = `${temp.path}/zs3.json`;
    await Deno.writeTextFile(file, "{}");
    await using program = await Program.start({ flags: [`--config=${file}`, "--log-level=info"] });
    const ask = async () => (await fetch(`${program.url}/_zs3/status`, { method: "HEAD" })).status;
    assertEquals(await ask(), 200);
    const keys = { "access-key": ROOT.accessKeyId, "secret-key": ROOT.secretAccessKey };
    await Deno.writeTextFile(file, JSON.stringify(keys));
    program.signal("SIGHUP");
    await said(program, /SIGHUP: restart the server/);
    assertEquals(await ask(), 403);
  },
});

Deno.test({
  name: "SIGHUP reloads the certificate without losing in-flight requests",
  ignore: Deno.build.os === "windows",
  fn: async () => {
    await using temp = await TempDir.make();
    const write = async ({ authority, certificate, privateKey }: TestCertificate) => {
      await Deno.writeTextFile(`${temp.path}/cert.pem`, certificate);
      await Deno.writeTextFile(`${temp.path}/key.pem`, privateKey);
      const authorityFile = `${temp.path}/${crypto.randomUUID()}.pem`;
      await Deno.writeTextFile(authorityFile, authority);
      return authorityFile;
    };
    const trusted = await write(makeCertificate());
    await using program = await Program.start({
      flags: [
        `--tls-cert=${temp.path}/cert.pem`,
        `--tls-key=${temp.path}/key.pem`,
        "--log-level=info",
        "--threads=2",
        "--http=deno", // The node listener does not wait for uploads; it has its own test.
      ],
    });
    const { url } = program;
    using former = new AwsClient({ url, authorityFile: trusted });
    await former.send(new CreateBucketCommand({ Bucket: "bucket" }));
    const upload = await beginUpload(program, former, "slow");

    await Deno.writeTextFile(`${temp.path}/cert.pem`, "x");
    program.signal("SIGHUP");
    await said(
      program,
      /fault: SIGHUP: reload failed, nothing changed: the TLS certificate \S+ is not a PEM file\n/,
    );
    await Deno.writeTextFile(`${temp.path}/cert.pem`, makeCertificate().certificate);
    program.signal("SIGHUP");
    await said(
      program,
      /reload failed, nothing changed: the TLS files .*can't be used: the private key does not belong to the first/,
    );

    const renewed = await write(makeCertificate());
    program.signal("SIGHUP");
    await said(program, /no changes/);
    assertEquals(program.stderr.includes("the new certificate is in use"), false);
    await upload.finish();
    await said(program, /notice: SIGHUP: the new certificate is in use/);
    using later = new AwsClient({ url, authorityFile: renewed });
    assertEquals(await sizeOf(later, "slow"), 2 * HALF.length);
    using stranger = new AwsClient({ url, authorityFile: trusted });
    await assertRejects(() => stranger.send(new ListBucketsCommand()));
    program.signal("SIGHUP");
    await said(program, /no changes[^]*no changes/);
    const { code, stderr } = await program.stop();
    assertEquals(code, 0);
    assertEquals(stderr.match(/ fault: /g)?.length, 2);
    assertEquals(stderr.match(/the new certificate is in use/g)?.length, 1);
  },
});

Deno.test({
  name: "connected nodes reload a certificate from a trusted CA",
  ignore: Deno.build.os === "windows",
  fn: async () => {
    await using temp = await TempDir.make();
    const certificates = [makeCertificate(), makeCertificate()];
    const authorityFile = `${temp.path}/authorities.pem`;
    await Deno.writeTextFile(
      authorityFile,
      certificates.map(({ authority }) => authority).join("\n"),
    );
    const write = async ({ certificate, privateKey }: TestCertificate) => {
      await Deno.writeTextFile(`${temp.path}/cert.pem`, certificate);
      await Deno.writeTextFile(`${temp.path}/key.pem`, privateKey);
    };
    const [first, second] = certificates;
    if (first === undefined || second === undefined) throw new Error("two were made");
    await write(first);
    await using cluster = await LocalCluster.start({
      nodes: 2,
      flags: [
        `--tls-cert=${temp.path}/cert.pem`,
        `--tls-key=${temp.path}/key.pem`,
        `--tls-ca=${authorityFile}`,
      ],
    });
    const url = cluster.node(1).url;
    using before = new AwsClient({ url, authorityFile });
    await before.send(new CreateBucketCommand({ Bucket: "bucket" }));
    await write(second);
    for (const program of cluster.programs) program.signal("SIGHUP");
    for (const program of cluster.programs) await said(program, /the new certificate is in use/);
    using after = new AwsClient({ url, authorityFile }, { maxAttempts: 5 });
    await after.send(new PutObjectCommand({ Bucket: "bucket", Key: "later", Body: HALF }));
    using other = new AwsClient({ url: cluster.node(2).url, authorityFile }, { maxAttempts: 5 });
    assertEquals(await sizeOf(other, "later"), HALF.length);
  },
});

Deno.test({
  name: "a node retains the credentials from which the cluster secret is derived",
  ignore: Deno.build.os === "windows",
  fn: async () => {
    await using temp = await TempDir.make();
    const file = `${temp.path}/zs3.json`;
    const base = { "distributed": true, "replicas": 1, "discovery": "off", "access-key": "root" };
    const write = (settings: object) =>
      Deno.writeTextFile(file, JSON.stringify({ ...base, ...settings }));
    await write({ "secret-key": ROOT.secretAccessKey });
    await using program = await Program.start({ flags: [`--config=${file}`, "--log-level=info"] });
    using client = new AwsClient(program, { credentials: ROOT });
    await write({ "secret-key": "another secret" });
    program.signal("SIGHUP");
    await said(
      program,
      /reload failed, nothing changed: the cluster secret is derived from the administrator/,
    );
    await client.send(new ListBucketsCommand());
    await write({ "secret-key": ROOT.secretAccessKey, "acl": "writer:w:writers secret" });
    program.signal("SIGHUP");
    await said(program, /2 access keys loaded: added w\n/);
    await client.send(new ListBucketsCommand());
  },
});

Deno.test({
  name: "SIGHUP has no effect if there is nothing to reload",
  ignore: Deno.build.os === "windows",
  fn: async () => {
    await using program = await Program.start();
    program.signal("SIGHUP");
    await said(program, /1 access key loaded: no changes\n/);
    using client = new AwsClient(program);
    await client.send(new ListBucketsCommand());
    assertMatch((await program.stop()).stderr, /ListBuckets/);
  },
});

Deno.test("the certificate is renewed on macOS, where Deno cannot share a port", async () => {
  const { build } = Deno;
  const pretend = (value) => Object.defineProperty(Deno, "build", { value, configurable: true });
  pretend({ ...build, os: "darwin" });
  const { listen } = await import("../../../src/server/ports/listen.ts?darwin")
    .finally(() => pretend(build));
  await using temp = await TempDir.make();
  await writeCertificate(temp.path, makeCertificate());
  const tls = { certFile: `${temp.path}/cert.pem`, keyFile: `${temp.path}/key.pem` };
  const port = await listen({ host: "127.0.0.1", port: 0, tls }, {
    serve: (options, handler) => Deno.serve({ ...options, reusePort: false }, handler),
    handler: () => Promise.resolve(new Response("hello")),
    onFault: (error) => fail(String(error)),
  });
  await using _port = { [Symbol.asyncDispose]: () => port.http.shutdown() };
  await writeCertificate(temp.path, makeCertificate());
  await port.renewTls(readTls(tls));
  using renewed = openFetch({ authorityFile: `${temp.path}/authority.pem` });
  assertEquals((await renewed.text(`https://127.0.0.1:${port.http.addr.port}`)).text, "hello");
});
