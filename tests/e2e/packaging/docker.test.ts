// Tags: soak-only
// This file starts about 30 containers. Instead, CI runs e2e/packaging/image.

/** Runs the image with the manual's commands, in Docker and with Compose. */

import { assert, assertEquals, assertMatch, assertRejects } from "@std/assert";
import { openProject, type Project } from "../../support/docker/compose.ts";
import { type Container, runContainer, type RunOptions } from "../../support/docker/container.ts";
import { Engine } from "../../support/docker/engine.ts";
import { buildImage } from "../../support/docker/image.ts";
import { anonymous, ROOT, s3 } from "../../support/docker/s3.ts";
import { readManual } from "../../support/manual_text.ts";
import { matches } from "../../support/transcripts.ts";
import { until } from "../../support/until.ts";

const readShipped = (name: string) =>
  Deno.readTextFileSync(new URL(`../../../scripts/appliance/${name}`, import.meta.url));

Deno.test("the image in Docker and Compose", async (t) => {
  await using engine = await Engine.open();
  if (!engine) return;
  const image = await buildImage(engine);
  const images = { zs3: image };
  const run = ({ flags = [], environment, ...options }: RunOptions = {}) =>
    runContainer(engine, image, {
      ...options,
      flags: ["--publish=127.0.0.1::9000", "--publish=127.0.0.1::9001", ...flags],
      environment: { ...ROOT, ...environment },
    });
  const urlOf = async ({ name }: Container, port = 9000) =>
    `http://${await engine.docker("port", name, String(port))}`;
  function makeVolume(): string {
    const name = engine.makeName();
    engine.defer(() => engine.tryDocker("volume", "rm", name));
    return name;
  }
  async function assertStores(url: string): Promise<void> {
    assertEquals((await s3(engine, "PUT", `${url}/bkt`)).status, 200);
    assertEquals((await s3(engine, "PUT", `${url}/bkt/key`, "-d", "text")).status, 200);
    await assertHolds(url);
  }
  async function assertHolds(url: string): Promise<void> {
    assertEquals(await s3(engine, "GET", `${url}/bkt/key`), { status: 200, text: "text" });
  }

  await t.step("a volume outlives a killed and a stopped container", async () => {
    const volumes = { "/data": makeVolume() };
    {
      await using first = await run({ volumes });
      await assertStores(await urlOf(first));
      assertEquals((await anonymous(engine, await urlOf(first, 9001))).status, 200);
      await until(async () => await first.inspect("State.Health.Status") === "healthy", "health");
      assertMatch((await first.exec("zs3", "status")).stdout, /^zs3 /m);
      assertEquals(await first.stop("SIGKILL"), 137);
    }
    await using second = await run({ volumes });
    await assertHolds(await urlOf(second));
    await engine.docker("stop", "--time=60", second.name);
    assertEquals(await second.inspect("State.ExitCode"), 0);
  });

  await t.step("files in a bind mount belong to its owner", async () => {
    const dir = `${engine.dir}/owned`;
    await Deno.mkdir(dir, { mode: 0o700 });
    await Deno.chown(dir, 1000, 1000);
    await using container = await run({ volumes: { "/data": dir } });
    await assertStores(await urlOf(container));
    assertEquals(Deno.statSync(`${dir}/bkt/key`).uid, 1000);
  });

  for (const flags of ["--read-only --init", "--read-only --user=1234 --cap-drop=ALL"]) {
    await t.step(flags, async () => {
      await using container = await run({ flags: flags.split(" ") });
      await assertStores(await urlOf(container));
      assertEquals((await container.checkHealth()).code, 0);
    });
  }

  await t.step("20 concurrent uploads of 8 MiB fit into 256 MiB and half a core", async () => {
    const flags = ["--memory=256m", "--memory-swap=256m", "--cpus=0.5"];
    await using container = await run({ flags });
    const url = await urlOf(container);
    const file = `${engine.dir}/part`;
    await assertStores(url);
    await Deno.writeFile(file, new Uint8Array(8 * 1024 * 1024).fill(7));
    // The server may answer SlowDown.
    const upload = (_, n) => s3(engine, "PUT", `${url}/bkt/${n}`, "-T", file, "--retry", "10");
    const replies = await Promise.all(Array.from({ length: 20 }, upload));
    assertEquals(replies.filter(({ status }) => status !== 200), []);
  });

  await t.step("another user on a used volume is told what to do, and that works", async () => {
    const volumes = { "/data": makeVolume() };
    {
      await using first = await run({ volumes });
      await assertStores(await urlOf(first));
    }
    const environment = { ZS3_RUN_AS: "1000:1000" };
    for (const other of [{ environment }, { flags: ["--user=1000:1000"] }]) {
      const { message } = await assertRejects(() => run({ volumes, ...other }), Error);
      assertMatch(
        message,
        /user 1000, and \/data\S* belongs to user 65532\. .*: chown -R 1000:1000 \/data\n/,
      );
    }
    const chown = ["--entrypoint=chown", image, "-R", "1000:1000", "/data"];
    await engine.docker("run", "--rm", `--volume=${volumes["/data"]}:/data`, ...chown);
    await using second = await run({ volumes, environment });
    await assertHolds(await urlOf(second));
  });

  await t.step("a container whose server has ended is unhealthy", async () => {
    const script = "minio server /data; echo ended; exec sleep 9999";
    await using container = await run({ flags: ["--entrypoint=sh"], command: ["-c", script] });
    await container.exec("sh", "-c", "kill $(cat /proc/1/task/1/children)");
    await until(() => container.output.stdout.includes("ended\n"), "the server to end");
    assertEquals((await container.checkHealth()).code, 7);
  });

  await t.step("the shipped compose.yaml", async () => {
    await using project = await openProject(engine, {
      images,
      files: { "compose.yaml": readShipped("compose.yaml") },
      environment: { ...ROOT, ZS3_BUCKETS: "assets:public" },
    });
    const object = async () => `${await project.urlOf("zs3", 9000)}/assets/key`;
    await project.up();
    await s3(engine, "PUT", await object(), "-d", "text");
    await project.compose("down");
    await project.up();
    assertEquals(await anonymous(engine, await object()), { status: 200, text: "text" });
  });

  await t.step("the Compose file of docker.md", async () => {
    const files = { "compose.yaml": /(?<=^```yaml\n).*?(?=^```$)/ms.exec(readManual("docker"))[0] };
    await using project = await openProject(engine, { images, files });
    await project.up();
    const url = `${await project.urlOf("s3", 9000)}/uploads/key`;
    assertEquals(
      (await s3(engine, "PUT", url, "-d", "b", "-u", "admin:a-long-secret")).status,
      200,
    );
  });

  await t.step("a Compose file of LocalStack with PERSISTENCE", async () => {
    const localstack = {
      image: "zs3",
      command: "localstack",
      ports: ["127.0.0.1:4566:4566"],
      environment: ["SERVICES=s3", "PERSISTENCE=1"],
      volumes: ["./volume:/var/lib/localstack"],
    };
    const files = { "compose.yaml": JSON.stringify({ services: { localstack } }) };
    await using project = await openProject(engine, { images, files });
    await project.up();
    await assertStores(await project.urlOf("localstack", 4566));
    await project.compose("down", "--volumes");
    await project.up();
    await assertHolds(await project.urlOf("localstack", 4566));
  });

  async function awaitCluster(project: Project): Promise<void> {
    await project.up();
    let text = "";
    await until(async () => {
      text = (await project.tryCompose("exec", "-T", "n1", "zs3", "status")).stdout;
      return text.includes("survives the failure of any 1");
    }, () => `three members in ${text}`);
  }

  await t.step("the shipped compose.cluster.yaml", async () => {
    await using project = await openProject(engine, {
      images,
      files: { "compose.yaml": readShipped("compose.cluster.yaml") },
      environment: {
        ZS3_ACCESS_KEY: ROOT.MINIO_ROOT_USER,
        ZS3_SECRET_KEY: ROOT.MINIO_ROOT_PASSWORD,
        ZS3_CLUSTER_SECRET: "another-long-secret",
      },
    });
    await project.up();
    await assertStores(await project.urlOf("n1", 9000));
    assertEquals((await anonymous(engine, await project.urlOf("n2", 9001))).status, 200);
    await awaitCluster(project);

    // The first node loses its volume, and starts before the others.
    await project.compose("down");
    const { volumes } = JSON.parse(await project.compose("config", "--format=json"));
    await engine.docker("volume", "rm", volumes.n1.name);
    await project.compose("up", "--detach", "n1");
    const bucket = `${await project.urlOf("n1", 9000)}/alone`;
    await until(async () => /waiting for/.test(await project.logs("n1")), "the node to wait");
    assertEquals((await s3(engine, "PUT", bucket)).status, 503);
    await awaitCluster(project);
    await assertHolds(await project.urlOf("n1", 9000));
  });

  const names = ["n1", "n2", "n3"];
  const CLUSTERS = {
    "with names": (name) => `--advertise=${name}:9000 --bootstrap=n1:9000,n2:9000,n3:9000`,
    "that find each other": () => "",
  };
  for (const [kind, flagsOf] of Object.entries(CLUSTERS)) {
    await t.step(`three containers ${kind}`, async () => {
      const serviceOf = (name: string) => ({
        image: "zs3",
        command: `serve --distributed ${flagsOf(name)}`,
        environment: ROOT,
        ports: ["9000"],
        volumes: [`./${name}:/data`],
      });
      const services = Object.fromEntries(names.map((name) => [name, serviceOf(name)]));
      const files = { "compose.yaml": JSON.stringify({ services }) };
      await using project = await openProject(engine, { images, files });
      await awaitCluster(project);
      await assertStores(await project.urlOf("n1", 9000));
      await project.compose("kill", "n1");
      const second = `${await project.urlOf("n2", 9000)}/bkt/second`;
      assertEquals((await s3(engine, "PUT", second, "-d", "text")).status, 200);
      await assertHolds(await project.urlOf("n3", 9000));
      // The new containers get each other's addresses.
      await project.compose("down");
      for (const name of ["n3", "n1", "n2"]) await project.compose("up", "--detach", name);
      await awaitCluster(project);
      await assertHolds(await project.urlOf("n1", 9000));
    });
  }
});

Deno.test("docker.md serves and mirrors a user's own folder", async () => {
  await using engine = await Engine.open();
  if (!engine) return;
  const image = await buildImage(engine);
  const page = readManual("docker");
  const [command, shown] = page.match(/(?<=^```\w+\n).*?(?=^```$)/gms);
  const { dir } = engine;
  for (const folder of ["Pictures", "mirror"]) Deno.mkdirSync(`${dir}/${folder}`, { mode: 0o700 });
  Deno.writeFileSync(`${dir}/Pictures/a.jpg`, new Uint8Array(2_400_000), { mode: 0o600 });
  for (const path of ["Pictures", "Pictures/a.jpg", "mirror"]) {
    Deno.chownSync(`${dir}/${path}`, 1000, 1000);
  }
  // The daemon may be shared, so the container gets free local ports and an anonymous volume.
  const flags = /--name zs3 (.*) zs3\n/s.exec(command)[1].replace(/["\\]|zs3-data:/g, "")
    .replace(/-p \d+/g, "-p 127.0.0.1:").replace(/\$\(id -.\)/g, "1000").replace("$HOME", dir)
    .split(/\s+/);
  const volumes = { "/mirror": `${dir}/mirror` };
  const environment = { ZS3_DISK_ALERT: "100" };
  await using container = await runContainer(engine, image, { flags, volumes, environment });
  const status = async () => (await container.exec("zs3", "status")).stdout;
  await until(async () => /^ +1 object/m.test(await status()), "the indexed folder");
  const printed = await status();
  assert(matches(shown, printed), printed);

  const url = `http://${await engine.docker("port", container.name, "9000")}/photos/b.txt`;
  assertEquals((await s3(engine, "PUT", url, "-d", "b", "-u", "admin:a-long-secret")).status, 200);
  assertEquals(Deno.statSync(`${dir}/Pictures/b.txt`).uid, 1000);
  const added = await container.exec(.../^ {4}docker exec zs3 (.*)/m.exec(page)[1].split(" "));
  assertEquals(added.code, 0, added.stderr);
  await until(async () => (await status()).includes(": current"), "the mirror");
  assertEquals(Deno.statSync(`${dir}/mirror/photos/a.jpg`).size, 2_400_000);
});
