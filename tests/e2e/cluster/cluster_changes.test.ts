// Tags: soak-only
// Instead, CI runs copies/checking/mass_changes and api/iam/moved_versions, on one server.

/** Tests mass changes and a member's moves through all nodes of both kinds of cluster. */

import { assertEquals, assertMatch } from "@std/assert";
import { memberPolicy } from "../../../src/api/access/member_users.ts";
import { endpointOf, makeUserAs, TestUser } from "../../support/clients/actions.ts";
import { LocalCluster } from "../../support/cluster/local_cluster.ts";
import { openTestDatabase } from "../../support/cluster/postgres.ts";
import { startZs3 } from "../../support/copies/remote_targets.ts";
import { ADMIN, clientOf } from "../../support/copies/whole_server.ts";
import { Program } from "../../support/programs/program.ts";
import { untilCopied } from "../../support/copies/until_copied.ts";
import { letCopiesRun } from "../../support/copies/held_copies.ts";

const COMMAND = { "x-zs3-command": "1" };
const VERSIONING = "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>";
const database = await openTestDatabase();

async function startNodes(kind: string, flags: string[], stack: AsyncDisposableStack) {
  if (kind === "peers") return stack.use(await LocalCluster.start({ nodes: 3, flags })).programs;
  const options = { flags: ["--distributed", ...flags], environment: { ZS3_INDEX: database } };
  return await Array.fromAsync({ length: 3 }, async () => stack.use(await Program.start(options)));
}

for (const kind of database === undefined ? ["peers"] : ["peers", "PostgreSQL"]) {
  Deno.test(`${kind}: all nodes agree on changes`, async (t) => {
    await using stack = new AsyncDisposableStack();
    const target = stack.use(await startZs3({ buckets: ["copy"] }));
    const address = target.url.replace("://", `://${target.accessKey}:${target.secretKey}@`);
    const programs = await startNodes(kind, [
      "--buckets=photos,shared",
      `--replicate=*=${address}/copy`,
      `--acl=admin:${ADMIN.accessKeyId}:${ADMIN.secretAccessKey}`,
    ], stack);
    const nodes = programs.map(({ url }) => clientOf(url, ADMIN));
    await nodes[0].must("PUT", "/shared?versioning", VERSIONING);

    await t.step("a mass change is refused and accepted once, by any node", async () => {
      using _copies = letCopiesRun(); // The erasure must race with the copy of the deletions.
      for (const [index, node] of nodes.entries()) {
        const paths = Array.from({ length: 21 + index }, (_, at) => `/photos/trip/${at}`);
        for (const path of paths) await node.must("PUT", path, path);
        await untilCopied(node);
        for (const [at, path] of paths.entries()) await nodes[at % 3].must("DELETE", path);
        const body = JSON.stringify({ path: "trip", isDryRun: false });
        const erased = await node.send(
          "POST",
          "/_zs3/replication/erase?bucket=photos",
          body,
          COMMAND,
        );
        assertMatch(erased.text, new RegExp(`Nothing is erased, because ${paths.length} objects`));
        const answers = await Array.fromAsync([node, nodes.at(index - 1)], async (each) => {
          const { text } = await each.must("POST", "/_zs3/replication/accept", "", COMMAND);
          return JSON.parse(text).accepted.map((message) => parseInt(message));
        });
        assertEquals(answers, [[paths.length], []]);
      }
    });

    await t.step("a member's move withholds the versions once the file is private", async () => {
      const endpoint = endpointOf(programs[0]);
      const root = new TestUser(endpoint, { ...ADMIN, secretKey: ADMIN.secretAccessKey });
      const makeMember = async (name: string, ...prefixes: string[]) => {
        const folders = prefixes.map((prefix) => ({ bucket: "shared", prefix, isWritable: true }));
        const { Statement } = JSON.parse(memberPolicy(folders));
        const { keys } = await makeUserAs(root, endpoint, name, ...Statement);
        return programs.map(({ url }) =>
          clientOf(url, { ...keys, secretAccessKey: keys.secretKey })
        );
      };
      const bob = await makeMember("bob", "trip/");
      const ann = await makeMember("ann", "trip/", "own/");
      const { headers } = await ann[0].must("PUT", "/shared/trip/a", "diary");
      const version = `/shared/trip/a?versionId=${new Headers(headers).get("x-amz-version-id")}`;
      for (const [from, to, status] of [["trip/a", "trip/b", 200], ["trip/b", "own/c", 403]]) {
        await ann[1].must("PUT", `/shared/${to}`, "", { "x-amz-copy-source": `shared/${from}` });
        await ann[2].must("DELETE", `/shared/${from}`, undefined, {
          "x-zs3-moved-to": `shared/${to}`,
        });
        for (const client of bob) assertEquals((await client.send("GET", version)).status, status);
        for (const client of ann) assertEquals((await client.must("GET", version)).text, "diary");
      }
    });
  });
}
