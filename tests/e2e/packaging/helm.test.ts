/**
 * Checks the Helm chart without Kubernetes: lints and renders it, and starts real servers with the
 * arguments, variables and configuration file of its pods. The soak tier runs the chart on a real
 * Kubernetes, in e2e/packaging/kubernetes.
 */

import { fileURLToPath } from "node:url";
import { assert, assertEquals, assertMatch } from "@std/assert";
import { parseAll } from "@std/yaml/parse";
import { administrator, endpointOf, TestUser } from "../../support/clients/actions.ts";
import { findFreePorts } from "../../support/programs/free_ports.ts";
import { openTestDatabase } from "../../support/cluster/postgres.ts";
import { Program } from "../../support/programs/program.ts";
import { TempDir } from "../../support/temp_dir.ts";
import { findTool, type ToolRun, tryTool } from "../../support/clients/tools.ts";
import { until } from "../../support/until.ts";

const CHART = fileURLToPath(new URL("../../../scripts/helm/zs3", import.meta.url));
const helm = findTool("helm", ["version"], /BuildInfo/);
const database = helm && await openTestDatabase();

/** The variables that the image sets for MinIO's command line, and that the pods inherit. */
const IMAGE_VARIABLES = Object.fromEntries(
  Deno.readTextFileSync(`${CHART}/../../appliance/Dockerfile`).replace(/^#.*/gm, "")
    .matchAll(/(MINIO_\w+)=(\S+)/g).map(([, name, value]) => [name, value]),
);

const ADMIN = { accessKeyId: "operator", secretKey: "a: 'secret' with $(POD_NAME)" };
const LOKI = { accessKeyId: "loki", secretKey: "12345678" };
const CREDENTIALS = { "access-key": ADMIN.accessKeyId, "secret-key": ADMIN.secretKey };
const SECRETS = { ...CREDENTIALS, "metrics-token": "a-metrics-token", "user-loki": LOKI.secretKey };
const VALUES = {
  buckets: ["logs", "private"],
  users: { loki: { policies: ["logs"] } },
  policies: {
    logs: {
      Version: "2012-10-17",
      Statement: [{ Effect: "Allow", Action: "s3:*", Resource: "arn:aws:s3:::logs/*" }],
    },
  },
  ingress: { enabled: true, host: "s3.test", consoleHost: "console.test", tlsSecret: "tls" },
  serviceMonitor: { enabled: true },
};
const CLUSTER_SECRETS = { ...SECRETS, "cluster-secret": "a-long-cluster-secret" };
const DEPLOYMENTS = [
  { mode: "single", secrets: SECRETS, nodes: 1 },
  { mode: "peers", secrets: CLUSTER_SECRETS, nodes: 3 },
  { mode: "postgres", secrets: { ...CLUSTER_SECRETS, index: database }, nodes: 2 },
];

// deno-lint-ignore no-explicit-any
type Resource = any;

for (const deployment of DEPLOYMENTS) {
  const ignore = helm === undefined || (deployment.mode === "postgres" && database === undefined);
  Deno.test(
    `helm: the pods of mode ${deployment.mode} serve the declared user`,
    { ignore },
    async () => {
      const values = { ...VALUES, ...deployment };
      const lint = await runHelm(values, "lint", "--strict", CHART);
      assertEquals(lint.code, 0, lint.stdout);
      const find = await render(values);
      await using stack = new AsyncDisposableStack();
      const pods = await startPods(find, stack);
      const first = pods[0];
      const last = pods.at(-1);
      assert(first !== undefined && last !== undefined);
      const [container] = find("StatefulSet").spec.template.spec.containers;
      for (const { url } of pods) {
        for (const probe of ["startupProbe", "livenessProbe", "readinessProbe"]) {
          await until(
            async () => await get(url + container[probe].httpGet.path) !== undefined,
            probe,
          );
        }
      }

      const loki = (pod: Program) => new TestUser(endpointOf(pod), LOKI);
      assertEquals((await loki(first).s3("PUT", "/logs/k", "text")).status, 200);
      assertEquals((await loki(last).s3("GET", "/logs/k")).text, "text");
      assertEquals((await loki(last).s3("PUT", "/private/k", "text")).code, "AccessDenied");
      const admin = administrator(endpointOf(last), ADMIN);
      await admin.s3("PUT", "/private/k", "text", { "x-amz-meta-a": "b", "x-amz-tagging": "c=d" });
      const { text: listing } = await admin.s3("GET", "/private?list-type=2&metadata=true");
      assertMatch(listing, /<X-Amz-Meta-A>b<.*<UserTags>c=d</);

      const [{ path, authorization }] = find("ServiceMonitor").spec.endpoints;
      const token = atob(find("Secret").data[authorization.credentials.key]);
      // A forwarded request does not count as local, so only the token can admit it.
      const scrape = (target: string, bearer: string) =>
        get(last.url + target, {
          authorization: `Bearer ${bearer}`,
          "x-forwarded-for": "192.0.2.1",
        });
      assertMatch(await scrape(path, token) ?? "", /^zs3_requests_total/m);
      assertEquals(await scrape(path, "wrong"), undefined);
      const online = new RegExp(`^minio_cluster_nodes_online_total\\S* ${deployment.nodes}$`, "m");
      await until(
        async () => online.test(await scrape("/minio/v2/metrics/cluster", token) ?? ""),
        "all nodes to be online",
      );
    },
  );
}

Deno.test("helm: users survive a new secret-key", { ignore: helm === undefined }, async () => {
  await using volumes = await TempDir.make();
  /** Returns the status of each user's upload, and whether the server reports a lockout. */
  async function upgrade(secrets: object, work = async (_admin: TestUser) => {}) {
    await using stack = new AsyncDisposableStack();
    const all = { ...SECRETS, ...secrets };
    const [pod] = await startPods(await render({ ...VALUES, secrets: all }), stack, volumes.path);
    const admin = administrator(endpointOf(pod), { ...ADMIN, secretKey: all["secret-key"] });
    await work(admin);
    const put = async (keys) =>
      (await new TestUser(endpointOf(pod), keys).s3("PUT", "/logs/k", "text")).status;
    const statuses = await Promise.all(users.map(put));
    const { text } = await admin.s3("GET", "/_zs3/status");
    return [...statuses, text.includes("ZS3_PREVIOUS_SECRET")];
  }
  const users = [LOKI];
  assertEquals(await upgrade({}), [200, false]);
  // The settings supply every secret key, so nothing depends on the earlier secret.
  const addKey = async (admin: TestUser) => {
    const { text } = await admin.act("CreateAccessKey", { UserName: "loki" });
    const field = (name: string) => new RegExp(`<${name}>(.*?)<`).exec(text)[1];
    users.push({ accessKeyId: field("AccessKeyId"), secretKey: field("SecretAccessKey") });
  };
  assertEquals(await upgrade({ "secret-key": "second-secret" }, addKey), [200, 200, false]);
  const third = { "secret-key": "third-secret" };
  assertEquals(await upgrade(third), [200, 403, true]);
  assertEquals(await upgrade({ ...third, "previous-secret": "second-secret" }), [200, 200, false]);
});

Deno.test("helm: the resources refer to each other", { ignore: helm === undefined }, async () => {
  const find = await render({ ...VALUES, mode: "peers", existingSecret: "mine" });
  const { serviceName, template: { metadata: { labels }, spec } } = find("StatefulSet").spec;
  const [{ env, ports }] = spec.containers;
  const selects = (selector: object, all: object) => assertEquals({ ...all, ...selector }, all);
  assertEquals(find("Secret"), undefined);
  const names = env.flatMap(({ valueFrom }: Resource) => valueFrom.secretKeyRef?.name ?? []);
  assertEquals(names, Array(6).fill("mine"));
  const nodes = find("Service", serviceName);
  assertEquals([nodes.spec.clusterIP, nodes.spec.publishNotReadyAddresses], ["None", true]);
  selects(nodes.spec.selector, labels);
  selects(find("ServiceMonitor").spec.selector.matchLabels, nodes.metadata.labels);
  selects(find("PodDisruptionBudget").spec.selector.matchLabels, labels);
  const routes = find("Ingress").spec.rules.map(({ host, http }: Resource) => {
    const { name, port } = http.paths[0].backend.service;
    const named = (wanted: string) => (item: Resource) => item.name === wanted;
    const service = find("Service", name).spec;
    selects(service.selector, labels);
    return [host, ports.find(named(service.ports.find(named(port.name)).targetPort)).containerPort];
  });
  assertEquals(routes, [["console.test", 9001], ["s3.test", 9000]]);
});

Deno.test(
  "helm: incomplete or mistyped values are refused until they are corrected",
  { ignore: helm === undefined },
  async () => {
    const secrets = CREDENTIALS;
    const cases = [
      [{}, /Set secrets\.access-key/, { existingSecret: "mine" }],
      [{ secrets, existingSecret: "mine" }, /not both/, { existingSecret: "" }],
      [{ mode: "postgres", secrets: { ...secrets, "cluster-secret": "x" } }, /Set secrets\.index/, {
        secrets: { ...secrets, "cluster-secret": "x", index: "postgres://db" },
      }],
      [{ secrets: { ...secrets, "encryption-keys": "x" } }, /encryption-keys would not be used/, {
        secrets,
      }],
      [{ mode: "peers", nodes: 2, existingSecret: "mine" }, /at least 3 nodes/, { nodes: 3 }],
      [{ secrets, bucket: ["a"] }, /bucket/, { bucket: undefined }],
    ] as const;
    for (const [values, message, correction] of cases) {
      const { code, stderr } = await runHelm(values, "template", CHART);
      assertEquals(code, 1);
      assertMatch(stderr, message);
      await render({ ...values, ...correction });
    }
  },
);

Deno.test("helm: an upgrade drains pods, and stops none while another is down", {
  ignore: helm === undefined,
}, async () => {
  const values = { mode: "peers", nodes: 5, existingSecret: "mine" };
  const installed = (await render(values))("StatefulSet");
  const down = new Set();
  const state = { statefulSet: installed, pods: 5, down };
  await using api = serveKubernetes(state);
  await using temp = await TempDir.make();
  const config = `${temp.path}/config`;
  await Deno.writeTextFile(
    config,
    JSON.stringify({
      clusters: [{ name: "mock", cluster: { server: `http://127.0.0.1:${api.addr.port}` } }],
      contexts: [{ name: "mock", context: { cluster: "mock" } }],
      "current-context": "mock",
    }),
  );
  const words = [
    "template",
    "store",
    CHART,
    "-n",
    "space",
    "--dry-run=server",
    "--is-upgrade",
    "--disable-openapi-validation",
  ];
  const upgrade = (changes) =>
    runHelm({ ...values, ...changes }, ...words, `--kubeconfig=${config}`);
  const listJobs = async (changes) => {
    const { code, stdout, stderr } = await upgrade(changes);
    assertEquals(code, 0, stderr);
    return parseAll(stdout).filter((resource) => resource?.kind === "Job");
  };

  const jobs = await listJobs({ nodes: 3 });
  assertEquals(
    jobs.map(({ metadata, spec }) =>
      [metadata.annotations["helm.sh/hook"], ...spec.template.spec.containers[0].args].join(" ")
    ),
    [3, 4].map((ordinal) =>
      `pre-upgrade nodes remove store-zs3-${ordinal}.store-zs3-nodes.space.svc:9000 --force ` +
      "--ignore-unknown --host=store-zs3-0.store-zs3-nodes.space.svc"
    ),
  );

  const image = { tag: "next" };
  down.add("store-zs3-4"); // The rollout begins with this pod, and then waits for it.
  assertEquals(await listJobs({ image }), []);
  down.add("store-zs3-1");
  assertMatch((await upgrade({ image })).stderr, /store-zs3-1 is not ready.*allowDowntime/);
  assertEquals(await listJobs({ image, allowDowntime: true }), []);
  assertEquals(await listJobs({ nodes: 6 }), []);

  // The advice for a larger volume deletes the StatefulSet, which must disable no other check.
  const larger = { persistence: { size: "999Gi" }, nodes: 4, image };
  assertMatch((await upgrade(larger)).stderr, /delete statefulset store-zs3 --cascade=orphan/);
  state.statefulSet = undefined;
  assertMatch((await upgrade(larger)).stderr, /Repair store-zs3-1 first/);
  down.clear();
  assertEquals((await listJobs(larger)).length, 1);

  Object.assign(state, { statefulSet: undefined, pods: 0 });
  assertEquals(await listJobs({ image }), []);
});

Deno.test("helm: the pods can listen on IPv6", { ignore: helm === undefined }, async () => {
  const find = await render({ existingSecret: "mine", ipv6: true });
  assert(find("StatefulSet").spec.template.spec.containers[0].args.includes("--host=::"));
});

/** Serves the part of the Kubernetes API that Helm and the chart read. */
function serveKubernetes(
  state: { statefulSet: Resource; pods: number; down: ReadonlySet<string> },
): Deno.HttpServer {
  const discover = (groupVersion, ...kinds) => ({
    kind: "APIResourceList",
    groupVersion,
    resources: kinds.map((kind) => ({ name: `${kind.toLowerCase()}s`, kind, namespaced: true })),
  });
  const groups = ["apps", "policy"].map((name) => ({
    name,
    versions: [{ groupVersion: `${name}/v1`, version: "v1" }],
  }));
  return Deno.serve({ hostname: "127.0.0.1", port: 0, onListen() {} }, ({ url }) => {
    const { statefulSet, pods, down } = state;
    const { pathname } = new URL(url);
    const items = Array.from(
      { length: pods },
      (_, n) => ({ metadata: { name: `store-zs3-${n}` } }),
    );
    const name = pathname.split("/").at(-1);
    const conditions = [{ type: "Ready", status: down.has(name) ? "False" : "True" }];
    const body = {
      "/version": { major: "1", minor: "34", gitVersion: "v1.34.0" },
      "/api": { kind: "APIVersions", versions: ["v1"] },
      "/apis": { kind: "APIGroupList", groups },
      "/api/v1": discover("v1", "Pod", "Service", "ConfigMap"),
      "/apis/policy/v1": discover("policy/v1", "PodDisruptionBudget"),
      "/apis/apps/v1": discover("apps/v1", "StatefulSet"),
      "/apis/apps/v1/namespaces/space/statefulsets/store-zs3": statefulSet,
      "/api/v1/namespaces/space/pods": { apiVersion: "v1", kind: "PodList", items },
      [`/api/v1/namespaces/space/pods/${name}`]: {
        apiVersion: "v1",
        kind: "Pod",
        status: { conditions },
      },
    }[pathname];
    return body ? Response.json(body) : new Response(null, { status: 404 });
  });
}

async function runHelm(values: object, ...words: string[]): Promise<ToolRun> {
  assert(helm !== undefined);
  await using temp = await TempDir.make();
  await Deno.writeTextFile(`${temp.path}/values.json`, JSON.stringify(values));
  const options = { cwd: temp.path, environment: { HOME: temp.path } };
  return await tryTool(helm, [...words, "--values=values.json"], options);
}

/** Renders the chart, and returns a function that finds a resource by its kind and name. */
async function render(values: object): Promise<(kind: string, name?: string) => Resource> {
  const { code, stdout, stderr } = await runHelm(values, "template", "store", CHART, "-n", "space");
  assertEquals(code, 0, stderr);
  const resources = parseAll(stdout) as Resource[];
  return (kind, name = "store-zs3") =>
    resources.find((resource) => resource?.kind === kind && resource.metadata.name === name);
}

/**
 * Starts the pods concurrently, as the kubelet would. Only the mounted paths, the ports and the
 * host names are replaced, so that all pods fit on 127.0.0.1.
 */
async function startPods(
  find: (kind: string) => Resource,
  stack: AsyncDisposableStack,
  volumes?: string,
): Promise<Program[]> {
  const { replicas, serviceName, template } = find("StatefulSet").spec;
  const [{ args, env }] = template.spec.containers;
  const { path } = stack.use(await TempDir.make());
  await Deno.writeTextFile(`${path}/zs3.json`, find("ConfigMap").data["zs3.json"]);
  const firstPort = findFreePorts(2 * replicas);
  const address = new RegExp(`store-zs3-(\\d)\\.${serviceName}\\.space\\.svc:9000`, "g");
  const starts = Array.from({ length: replicas }, async (_, index) => {
    const environment = Object.fromEntries(env.flatMap(({ name, valueFrom }: Resource) => {
      if (valueFrom.fieldRef) return [[name, `store-zs3-${index}`]];
      const { key, optional } = valueFrom.secretKeyRef;
      const value = find("Secret").data[key];
      return optional && value === undefined ? [] : [[name, atob(value)]];
    }));
    const dataDir = `${volumes ?? path}/${index}`;
    await Deno.mkdir(`${dataDir}/lost+found`, { recursive: true }); // as on a new volume
    const flags = args.map((word: string) =>
      word.replace(/\$\((\w+)\)/g, (_, name) => environment[name])
        .replace(address, (_, ordinal) => `localhost:${firstPort + Number(ordinal)}`)
        .replace("=/etc/zs3/", `=${path}/`).replace("=/data", `=${dataDir}`)
        .replace("=0.0.0.0", "=127.0.0.1").replace("=9000", `=${firstPort + index}`)
    );
    flags.push(`--console-port=${firstPort + replicas + index}`);
    return stack.use(
      await Program.start({ flags, environment: { ...IMAGE_VARIABLES, ...environment }, dataDir }),
    );
  });
  await Promise.allSettled(starts);
  return await Promise.all(starts);
}

/** Returns the body of a successful response, and otherwise undefined. */
async function get(url: string, headers = {}): Promise<string | undefined> {
  const response = await fetch(url, { headers });
  const text = await response.text();
  return response.ok ? text : undefined;
}
