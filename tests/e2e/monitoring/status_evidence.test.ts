/** Tests that the status shows no stale or unknown figure as 0, and warns before an outage. */

import { assert, assertEquals, assertMatch, assertNotMatch } from "@std/assert";
import { endpointOf, TestUser } from "../../support/clients/actions.ts";
import { makeCertificate, writeCertificate } from "../../support/services/certificate.ts";
import { findFreePorts } from "../../support/programs/free_ports.ts";
import { Program, runProgram, spawnProgram } from "../../support/programs/program.ts";
import { isMountable, SmallDisk } from "../../support/disks/small_disk.ts";
import { TempDir } from "../../support/temp_dir.ts";
import { until } from "../../support/until.ts";

const ROOT = { accessKeyId: "minioadmin", secretKey: "minioadmin" };
const NODE = ["--distributed", "--discovery=off"];
const DEFAULT_ALERT = { ZS3_DISK_ALERT: "90" };
const canMount = await isMountable("tmpfs");

function runStatus({ url }: Pick<Program, "url">) {
  return runProgram(["status", "--host=127.0.0.1", `--port=${new URL(url).port}`]);
}

async function read({ url }: Pick<Program, "url">, name: string, client?: Deno.HttpClient) {
  return await (await fetch(`${url}/_zs3/${name}`, { client })).text();
}

async function readStatus(program: Pick<Program, "url">, client?: Deno.HttpClient) {
  return JSON.parse(await read(program, "status", client));
}

for (const [name, flags] of Object.entries({ "a single server": [], "a peer": NODE })) {
  Deno.test(`the totals of ${name} are not those of the previous call`, async () => {
    await using program = await Program.start({ flags: [...flags, "--buckets=bkt"] });
    const before = await readStatus(program);
    assertEquals(before.objects, 0);
    await new TestUser(endpointOf(program), ROOT).s3("PUT", "/bkt/key", "hello");
    // The totals must be either current or marked as being at least as old as this pause.
    await new Promise((resolve) => setTimeout(resolve, 1_000));
    const { objects, bytes, countedAgeSeconds } = await readStatus(program);
    assert(countedAgeSeconds >= 1 || (objects === 1 && bytes === 5), `${objects} objects`);
  });
}

Deno.test("a peer counts an object as soon as it is written", async () => {
  await using program = await Program.start({ flags: [...NODE, "--buckets=bkt"] });
  for (let count = 1; count <= 5; count++) {
    await new TestUser(endpointOf(program), ROOT).s3("PUT", `/bkt/${count}`, "hello");
    const { objects, countedAgeSeconds } = await readStatus(program);
    // A starved process may take so long to count that it caches the result, and says so.
    assert(objects === count || countedAgeSeconds >= 1, `${objects} of ${count} objects`);
  }
});

Deno.test("a peer that has not joined reports no totals and no missing copies", async () => {
  await using temp = await TempDir.make();
  const port = findFreePorts(2);
  const node = { url: `http://127.0.0.1:${port}` };
  const flags = [`--port=${port}`, `--bootstrap=127.0.0.1:${port + 1}`, `--data-dir=${temp.path}`];
  const process = spawnProgram([...NODE, "--host=127.0.0.1", ...flags]);
  try {
    await until(
      async () => (await readStatus(node).catch(() => ({}))).nodes !== undefined,
      "a port",
    );
    const { code, stdout } = await runStatus(node);
    assertEquals(code, 1);
    assertMatch(stdout, /the objects have not been counted yet/);
    assertNotMatch(stdout, /\b0 (objects|copies|waiting)/);
    const { objects, underReplicatedBlocks, nodes } = await readStatus(node);
    assertEquals([objects, underReplicatedBlocks, nodes[0].missingCopies], [
      undefined,
      undefined,
      null,
    ]);
    assertNotMatch(
      await read(node, "metrics"),
      /^zs3_cluster_(under_replicated_blocks|records_behind) /m,
    );
  } finally {
    process.kill("SIGKILL");
    await process.output();
  }
});

Deno.test("the status explains a data directory that has disappeared", async () => {
  await using program = await Program.start({ environment: DEFAULT_ALERT });
  await Deno.rename(program.dataDir, `${program.dataDir}.moved`);
  const { code, stdout } = await runStatus(program);
  assertEquals(code, 1);
  assertMatch(stdout, /! the data directory \S+ was removed/);
  assertMatch(stdout, /! the free space of the disk that holds \S+ is unknown/);
  assertNotMatch(await read(program, "metrics"), /^zs3_disk_free_bytes /m);
});

Deno.test("the status follows the expiry of the whole chain through SIGHUP", async () => {
  await using temp = await TempDir.make();
  const first = makeCertificate({ days: 13.5 });
  await using program = await Program.start({ flags: await writeCertificate(temp.path, first) });
  using client = Deno.createHttpClient({ caCerts: [first.authority] });
  const metric = /^zs3_certificate_expiry_time_seconds (\d+)$/m;
  const expirySeconds = Number(metric.exec(await read(program, "metrics", client))?.[1]);
  assertEquals(Math.floor((expirySeconds - Date.now() / 1000) / 86_400), 13);
  assertMatch((await runStatus(program)).stdout, /\n! the TLS certificate expires in 13 days, at /);

  const reload = async (validity: object, expected: RegExp) => {
    const made = makeCertificate(validity);
    await writeCertificate(temp.path, { ...made, certificate: made.certificate + made.authority });
    program.signal("SIGHUP");
    let stdout = "";
    await until(
      async () => expected.test(stdout = (await runStatus(program)).stdout),
      () => stdout,
    );
  };
  await reload({ authorityDays: -1 }, /\n! certificate 2 of the TLS chain expired at /);
  await reload({ days: 15 }, /certificate valid until \S+ \S+\n[^]*nothing needs attention/);
});

// A peer stops accepting blocks long before so small a disk is 90% full.
for (const [name, flags, percent] of [["a single server", [], 90], ["a peer", NODE, 20]] as const) {
  Deno.test(`${name} reports a disk that is ${percent}% full`, { ignore: !canMount }, async () => {
    await using disk = await SmallDisk.mount("tmpfs", 200);
    const environment = { ZS3_DISK_ALERT: String(percent) };
    await using program = await Program.start({ dataDir: `${disk.path}/data`, flags, environment });
    const problems = async () => (await readStatus(program)).problems.join("\n");
    await Deno.writeFile(`${disk.path}/filler`, new Uint8Array((2 * percent - 4) * 2 ** 20));
    assertNotMatch(await problems(), /full/);
    await Deno.writeFile(`${disk.path}/more`, new Uint8Array(4 * 2 ** 20));
    assertMatch(
      await problems(),
      /the disk (of|that holds) \S+ is [29]\d% full, with [\d.]+ MB left/,
    );
    await Deno.remove(`${disk.path}/filler`);
    await mount("-o", "remount,nr_inodes=2000", disk.path);
    for (let n = 0; n < 20 * percent; n++) Deno.writeTextFileSync(`${disk.path}/${n}`, "");
    assertMatch(await problems(), /the disk (of|that holds) \S+ has used \d+% of its inodes/);
  });
}

Deno.test("a bucket's own disk is reported before any write to it", {
  ignore: !canMount,
}, async () => {
  await using disk = await SmallDisk.mount("tmpfs", 16);
  const dataDir = `${disk.path}/data`;
  const bucket = `${disk.path}/data/videos`;
  await Deno.mkdir(bucket, { recursive: true });
  await mount("-t", "tmpfs", "-o", "size=20m", "zs3-test", bucket); // Unmounted with its parent.
  await Deno.writeFile(`${bucket}/a.mp4`, new Uint8Array(18.25 * 2 ** 20));
  await using program = await Program.start({ dataDir, environment: DEFAULT_ALERT });
  const { stdout } = await runStatus(program);
  assertMatch(stdout, /\n {2}1.8 MB of 21.0 MB left on the disk of the bucket videos\n/);
  assertMatch(stdout, /\n! the disk of the bucket videos is 91% full/);
  assertMatch(await read(program, "metrics"), /^zs3_bucket_disk_free_bytes\{bucket="videos"\} /m);
  const doctor = await runProgram(["doctor", `--data-dir=${dataDir}`], DEFAULT_ALERT);
  assertMatch(doctor.stdout, /free space .*videos/);
});

async function mount(...args: string[]): Promise<void> {
  assert((await new Deno.Command("mount", { args }).output()).success);
}
