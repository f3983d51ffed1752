/** Tests appends through a running server, on an extra disk and under a quota. */

import { assertEquals } from "@std/assert";
import { assertBytes, MiB, pattern } from "../../contract/object_store/support.ts";
import { ADMIN, send } from "../../contract/programs/client.ts";
import { mayMount, Mount } from "../../support/disks/mount.ts";
import { Program } from "../../support/programs/program.ts";
import { TempDir } from "../../support/temp_dir.ts";

const BYTES = pattern(4 * MiB);
const environment = { ZS3_ACCESS_KEY: ADMIN.accessKey, ZS3_SECRET_KEY: ADMIN.secretKey };

function append(program: Program, key: string, from: number, to: number) {
  const headers = { "x-amz-write-offset-bytes": String(from) };
  return send(program, "logs", { method: "PUT", key, headers, body: BYTES.slice(from, to) });
}

async function read(program: Program, key: string): Promise<Uint8Array> {
  return (await send(program, "logs", { method: "GET", key })).bytes;
}

Deno.test("a log on an extra disk grows in place, and survives a kill", {
  ignore: !await mayMount(),
}, async () => {
  await using temp = await TempDir.make();
  const folder = `${temp.path}/logs`;
  await Deno.mkdir(folder);
  await using _disk = await Mount.at(folder, ["-t", "tmpfs", "zs3-test"]);
  let size = 0;
  let inode: number | undefined;
  for (const ends of [[10, 20, 30, 70_000, 2 * MiB], [2 * MiB + 1, 2 * MiB + 2], [4 * MiB]]) {
    await using program = await Program.start({ dataDir: temp.path, environment });
    for (const end of ends) {
      const { status, text } = await append(program, "a/log", size, size = end);
      assertEquals(status, 200, text);
      assertBytes(Deno.readFileSync(`${folder}/a/log`), BYTES.subarray(0, size));
      assertBytes(await read(program, "a/log"), BYTES.subarray(0, size));
      const { ino } = Deno.statSync(`${folder}/a/log`);
      if (size > 10) assertEquals(ino, inode ??= ino);
    }
    program.signal("SIGKILL");
    await program.ended();
  }
  // The replay of the last append must not touch a file that was rotated by hand.
  Deno.writeTextFileSync(`${folder}/a/log`, "");
  await using program = await Program.start({ dataDir: temp.path, environment });
  await program.stop();
  assertEquals(Deno.statSync(`${folder}/a/log`).size, 0);
});

for (const setting of ["size=1M", "size=1M:evict"]) {
  Deno.test(`a log cannot outgrow a bucket with ${setting}, and stays whole`, async () => {
    const flags = [`--buckets=logs:${setting}`];
    await using program = await Program.start({ flags, environment });
    for (const from of [0, 300_000, 600_000]) {
      assertEquals((await append(program, "log", from, from + 300_000)).status, 200);
    }
    assertEquals((await append(program, "log", 900_000, 1_200_000)).status, 400);
    assertBytes(await read(program, "log"), BYTES.subarray(0, 900_000));
  });
}
