// Tags: soak-only
// Each test starts a Kubernetes of its own. Instead, CI runs e2e/packaging/helm.

/** Installs and changes the chart on a real Kubernetes, with the manual's values and commands. */

import { fileURLToPath } from "node:url";
import { assert, assertEquals, assertMatch, assertStringIncludes } from "@std/assert";
import { parse } from "@std/yaml/parse";
import { findTool } from "../../support/clients/tools.ts";
import { hasPostgres } from "../../support/cluster/postgres.ts";
import { type Kubernetes, openKubernetes } from "../../support/docker/kubernetes.ts";
import { s3 } from "../../support/docker/s3.ts";
import { watchLogLine } from "../../support/internal_errors.ts";
import { readManual } from "../../support/manual_text.ts";
import { assertShown } from "../../support/transcripts.ts";
import { until } from "../../support/until.ts";

const SCRIPTS = fileURLToPath(new URL("../../../scripts", import.meta.url));
const MANUAL = readManual("kubernetes");
const INSTALL = "helm install zs3 scripts/helm/zs3 --values=values.yaml";
const STATUS = "kubectl exec zs3-0 -- zs3 status";
const UPGRADE = fromManual("helm upgrade zs3 scripts/helm/zs3 --values=values.yaml");
const ignore = findTool("helm", ["version"], /BuildInfo/) === undefined;

type Release = Awaited<ReturnType<typeof install>>;

Deno.test("the chart as one server", { ignore }, async (t) => {
  await using kubernetes = await openKubernetes();
  if (!kubernetes) return;
  const release = await install(kubernetes, {});

  await release.step(t, "a new secret-key and a new bucket", async () => {
    release.values.buckets.push("more");
    release.values.secrets["secret-key"] = "the-new-long-secret";
    await release.upgrade();
    assertEquals((await release.asAdmin("GET", "/more")).status, 200);
    assertEquals((await release.asLoki("GET", "/more", "-u", "admin:a-long-secret")).status, 403);
  });

  await release.step(t, "a larger persistence.size", async () => {
    const findPod = () => kubernetes.run("kubectl get pod zs3-0 -o jsonpath={.metadata.uid}");
    const before = await findPod();
    release.values.persistence.size = "200Gi";
    await release.writeValues();
    assertMatch(
      (await kubernetes.tryRun(UPGRADE)).stderr,
      /from 100Gi to 200Gi .*--cascade=orphan/,
    );
    await kubernetes.run(/(?<=^ +)kubectl patch pvc .*/m.exec(MANUAL)[0]);
    await kubernetes.run(fromManual("kubectl delete statefulset/zs3 --cascade=orphan"));
    await release.upgrade();
    assertEquals(await findPod(), before);
  });
});

for (const mode of ["peers", "postgres"]) {
  const options = { ignore: ignore || (mode === "postgres" && !hasPostgres()) };
  Deno.test(`the chart in the mode ${mode}`, options, async (t) => {
    await using kubernetes = await openKubernetes();
    if (!kubernetes) return;
    const release = await install(kubernetes, { mode, nodes: 3 }, {
      "cluster-secret": "a-long-cluster-secret",
      ...(mode === "postgres" && { index: await kubernetes.startPostgres() }),
    });
    const { secrets } = release.values;

    await release.step(t, "the rollout of a new secret-key fails no upload", async () => {
      secrets["secret-key"] = "the-new-long-secret";
      await underWrites(release, release.upgrade);
      assertEquals((await release.asAdmin("GET", "/logs")).status, 200);
    });

    await release.step(t, "a new cluster-secret, with the deletion of all pods", async () => {
      secrets["previous-secret"] = secrets["cluster-secret"];
      secrets["cluster-secret"] = "the-new-cluster-secret";
      await release.writeValues();
      await kubernetes.run(UPGRADE);
      await kubernetes.run(fromManual("kubectl delete pods -l app.kubernetes.io/instance=zs3"));
      await release.awaitRollout();
    });

    const resize = (nodes: number) => {
      release.values.nodes = nodes;
      return release.upgrade();
    };

    await release.step(t, "adding a fourth node fails no upload", async () => {
      await underWrites(release, () => resize(4));
    });

    await release.step(t, "lowering nodes drains the fourth pod, and loses no object", async () => {
      await underWrites(release, () => resize(3));
      await kubernetes.repeat("kubectl get events | grep 'Completed.*job/zs3-drain-3'");
      await kubernetes.repeat("kubectl get pod zs3-3 2>&1 | grep NotFound");
      await assertReadable(release, release.uploaded);
    });

    await release.step(t, "the fourth pod returns with its old volume", async () => {
      release.values.nodes = 4;
      await release.writeValues();
      await kubernetes.run(UPGRADE);
      await kubernetes.repeat(`kubectl logs zs3-3 | grep "delete this pod's volume claim"`);
      await resize(3);
    });

    await release.step(t, "the fourth pod returns with a new volume", async () => {
      await kubernetes.run(fromManual("kubectl delete pvc data-zs3-3"));
      await resize(4);
    });
  });
}

function fromManual(command: string): string {
  assertStringIncludes(MANUAL, command);
  return command;
}

/** Installs the manual's values with some changes, and stores an object. */
async function install(kubernetes: Kubernetes, changes: object, secrets = {}) {
  const values = { ...parse(/```yaml\n(.*?)```/s.exec(MANUAL)[1]), ...changes };
  values.image = { repository: kubernetes.image };
  Object.assign(values.secrets, secrets);
  const writeValues = () =>
    Deno.writeTextFile(`${kubernetes.dir}/values.yaml`, JSON.stringify(values));
  await Deno.symlink(SCRIPTS, `${kubernetes.dir}/scripts`);
  await writeValues();
  const installed = await kubernetes.run(INSTALL);

  const address = await kubernetes.run("kubectl get service zs3 -o jsonpath={.spec.clusterIP}");
  const as = (user: string, secret: string) => (method: string, path: string, ...flags: string[]) =>
    s3(
      kubernetes,
      method,
      `http://${address}:9000${path}`,
      "-u",
      `${user}:${values.secrets[secret]}`,
      ...flags,
    );
  const asAdmin = as("admin", "secret-key");
  const asLoki = as("loki", "user-loki");
  const readLogs = async () =>
    (await kubernetes.tryRun("cat /var/log/pods/*/zs3/*.log | cut -d' ' -f4-")).stdout;
  const describe = async (error: Error) => {
    const { stdout } = await kubernetes.tryRun(
      `kubectl get pods -o wide; kubectl events | tail -n 10
      for log in /var/log/pods/*/zs3/*.log; do echo $log; grep -v ' 200 ' $log | tail -n 15; done`,
    );
    throw new Error(`the state of the pods is:\n${stdout}`, { cause: error });
  };
  /** Waits until `zs3 status` finds no problem. A single server lists no nodes. */
  async function awaitHealth(nodes: number): Promise<void> {
    let run;
    await until(async () => {
      run = await kubernetes.tryRun(STATUS);
      const members = new Set(run.stdout.match(/^ +zs3-\d(?=\.zs3-nodes)/gm));
      return run.code === 0 && members.size === nodes;
    }, () => `${nodes} healthy nodes in:\n${run.stdout}${run.stderr}`);
  }
  async function awaitRollout(): Promise<void> {
    await kubernetes.run("kubectl rollout status statefulset/zs3 --timeout=300s");
    await awaitHealth(values.nodes ?? 0);
    await until(async () => (await asLoki("GET", "/")).status !== 0, "the Service");
  }
  await awaitRollout().catch(describe);
  assertShown(MANUAL, INSTALL, installed);
  if (values.mode === undefined) assertShown(MANUAL, STATUS, await kubernetes.run(STATUS));
  assertEquals((await asLoki("PUT", "/logs/first", "-d", "text")).status, 200);

  return {
    values,
    /** The paths of all objects that `underWrites` has stored. */
    uploaded: [] as string[],
    writeValues,
    asAdmin,
    asLoki,
    awaitRollout,
    async upgrade(): Promise<void> {
      await writeValues();
      await kubernetes.run(UPGRADE);
      await awaitRollout();
    },
    /** Runs a step, after which the chart's user must still read the first object. */
    step: (t: Deno.TestContext, name: string, work: () => Promise<void>) =>
      t.step(name, async () => {
        await work().catch(describe);
        assertEquals(await asLoki("GET", "/logs/first"), { status: 200, text: "text" });
        (await readLogs()).split("\n").forEach(watchLogLine);
      }),
  };
}

/** Uploads through the Service during `work`, without retries, and then reads those objects. */
async function underWrites(release: Release, work: () => Promise<void>): Promise<void> {
  const paths = [];
  const failures = [];
  let isDone = false;
  async function write(): Promise<void> {
    while (!isDone) {
      const path = `/logs/${crypto.randomUUID()}`;
      const reply = await release.asLoki("PUT", path, "-d", contentOf(path));
      if (reply.status === 200) paths.push(path);
      else failures.push({ time: new Date(), ...reply });
      await new Promise((resolve) => setTimeout(resolve, 200)); // bounds the load
    }
  }
  await Promise.all([write(), work().finally(() => isDone = true)]);
  release.uploaded.push(...paths);
  assertEquals(failures, [], `of ${paths.length + failures.length} uploads`);
  await assertReadable(release, paths);
}

async function assertReadable({ asLoki }: Release, paths: readonly string[]): Promise<void> {
  for (const path of paths) {
    const { status, text } = await asLoki("GET", path);
    assert(text === contentOf(path), `${path} is answered with ${status}`);
  }
}

/** Returns content that is too long to be stored in its record, so that it takes a block. */
function contentOf(path: string): string {
  return `${path} `.repeat(1500);
}
