/** The last use and the last write of access keys on real servers, and in both kinds of cluster. */

import { assert, assertEquals, assertMatch, assertNotMatch } from "@std/assert";
import { ALL_KEYS } from "../../../src/api/access/member_users.ts";
import { allow, endpointOf, makeUserAs, TestUser } from "../../support/clients/actions.ts";
import { texts } from "../../support/clients/s3_client.ts";
import { NodeGroup } from "../../support/cluster/node_group.ts";
import { openTestDatabase } from "../../support/cluster/postgres.ts";
import { Program, runProgram } from "../../support/programs/program.ts";
import { LAST_RELEASE } from "../../support/releases/last_release.ts";
import { findRelease } from "../../support/releases/releases.ts";
import { TempDir } from "../../support/temp_dir.ts";
import { until } from "../../support/until.ts";

const ROOT = { accessKeyId: "minioadmin", secretKey: "minioadmin" };
const TOKEN = "a-token-for-prometheus";
const TIME = /^\d{4}-\d\d-\d\dT[\d:]{8}Z$/;

const userAt = (program, keys = ROOT) => new TestUser(endpointOf(program), keys);

async function listKey({ url }, user = "box") {
  const words = ["key", "list", user, "--json", `--port=${new URL(url).port}`];
  const { stdout } = await runProgram(words);
  const [{ lastUse, lastWrite }] = JSON.parse(stdout);
  return { lastUse, lastWrite };
}

Deno.test("key list, IAM and the metrics show an access key's last use and write", async () => {
  await using temp = await TempDir.make();
  const options = {
    dataDir: `${temp.path}/data`,
    flags: ["--buckets=rec,other", "--metrics=public"],
    environment: { ZS3_METRICS_TOKEN: TOKEN },
  };
  await using first = await Program.start(options);
  const root = userAt(first);
  const rights = [
    allow("s3:*", "arn:aws:s3:::rec*"),
    allow("iam:GetAccessKeyLastUsed", "arn:aws:iam::*:user/${aws:username}"),
  ];
  const box = await makeUserAs(root, endpointOf(first), "box", ...rights);
  const other = await makeUserAs(root, endpointOf(first), "other", ...rights);
  const own = { AccessKeyId: box.keys.accessKeyId };
  const describe = async () => {
    const text = await root.do("GetAccessKeyLastUsed", own);
    return ["UserName", "LastUsedDate", "ServiceName", "Region"].map((it) => texts(text, it)[0]);
  };

  const mistyped = userAt(first, { ...box.keys, secretKey: "mistyped" });
  assertEquals((await mistyped.s3("GET", "/rec")).code, "SignatureDoesNotMatch");
  assertEquals(await listKey(first), { lastUse: "unknown", lastWrite: "unknown" });
  assertEquals(await describe(), ["box", undefined, "N/A", "N/A"]);

  assertEquals((await box.s3("PUT", "/other/clip", "x")).code, "AccessDenied");
  const refused = await listKey(first);
  assertEquals(refused.lastWrite, "unknown");
  assertEquals(await describe(), ["box", refused.lastUse, "s3", "us-east-1"]);
  await box.do("GetAccessKeyLastUsed", own);
  assertEquals((await describe())[2], "iam");
  assertEquals((await other.act("GetAccessKeyLastUsed", own)).code, "AccessDenied");
  const absent = { AccessKeyId: "absent" };
  assertEquals((await other.act("GetAccessKeyLastUsed", absent)).code, "AccessDenied");
  assertEquals((await root.act("GetAccessKeyLastUsed", absent)).code, "NoSuchEntity");
  assertNotMatch(await root.do("ListAccessKeys", { UserName: "box" }), /Last/);

  assertEquals((await box.s3("PUT", "/rec/clip", "x")).status, 200);
  assertEquals((await first.stop()).code, 0);
  await using second = await Program.start(options);
  const { lastUse, lastWrite } = await listKey(second);
  assertMatch(lastWrite, TIME);
  assertEquals(lastUse, lastWrite);
  const scrape = async (headers = {}) =>
    await (await fetch(`${second.url}/_zs3/metrics`, { headers })).text();
  const metrics = await scrape({ authorization: `Bearer ${TOKEN}` });
  const writes = [...metrics.matchAll(/^zs3_access_key_last_write_time_seconds(.*) (\d+)/gm)];
  assertEquals(writes.map(([, labels, seconds]) => [labels, seconds * 1000]), [
    [`{access_key="${own.AccessKeyId}",user="box"}`, Date.parse(lastWrite)],
  ]);
  assertNotMatch(await scrape(), /access_key/);

  // Without a user, the quietest access key comes first.
  const active = await makeUserAs(userAt(second), endpointOf(second), "active", ...rights);
  await until(() => Date.now() >= Date.parse(lastWrite) + 1000, "the next second");
  assertEquals((await active.s3("PUT", "/rec/clip", "x")).status, 200);
  const port = `--port=${new URL(second.url).port}`;
  const all = JSON.parse((await runProgram(["key", "list", "--json", port])).stdout);
  assertEquals(all.map(({ user }) => user), ["other", "box", "active"]);
  assertEquals([all[0].lastWrite, all[1].lastWrite, all[1].key], [
    "unknown",
    lastWrite,
    own.AccessKeyId,
  ]);
});

/** Reads the times that `key list` shows, without starting a process. */
async function readTimes(program) {
  const text = await userAt(program).do("ListAccessKeys", { UserName: "box", ...ALL_KEYS });
  return { lastUse: texts(text, "LastUsedDate")[0], lastWrite: texts(text, "LastWriteDate")[0] };
}

const postgres = await openTestDatabase();
const release = await findRelease(LAST_RELEASE);

for (const kind of ["peers", "PostgreSQL"]) {
  const database = kind === "peers" ? undefined : postgres;
  const ignore = !release || (kind !== "peers" && !database);
  Deno.test(`every node reports the newest times of a cluster, ${kind}`, { ignore }, async () => {
    const flagsOf = (index, port) => [
      "--buckets=rec",
      ...(database ? [`--index=${database}`] : index ? [`--bootstrap=127.0.0.1:${port}`] : []),
    ];
    await using group = await NodeGroup.start(2, flagsOf);
    await group.start(2, release);
    const [first, second] = group.nodes;
    const { keys } = await makeUserAs(userAt(first), endpointOf(first), "box", allow("s3:*"));
    const isStored = async () =>
      (await userAt(first, keys).s3("PUT", "/rec/a", "x")).status === 200;
    await until(isStored, "a write");
    await until(
      async () => TIME.test((await readTimes(second)).lastWrite),
      "the other node's write",
    );
    const written = await readTimes(second);
    await until(async () => {
      await userAt(second, keys).s3("GET", "/rec");
      return (await readTimes(first)).lastUse > written.lastUse;
    }, "the other node's use");
    const times = await readTimes(second);
    assert(times.lastUse > times.lastWrite);
    assertEquals(await readTimes(first), { ...times, lastWrite: written.lastWrite });

    await group.stop(0, "SIGKILL");
    assertEquals(await readTimes(second), times);
  });
}
