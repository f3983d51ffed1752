/**
 * Provides a private one-node Kubernetes that has the image of zs3, local volumes, and Pod Security
 * at the level `restricted`. `.ci/install_kubernetes` unpacks the programs.
 */

import { existsSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { findPostgres } from "../../../scripts/local_postgres.ts";
import {
  CI_CACHE,
  ENVIRONMENT,
  runTool,
  skip,
  skipUnlessRequired,
  tryTool,
} from "../clients/tools.ts";
import { TempDir } from "../temp_dir.ts";
import { until } from "../until.ts";
import { Engine, ENGINE_PATH, KIT } from "./engine.ts";
import { buildImage } from "./image.ts";
import { startIsolated } from "./isolate.ts";

const PROGRAMS = `${CI_CACHE}/kubernetes`;
const SCRIPT = fileURLToPath(new URL("kubernetes.sh", import.meta.url));
const NSENTER = { path: "nsenter", version: "" };
const NODE_ADDRESS = "10.200.0.1";
const VOLUMES = 6;

export type Kubernetes = NonNullable<Awaited<ReturnType<typeof openKubernetes>>>;

/** Returns undefined and prints one line if the machine does not allow an engine. */
export async function openKubernetes() {
  if (!existsSync(`${PROGRAMS}/complete`)) {
    return skipUnlessRequired("Kubernetes, because .ci/install_kubernetes has not run");
  }
  await using stack = new AsyncDisposableStack();
  const { path: dir } = stack.use(await TempDir.make());
  const images = await saveImages(`${dir}/images.tar`);
  if (!images) return undefined;
  const environment = {
    PATH: `${ENGINE_PATH}:${PROGRAMS}/conda/bin:${ENVIRONMENT.PATH}`,
    HOME: dir,
    KUBECONFIG: `${dir}/kubeconfig`,
  };
  const variables = { ...environment, CNI: `${PROGRAMS}/cni`, PAUSE_IMAGE: images.pause };
  const node = await startIsolated(["bash", SCRIPT], variables, /the node is prepared/, stack);
  if ("refusal" in node) return skip(`Kubernetes, because ${node.refusal}`);

  const enter = [`--target=${node.pid}`, "--net", "--mount", "--pid", "--uts"];
  const shell = (line: string) => [...enter, "bash", "-ec", `cd; ${line}`];
  const tryRun = (line: string) => tryTool(NSENTER, shell(line), { environment });
  const run = async (line: string, stdin?: string) =>
    (await runTool(NSENTER, shell(line), { environment, stdin })).stdout.trim();
  async function repeat(line: string): Promise<void> {
    let last;
    await until(
      async () => (last = await tryRun(line)).code === 0,
      () => `${line}: ${last.stderr}`,
    );
  }

  await repeat("ctr --namespace=k8s.io images import images.tar && rm images.tar");
  await repeat("kubectl get serviceaccount default");
  await repeat("kubectl wait --for=condition=Ready node/node1");
  await run("kubectl label namespace default pod-security.kubernetes.io/enforce=restricted");
  await run("kubectl apply -f -", JSON.stringify(await makeVolumes(dir)));
  const resources = stack.move();
  return {
    /** The working directory of the commands. */
    dir,
    image: images.zs3,
    /** Runs a shell command on the node, and returns its trimmed output. Throws if it fails. */
    run,
    tryRun,
    /** Runs a shell command until it succeeds. */
    repeat,
    /** Runs a program of the machine where it reaches the Services. */
    runClient: (words: readonly string[]) =>
      tryTool(NSENTER, [`--target=${node.pid}`, "--net", ...words]),
    /** Starts a PostgreSQL server that the pods can reach, and returns its URL. */
    async startPostgres(): Promise<string> {
      const as = `setpriv --reuid=nobody --regid=nogroup --clear-groups ${findPostgres()}`;
      await run(`
        install -d -o nobody /run/postgres && cd /run/postgres
        ${as}/initdb --no-sync --username=postgres --auth=trust data
        echo 'host all all all trust' >>data/pg_hba.conf
        ${as}/pg_ctl start -D data -l log -o '-h ${NODE_ADDRESS} -k /run/postgres'`);
      return `postgres://postgres@${NODE_ADDRESS}/postgres`;
    },
    [Symbol.asyncDispose]: () => resources.disposeAsync(),
  };
}

/** Builds the image of zs3 and a sandbox image into an archive, and returns their names. */
async function saveImages(archive: string) {
  await using engine = await Engine.open();
  if (!engine) return undefined;
  const zs3 = await buildImage(engine);
  const pause = engine.makeName();
  const files = `${engine.dir}/pause.tar`;
  await runTool({ path: "tar", version: "" }, [
    "-cf",
    files,
    "-C",
    `${KIT}/busybox/bin`,
    "busybox",
  ]);
  await engine.docker("import", '--change=ENTRYPOINT ["/busybox", "sleep", "1d"]', files, pause);
  engine.defer(() => engine.tryDocker("rmi", pause));
  await engine.docker("save", `--output=${archive}`, zs3, pause);
  return { zs3, pause: `docker.io/library/${pause}:latest` };
}

/** Returns a default storage class and its volumes. The volume of a deleted claim is not reused. */
async function makeVolumes(dir: string) {
  const items: object[] = [{
    apiVersion: "storage.k8s.io/v1",
    kind: "StorageClass",
    metadata: {
      name: "local",
      annotations: { "storageclass.kubernetes.io/is-default-class": "true" },
    },
    provisioner: "kubernetes.io/no-provisioner",
    allowVolumeExpansion: true,
  }];
  const anyNode = { matchExpressions: [{ key: "kubernetes.io/hostname", operator: "Exists" }] };
  for (let index = 0; index < VOLUMES; index++) {
    const path = `${dir}/volume-${index}`;
    await Deno.mkdir(path);
    await Deno.mkdir(`${path}/lost+found`, { mode: 0o700 }); // as on a new file system
    items.push({
      apiVersion: "v1",
      kind: "PersistentVolume",
      metadata: { name: `volume-${index}` },
      spec: {
        storageClassName: "local",
        capacity: { storage: "100Gi" },
        accessModes: ["ReadWriteOnce"],
        local: { path },
        nodeAffinity: { required: { nodeSelectorTerms: [anyNode] } },
      },
    });
  }
  return { apiVersion: "v1", kind: "List", items };
}
