/** Tests `mc admin trace` on a server with several threads, and the commands that zs3 lacks. */

import { assert, assertEquals, assertMatch, assertNotMatch } from "@std/assert";
import {
  administrator,
  allow,
  endpointOf,
  makeUserAs,
  TestUser,
} from "../support/clients/actions.ts";
import { findMc, Mc } from "../support/clients/mc.ts";
import { Program } from "../support/programs/program.ts";
import { ThreadConnections, THREADS } from "../support/programs/thread_connections.ts";
import { TempDir } from "../support/temp_dir.ts";
import { until, WAIT_MS_MAX } from "../support/until.ts";

const tool = findMc();
const ROOT = { accessKeyId: "root", secretKey: "root-secret" };

/** Starts a trace, and repeats `request` until the trace shows it. */
async function startTrace(mc: Mc, words: string, request: () => Promise<unknown>) {
  const process = mc.spawn("admin", "trace", ...words.split(" "));
  let hasEnded = false;
  const ended = process.stdout.pipeThrough(new TextDecoderStream())
    .pipeTo(new WritableStream({ write: (text) => void (trace.text += text) }))
    .finally(() => hasEnded = true);
  const trace = {
    text: "",
    untilEnded: () => until(() => hasEnded, () => `the end of the trace ${trace.text}`),
    until: (text: string) =>
      until(() => trace.text.includes(text), () => `${text} in ${trace.text}`),
    [Symbol.asyncDispose]: () => process[Symbol.asyncDispose]().then(() => ended),
  };
  await until(() => request().then(() => trace.text !== ""), "the start of the trace");
  return trace;
}

Deno.test("mc admin trace", { ignore: tool === undefined }, async (t) => {
  await using dir = await TempDir.make();
  const flags = ["--access-key=root", "--secret-key=root-secret", `--threads=${THREADS}`];
  await using program = await Program.start({ flags: [...flags, "--buckets=bkt"] });
  using threads = await ThreadConnections.open(program);
  const server = endpointOf(program);
  const admin = administrator(server, ROOT);
  const anonymous = new TestUser(server, undefined);
  const ann = await makeUserAs(admin, server, "ann", allow("admin:ServerTrace"));
  const mc = new Mc(tool, dir.path);
  for (const [name, { accessKeyId, secretKey }] of Object.entries({ z: ROOT, ann: ann.keys })) {
    await mc.run("alias", "set", "--api=S3v4", "--", name, program.url, accessKeyId, secretKey);
  }
  const deny = (key = "first") => anonymous.s3("GET", `/bkt/in/${key}`);

  await t.step("shows each request of every thread once, and no secret", async () => {
    await using trace = await startTrace(mc, "--verbose z", deny);
    for (const [at, endpoint] of threads.endpoints.entries()) {
      const headers = { "x-amz-meta-a": "secret" };
      await administrator(endpoint, ROOT).s3("PUT", `/bkt/thread${at}`, "secret", headers);
    }
    await anonymous.s3("GET", await admin.presign("/bkt/thread0"));
    await trace.until("GET /bkt/thread0");
    await deny("%1B%5Bm");
    await trace.until("/bkt/in/\\u001b[m");
    assertEquals(trace.text.match(/PUT \/bkt\/thread\d/g).length, THREADS);
    assertMatch(trace.text, /reason=not signed, and not public/);
    assertNotMatch(trace.text, /secret|Signature|Credential/);
  });

  for (const filter of ["--errors", "--status-code=403", "--path=bkt/in/*"]) {
    await t.step(`applies ${filter}`, async () => {
      await using trace = await startTrace(mc, `${filter} z`, deny);
      await admin.s3("GET", "/bkt/thread0");
      await deny("last");
      await trace.until("/bkt/in/last");
      assertMatch(trace.text, /\[403 Forbidden\] s3.GetObject 127.0.0.1:\d+\/bkt\/in\/last/);
      assertNotMatch(trace.text, /thread0/);
    });
  }

  await t.step("names a part as S3 does", async () => {
    const part = () => admin.s3("PUT", "/bkt/key?uploadId=a&partNumber=1", "a");
    await using trace = await startTrace(mc, "--json z", part);
    await trace.until('"api":"s3.UploadPart"');
  });

  await t.step("runs on every thread, and frees its place when the client leaves", async () => {
    const url = program.url + await admin.presign("/minio/admin/v3/trace?s3=true");
    for (const endpoint of Array(4).fill(threads.endpoints).flat()) {
      const response = await endpoint.fetch(
        new Request(url, { signal: AbortSignal.timeout(WAIT_MS_MAX) }),
      );
      await deny();
      let text = "";
      for await (const chunk of response.body) {
        if ((text += new TextDecoder().decode(chunk)).includes("/bkt/in/first")) break;
      }
      assertMatch(text, /bkt\/in\/first/);
    }
  });

  await t.step("ends when the permission is withdrawn", async () => {
    await using trace = await startTrace(mc, "ann", deny);
    await admin.do("DeleteUserPolicy", { UserName: "ann", PolicyName: "own" });
    await deny("late");
    await trace.untilEnded();
    assertMatch(trace.text, /not authorized to perform admin:ServerTrace/);
    assertNotMatch(trace.text, /late/);
    assertEquals((await ann.s3("GET", "/minio/admin/v3/trace?s3=true")).status, 403);
  });

  await t.step("the commands that zs3 lacks fail with an explanation", async () => {
    const commands = [
      "kms key list z",
      "kms key create z a",
      "scanner trace z",
      "scanner status --json z",
      "trace --call=storage z",
      "logs z",
      "cluster iam export --debug z",
    ];
    for (const command of commands) {
      const { code, stdout, stderr } = await mc.try("admin", ...command.split(" "));
      assert(code === 1 && /zs3 does not support/.test(stdout + stderr), command + stdout + stderr);
    }
  });

  await t.step("does not delay a shutdown", async () => {
    await using _trace = await startTrace(mc, "z", deny);
    const { code, stderr } = await program.stop();
    assertEquals(code, 0);
    assertNotMatch(stderr, /cut off/);
  });
});

Deno.test("in place of MinIO, `api` is the name in S3", { ignore: !tool }, async () => {
  await using dir = await TempDir.make();
  const environment = { MINIO_ROOT_USER: ROOT.accessKeyId, MINIO_ROOT_PASSWORD: ROOT.secretKey };
  await using program = await Program.start({ flags: ["server"], environment });
  const admin = administrator(endpointOf(program), ROOT);
  const mc = new Mc(tool, dir.path);
  await mc.run("alias", "set", "--api=S3v4", "z", program.url, ROOT.accessKeyId, ROOT.secretKey);
  const part = (key = "first") => admin.s3("PUT", `/bkt/${key}?uploadId=a&partNumber=1`, "a");
  await using trace = await startTrace(mc, "--json --funcname=s3.UploadPart z", part);
  await admin.s3("GET", "/bkt/other");
  await part("last");
  await trace.until("/bkt/last");
  assertNotMatch(trace.text, /other/);
  assertEquals(JSON.parse(trace.text.split("\n")[0]).api, "s3.UploadPart");
});
