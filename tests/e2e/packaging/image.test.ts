// Tags: soak

/**
 * Runs the image in a Docker engine, as public set-ups run MinIO's. Each step is one thing that
 * they rely on.
 */

import { assertEquals, assertMatch, assertRejects, assertStringIncludes } from "@std/assert";
import { makeCertificate } from "../../support/services/certificate.ts";
import { type Container, runContainer, type RunOptions } from "../../support/docker/container.ts";
import { Engine } from "../../support/docker/engine.ts";
import { buildImage } from "../../support/docker/image.ts";
import { findMc, Mc } from "../../support/clients/mc.ts";
import { findMinio, startMinio } from "../../support/services/other_servers.ts";
import { TempDir } from "../../support/temp_dir.ts";
import { findTool } from "../../support/clients/tools.ts";
import { until } from "../../support/until.ts";

interface Image {
  run(options: RunOptions): Promise<Container>;
}

const mcTool = findMc();
const minio = findMinio();
const curl = findTool("curl");
const ROOT = { MINIO_ROOT_USER: "someone", MINIO_ROOT_PASSWORD: "a-long-secret" };
const URL = "http://127.0.0.1:9000";
/** The tests run the health check themselves, so that it does not appear among the processes. */
const READ_ONLY = ["--read-only", "--tmpfs=/tmp:exec", "--health-interval=24h"];

/** The image's health check runs 8,640 times a day. */
const HEALTH_CHECKS = Deno.env.has("ZS3_TEST_EXHAUSTIVE") ? 8640 : 20;

/** A shell expression for the server's process id. Process 1 is the shell that started it. */
const SERVER_PID = "$(cut -d' ' -f1 /proc/1/task/1/children)";

const unprivileged = (id: number, group = id) => [
  `Uid: ${id} ${id} ${id} ${id} Gid: ${id} ${id} ${id} ${id} Groups: ${group} CapPrm: ${
    "0".repeat(16)
  }`,
];

async function makeVolume(dir: string, name: string, owner = 0): Promise<string> {
  await Deno.mkdir(`${dir}/${name}`, { mode: 0o755 });
  await Deno.chown(`${dir}/${name}`, owner, owner);
  return `${dir}/${name}`;
}

/** Returns a function that runs the real mc against the container and returns its output. */
function mcOf(container: Container, dir: string, aliases = {}) {
  const { environment } = new Mc(mcTool, dir, aliases);
  return async (line: string) => {
    const run = await container.runClient([mcTool.path, ...line.split(" ")], environment);
    if (run.code !== 0) throw new Error(`mc ${line}: ${run.stdout}${run.stderr}`);
    return run.stdout;
  };
}

async function assertHealthy(container: Container): Promise<void> {
  const { code, stderr } = await container.checkHealth();
  assertEquals(code, 0, stderr);
}

/** Returns the distinct users, groups and capabilities of all the server's threads. */
async function credentialsOf(container: Container): Promise<string[]> {
  const { stdout } = await container.exec("sh", "-c", `cat /proc/${SERVER_PID}/task/*/status`);
  const threads = stdout.split(/^Name:/m).slice(1).map((status) =>
    status.match(/^(?:Uid|Gid|Groups|CapPrm):.*/gm).join(" ").replace(/\s+/g, " ")
  );
  return [...new Set(threads)];
}

/** Counts the children of process 1 other than the server, including zombies. */
async function countOrphans(container: Container): Promise<number> {
  const { stdout } = await container.exec("cat", "/proc/1/task/1/children");
  return stdout.trim().split(" ").length - 1;
}

async function statusOf(container: Container, ...words: string[]): Promise<number> {
  const options = ["--disable", "-sk", "-o", "/dev/null", "-w", "%{http_code}"];
  return Number((await container.runClient([curl.path, ...options, ...words])).stdout);
}

Deno.test(
  { name: "the image in MinIO's place", ignore: !mcTool || !minio || !curl },
  async (t) => {
    await using engine = await Engine.open();
    if (!engine) return;
    const name = await buildImage(engine);
    const run = ({ flags = [], ...options }) =>
      runContainer(engine, name, { ...options, flags: [...READ_ONLY, ...flags] });
    for (const [name, setUp] of Object.entries(SET_UPS)) {
      await using temp = await TempDir.make();
      await t.step(name, (t) => setUp(t, { run }, temp.path));
    }
  },
);

const SET_UPS: Record<string, (t: Deno.TestContext, image: Image, dir: string) => Promise<void>> = {
  async "a NAS with 300 MB and 1,024 open files"(_, image) {
    await using container = await image.run({ flags: ["--memory=300m"], environment: ROOT });
    const { stdout } = await container.exec("minio", "doctor");
    // An engine without the memory controller discards the limit.
    if (await container.inspect("HostConfig.Memory") > 0) {
      assertMatch(stdout, /memory +\d+ MiB of 300 MiB available\n/);
    }
    assertMatch(stdout, /ok +kernel +\d.*\n +ok +glibc +2\.\d+\n/);
    assertEquals(stdout.includes("supplementary groups"), false);
    // The Deno that runs a bundle raises the limit itself, so a script takes the place of zs3.
    const limit = await container.exec(
      "sh",
      "-ec",
      `
      printf '#!/bin/sh\nulimit -Sn' >/tmp/zs3 && chmod +x /tmp/zs3
      ulimit -Sn 1024 && ulimit -Hn 4000
      sed s,/usr/local/bin/,/tmp/, /usr/bin/minio | sh`,
    );
    assertEquals(limit.stdout, "4000\n", limit.stderr);
    // Without the entry point, root's group remains and is reported.
    const direct = await container.exec("zs3", "doctor");
    assertMatch(direct.stdout, /cipher +OpenSSL 3\./);
    assertStringIncludes(direct.stdout, "--run-as cannot drop root's supplementary groups (0)");
  },

  async "a Compose service with a shell, and an init container"(t, image, dir) {
    await using container = await image.run({
      flags: ["--entrypoint=sh"],
      command: ["-c", 'mkdir -p /data/made && minio server /data --console-address ":9090"'],
      environment: { ...ROOT, MINIO_UPDATE: "off", MINIO_PROMETHEUS_AUTH_TYPE: "public" },
      volumes: { "/data": await makeVolume(dir, "data") },
    });
    const mc = mcOf(container, dir);
    const readAs = (accessKey: string, secretKey: string) =>
      mcOf(container, dir, { user: { url: URL, accessKey, secretKey } })("cat user/bucket/file");
    await Deno.writeTextFile(`${dir}/file`, "content");

    await t.step("a log line contains API:", () => {
      assertStringIncludes(container.output.stdout, `\nAPI: ${URL}\n`);
    });
    await t.step("no thread keeps root's user, groups or capabilities", async () => {
      assertEquals(await credentialsOf(container), unprivileged(65532));
    });
    await t.step("/minio/health/live and /ready, and --console-address", async () => {
      for (const url of [`${URL}/minio/health/live`, `${URL}/minio/health/ready`]) {
        assertEquals(await statusOf(container, url), 200);
      }
      assertEquals(await statusOf(container, "http://127.0.0.1:9090/style.css"), 200);
      assertStringIncludes(container.output.stderr, `API: ${URL}\n`);
    });
    await t.step("mc alias set with the root user, then mc mb", async () => {
      await mc(`alias set s3 ${URL} someone a-long-secret`);
      await mc("mb s3/bucket");
      assertMatch(await mc("ls s3"), / bucket\/\n.* made\/\n$/);
    });
    await t.step("mkdir makes a writable bucket on a volume that belongs to root", async () => {
      await mc(`cp ${dir}/file s3/made/file`);
      assertEquals(await mc("cat s3/made/file"), "content");
    });
    await t.step("mc anonymous set", async () => {
      assertEquals(await statusOf(container, `${URL}/made/file`), 403);
      await mc("anonymous set download s3/made");
      assertEquals(await statusOf(container, `${URL}/made/file`), 200);
    });
    await t.step(
      "mc admin user add, policy create and attach, and their info and list",
      async () => {
        const Statement = [{
          Effect: "Allow",
          Action: ["s3:GetObject"],
          Resource: ["arn:aws:s3:::bucket/*"],
        }];
        await Deno.writeTextFile(
          `${dir}/policy.json`,
          JSON.stringify({ Version: "2012-10-17", Statement }),
        );
        await mc(`cp ${dir}/file s3/bucket/file`);
        await mc("admin user add s3 app app-secret");
        await mc(`admin policy create s3 reader ${dir}/policy.json`);
        await mc("admin policy attach s3 reader --user app");
        assertStringIncludes(await mc("admin policy info s3 reader"), "s3:GetObject");
        assertStringIncludes(await mc("admin user info s3 app"), "PolicyName: reader");
        assertMatch(await mc("admin user list s3"), /enabled +app +reader/);
        assertEquals(await readAs("app", "app-secret"), "content");
      },
    );
    await t.step("mc admin user svcacct add and info", async () => {
      await mc("admin user svcacct add s3 app --access-key job --secret-key job-secret");
      assertStringIncludes(await mc("admin user svcacct info s3 job"), "ParentUser: app");
      assertEquals(await readAs("job", "job-secret"), "content");
    });
    await t.step(
      "/minio/v2/metrics/cluster and /node with MINIO_PROMETHEUS_AUTH_TYPE",
      async () => {
        for (const group of ["cluster", "node"]) {
          const { stdout } = await container.exec("curl", "-f", `${URL}/minio/v2/metrics/${group}`);
          assertMatch(stdout, new RegExp(`^minio_${group}_\\w+`, "m"));
        }
      },
    );
    await t.step("bash and BusyBox come with their licenses and an offer of source", async () => {
      const read = async (path) => (await container.exec("cat", path)).stdout;
      const notices = await read("/usr/share/doc/zs3/IMAGE_NOTICES.txt");
      assertMatch(notices, /^GNU Bash .*^BusyBox .*^Offer of source code$/ms);
      const files = notices.match(/\/usr\/share\/(doc\/\w+|common-licenses)\/[\w.-]+/g);
      assertEquals(new Set(files).size, 5);
      for (const path of new Set(files)) assertMatch(await read(path), /\w/, `${path} is missing`);
      const versions = await read("/usr/share/doc/zs3/debian-sources.txt");
      assertMatch(versions, /^bash \d\S+\nncurses \d\S+\n$/);
    });
    await t.step("curl and mc ready as health checks inside the container", async () => {
      const live = "http://localhost:9000/minio/health/live";
      const cases = [
        [`curl -f ${live}`, 0, /^OK\n$/],
        [`curl -fsSL --max-time 30 -o /dev/null ${live}`, 0, /^$/],
        [`curl -I ${live}`, 0, /^HTTP\/1.1 200/],
        ["curl -sf localhost:9000/made/file", 0, /^content$/],
        [`curl -f ${URL}/bucket/private`, 22, /403/],
        [`curl -s ${URL}/bucket/private`, 0, /^$/],
        ["curl -f http://localhost:9/", 7, /refused/],
        [`curl -X POST ${live}`, 2, /stand-in/],
        [`curl -fv ${live}`, 2, /stand-in/],
        ["timeout 5s bash -c ':> /dev/tcp/127.0.0.1/9000'", 0, /^$/],
        ["sh -c ':> /dev/tcp/127.0.0.1/9'", 1, /refused/],
        ["mc ready local", 0, /^The cluster 'local' is ready\n$/],
        [`MC_HOST_x=http://a:b@localhost:9000 mc ready --insecure x`, 0, /'x' is ready/],
        ["mc ready --cluster-read local", 0, /^The cluster 'local' is ready\n$/],
        ["mc ready other", 1, /no alias/],
        ["mc cp file local/bucket", 2, /stand-in/],
        [
          `/usr/bin/mc config host add z http://localhost:9000 "$MINIO_ROOT_USER" "$MINIO_ROOT_PASSWORD"`,
          0,
          /^Added/,
        ],
        [
          `mc mb z/site && mc policy set download z/site && curl -f ${URL}/site`,
          0,
          /ListBucketResult/,
        ],
        ["docker-entrypoint.sh mb z/by-command", 0, /^Bucket created/],
        ["docker-entrypoint.sh --quiet policy set none z/by-command", 0, /is set to `private`/],
        ["mc", 2, /stand-in/],
      ] as const;
      for (const [line, code, output] of cases) {
        const run = await container.exec("/bin/bash", "-c", line);
        assertEquals(run.code, code, `${line}: ${run.stderr}`);
        assertMatch(run.stdout + run.stderr, output);
      }
      await assertHealthy(container);
    });
  },

  async "a Kubernetes pod with TLS and secrets that only root can read"(t, image, dir) {
    const certs = await makeVolume(dir, "certs");
    const secrets = await makeVolume(dir, "secrets");
    const { certificate, privateKey } = makeCertificate();
    await Deno.writeTextFile(`${certs}/public.crt`, certificate);
    await Deno.writeTextFile(`${certs}/private.key`, privateKey, { mode: 0o400 });
    await Deno.writeTextFile(`${secrets}/password`, "older-secret\n", { mode: 0o400 });
    await Deno.writeTextFile(`${dir}/hosts`, "::1 localhost\n127.0.0.1 localhost\n");
    await using container = await image.run({
      command: "minio server /export --address :9443 -S /certs --quiet --console-address :9001"
        .split(" "),
      environment: {
        MINIO_ACCESS_KEY: "older",
        MINIO_SECRET_KEY_FILE: "password",
        MINIO_BROWSER: "off",
        MINIO_REGION_NAME: "eu-west-1",
      },
      volumes: {
        "/certs": certs,
        "/etc/hosts": `${dir}/hosts`,
        "/run/secrets": secrets,
        "/export": await makeVolume(dir, "export", 1000),
      },
    });
    const url = "https://127.0.0.1:9443";
    const mc = mcOf(container, dir, { s3: { url, accessKey: "older", secretKey: "older-secret" } });

    await t.step("the word minio, --address, -S, the older variables and the region", async () => {
      await mc("--insecure mb s3/bucket");
      assertMatch(await mc("--insecure --json stat s3/bucket"), /"location":"eu-west-1"/);
    });
    await t.step("health checks over HTTPS", async () => {
      await assertHealthy(container);
      assertEquals((await container.exec("curl", "-fk", "https://localhost:9443/bucket")).code, 22);
      // The hosts file lists ::1 first, and the server listens only on IPv4.
      const byName = await container.exec("zs3", "health", "https://localhost:9443/_zs3/health");
      assertEquals(byName.code, 0, byName.stderr);
    });
    await t.step("--quiet and MINIO_BROWSER", async () => {
      assertEquals(container.output.stdout + container.output.stderr, `zs3 ready ${url}\n`);
      assertEquals(await statusOf(container, "https://127.0.0.1:9001/"), 0);
    });
    await t.step("the server runs as the volume's owner, and stops on SIGTERM", async () => {
      assertEquals(await credentialsOf(container), unprivileged(1000, 65532));
      assertEquals(await container.stop(), 0);
    });
  },

  async "Bitnami's variables without a command, under --user"(_t, image, dir) {
    const data = await makeVolume(dir, "data", 1001);
    await using container = await image.run({
      flags: ["--user=1001:1001"],
      environment: {
        ...ROOT,
        MINIO_API_PORT_NUMBER: "9100",
        MINIO_DEFAULT_BUCKETS: "open:download,closed",
      },
      volumes: { "/bitnami/minio/data": data },
    });
    assertEquals(await statusOf(container, "http://127.0.0.1:9100/open"), 200);
    assertEquals(await statusOf(container, "http://127.0.0.1:9100/closed"), 403);
    assertEquals(Deno.statSync(`${data}/open`).uid, 1001);
    assertEquals((await container.exec("mc", "ready", "local")).code, 0);
  },

  async "no command, on a new volume under --user"(_t, image) {
    const flags = ["--user=1234:1234"];
    await assertRejects(() => image.run({ flags }), Error, "set ZS3_ACCESS_KEY and ZS3_SECRET_KEY");
    const environment = { ZS3_ACCESS_KEY: "minioadmin", ZS3_SECRET_KEY: "minioadmin" };
    await using container = await image.run({ flags, environment });
    assertEquals(await credentialsOf(container), unprivileged(1234));
    await assertHealthy(container);
  },

  async "the shipped compose.yaml, with the image as process 1"(t, image) {
    await using container = await image.run({
      flags: ["--user=65532:65532"],
      command: ["serve"],
      environment: ROOT,
    });
    await t.step("health checks leave no process behind", async () => {
      const loop = `for n in $(seq ${HEALTH_CHECKS}); do zs3-ready || exit; done`;
      const { code, stderr } = await container.exec("sh", "-c", loop);
      assertEquals([code, await countOrphans(container)], [0, 0], stderr);
    });
    await t.step("a health check of a frozen server ends at its timeout", async () => {
      await container.exec("sh", "-c", `kill -STOP ${SERVER_PID}`);
      const { code } = await container.exec("curl", "-f", "-m", "1", `${URL}/minio/health/live`);
      await container.exec("sh", "-c", `kill -CONT ${SERVER_PID}`);
      assertEquals([code, await countOrphans(container)], [7, 0]);
    });
    await t.step("an orphan of docker exec is reaped when it ends", async () => {
      await container.exec("sh", "-c", "(until [ -e /tmp/end ]; do sleep 0.1; done) >&- 2>&- &");
      assertEquals(await countOrphans(container), 1);
      await container.exec("touch", "/tmp/end");
      await until(async () => await countOrphans(container) === 0, "the orphan to be reaped");
    });
    await t.step("SIGHUP reloads, and SIGINT stops the server normally", async () => {
      await container.signal("SIGHUP");
      await until(() => container.output.stderr.includes("SIGHUP: "), "the reload");
      await assertHealthy(container);
      assertEquals(await container.stop("SIGINT"), 0);
    });
  },

  async "a Compose service of LocalStack"(t, image, dir) {
    const environment = { SERVICES: "s3", DEBUG: "1", DATA_DIR: "/tmp/localstack/data" };
    const volumes = { "/tmp/localstack": await makeVolume(dir, "data") };
    const command = ["localstack"];
    await t.step("the port, the health checks and the volume stay", async () => {
      await using container = await image.run({ command, environment, volumes });
      await assertHealthy(container);
      const check = `curl -sf localhost:4566/_localstack/health | grep -q '"s3": "available"'`;
      assertEquals((await container.exec("bash", "-c", check)).code, 0);
      assertEquals(await statusOf(container, "-X", "PUT", "http://127.0.0.1:4566/made"), 200);
      const lines = [
        "s3 ls | grep -q made",
        "s3 ls s3://made/",
        "s3 ls missing",
        "sqs list-queues",
      ];
      for (const [index, line] of lines.entries()) {
        const { code } = await container.exec("sh", "-c", `awslocal ${line}`);
        assertEquals(code === 0, index < 2, line);
      }
      assertEquals(Deno.statSync(`${dir}/data/data/zs3/made`).uid, 65532);
    });
    await t.step("an init script stops the start, with the setting that replaces it", async () => {
      const scripts = await makeVolume(dir, "scripts");
      await Deno.writeTextFile(`${scripts}/init.sh`, "awslocal s3 mb s3://uploads\n");
      const volumes = { "/docker-entrypoint-initaws.d": scripts };
      await assertRejects(() => image.run({ command, volumes }), Error, "ZS3_BUCKETS=uploads\n");
    });
  },

  async "server DIR on a volume that MinIO wrote as root"(_t, image, dir) {
    const data = await makeVolume(dir, "data");
    {
      await using server = await startMinio(minio, { drives: [data], environment: ROOT });
      const mc = new Mc(mcTool, dir, { s3: server });
      await mc.run("mb", "s3/kept");
      await mc.pipe("content", "pipe", "s3/kept/file");
    }
    const list = async () =>
      (await new Deno.Command("find", {
        args: [data, "-name", ".zs3-data", "-prune", "-o", "-printf", "%p %U:%G %m\n"],
      }).output()).stdout;
    const before = await list();
    await using container = await image.run({
      command: ["server", "/data"],
      environment: ROOT,
      volumes: { "/data": data },
    });
    const mc = mcOf(container, dir, {
      s3: { url: URL, accessKey: "someone", secretKey: "a-long-secret" },
    });
    assertEquals(await mc("cat s3/kept/file"), "content");
    assertEquals(await credentialsOf(container), unprivileged(65532));
    assertEquals(await list(), before);
    await assertHealthy(container);
  },

  async "a root that cannot switch users does not serve"(_t, image, dir) {
    const volumes = { "/data": await makeVolume(dir, "data") };
    const run = () =>
      image.run({ command: ["server", "/data"], volumes, flags: ["--cap-drop=ALL"] });
    await assertRejects(run, Error, "set ZS3_RUN_AS=0:0 to stay root");
  },
};
