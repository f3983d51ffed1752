// Tags: soak

/** Checks that the commands of the documentation print what their pages show. */

import { readdirSync } from "node:fs";
import { assertEquals } from "@std/assert";
import { findPostgres, POSTGRES_MISSING } from "../../../scripts/local_postgres.ts";
import { findTool, skipUnlessRequired } from "../../support/clients/tools.ts";
import { mayMount } from "../../support/disks/mount.ts";
import { IS_EXHAUSTIVE } from "../../support/exhaustive.ts";
import { LAST_RELEASE } from "../../support/releases/last_release.ts";
import { findRelease } from "../../support/releases/releases.ts";
import { replay } from "../../support/transcripts.ts";

const SOURCE = new URL("../../../src/", import.meta.url);
const TOOLS = {
  aws: "--version",
  curl: "--version",
  ip: "-V",
  mc: "--version",
  openssl: "version",
  script: "--version",
};
const NEW_SESSION = "<!-- new session -->";
/** Matches the sessions that start several servers or mount with FUSE, for which CI has no time. */
const SLOW = /^<!-- run: .*\b(?:provider|cluster|minio|mountpoint|released) /m;
const IS_REWRITING = Deno.env.has("ZS3_TEST_REWRITE");
const ignore = !await mayMount() ||
  !Object.entries(TOOLS).every(([name, word]) => findTool(name, [word], /./));

for (const path of readdirSync(SOURCE, { recursive: true }).filter((it) => it.endsWith(".md"))) {
  const sessions = Deno.readTextFileSync(new URL(path, SOURCE)).split(NEW_SESSION);
  for (const [at, session] of sessions.entries()) {
    if (!session.includes("```console\n")) continue;
    if (SLOW.test(session) && !IS_EXHAUSTIVE && !IS_REWRITING) continue;
    const programs = await findPrograms(session);
    const options = { ignore: ignore || Object.values(programs).includes(undefined) };
    const name = at === 0 ? `src/${path}` : `session ${at + 1} of src/${path}`;
    Deno.test(`${name} shows the real output`, options, async () => {
      sessions[at] = await replay(session, programs);
      if (IS_REWRITING) Deno.writeTextFileSync(new URL(path, SOURCE), sessions.join(NEW_SESSION));
      else assertEquals(sessions[at], session, "ZS3_TEST_REWRITE=1 updates the page");
    });
  }
}

/** Returns the paths of the further programs that the page's commands need, as variables. */
async function findPrograms(page: string): Promise<Record<string, string | undefined>> {
  const uses = (word: string) => new RegExp(`^(?:\\$|<!-- run:).* ${word} `, "m").test(page);
  return {
    ...uses("rclone") && { RCLONE: findTool("rclone", ["version"])?.path },
    ...uses("fusermount") && { FUSERMOUNT: findTool("fusermount")?.path },
    ...uses("minio") && { MINIO: findTool("minio")?.path },
    ...uses("database") && { POSTGRES: findPostgres() ?? skipUnlessRequired(POSTGRES_MISSING) },
    ...uses("released") && {
      RELEASE: await findRelease(LAST_RELEASE),
      DENO: Deno.execPath(),
      DENO_HOME: Deno.env.get("HOME"),
    },
    ...uses("python3") &&
      {
        PYTHON: findTool("python3", ["-c", "import cryptography; print('found')"], /^found/)?.path,
      },
  };
}
