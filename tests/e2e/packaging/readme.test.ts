/** Runs the commands of the README and the manual in order, against one server. */

import { assert, assertEquals, assertMatch } from "@std/assert";
import { Program, programCommand } from "../../support/programs/program.ts";
import { TempDir } from "../../support/temp_dir.ts";
import { findTool } from "../../support/clients/tools.ts";

const ROOT = new URL("../../../", import.meta.url);
const README = new URL("README.md", ROOT);
const MANUAL = new URL("src/manual/", ROOT);
/** The port that the examples use. */
const PORT = ":9000";
/** The programs that the examples use. Most examples need the bucket that `aws` creates. */
const TOOLS = {
  aws: ["--version"],
  mc: ["--version"],
  curl: ["--version"],
  rclone: ["version"],
  restic: ["version"],
  openssl: ["version"],
  ccache: ["--version"],
  cc: ["--version"],
};
/** The flags with which the examples tell the reader to start the server. */
const FLAGS = [
  "--buckets=site:public,own",
  "--website-domain=web.localhost",
];

/** This process's environment, without the variables that would affect the clients. */
const OWN_ENVIRONMENT = Object.fromEntries(
  Object.entries(Deno.env.toObject()).filter(([name]) => !name.startsWith("AWS_")),
);

/**
 * Creates a directory for the PATH in which `zs3` runs this program. A command that
 * would start a server only validates and prints its settings.
 */
async function makeShim(dir: string): Promise<string> {
  const bin = `${dir}/bin`;
  await Deno.mkdir(bin);
  const program = programCommand().map((word) => `"${word}"`).join(" ");
  const withoutServing = 'case "$1" in ""|--*) set -- config "$@";; esac\n';
  await Deno.writeTextFile(
    `${bin}/zs3`,
    `#!/bin/sh\n${withoutServing}HOME="${OWN_ENVIRONMENT["HOME"]}" exec ${program} "$@"\n`,
  );
  await Deno.chmod(`${bin}/zs3`, 0o755);
  return bin;
}

/** Returns the README, then the client settings that all examples need, then the other pages. */
function listPages(): URL[] {
  const names = Array.from(Deno.readDirSync(MANUAL), ({ name }) => name).sort()
    .filter((name) => name.endsWith(".md"))
    // The tests with the same names run these pages, on the machines that they describe.
    .filter((name) => !["appliance.md", "recorder.md", "restoring.md"].includes(name));
  return [
    README,
    ...Array.from(new Set(["clients.md", ...names]), (name) => new URL(name, MANUAL)),
  ];
}

/** Returns the runnable examples: blocks marked `sh`, and indented blocks that start a server. */
function readBlocks(page: URL): string[] {
  const text = Deno.readTextFileSync(page);
  // zs3 must be the command, because a line such as `systemctl disable zs3` would really run.
  const startsServer = /^ *(?:\w+=\S+ )*zs3(?: --.*)?$/m;
  return Array.from(
    text.matchAll(/^```(\w+)\n(.*?)^```$|^ {4}\S[^\n]*\n(?:^ {4}[^\n]*\n)*/gms),
    ([all, language, fenced = ""]) => {
      if (language !== undefined) return language === "sh" ? fenced : "";
      const block = all.replace(/^ {4}/gm, "");
      return startsServer.test(block) && !/zs3 (import|replication)/.test(block) ? block : "";
    },
  ).filter((block) => block !== "");
}

Deno.test("the commands of the README and the manual succeed", async (t) => {
  const blocks = listPages().flatMap(readBlocks);
  assert(blocks.length >= 30, `${blocks.length} blocks of commands`);
  const missing = Object.entries(TOOLS).filter(([name, words]) =>
    findTool(name, words, /./) === undefined
  ).map(([name]) => name);
  await using temp = await TempDir.make();
  const bin = await makeShim(temp.path);
  await using webhook = Deno.serve(
    { hostname: "127.0.0.1", port: 0, onListen() {} },
    () => new Response(),
  );
  const flags = [...FLAGS, `--webhooks=thumbs=http://127.0.0.1:${webhook.addr.port}/new`];
  await using program = await Program.start({ dataDir: `${temp.path}/data`, flags });
  const { port } = new URL(program.url);
  await Deno.writeTextFile(`${temp.path}/data/own/hello.txt`, "hello");
  for (const name of ["beach.jpg", "index.html"]) {
    await Deno.writeTextFile(`${temp.path}/${name}`, "hello");
  }
  let exports = "";
  for (const block of blocks) {
    const ignore = missing.some((tool) => new RegExp(`(?:^|[ (])${tool} `, "m").test(block)) ||
      (missing.includes("aws") && /^(?:mc|rclone) /m.test(block)) ||
      (missing.some((tool) => tool === "aws" || tool === "mc") && block.includes("zs3 share"));
    await t.step({ name: block.trim().split("\n").at(-1) ?? "", ignore, fn: () => run(block) });
    exports += (block.match(/^export .*\n/gm) ?? []).join("");
  }
  assertEquals((await program.stop()).code, 0);

  async function run(block: string): Promise<void> {
    const script = (exports + block).replaceAll(PORT, `:${port}`);
    const { code, stdout, stderr } = await new Deno.Command("bash", {
      args: ["-euo", "pipefail", "-c", script],
      cwd: temp.path,
      env: {
        ...OWN_ENVIRONMENT,
        PATH: `${bin}:${Deno.env.get("PATH") ?? ""}`,
        HOME: temp.path,
        ZS3_PORT: port,
        ZS3_DISK_ALERT: "100",
      },
      clearEnv: true,
    }).output();
    const said = new TextDecoder().decode(stdout) + new TextDecoder().decode(stderr);
    assertEquals(code, 0, said);
    if (block.includes("zs3 cache stats")) assertMatch(said, /^ +hits +[1-9]/m);
    assert(!said.includes("a-long-secret") && !said.includes("its-long-secret"), said);
  }
});

/** The packages in deno.json that only the tests and the console need, and Deno itself. */
const FOR_TESTS =
  /aws-sdk|oidc-provider|fast-check|fast-xml-parser|\/minio|preact|puppeteer|uplot|\/deno$|@deno/;

Deno.test("README's command to start zs3 downloads only the packages that zs3 uses", async () => {
  // `deno task start` would download every package in deno.json.
  assertMatch(await Deno.readTextFile(README), /^ {4}npm start$/m);
  const { scripts } = JSON.parse(await Deno.readTextFile(new URL("package.json", ROOT)));
  const [, words] = /^npx -y --prefer-offline deno@\S+ (.+)$/.exec(scripts.start);
  await using emptyCache = await TempDir.make();
  const { code, stderr } = await new Deno.Command(Deno.execPath(), {
    args: [...words.split(" "), "--version"],
    cwd: ROOT,
    env: { DENO_DIR: emptyCache.path, NO_COLOR: "1" },
  }).output();
  const said = new TextDecoder().decode(stderr);
  assertEquals(code, 0, said);
  const downloads = said.split("\n").filter((line) => line.startsWith("Download "));
  assertEquals(downloads.filter((line) => FOR_TESTS.test(line)), []);
  assert(downloads.length < 49, said);
});
