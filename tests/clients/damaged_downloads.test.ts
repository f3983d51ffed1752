/** Tests that real clients fail on a damaged file, instead of saving or moving wrong bytes. */

import { assert, assertEquals } from "@std/assert";
import { existsSync } from "node:fs";
import { md5, patternBytes } from "../support/bytes.ts";
import { findMc } from "../support/clients/mc.ts";
import { findTool, runTool, tryTool } from "../support/clients/tools.ts";
import { flipByte } from "../support/disks/flip_byte.ts";
import { expectFaults } from "../support/internal_errors.ts";
import { Program } from "../support/programs/program.ts";
import { TempDir } from "../support/temp_dir.ts";
import { until } from "../support/until.ts";

const MiB = 1024 * 1024;
const DAMAGED_AT = 2 * MiB + 5;
const aws = findTool("aws", ["--version"]);
const python = findTool("python3", ["-c", "import boto3; print('boto3', boto3.__version__)"]);
const rclone = findTool("rclone", ["version"]);
const s5cmd = findTool("s5cmd", ["version"]);
const curl = findTool("curl", ["--version"]);
const mc = findMc();

const boto3 = (call: string) => [
  python,
  "-c",
  `import boto3, os; s3 = boto3.client("s3", endpoint_url=os.environ["S3_ENDPOINT_URL"]); ${call}`,
];

/** Each returns the command that saves the object as the file `out`. */
const DOWNLOADS = {
  "aws-cp": ({ key, url }) => [aws, "--endpoint-url", url, "s3", "cp", `s3://bkt/${key}`, "out"],
  "aws-get": ({ key, url }) => [
    ...[aws, "--endpoint-url", url, "s3api", "get-object"],
    ...["--bucket", "bkt", "--key", key, "out"],
  ],
  boto3: ({ key }) => boto3(`s3.download_file("bkt", "${key}", "out")`),
  rclone: (
    { key },
  ) => [rclone, "copyto", "--retries=1", "--low-level-retries=1", `s3:bkt/${key}`, "out"],
  mc: ({ key }) => [mc, "cp", `s3/bkt/${key}`, "out"],
  s5cmd: ({ key }) => [s5cmd, "--retry-count=0", "cp", `s3://bkt/${key}`, "out"],
  link: ({ key, url }) => [curl, "--fail", "--output", "out", `${url}/bkt/${key}`],
  range: ({ key, url }) => [
    ...[curl, "--fail", "--range", `${MiB}-${3 * MiB - 1}`],
    ...["--output", "out", `${url}/bkt/${key}`],
  ],
  "aws-mv": (
    { key, url },
  ) => [aws, "--endpoint-url", url, "s3", "mv", `s3://bkt/${key}`, "s3://bkt/out"],
};

function environmentOf({ url }: Program, dir: string) {
  return {
    AWS_ACCESS_KEY_ID: "minioadmin",
    AWS_SECRET_ACCESS_KEY: "minioadmin",
    AWS_DEFAULT_REGION: "us-east-1",
    AWS_REGION: "us-east-1",
    AWS_MAX_ATTEMPTS: "1",
    AWS_EC2_METADATA_DISABLED: "true",
    S3_ENDPOINT_URL: url,
    RCLONE_CONFIG_S3_TYPE: "s3",
    RCLONE_CONFIG_S3_PROVIDER: "Other",
    RCLONE_CONFIG_S3_ENV_AUTH: "true",
    RCLONE_CONFIG_S3_ENDPOINT: url,
    MC_HOST_s3: url.replace("://", "://minioadmin:minioadmin@"),
    MC_CONFIG_DIR: `${dir}/mc`,
    MC_UPDATE: "off",
  };
}

Deno.test({
  name: "eight downloads and a move fail on damaged files of 3 and 20 MiB",
  ignore: [aws, python, rclone, s5cmd, curl, mc].includes(undefined),
}, async ({ step }) => {
  await using temp = await TempDir.make();
  await using program = await Program.start({ flags: ["--buckets=bkt:public"] });
  const options = { environment: environmentOf(program, temp.path), cwd: temp.path };
  const { url, dataDir } = program;
  for (const size of [3, 20]) {
    const bytes = patternBytes(size * MiB);
    await Deno.writeFile(`${temp.path}/in`, bytes);
    // Each client gets its own object, whose damage the server does not know yet.
    const keys = Object.keys(DOWNLOADS).map((name) => `${size}-${name}`);
    const [tool, ...words] = boto3(
      `[s3.upload_file("in", "bkt", key) for key in ${JSON.stringify([...keys, "sound"])}]`,
    );
    await runTool(tool, words, options);
    for (const [name, command] of Object.entries(DOWNLOADS)) {
      await step(`${name}, ${size} MiB`, async () => {
        const key = `${size}-${name}`;
        const path = `${dataDir}/bkt/${key}`;
        await until(() => existsSync(path), "the file");
        await flipByte(path, DAMAGED_AT);
        expectFaults(/is damaged/);
        const [tool, ...words] = command({ key, url });
        const { code, stdout, stderr } = await tryTool(tool, words, options);
        assert(code !== 0, stdout + stderr);
        assert(existsSync(path) && !existsSync(`${dataDir}/bkt/out`));
        // The server knows of the damage only if the client got as far as that byte.
        const refusal = await fetch(`${url}/bkt/${key}`, { headers: { range: "bytes=0-0" } });
        assert((await refusal.text()).includes("is damaged"), stdout + stderr);
        await Deno.remove(`${temp.path}/out`).catch(() => {});
      });
    }
    assertEquals(md5(await (await fetch(`${url}/bkt/sound`)).bytes()), md5(bytes));
  }
});
