// Tags: slow

/** Tests that the harness holds the copies of the servers under test until a test waits. */

import { assertEquals, assertMatch } from "@std/assert";
import { DEFAULT_KEYS } from "../../support/clients/aws_client.ts";
import { untilCopied } from "../../support/copies/until_copied.ts";
import { ADMIN, clientOf, startSource } from "../../support/copies/whole_server.ts";
import { MAY_HOLD_COPIES, Program, runProgram } from "../../support/programs/program.ts";
import { TempDir } from "../../support/temp_dir.ts";

async function assertHeld(url: string, keys, mirror: string): Promise<void> {
  const client = clientOf(url, keys);
  // Starting a process takes much longer than copying one object.
  const verify = () =>
    runProgram(["replication", "verify", "photos", `--port=${new URL(url).port}`], {
      ZS3_ACCESS_KEY: keys.accessKeyId,
      ZS3_SECRET_KEY: keys.secretAccessKey,
    });
  await client.must("PUT", "/photos/a", "text");
  await client.replication({}, "add", "photos", `--to=${mirror}`);
  assertMatch((await verify()).stdout, /^not copied yet: a: /m);
  await untilCopied(client);
  const { code, stdout } = await verify();
  assertEquals(code, 0, stdout);
}

Deno.test("a server in this process copies only while the test waits", async () => {
  await using temp = await TempDir.make();
  await using server = await startSource({ dataDir: `${temp.path}/data`, buckets: ["photos"] });
  await assertHeld(server.url, ADMIN, `${temp.path}/mirror`);
});

Deno.test("a program copies only while the test waits", { ignore: !MAY_HOLD_COPIES }, async () => {
  await using temp = await TempDir.make();
  await using server = await Program.start({ flags: ["--buckets=photos"] });
  await assertHeld(server.url, DEFAULT_KEYS, `${temp.path}/mirror`);
});
