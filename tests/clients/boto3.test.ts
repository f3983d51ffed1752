// Tags: soak

/** Runs the boto3 programs `boto3_session.py` and `iam_session.py`. */

import { fileURLToPath } from "node:url";
import { testOverBothSchemes } from "../support/clients/schemes.ts";
import { TempDir } from "../support/temp_dir.ts";
import { findTool, runTool } from "../support/clients/tools.ts";

const tool = findTool("python3", ["-c", "import boto3; print('boto3', boto3.__version__)"]);
const SCRIPTS = [
  { name: "boto3", script: "boto3_session.py" },
  { name: "boto3 for users", script: "iam_session.py", usual: "http" },
];

for (const { name, script, usual } of SCRIPTS) {
  testOverBothSchemes(name, async ({ program }) => {
    if (tool === undefined) return;
    await using temp = await TempDir.make();
    const environment = {
      ENDPOINT: program.url,
      // A cluster refuses appends.
      APPENDS: Deno.env.has("ZS3_TEST_INDEX") ? "" : "yes",
      AWS_ACCESS_KEY_ID: "minioadmin",
      AWS_SECRET_ACCESS_KEY: "minioadmin",
      AWS_DEFAULT_REGION: "us-east-1",
      AWS_CONFIG_FILE: "/dev/null",
      AWS_SHARED_CREDENTIALS_FILE: "/dev/null",
      ...(program.authorityFile === undefined ? {} : { AWS_CA_BUNDLE: program.authorityFile }),
    };
    const path = fileURLToPath(new URL(script, import.meta.url));
    await runTool(tool, [path], { environment, cwd: temp.path });
  }, { ignore: tool === undefined, usual });
}
