// Tags: soak-only
// This file starts about 25 containers. Instead, CI runs e2e/packaging/image.

/**
 * Runs Compose files with the habits of public files that use MinIO, with only the image replaced.
 * Each must work, or stop with a message that says what to change.
 */

import { assert, assertEquals, assertMatch } from "@std/assert";
import { openProject, type Project } from "../../support/docker/compose.ts";
import { Engine } from "../../support/docker/engine.ts";
import { buildImage } from "../../support/docker/image.ts";
import { anonymous, ROOT, s3 } from "../../support/docker/s3.ts";
import { readManual } from "../../support/manual_text.ts";
import { until } from "../../support/until.ts";

const LIVE = "http://localhost:9000/minio/health/live";
const KEYS = Object.values(ROOT).join(" ");
const SERVER = {
  image: "minio/minio",
  command: 'server /data --console-address ":9001"',
  environment: ROOT,
  ports: ["9000:9000"],
};
const check = (test: string | string[]) => ({ test, interval: "2s", timeout: "20s", retries: 30 });

interface Habit {
  /** The keys that differ from `SERVER`. */
  readonly minio?: object;
  /** A service that replaces minio/mc. */
  readonly mc?: object;
  readonly files?: Record<string, string>;
  readonly secrets?: object;
  readonly port?: number;
  /** The bucket that must exist afterward, and the path that must be public. */
  readonly bucket?: string;
  readonly open?: string;
}

const WORKING: Record<string, Habit> = {
  "curl as the health check, and a bind mount that Docker creates": {
    minio: { healthcheck: check(["CMD", "curl", "-f", LIVE]), volumes: ["./new/data:/data"] },
  },
  "bash's /dev/tcp as the health check, and a restart policy": {
    minio: {
      healthcheck: check("timeout 5s bash -c ':> /dev/tcp/127.0.0.1/9000' || exit 1"),
      restart: "always",
    },
  },
  "a request that the shell itself sends over /dev/tcp": {
    minio: {
      healthcheck: check(
        String
          .raw`exec 3<>/dev/tcp/localhost/9000 && echo -e 'GET /minio/health/live HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r' >&3 && grep -q 200 <&3`,
      ),
    },
  },
  "mc ready, and flags before another directory": {
    minio: {
      command: "server --console-address :9001 --address :9000 /minio/data/",
      healthcheck: check(["CMD", "mc", "ready", "local"]),
      volumes: ["./data:/minio/data"],
    },
  },
  "other ports, and a health check on the console's port": {
    minio: {
      command: "server /data --console-address :7000 --address=:7001",
      ports: ["7001:7001"],
      healthcheck: check(["CMD", "curl", "-f", "http://localhost:7000/minio/health/live"]),
    },
    port: 7001,
  },
  "buckets from brace expansion, and /opt/bin/minio": {
    minio: {
      entrypoint: "bash -c 'mkdir -p /data/made{1..3} && /opt/bin/minio server /data'",
      command: [],
    },
    bucket: "made3",
  },
  "a shell that ends in the entry point, and an env_file": {
    minio: {
      entrypoint: [
        "/bin/sh",
        "-c",
        "mkdir -p /data/$${NAME} && exec /usr/bin/docker-entrypoint.sh minio server /data",
      ],
      command: [],
      environment: ["MINIO_HTTP_TRACE=/dev/stderr"],
      env_file: "settings.env",
    },
    files: {
      "settings.env": Object.entries({ ...ROOT, NAME: "made" }).map((pair) => pair.join("=")).join(
        "\n",
      ),
    },
    bucket: "made",
  },
  "the older variables, --compat and /export": {
    minio: {
      command: "server --compat /export",
      environment: {
        MINIO_ACCESS_KEY: ROOT.MINIO_ROOT_USER,
        MINIO_SECRET_KEY: ROOT.MINIO_ROOT_PASSWORD,
      },
      volumes: ["./export:/export", "./config:/root/.minio"],
    },
  },
  "Compose secrets under MinIO's default names, and MINIO_ADDRESS": {
    minio: {
      environment: { MINIO_ADDRESS: ":9100", MINIO_REGION: "us-east-1" },
      ports: ["9100:9100"],
      secrets: [{ source: "user", target: "access_key" }, { source: "pass", target: "secret_key" }],
    },
    secrets: { user: { file: "user.txt" }, pass: { file: "pass.txt" } },
    files: { "user.txt": `${ROOT.MINIO_ROOT_USER}\n`, "pass.txt": ROOT.MINIO_ROOT_PASSWORD },
    port: 9100,
  },
  "the word minio in the command, a user, and MINIO_SERVER_URL": {
    minio: {
      command: ["minio", "server", "/data"],
      user: "1000:1000",
      environment: { ...ROOT, MINIO_SERVER_URL: "http://localhost", MINIO_DOMAIN: "minio" },
    },
  },
  "Bitnami's image without a command": {
    minio: {
      image: "bitnami/minio",
      command: undefined,
      environment: { ...ROOT, MINIO_SCHEME: "http", MINIO_DEFAULT_BUCKETS: "made:public" },
      volumes: ["./data:/bitnami/minio/data", "./certs:/certs"],
    },
    open: "made",
  },
  "mc ping, and mc mb in the volume, as in Ente's quickstart": {
    minio: {
      healthcheck: check(
        `mc ping local --count 1 && mc alias set h0 http://localhost:9000 ${KEYS} && cd /data && mc mb -p made && mc ls h0/made`,
      ),
    },
    bucket: "made",
  },
  "an mc container that stays alive": {
    minio: { healthcheck: check(["CMD", "mc", "ready", "local"]) },
    mc: {
      depends_on: { minio: { condition: "service_healthy" } },
      entrypoint:
        `/bin/sh -c "mc alias set minio http://minio:9000 ${KEYS} && mc mb minio/made && mc anonymous set download minio/made && tail -f /dev/null"`,
    },
    open: "made",
  },
  "a retry loop, config host add, and a host name with an underscore": {
    minio: { networks: { default: { aliases: ["app_minio"] } } },
    mc: {
      entrypoint:
        `/bin/sh -c "until (/usr/bin/mc config host add my http://app_minio:9000 ${KEYS}); do sleep 1; done; /usr/bin/mc mb -p my/first my/made || true; /usr/bin/mc policy set public my/made; sleep infinity"`,
    },
    open: "made",
  },
  "a mounted bash script, and an alias in MC_HOST": {
    mc: {
      entrypoint: ["/setup.sh"],
      environment: { MC_HOST_store: `http://${KEYS.replace(" ", ":")}@minio:9000` },
      volumes: ["./setup.sh:/setup.sh:z"],
    },
    files: {
      "setup.sh": `#!/usr/bin/env bash
        set -euo pipefail
        mc ready store
        names=(first made)
        for name in "\${names[@]}"; do mc mb --ignore-existing "store/$name"; done
        sleep 100000`,
    },
    bucket: "made",
  },
};

/** The services that cannot work, and what their output must say. */
const REFUSED: Record<string, [service: object, message: RegExp]> = {
  "several drives": [{ command: "server /data{1...4}" }, /zs3 import/],
  "a gateway": [{ command: "gateway nas /data" }, /gateway/],
  "a user who cannot write to the bind mount": [
    { user: "1000:1000", volumes: ["./data:/data"] },
    /chown -R 1000:1000 \/data/,
  ],
  "mc admin": [{ entrypoint: "mc admin user add my app app-secret", command: [] }, /zs3 user/],
  "mc cp": [{ entrypoint: "mc cp -r /seed my/made", command: [] }, /rclone or the real mc/],
  "mc admin info as the health check": [
    { entrypoint: "mc admin info local", command: [] },
    /health check, use `mc ready local`/,
  ],
};

Deno.test("Compose files that were written for MinIO", async (t) => {
  await using engine = await Engine.open();
  if (!engine) return;
  const image = await buildImage(engine);
  const images = { "minio/minio": image, "minio/mc": image, "bitnami/minio": image };
  function open({ minio, mc, files, secrets }: Habit): Promise<Project> {
    const client = mc && { image: "minio/mc", depends_on: ["minio"], ...mc };
    const services = { minio: { ...SERVER, ...minio }, mc: client };
    const text = JSON.stringify({ version: "3.8", services, secrets });
    return openProject(engine, { images, files: { ...files, "compose.yaml": text } });
  }

  for (const [name, habit] of Object.entries(WORKING)) {
    await t.step(name, async () => {
      await using project = await open(habit);
      await project.up();
      const url = await project.urlOf("minio", habit.port ?? 9000);
      const bucket = habit.bucket ?? habit.open;
      if (bucket === undefined) await s3(engine, "PUT", `${url}/made`);
      const object = `${url}/${bucket ?? "made"}/key`;
      const isStored = async () => (await s3(engine, "PUT", object, "-d", "text")).status === 200;
      await until(isStored, "an upload");
      assertEquals((await s3(engine, "GET", object)).text, "text");
      const status = habit.open ? 200 : 403;
      await until(async () => (await anonymous(engine, object)).status === status, `${status}`);
    });
  }
  for (const [name, [minio, message]] of Object.entries(REFUSED)) {
    await t.step(`${name} is refused`, async () => {
      await using project = await open({ minio });
      const { code, stdout, stderr } = await project.tryCompose("run", "--rm", "-T", "minio");
      assert(code !== 0);
      assertMatch(stdout + stderr, message);
    });
  }
});

Deno.test("the Compose file of minio.md creates a private and a public bucket", async () => {
  await using engine = await Engine.open();
  if (!engine) return;
  await using project = await openProject(engine, {
    images: { zs3: await buildImage(engine) },
    files: { "compose.yaml": /```yaml\n(.*?)```/s.exec(readManual("minio"))[1] },
  });
  await project.up();
  for (const [bucket, status] of Object.entries({ uploads: 403, assets: 200 })) {
    const url = `${await project.urlOf("minio", 9000)}/${bucket}/key`;
    const stored = await s3(engine, "PUT", url, "-d", "text", "-u", "admin:a-long-secret");
    assertEquals([stored.status, (await anonymous(engine, url)).status], [200, status]);
  }
});
