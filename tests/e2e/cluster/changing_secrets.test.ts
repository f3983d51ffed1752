// Tags: soak

/** Follows the manual's procedures for changing a secret, on every kind of deployment. */

import { assert, assertEquals, assertMatch } from "@std/assert";
import {
  administrator,
  allow,
  endpointOf,
  makeUserAs,
  TestUser,
} from "../../support/clients/actions.ts";
import { IS_EXHAUSTIVE } from "../../support/exhaustive.ts";
import { findFreePorts } from "../../support/programs/free_ports.ts";
import { emptyDatabase, openTestDatabase } from "../../support/cluster/postgres.ts";
import { Program } from "../../support/programs/program.ts";
import { startProviderMock } from "../../support/copies/provider_mock.ts";
import { createRemoteBucket } from "../../support/copies/remote_targets.ts";
import { TempDir } from "../../support/temp_dir.ts";
import { until } from "../../support/until.ts";
import { ADMIN, clientOf, restoreAll } from "../../support/copies/whole_server.ts";

const OLD = "the-old-secret";
const NEW = "the-new-secret";
const SSE = { "x-amz-server-side-encryption": "AES256" };
const database = IS_EXHAUSTIVE ? await openTestDatabase() : undefined;

/** The nodes of a deployment, which keep their ports and data directories across restarts. */
class Nodes implements AsyncDisposable {
  programs: Program[] = [];

  constructor(readonly kind: string, readonly root: string) {
    this.count = kind === "standalone" ? 1 : 2;
    this.port = findFreePorts(this.count);
  }

  /** Stops all nodes, and then starts them with these variables. */
  async restart(variables: Record<string, string>): Promise<void> {
    await Promise.all(this.programs.map((program) => program.stop()));
    const starts = Array.from({ length: this.count }, (_, at) => this.restartOne(at, variables));
    await Promise.allSettled(starts);
    await Promise.all(starts);
  }

  async restartOne(at: number, variables: Record<string, string>): Promise<void> {
    const cluster = {
      standalone: [],
      peers: ["--distributed", "--discovery=off", `--bootstrap=127.0.0.1:${this.port}`],
      postgres: ["--distributed", `--index=${database}`],
    }[this.kind];
    const { accessKeyId: ZS3_ACCESS_KEY, secretAccessKey: ZS3_SECRET_KEY } = ADMIN;
    this.environment = { ZS3_ACCESS_KEY, ZS3_SECRET_KEY, ...variables };
    await this.programs[at]?.[Symbol.asyncDispose]();
    this.programs[at] = await Program.start({
      dataDir: `${this.root}/${at}`,
      flags: [...cluster, `--port=${this.port + at}`, "--console-port=off"],
      environment: this.environment,
    });
  }

  admin(at = 0) {
    const secretAccessKey = this.environment.ZS3_SECRET_KEY;
    return clientOf(this.programs[at].url, { ...ADMIN, secretAccessKey });
  }

  /** Returns the status with which each node answers a listing of buckets. */
  statusesFor(keys): Promise<number[]> {
    return Promise.all(this.programs.map(async (program) => {
      const { status, text } = await new TestUser(endpointOf(program), keys).s3("GET", "/");
      assert(status < 500, `${text}\n${this.programs.map(({ stderr }) => stderr).join("\n")}`);
      return status;
    }));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const program of this.programs) await program[Symbol.asyncDispose]();
    if (this.kind === "postgres") await emptyDatabase(database);
  }
}

const CLUSTER_SECRET = { variable: "ZS3_CLUSTER_SECRET", named: /with an earlier cluster secret/ };
const SECRET_KEY = { variable: "ZS3_SECRET_KEY", named: /with an earlier secret key of the admin/ };
const CHANGES = [
  { kind: "peers", ...CLUSTER_SECRET },
  { kind: "postgres", ...CLUSTER_SECRET },
  ...["standalone", "peers", "postgres"].map((kind) => ({ kind, ...SECRET_KEY })),
].slice(0, IS_EXHAUSTIVE ? undefined : 1);

for (const { kind, variable, named } of CHANGES) {
  Deno.test(`${kind}: users and copies survive a new ${variable}`, {
    ignore: kind === "postgres" && !database,
  }, async () => {
    await using target = await startProviderMock();
    await using temp = await TempDir.make();
    await using nodes = new Nodes(kind, temp.path);
    await nodes.restart({ [variable]: OLD });
    await createRemoteBucket(target, "backup");
    await createRemoteBucket(target, "single");
    await nodes.admin().must("PUT", "/photos");
    for (const [what, bucket] of [["--all", "backup"], ["photos", "single"]]) {
      const to = `--to=${target.url}/${bucket}`;
      const added = await nodes.admin().replication(target, "add", what, to);
      assertEquals(added.code, 0, added.output);
    }
    const server = endpointOf(nodes.programs[0]);
    const root = { accessKeyId: ADMIN.accessKeyId, secretKey: nodes.environment.ZS3_SECRET_KEY };
    const { keys } = await makeUserAs(administrator(server, root), server, "ann", allow("s3:*"));
    const everywhere = (status: number) => nodes.programs.map(() => status);

    await nodes.restart({ [variable]: NEW });
    assertEquals(await nodes.statusesFor(keys), everywhere(403));
    const { problems } = await nodes.admin().status();
    const problem = problems.find((text) => text.startsWith("IAM users cannot authenticate"));
    assertMatch(problem, named);
    assertMatch(problem, /ZS3_PREVIOUS_SECRET/);

    await nodes.restart({ [variable]: NEW, ZS3_PREVIOUS_SECRET: OLD });
    for (const program of nodes.programs) {
      await until(() => /ZS3_PREVIOUS_SECRET is no longer needed/.test(program.stderr), "a notice");
      assert(!(program.stdout + program.stderr).includes(OLD));
    }
    assertEquals(await nodes.statusesFor(keys), everywhere(200));
    assertEquals(await nodes.statusesFor({ ...root, secretKey: OLD }), everywhere(403));

    await nodes.restart({ [variable]: NEW });
    assertEquals(await nodes.statusesFor(keys), everywhere(200));
    await nodes.admin().must("PUT", "/photos/later", "later");
    const direct = clientOf(target.direct.url, {
      accessKeyId: target.accessKey,
      secretAccessKey: target.secretKey,
    });
    for (const path of ["/backup/photos/later", "/single/later"]) {
      await until(async () => (await direct.send("GET", path)).text === "later", path);
    }
    await nodes.admin().settle();
    const words = [`--from=${target.url}/backup`, `--data-dir=${temp.path}/restored`];
    const { ZS3_SECRET_KEY } = nodes.environment;
    const restored = await restoreAll(target, words, { ZS3_SECRET_KEY });
    assertMatch(restored.output, /: no problems/);
  });
}

for (const kind of IS_EXHAUSTIVE ? ["peers", "postgres"] : []) {
  Deno.test(`${kind}: with a cluster secret, the other secrets change node by node`, {
    ignore: kind === "postgres" && !database,
  }, async () => {
    await using temp = await TempDir.make();
    await using nodes = new Nodes(kind, temp.path);
    const [old, next] = [1, 2].map((n) => `key-${n}:${new Uint8Array(32).fill(n).toBase64()}`);
    const variables = (...keys: string[]) => ({
      ZS3_CLUSTER_SECRET: OLD,
      ZS3_ENCRYPTION_KEYS: keys.join(),
    });
    await nodes.restart(variables(old));
    await nodes.admin().must("PUT", "/photos");
    const server = endpointOf(nodes.programs[0]);
    const root = { accessKeyId: ADMIN.accessKeyId, secretKey: ADMIN.secretAccessKey };
    const { keys } = await makeUserAs(administrator(server, root), server, "ann", allow("s3:*"));
    const userOf = (at: number) => new TestUser(endpointOf(nodes.programs[at]), keys);
    for (const order of [[old, next], [next, old]]) {
      for (const at of [0, 1]) {
        await nodes.programs[at].stop();
        await nodes.restartOne(at, { ...variables(...order), ZS3_SECRET_KEY: NEW });
        const text = crypto.randomUUID();
        await nodes.admin(at).must("PUT", "/photos/key", text, SSE);
        assertEquals((await userOf(1 - at).s3("GET", "/photos/key")).text, text);
      }
    }
  });
}
