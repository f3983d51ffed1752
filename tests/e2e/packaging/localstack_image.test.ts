// Tags: soak-only

/**
 * Runs the LocalStack image in a Docker engine, with Compose and with Testcontainers. In CI,
 * server/localstack.test.ts tests the routes that report on the init scripts.
 */

import { assertEquals, assertMatch } from "@std/assert";
import { existsSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { findTool, skipUnlessRequired } from "../../support/clients/tools.ts";
import { openProject } from "../../support/docker/compose.ts";
import { Engine, KIT } from "../../support/docker/engine.ts";
import { buildImage } from "../../support/docker/image.ts";

/** The folder that `.ci/install_localstack` fills. */
const PARTS = `${KIT}/../localstack`;
const SESSIONS = fileURLToPath(new URL("../../support/localstack/testcontainers", import.meta.url));
const isInstalled = existsSync(`${PARTS}/base.complete`) ||
  skipUnlessRequired("the LocalStack image, because .ci/install_localstack has not run");
const node = findTool("node");
const java = findTool("java", ["-version"]);

/**
 * The stand-in already has the packages that the Dockerfile installs, so its installers do
 * nothing.
 */
const BASE = `
  cp -a "$KIT"/../localstack/base/. . && cp "$PROGRAM"/* usr/local/bin && rm usr/local/bin/zs3
  echo root:x:0:0::/root:/bin/bash >etc/passwd && echo root:x:0: >etc/group
  for installer in apt-get pip; do ln -s /usr/bin/true usr/local/bin/$installer; done`;

const FILES = {
  "compose.yaml": `
services:
  localstack:
    image: zs3:4.7.0-zs3
    ports: ["127.0.0.1:4566:4566"]
    environment:
      - SERVICES=s3,sts,iam
      - DEBUG=1
      - PERSISTENCE=\${PERSISTENCE:-0}
      - AWS_DEFAULT_REGION=eu-west-1
    volumes:
      - ./init:/etc/localstack/init
      - ./volume:/var/lib/localstack
`,
  "init/boot.d/first.sh": "echo boot >>/var/lib/localstack/stages",
  "init/ready.d/01 buckets.sh": `#!/bin/bash
set -euo pipefail
[[ $PWD == /opt/code/localstack ]]
./bin/localstack status services
key=$(awslocal kms create-key --query KeyMetadata.KeyId --output text)
awslocal kms create-alias --alias-name alias/app --target-key-id "$key"
awslocal iam create-user --user-name app
buckets=(uploads reports)
for name in "\${buckets[@]}"; do awslocal s3 mb "s3://$name"; done
echo seed | aws --endpoint-url=http://localhost:4566 s3 cp - s3://uploads/seed
`,
  "init/ready.d/02-fails.sh": "#!/bin/sh\nawslocal sqs create-queue --queue-name uploads\n",
  "init/ready.d/03-objects.py": `import boto3
s3 = boto3.client("s3", endpoint_url="http://localhost:4566")
s3.put_object(Bucket="reports", Key="a", Body=b"from python")
`,
  "init/ready.d/cors.json": "{}",
  "init/shutdown.d/last.sh":
    "#!/bin/sh\ncurl -s localhost:4566/reports/a >>/var/lib/localstack/stages\n",
};

async function testCompose(t: Deno.TestContext, engine: Engine, image: string): Promise<void> {
  const images = { "zs3:4.7.0-zs3": image };
  await using project = await openProject(engine, { images, files: FILES });
  const curl = async (path: string, ...flags: string[]) => {
    const url = await project.urlOf("localstack", 4566);
    return (await engine.runClient(["curl", "-sS", ...flags, url + path])).stdout;
  };
  const listStates = async () =>
    JSON.parse(await curl("/_localstack/init")).scripts.map(({ name, state }) =>
      `${name} ${state}`
    );
  const states = [
    "first.sh SUCCESSFUL",
    "01 buckets.sh SUCCESSFUL",
    "02-fails.sh ERROR",
    "03-objects.py SUCCESSFUL",
    "last.sh UNKNOWN",
  ];

  await t.step("the container is healthy when its init scripts have run", async () => {
    await project.up();
    assertEquals(await listStates(), states, await project.logs());
    assertEquals([await curl("/uploads/seed"), await curl("/reports/a")], [
      "seed\n",
      "from python",
    ]);
    assertMatch(await curl("/_localstack/health"), /"s3": "running"/);
    const logs = await project.logs();
    assertMatch(logs, /make_bucket: reports.*\| Ready\.\n/s);
    assertMatch(logs, /CreateQueue operation: zs3 provides S3, but not the service sqs/);
    assertEquals(logs.match(/Ready/g).length, 1);
  });
  await t.step("the server does not run as root", async () => {
    const owner = ["stat", "--format=%u", "/tmp/zs3-localstack/data/uploads/seed"];
    assertEquals(await project.compose("exec", "-T", "localstack", ...owner), "65532");
  });
  await t.step("the shutdown scripts run before the server stops", async () => {
    await curl("/uploads/later", "-X", "PUT", "-d", "later");
    await project.compose("stop", "--timeout=120");
    assertEquals(await project.compose("ps", "--all", "--format={{.ExitCode}}"), "0");
    assertEquals(await Deno.readTextFile(`${project.dir}/volume/stages`), "boot\nfrom python");
  });
  await t.step("a restart begins empty, so that the scripts succeed again", async () => {
    await project.up();
    assertEquals(await listStates(), states);
    assertMatch(await curl("/uploads/later"), /NoSuchKey/);
  });
}

async function testPersistence(engine: Engine, image: string): Promise<void> {
  await using project = await openProject(engine, {
    images: { "zs3:4.7.0-zs3": image },
    files: { "compose.yaml": FILES["compose.yaml"] },
    environment: { PERSISTENCE: "1" },
  });
  const awslocal = (...words) => project.compose("exec", "-T", "localstack", "awslocal", ...words);
  await project.up();
  await awslocal("s3", "mb", "s3://kept");
  await project.compose("down");
  await project.up();
  assertMatch(await awslocal("s3", "ls"), / kept$/);
}

Deno.test("the LocalStack image", { ignore: !isInstalled || !node || !java }, async (t) => {
  await using engine = await Engine.open();
  if (engine === undefined) return;
  // The modules read LocalStack's version from the tag, which has the form of a release's.
  const built = await buildImage(engine, "localstack", { python: BASE });
  const image = `${built}:4.7.0-zs3.0.8.0`;
  await engine.docker("tag", built, image);
  engine.defer(() => engine.tryDocker("rmi", image));

  await t.step("a Compose file with init scripts", (t) => testCompose(t, engine, image));
  await t.step("PERSISTENCE keeps the objects in the volume", () => testPersistence(engine, image));
  await t.step("a setting that is refused ends the container with its message", async () => {
    const { code, stderr } = await engine.tryDocker("run", "--rm", "--env=SERVICES=sqs", image);
    assertEquals(code, 2);
    assertMatch(stderr, /SERVICES also names sqs/);
  });

  const environment = {
    ...engine.environment,
    HOME: engine.dir,
    NODE_PATH: `${PARTS}/node/node_modules`,
    AWS_EC2_METADATA_DISABLED: "true",
    // The reaper and the start-up checks would pull images.
    TESTCONTAINERS_RYUK_DISABLED: "true",
    TESTCONTAINERS_CHECKS_DISABLE: "true",
    TESTCONTAINERS_HOST_OVERRIDE: "127.0.0.1",
    TESTCONTAINERS_CONNECTION_MODE: "docker_host",
  };
  const sessions = {
    "Python": [`${PARTS}/python/bin/python`, `${SESSIONS}/session.py`],
    "Node.js": [node.path, `${SESSIONS}/session.cjs`],
    "Java": [java.path, "--class-path", `${PARTS}/java/*`, `${SESSIONS}/Session.java`],
  };
  for (const [language, words] of Object.entries(sessions)) {
    await t.step(`Testcontainers for ${language}`, async () => {
      const { code, stdout, stderr } = await engine.runClient([...words, image], { environment });
      assertEquals([code, stdout], [0, "hello\n"], stdout + stderr);
    });
  }
});
