/** Runs lines of published set-ups for MinIO, and compares the results with those of MinIO. */

import { assertEquals, assertMatch, assertStringIncludes } from "@std/assert";
import { Client } from "minio";
import { StandIn } from "../../scripts/appliance/stand_in.ts";
import { findMc, Mc } from "../support/clients/mc.ts";
import { mayMount } from "../support/disks/mount.ts";
import { findFreePorts } from "../support/programs/free_ports.ts";
import { Program } from "../support/programs/program.ts";
import { findMinio, startMinio } from "../support/services/other_servers.ts";
import { TempDir } from "../support/temp_dir.ts";
import { replay } from "../support/transcripts.ts";

const minio = findMinio();
const mc = findMc();

Deno.test(
  "webhooks are listed, and minio-js tags a bucket",
  { ignore: !minio || !mc },
  async () => {
    await using temp = await TempDir.make();
    const port = findFreePorts(1);
    await using _hook = Deno.serve(
      { hostname: "127.0.0.1", port, onListen() {} },
      () => new Response(),
    );
    const environment = {
      MINIO_NOTIFY_WEBHOOK_ENABLE_PRIMARY: "on",
      MINIO_NOTIFY_WEBHOOK_ENDPOINT_PRIMARY: `http://127.0.0.1:${port}`,
      MINIO_SITE_REGION: "eu-west-1",
    };
    const arn = "arn:minio:sqs:eu-west-1:PRIMARY:webhook";
    await using theirs = await startMinio(minio, { environment });
    await using ours = await Program.start({ flags: ["server"], environment });
    assertStringIncludes(ours.stdout, `\nSQS ARNs: ${arn}\n`);
    for (const { url } of [theirs, ours]) {
      const client = new Client({
        endPoint: "127.0.0.1",
        port: Number(new URL(url).port),
        useSSL: false,
        region: "eu-west-1",
        accessKey: "minioadmin",
        secretKey: "minioadmin",
      });
      await client.makeBucket("bucket");
      await client.setBucketTagging("bucket", { a: "b" });
      assertEquals(await client.getBucketTagging("bucket"), [{ Key: "a", Value: "b" }]);
      await client.removeBucketTagging("bucket");
      const real = new Mc(mc, temp.path, { z: { url } });
      assertEquals((await real.json("admin", "info", "z"))[0].info.sqsARN, [arn]);
      await real.run("event", "add", "z/bucket", arn, "--event=put");
      assertMatch(await real.run("event", "ls", "z/bucket", arn), /PRIMARY/);
    }
  },
);

Deno.test("root's mc mb of a path makes a bucket that the server can write", {
  ignore: !minio || !await mayMount(),
}, async () => {
  const check = (volume: string) => [
    `serve minio server ${volume} --run-as=1234:1234 && cd ${volume}`,
    `zs3 mc mb -p photos && zs3 mc mb -p photos ${volume}/second/folder`,
    `upload $AWS_ENDPOINT_URL && zs3 mc ls z/photos/2026 | grep beach.jpg`,
    "zs3 mc mb z/second/folder/inner && zs3 mc ls z | grep second/",
    "! zs3 mc mb typo/bucket && ! zs3 mc mb Not_A_Bucket && ! zs3 mc mb --with-lock locked",
    "cd /srv && ! zs3 mc mb elsewhere && [ ! -e elsewhere ] && stop",
  ];
  const page = [
    "clients",
    "zs3 mc mb /srv/new/early",
    ...check("/srv/new"),
    `MINIO_UPDATE=off MINIO_BROWSER=off ${minio.path} server --address 127.0.0.1:9000 /srv/old & server=$!`,
    "retry curl -fs $AWS_ENDPOINT_URL/minio/health/cluster && retry zs3 mc mb z/kept && stop",
    ...check("/srv/old"),
    "[ ! -e /srv/old/photos ]",
  ].map((command) => `<!-- run: ${command} -->\n`).join("");
  // After the switch, a server that runs from the sources cannot load modules from root's cache.
  await using built = await StandIn.make();
  assertEquals(await replay(page, { PATH: `${built.dir}:${Deno.env.get("PATH")}` }), page);
});
