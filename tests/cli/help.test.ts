import {
  assert,
  assertEquals,
  assertRejects,
  assertStringIncludes,
  assertThrows,
} from "@std/assert";
import { describePages } from "../../scripts/settings_page.ts";
import { renderHelp } from "../../src/cli/commands/help_command.ts";
import { fitPage } from "../../src/cli/fit_page.ts";
import { COMMANDS, parseArguments } from "../../src/server/config/arguments.ts";
import { parseConfig } from "../../src/server/config/config.ts";
import { COMMAND_TABLE, flagsOf, SETTINGS } from "../../src/server/config/commands.ts";
import { FLAG_NAMES, isSetting } from "../../src/server/config/flags/flags.ts";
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

Deno.test("the help of --data-dir names the directories of further nodes", async () => {
  assertStringIncludes(await help("--help"), "data-PORT");
  assertStringIncludes(await help("serve", "--help"), "data-PORT");
});

Deno.test("every command has an example that parses, and help that fits 100 columns", async () => {
  for (const command of COMMANDS) {
    const { example } = COMMAND_TABLE[command];
    const environment = { ZS3_REMOTE_ACCESS_KEY: "access", ZS3_REMOTE_SECRET_KEY: "secret" };
    assertEquals(parseConfig(example.split(" ").slice(1), environment).command, command);
    const text = await help(command, "--help");
    assertStringIncludes(text, `Example:\n  ${example}`);
    for (const line of text.split("\n")) assert(line.length <= 100, line);
  }
});

Deno.test("zs3 help lists every page in one of six parts, and prints it", async () => {
  const index = (await help("help")).replace(/ +/g, " ");
  const files = [...Deno.readDirSync(MANUAL)].filter(({ name }) => name.endsWith(".md"));
  const [, topics] = index.split("Topics:");
  assertEquals(topics.match(/^\w+(?=:$)/gm), [
    "Start",
    "Guides",
    "Use",
    "Protect",
    "Operate",
    "Reference",
  ]);
  assertEquals(
    ["index", ...topics.match(/(?<=^ )\w+/gm)].map((topic) => `${topic}.md`).sort(),
    files.map(({ name }) => name).sort(),
  );
  for (const { name } of files) {
    const lines = Deno.readTextFileSync(new URL(name, MANUAL)).trimEnd().split("\n");
    const topic = name.replace(".md", "");

    const printed = (await help("help", topic)).split("\n");
    const lastWord = (line: string) => line.replace(/[ |]+$/, "").split(" ").at(-1);
    assertEquals([printed[0], lastWord(printed.at(-1))], [lines[0], lastWord(lines.at(-1))]);
  }
});

Deno.test("zs3 help finds the pages that mention a word", async () => {
  assertStringIncludes(await help("help", "docker"), "Docker");
  assertStringIncludes(await help("help", "https"), "## TLS");
  assert(/^ {2}access +Passwords/.test((await help("help", "password")).split("\n")[1]));
  assert(/^ {2}troubleshooting +The disk is full$/m.test(await help("help", "disk", "full")));
});

Deno.test("a table that is wider than the terminal becomes a list", () => {
  const table =
    "| Kind | Remedy |\n| - | - |\n| a \\| b | Free some space on the disk |\n| c | |\n";
  assertEquals(fitPage(table, 80), table.trimEnd());
  assertEquals(
    fitPage(table, 30),
    "- Kind: a | b\n  Remedy: Free some space on\n    the disk\n\n- Kind: c",
  );
});

Deno.test("zs3 help answers every topic of 1.0.0-rc.4 with the page that has it", async () => {
  const pages = `access appliance buckets caches choosing_a_copy clients clocks clusters commands
    configuration console deployments devices disks docker encryption files formats guarantees
    import index installation integrity kubernetes limits localstack metrics minio minio_settings
    monitoring old_releases platforms postgresql problems providers python recorder replication
    restic restoring s3_behavior s3_operations settings sharing sign_on sts testing troubleshooting
    tutorial upgrades`;
  for (const topic of pages.split(/\s+/)) {
    assert((await help("help", topic)).startsWith("# "), topic);
  }
  const sections = {
    access_reference: "Bucket policies and ACLs",
    b2: "An example: Backblaze B2",
    backup: "A backup",
    backups: "A backup",
    cache_reference: "Protocols and tested clients",
    cluster_reference: "Membership",
    console_reference: "Sessions",
    copies: "Add a copy",
    deduplication: "Deduplication",
    files_reference: "Watching",
    https: "TLS",
    localstack_reference: "What is emulated",
    minio_admin: "The admin API",
    minio_differences: "Differences from MinIO",
    mirror: "A mirror",
    replication_reference: "The past",
    testing_reference: "Faults",
    without_zs3: "Without zs3",
  };
  for (const [topic, heading] of Object.entries(sections)) {
    assertStringIncludes(await help("help", topic), `## ${heading}\n`, topic);
  }
});

Deno.test("zs3 help accepts other spellings and commands, and suggests a topic", async () => {
  assertEquals(await help("help", "S3-Operations.md"), await help("help", "s3_operations"));
  assertEquals(await help("help", "backups"), await help("help", "backup"));
  assertEquals(await help("help", "doctor"), await help("doctor", "--help"));
  assertEquals(await help("help", "rm-minio"), await help("rm-minio", "--help"));
  await assertRejects(() => help("help", "setings"), UsageError, "did you mean settings?");
  await assertRejects(() => help("help", "../../README"), UsageError, "unknown topic");
});

for (const [name, page] of Object.entries(describePages())) {
  Deno.test(`src/manual/${name} matches the tables of flags and commands`, () => {
    const words = (text: string) => text.trim().split(/\s+/);
    assertEquals(
      words(Deno.readTextFileSync(new URL(name, MANUAL))),
      words(page),
      "run: deno run -A scripts/settings_page.ts",
    );
  });
}

Deno.test("zs3 --help shows every command and ten flags in at most 60 lines", async () => {
  const text = await help("--help");
  assert(text.split("\n").length <= 60, text);
  assertEquals(flagsIn(text).length, 10);
  for (const command of COMMANDS) assertStringIncludes(text, `\n  ${command} `);
  assertEquals(
    flagsIn(await help("serve", "--help")).sort(),
    [...SETTINGS, "help", "version"].sort(),
  );
});

Deno.test("zs3 replication --help shows the flags of a restore into a cluster", async () => {
  const flags = flagsIn(await help("replication", "--help"));
  for (const name of ["distributed", "index", "cluster-secret"]) assert(flags.includes(name), name);
});

Deno.test("every action accepts its own options and refuses all others", () => {
  const options = FLAG_NAMES
    .filter((name) => !isSetting(name) && !["help", "version", "force", "all"].includes(name));
  const unused = new Set(options);
  for (const command of COMMANDS.filter((command) => command !== "help")) {
    const spec = COMMAND_TABLE[command];
    for (const action of spec.actions) {
      const words = [command, ...action.usage.split(" ").filter((word) => /^[^=]+$/.test(word))];
      for (const name of options) {
        const parse = () => parseArguments([...words, `--${name}=1`]);
        if (flagsOf(spec, action).includes(name)) {
          assertEquals(parse().action, action);
          unused.delete(name);
        } else assertThrows(parse, UsageError, `--${name} is a flag of `);
      }
    }
  }
  assertEquals([...unused], []);
});

Deno.test("commands that open no cluster work in a shell that has a node's secret", () => {
  const environment = { ZS3_CLUSTER_SECRET: "longsecret" };
  for (const line of ["version", "alert test", "rm-minio", "status", "replication list", "check"]) {
    assertEquals(parseConfig(line.split(" "), environment).cluster, undefined, line);
  }
  assertEquals(parseConfig(["version"], { ZS3_PORT: "x" }).command, "version");
  assertThrows(() => parseConfig([], environment), UsageError, "needs --distributed");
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

Deno.test("zs3 help backup first points to the continuous copy", async () => {
  assertEquals(/(?<=\$ )zs3 \w+/.exec(await help("help", "backup"))[0], "zs3 replication");
});

Deno.test("zs3 help prints neither images nor the hidden steps of examples", () => {
  assertEquals(fitPage("a\n\n![b](b.png)\n\n<!-- run: c -->\n\nd\n", 80), "a\n\nd");
});
