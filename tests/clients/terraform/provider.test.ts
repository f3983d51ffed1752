// Tags: soak-only
// The provider has 1.3 GB. Instead, CI runs clients/aws_sdk/terraform and api/s3/read_back.

/** Applies each stage with the real AWS provider, requires an empty plan, and destroys it all. */

import * as s3 from "@aws-sdk/client-s3";
import { assertEquals } from "@std/assert";
import { resolve } from "node:path";
import { AwsClient, DEFAULT_KEYS } from "../../support/clients/aws_client.ts";
import { findTool, runTool, tryTool } from "../../support/clients/tools.ts";
import { addReplicatedBucket } from "../../support/copies/replicated_bucket.ts";
import { Program } from "../../support/programs/program.ts";
import { TempDir } from "../../support/temp_dir.ts";
import { GROUPS, KEY_NAMES, resourcesAt, STAGES } from "./resources.ts";

const tofu = findTool("tofu", ["version"], /^OpenTofu/);
const OPTIONS = ["-no-color", "-input=false", "-compact-warnings", "-parallelism=40"];
const KEYS = KEY_NAMES.map((name, at) => `${name}:${new Uint8Array(32).fill(at).toBase64()}`);

for (const command of ["serve", "localstack"]) {
  for (const group in GROUPS) {
    Deno.test(`Terraform on zs3 ${command}: ${group}`, { ignore: !tofu }, async (t) => {
      await using temp = await TempDir.make();
      const hook = () => new Response();
      await using webhook = Deno.serve({ hostname: "127.0.0.1", port: 0, onListen() {} }, hook);
      await using target = await Program.start();
      await using server = await Program.start({
        flags: [command, `--webhooks=hook=http://127.0.0.1:${webhook.addr.port}/`],
        environment: { ZS3_ENCRYPTION_KEYS: KEYS.join() },
      });
      await addReplicatedBucket(server, target);
      const environment = {
        HOME: temp.path,
        CHECKPOINT_DISABLE: "1",
        AWS_EC2_METADATA_DISABLED: "true",
      };
      const options = { cwd: temp.path, environment };
      const write = (resource) =>
        Deno.writeTextFile(`${temp.path}/main.tf.json`, configurationOf(server.url, resource));

      await write(undefined);
      // conda-forge installs the provider in a folder that is a filesystem mirror.
      const plugins = resolve(await Deno.realPath(tofu.path), "../../plugins");
      await runTool(tofu, ["init", `-plugin-dir=${plugins}`], options);
      for (const [stage, name] of STAGES.entries()) {
        await t.step(`attributes are ${name}`, async () => {
          await write(resourcesAt(group, stage, command === "localstack"));
          await runTool(tofu, ["apply", "-auto-approve", ...OPTIONS], options);
          const plan = await tryTool(tofu, ["plan", "-detailed-exitcode", ...OPTIONS], options);
          assertEquals(plan.code, 0, plan.stdout.replace(/^.*Refreshing.*\n/gm, "") + plan.stderr);
        });
      }
      await t.step("everything is destroyed", async () => {
        await runTool(tofu, ["destroy", "-auto-approve", ...OPTIONS], options);
        using client = new AwsClient(server);
        const { Buckets } = await client.send(new s3.ListBucketsCommand());
        assertEquals(Buckets.map(({ Name }) => Name), ["replicated"]);
      });
    });
  }
}

function configurationOf(url, resource) {
  const aws = {
    region: "us-east-1",
    access_key: DEFAULT_KEYS.accessKeyId,
    secret_key: DEFAULT_KEYS.secretAccessKey,
    s3_use_path_style: true,
    skip_metadata_api_check: true,
    // Under load, Go's client sometimes closes its own connection while it reads a response.
    max_retries: 3,
    endpoints: { s3: url, s3control: url, iam: url, sts: url, kms: url },
    // S3 Control prefixes the host with the account id. The proxy also keeps every call local.
    http_proxy: url,
    https_proxy: url,
  };
  const configuration = {
    terraform: { required_providers: { aws: { source: "registry.terraform.io/hashicorp/aws" } } },
    provider: { aws },
    data: { aws_canonical_user_id: { current: {} } },
    resource,
  };
  // An error quotes its line.
  return JSON.stringify(configuration, undefined, 2);
}
