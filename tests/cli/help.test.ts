import { assert, assertEquals, assertRejects, assertStringIncludes } from "@std/assert";
import { describeSettings, SETTINGS_PAGE } from "../../scripts/settings_page.ts";
import { renderHelp } from "../../src/cli/commands/help_command.ts";
import { COMMANDS } from "../../src/server/config/arguments.ts";
import { parseConfig } from "../../src/server/config/config.ts";
import { COMMAND_HELP } from "../../src/server/config/help.ts";
import { UsageError } from "../../src/server/config/usage_error.ts";

const MANUAL = new URL("../../src/manual/", import.meta.url);

const help = (...words: string[]) => renderHelp(parseConfig(words, {}).help);
const flagsIn = (text: string) =>
  [...text.matchAll(/^ {2}(?:-\w, )?--([\w-]+)/gm)].map((m) => m[1]);

Deno.test("zs3 COMMAND --help shows only that command's flags", async () => {
  assertEquals(
    flagsIn(await help("status", "--help")),
    ["host", "port", "region", "access-key", "secret-key", "config", "json"],
  );
  const serve = flagsIn(await help("serve", "-h"));
  assertEquals([serve.includes("threads"), serve.includes("repair")], [true, false]);
  const check = flagsIn(await help("check", "--help"));
  assertEquals([check.includes("threads"), check.includes("repair")], [false, true]);
});

Deno.test("every command has an example that parses, and help that fits 100 columns", async () => {
  for (const command of COMMANDS) {
    const { example } = COMMAND_HELP[command];
    const environment = { ZS3_REMOTE_ACCESS_KEY: "access", ZS3_REMOTE_SECRET_KEY: "secret" };
    assertEquals(parseConfig(example.split(" ").slice(1), environment).command, command);
    const text = await help(command, "--help");
    assertStringIncludes(text, `Example:\n  ${example}`);
    for (const line of text.split("\n")) assert(line.length <= 100, line);
  }
});

Deno.test("zs3 help lists every page by its first heading, and prints it", async () => {
  const index = (await help("help")).replace(/ +/g, " ");
  const files = [...Deno.readDirSync(MANUAL)].filter(({ name }) => name.endsWith(".md"));
  assert(files.length >= 2);
  for (const { name } of files) {
    const lines = Deno.readTextFileSync(new URL(name, MANUAL)).trimEnd().split("\n");
    const topic = name.replace(".md", "");
    assertStringIncludes(index, `\n ${topic} ${lines[0].replace("# ", "")}`);
    const printed = (await help("help", topic)).split("\n");
    assertEquals([printed[0], printed.at(-1)], [lines[0], lines.at(-1)]);
  }
});

Deno.test("zs3 help accepts other spellings and commands, and suggests a topic", async () => {
  assertEquals(await help("help", "S3-Operations.md"), await help("help", "s3_operations"));
  assertEquals(await help("help", "minio_data"), await help("help", "import"));
  assertEquals(await help("help", "doctor"), await help("doctor", "--help"));
  await assertRejects(() => help("help", "setings"), UsageError, "did you mean settings?");
  await assertRejects(() => help("help", "../../README"), UsageError, "unknown topic");
});

Deno.test("src/manual/settings.md matches the flag table", () => {
  const words = (text: string) => text.trim().split(/\s+/);
  assertEquals(
    words(Deno.readTextFileSync(SETTINGS_PAGE)),
    words(describeSettings()),
    "run: deno run -A scripts/settings_page.ts",
  );
});

Deno.test("client commands describe --host and --port as the server to contact", async () => {
  for (const command of ["status", "nodes", "user", "key", "policy"]) {
    const text = await help(command, "--help");
    assertStringIncludes(text, "Address of the running server.");
    assertEquals(/listens|free port/.test(text), false, text);
  }
  assertStringIncludes(await help("serve", "--help"), "Address on which the server listens.");
});

Deno.test("zs3 minio server --help shows the flags of MinIO that take effect", async () => {
  const text = await help("minio", "server", "--help");
  assertEquals(await help("server", "/data", "-h"), text);
  for (
    const part of ["zs3 minio server [flags] DIR", "  --console-address VALUE\n", "  --quiet\n"]
  ) {
    assertStringIncludes(text, part);
  }
  assertEquals(["--ftp", "--memlimit"].filter((flag) => text.includes(flag)), []);
});
