/** Runs the manual's examples of the testing API, and boto3's retries against injected faults. */

import { assert, assertStringIncludes } from "@std/assert";
import { Program } from "../support/programs/program.ts";
import { findTool, runTool } from "../support/clients/tools.ts";
import { expectFaults } from "../support/internal_errors.ts";

const python = findTool("python3", ["-c", "import boto3; print('boto3', boto3.__version__)"]);
const bash = findTool("curl") && findTool("bash");
const read = (path) => Deno.readTextFileSync(new URL(path, import.meta.url));

/** Returns the manual's example with curl. */
function readCurlExample(): string {
  const found = /^```bash\n(.*?)^```$/ms.exec(read("../../src/manual/testing.md"));
  assert(found, "the manual has no example in bash");
  return found[1];
}

Deno.test("other languages use the testing API", async (t) => {
  expectFaults(/uploads\/twice 500/);
  await using program = await Program.start({ flags: ["--testing", "--buckets=uploads"] });
  const withUrl = (example) => example.replaceAll("http://127.0.0.1:9000", program.url);

  await t.step({
    name: "curl",
    ignore: bash === undefined,
    async fn() {
      const { stdout } = await runTool(bash, ["-euc", withUrl(readCurlExample())]);
      assertStringIncludes(stdout, '{"requests":[],"dropped":0}');
    },
  });

  await t.step({
    name: "boto3 retries",
    ignore: python === undefined,
    async fn() {
      const environment = {
        ENDPOINT: program.url,
        AWS_ACCESS_KEY_ID: "minioadmin",
        AWS_SECRET_ACCESS_KEY: "minioadmin",
        AWS_DEFAULT_REGION: "us-east-1",
        AWS_CONFIG_FILE: "/dev/null",
        AWS_SHARED_CREDENTIALS_FILE: "/dev/null",
      };
      const stdin = withUrl(read("../../scripts/examples/testing_api.py")) +
        read("testing_session.py");
      await runTool(python, ["-"], { environment, stdin });
    },
  });
});
