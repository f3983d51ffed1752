/** Runs the manual's examples of the testing API, and boto3's retries against injected faults. */

import { assert, assertStringIncludes } from "@std/assert";
import { Program } from "../support/program.ts";
import { findTool, runTool } from "../support/tools.ts";

const python = findTool("python3", ["-c", "import boto3; print('boto3', boto3.__version__)"]);
const bash = findTool("curl") && findTool("bash");
const read = (path) => Deno.readTextFileSync(new URL(path, import.meta.url));

/** Returns the first example in this language that calls the API, addressed to `url`. */
function readExample(language: string, url: string): string {
  const blocks = read("../../src/manual/testing_reference.md").matchAll(/^```(\w+)\n(.*?)^```$/gms);
  const found = blocks.find(([, name, code]) => name === language && code.includes("/_zs3/"));
  assert(found, `the manual has no example in ${language}`);
  return found[2].replaceAll("http://127.0.0.1:9000", url);
}

Deno.test("other languages use the testing API", async (t) => {
  await using program = await Program.start({ flags: ["--testing", "--buckets=uploads"] });
  const { url } = program;

  await t.step({
    name: "curl",
    ignore: bash === undefined,
    async fn() {
      const { stdout } = await runTool(bash, ["-euc", readExample("bash", url)]);
      assertStringIncludes(stdout, '{"requests":[],"dropped":0}');
    },
  });

  await t.step({
    name: "boto3 retries",
    ignore: python === undefined,
    async fn() {
      const environment = {
        ENDPOINT: url,
        AWS_ACCESS_KEY_ID: "minioadmin",
        AWS_SECRET_ACCESS_KEY: "minioadmin",
        AWS_DEFAULT_REGION: "us-east-1",
        AWS_CONFIG_FILE: "/dev/null",
        AWS_SHARED_CREDENTIALS_FILE: "/dev/null",
      };
      const stdin = readExample("python", url) + read("testing_session.py");
      await runTool(python, ["-"], { environment, stdin });
    },
  });
});
