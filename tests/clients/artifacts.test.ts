/** Runs the AWS CLI with the settings that `zs3 artifacts create` prints. */

import { assertEquals } from "@std/assert";
import { runArtifacts } from "../../src/cli/commands/artifacts_command.ts";
import { startServer } from "../../src/mod.ts";
import { parseConfig } from "../../src/server/config/config.ts";
import { TempDir } from "../support/temp_dir.ts";
import { findTool, runTool } from "../support/clients/tools.ts";

const aws = findTool("aws", ["--version"], /^aws-cli\/2\./);

Deno.test("the AWS CLI uses an artifact bucket", { ignore: !aws }, async (t) => {
  await using server = await startServer();
  await using account = await startServer();
  await using temp = await TempDir.make();
  const words = ["artifacts", "create", "builds", "--days=1", `--port=${new URL(server.url).port}`];
  let settings = "";
  await runArtifacts(parseConfig(words, {}), (text) => settings += text, () => {});
  // Releases before 2.13 ignore both variables, so the flag applies their order of precedence.
  const command = '"$0" --endpoint-url "${AWS_ENDPOINT_URL_S3:-${AWS_ENDPOINT_URL:?}}" s3 cp';
  const copy = (paths: string, variables = {}) =>
    runTool({ path: "/bin/sh" }, ["-ec", `${settings}\n${command} ${paths}`, aws.path], {
      cwd: temp.path,
      environment: { HOME: temp.path, AWS_EC2_METADATA_DISABLED: "true", ...variables },
    });
  await Deno.writeFile(`${temp.path}/large`, new Uint8Array(9_000_000));

  await t.step("the settings replace those of another account", async () => {
    await copy("large s3://builds/a", { ...account.env, AWS_SESSION_TOKEN: "old" });
    assertEquals(await account.requests(), []);
  });

  await t.step("a large artifact can be copied, for which the CLI reads its tags", async () => {
    await copy("large s3://builds/b");
    await copy("s3://builds/b s3://builds/latest");
    const { operation, status } = (await server.requests()).at(-1);
    assertEquals([operation, status], ["CompleteMultipartUpload", 200]);
  });
});
