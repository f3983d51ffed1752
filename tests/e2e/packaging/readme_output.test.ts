/** Checks that the commands of the documentation print what their pages show. */

import { readdirSync } from "node:fs";
import { assertEquals } from "@std/assert";
import { findTool } from "../../support/clients/tools.ts";
import { mayMount } from "../../support/disks/mount.ts";
import { replay } from "../../support/transcripts.ts";

const SOURCE = new URL("../../../src/", import.meta.url);
const TOOLS = { aws: "--version", curl: "--version", ip: "-V", openssl: "version" };
const ignore = !await mayMount() ||
  !Object.entries(TOOLS).every(([name, word]) => findTool(name, [word], /./));

for (const path of readdirSync(SOURCE, { recursive: true }).filter((it) => it.endsWith(".md"))) {
  const page = Deno.readTextFileSync(new URL(path, SOURCE));
  if (!page.includes("```console\n")) continue;
  Deno.test(`src/${path} shows the real output`, { ignore }, async () => {
    const replayed = await replay(page);
    if (Deno.env.has("ZS3_TEST_REWRITE")) Deno.writeTextFileSync(new URL(path, SOURCE), replayed);
    else assertEquals(replayed, page, "ZS3_TEST_REWRITE=1 updates the page");
  });
}
