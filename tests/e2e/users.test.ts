/** Tests IAM users in the real program, across three nodes and across restarts. */

import { assertEquals, assertMatch } from "@std/assert";
import {
  administrator,
  allow,
  endpointOf,
  makeUserAs,
  policy,
  sessionOf,
  TestUser,
} from "../support/actions.ts";
import { LocalCluster } from "../support/local_cluster.ts";
import { Program, runProgram } from "../support/program.ts";
import { TempDir } from "../support/temp_dir.ts";

const ROOT = { accessKeyId: "root", secretKey: "first-secret" };
const FLAGS = [`--access-key=${ROOT.accessKeyId}`, `--secret-key=${ROOT.secretKey}`];

Deno.test("a user change on one node is immediately enforced on all nodes", async () => {
  const declared = { accessKeyId: "declared", secretKey: "its-secret" };
  const users = { declared: { secretKey: declared.secretKey, policies: ["readwrite"] } };
  const flags = [...FLAGS, `--users=${JSON.stringify(users)}`];
  await using cluster = await LocalCluster.start({ nodes: 3, flags });
  const nodes = cluster.programs.map(endpointOf);
  const [first = endpointOf({ url: "" })] = nodes;
  const admins = nodes.map((node) => administrator(node, ROOT));
  const [admin = administrator(first, ROOT)] = admins;
  assertEquals((await new TestUser(first, declared).s3("PUT", "/bkt")).status, 200);
  const ann = await makeUserAs(admin, first, "ann", allow("s3:*"));
  const session = sessionOf(first, await ann.do("GetSessionToken"));
  const key = { UserName: "ann", AccessKeyId: ann.keys?.accessKeyId ?? "" };
  const statuses = async () =>
    await Promise.all(
      nodes.flatMap((node) =>
        [ann, session].map(async ({ keys }) =>
          (await new TestUser(node, keys).s3("GET", "/bkt")).status
        )
      ),
    );
  const all = (status: number) => Array(6).fill(status);
  // Each round makes the change on a different node, and then queries all nodes concurrently.
  for (const [round, updater] of [...admins, ...admins, ...admins].entries()) {
    const isActive = round % 2 === 1;
    await updater.do("UpdateAccessKey", { ...key, Status: isActive ? "Active" : "Inactive" });
    assertEquals(await statuses(), all(isActive ? 200 : 403), `round ${round}`);
  }
  const names = Array.from({ length: 9 }, (_, at) => `user${at}`);
  await Promise.all(names.map((name, at) => admins[at % 3]?.do("CreateUser", { UserName: name })));
  const listed = await Promise.all(admins.map((other) => other.do("ListUsers")));
  for (const text of listed) assertEquals(text.match(/<UserName>user\d</g)?.length, 9);
});

Deno.test("users survive a restart, even if the administrator's secret key changes", async () => {
  await using temp = await TempDir.make();
  const dataDir = `${temp.path}/data`;
  const next = { ...ROOT, secretKey: "second-secret" };
  const nextFlags = [`--access-key=${next.accessKeyId}`, `--secret-key=${next.secretKey}`];
  let keys: TestUser["keys"];
  {
    await using program = await Program.start({ dataDir, flags: FLAGS });
    const server = endpointOf(program);
    const admin = administrator(server, ROOT);
    keys = (await makeUserAs(admin, server, "ann", allow("s3:*"))).keys;
    assertEquals((await program.stop()).code, 0);
  }
  const statusWith = async (flags: readonly string[]) => {
    await using program = await Program.start({ dataDir, flags });
    const { status } = await new TestUser(endpointOf(program), keys).s3("GET", "/");
    const { stderr } = await program.stop();
    return [status, /IAM users cannot authenticate/.test(stderr)];
  };
  assertEquals(await statusWith(nextFlags), [403, true]);
  assertEquals(await statusWith([...nextFlags, `--acl=admin:old:${ROOT.secretKey}`]), [200, false]);
  assertEquals(await statusWith(nextFlags), [200, false]);
});

Deno.test("zs3 user, key and policy manage the users of a running server", async () => {
  await using temp = await TempDir.make();
  await using program = await Program.start({ flags: FLAGS });
  const server = endpointOf(program);
  const { port } = new URL(program.url);
  const environment = { ZS3_ACCESS_KEY: ROOT.accessKeyId, ZS3_SECRET_KEY: ROOT.secretKey };
  const run = async (line: string) => {
    const { code, stdout, stderr } = await runProgram(
      [...line.split(" ").map((word) => word.replace("+", " ")), `--port=${port}`],
      environment,
    );
    return code === 0 ? stdout : `${code} ${stderr}`;
  };
  const file = `${temp.path}/policy.json`;
  await Deno.writeTextFile(file, JSON.stringify(policy(allow("s3:ListAllMyBuckets"))));
  assertMatch(await run("user list"), /^there is no user/);
  assertMatch(await run("user add ann"), /^created user ann/);
  assertMatch(await run(`policy put buckets ${file}`), /^created policy buckets/);
  assertMatch(await run(`policy put buckets ${file}`), /^updated policy buckets/);
  assertMatch(await run("policy attach buckets ann"), /^user ann has policy buckets/);
  const [{ key: accessKeyId, secret: secretKey }] = JSON.parse(await run("key add ann --json"));
  assertMatch(await run("user list"), /^user +created +groups +policies\nann .*buckets\n$/);
  assertMatch(await run("key list ann"), new RegExp(`\n${accessKeyId} +Active`));
  assertMatch(await run("policy show buckets"), /"s3:ListAllMyBuckets"/);
  const ann = new TestUser(server, { accessKeyId, secretKey });
  assertEquals((await ann.s3("GET", "/")).status, 200);
  assertMatch(await run(`key disable ann ${accessKeyId}`), /is disabled/);
  assertEquals((await ann.s3("GET", "/")).status, 403);
  assertMatch(await run("key add ann chosen its-secret"), /\nchosen +its-secret\n/);
  const chosen = new TestUser(server, { accessKeyId: "chosen", secretKey: "its-secret" });
  assertEquals((await chosen.s3("GET", "/")).status, 200);
  assertMatch(await run("policy attach readwrite ann"), /^user ann has policy readwrite/);
  assertEquals((await chosen.s3("PUT", "/made-by-ann")).status, 200);
  assertMatch(await run("policy remove buckets"), /^1 zs3: .*attached/);
  assertMatch(await run("user remove ann"), /^removed user ann/);
  assertMatch(await run("policy remove buckets"), /^policy buckets is removed/);
  assertMatch(await run("key add ann"), /^1 zs3: .*ann cannot be found/);
  assertMatch(await run("key add"), /^2 zs3: usage: zs3 key list USER/);
  assertMatch(await run("user add Ann+Lee"), /`zs3 key add 'Ann Lee'`/);
  assertMatch(await run(`policy put staff/all:ro ${file}`), /^created policy staff\/all:ro/);
  assertMatch(await run("policy attach staff/all:ro Ann+Lee"), /^user Ann Lee has policy/);
  assertMatch(await run("user list"), /\nAnn Lee .* staff\/all:ro\n$/);
  assertMatch(await run("user remove Ann+Lee"), /^removed user Ann Lee/);
  assertMatch(await run("policy remove staff/all:ro"), /is removed/);
});
