// Tags: soak-only
/**
 * Follows the README's first steps in a fresh clone. In CI, readme.test.ts runs the same example
 * against the built program, and the command behind `npm start` with `--version`.
 */

import { fileURLToPath } from "node:url";
import { assertEquals, assertStringIncludes } from "@std/assert";
import { findTool, runTool } from "../../support/clients/tools.ts";
import { ChildOutput } from "../../support/programs/child.ts";
import { TempDir } from "../../support/temp_dir.ts";

const ROOT = fileURLToPath(new URL("../../../", import.meta.url));
const [git, npm, aws] = ["git", "npm", "aws"].map((name) => findTool(name, ["--version"], /./));

Deno.test("npm start in a fresh clone serves the README's example", {
  ignore: !git || !npm || !aws,
}, async () => {
  await using temp = await TempDir.make();
  const cwd = `${temp.path}/zs3`;
  await runTool(git, ["clone", "--quiet", "--shared", ROOT, cwd]);
  const [, example] = /^```sh\n(.*?)^```$/ms.exec(Deno.readTextFileSync(`${cwd}/README.md`));
  const inherited = Object.entries(Deno.env.toObject()).filter(([name]) =>
    !/^(AWS|ZS3)_/.test(name)
  );
  const env = {
    ...Object.fromEntries(inherited),
    ZS3_PORT: "0",
    ZS3_CONSOLE_PORT: "off",
    AWS_EC2_METADATA_DISABLED: "true",
    DENO_DIR: `${temp.path}/deno`,
    DENO_NO_UPDATE_CHECK: "1",
    NO_UPDATE_NOTIFIER: "1",
  };
  const options = { cwd, env, clearEnv: true, stdout: "piped", stderr: "piped" } as const;
  const server = new Deno.Command(npm.path, { ...options, args: ["start"], detached: true })
    .spawn();
  const output = new ChildOutput(server, /^zs3 ready (\S+)\n/m);
  const [, url] = await output.ready;
  try {
    Deno.writeTextFileSync(`${cwd}/beach.jpg`, "sand");
    const args = ["-eu", "-c", example.replace("http://127.0.0.1:9000", url)];
    const { code, stdout, stderr } = await new Deno.Command("bash", { ...options, args }).output();
    assertEquals(code, 0, new TextDecoder().decode(stderr));
    assertStringIncludes(new TextDecoder().decode(stdout), "\nbeach.jpg\n");
    assertEquals(Deno.readTextFileSync(`${cwd}/data/photos/2026/beach.jpg`), "sand");
  } finally {
    // Ctrl-C signals the whole process group: npm, npx and the server.
    Deno.kill(-server.pid, "SIGINT");
    await Promise.all([server.status, output.ended]);
  }
});
