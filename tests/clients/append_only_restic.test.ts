// Tags: soak

/** Follows src/manual/restic.md with the real restic. */

import { assertEquals, assertMatch } from "@std/assert";
import { setTimeout as delay } from "node:timers/promises";
import { findTool, runTool, tryTool } from "../support/clients/tools.ts";
import { assertSameTree, makeTree, SMALL_TREE } from "../support/disks/tree.ts";
import { IS_EXHAUSTIVE } from "../support/exhaustive.ts";
import { Program, programCommand } from "../support/programs/program.ts";
import { TempDir } from "../support/temp_dir.ts";

const PAGE = Deno.readTextFileSync(new URL("../../src/manual/restic.md", import.meta.url));
const [SET_UP, EXPIRY] = PAGE.match(/(?<=^```sh\n).*?(?=^```$)/gms);
const resticTool = findTool("restic", ["version"]);
const ignore = !resticTool || !findTool("aws", ["--version"], /./) || !findTool("mc");

Deno.test("restic's user can add backups, but cannot destroy them", { ignore }, async (t) => {
  await using temp = await TempDir.make();
  await using program = await Program.start();
  const cwd = temp.path;
  await makeTree(`${cwd}/tree`, SMALL_TREE);
  const administrator = {
    AWS_ENDPOINT_URL: program.url,
    AWS_DEFAULT_REGION: "us-east-1",
    AWS_ACCESS_KEY_ID: "minioadmin",
    AWS_SECRET_ACCESS_KEY: "minioadmin",
    MC_HOST_z: program.url.replace("//", "//minioadmin:minioadmin@"),
    MC_CONFIG_DIR: `${cwd}/mc`,
    ZS3_PORT: new URL(program.url).port,
    RESTIC_REPOSITORY: `s3:${program.url}/laptop`,
    RESTIC_PASSWORD: "test",
  };
  const functions = `zs3() { ${programCommand().map((word) => `"${word}"`).join(" ")} "$@"; }
    aws() { command aws --endpoint-url="$AWS_ENDPOINT_URL" "$@"; }
    restic() { "${resticTool.path}" --no-cache "$@"; }\n`;
  const bash = (run, environment, script) =>
    run({ path: "bash" }, ["-euc", functions + script], { environment, cwd });
  const { stdout } = await bash(runTool, administrator, SET_UP + EXPIRY);
  const [accessKey, secretKey] = /^([A-Z0-9]{16,}) +(\S+)$/m.exec(stdout).slice(1);
  const laptop = {
    ...administrator,
    AWS_ACCESS_KEY_ID: accessKey,
    AWS_SECRET_ACCESS_KEY: secretKey,
  };
  const listKeys = async () => (await bash(runTool, administrator, "mc find z/laptop")).stdout;

  await t.step("it backs up, and leaves no lock behind", async () => {
    await bash(runTool, laptop, "restic init && restic backup tree");
    assertEquals((await listKeys()).match(/laptop\/(snapshots|locks)\//g), ["laptop/snapshots/"]);
  });

  await t.step("it cannot delete a snapshot or a version, or end the versioning", async () => {
    const before = await listKeys();
    // restic repeats a refused request for most of a minute.
    if (IS_EXHAUSTIVE) {
      const forgotten = await bash(tryTool, laptop, "restic forget latest");
      assertMatch(forgotten.stdout + forgotten.stderr, /Access Denied|unable to remove/);
    }
    const version = "aws s3api head-object --bucket laptop --key config --query VersionId";
    for (
      const command of [
        `delete-object --bucket laptop --key ${/snapshots\/\w+/.exec(before)[0]}`,
        `delete-object --bucket laptop --key config --version-id $(${version} --output text)`,
        "put-bucket-versioning --bucket laptop --versioning-configuration Status=Suspended",
      ]
    ) assertMatch((await bash(tryTool, laptop, `aws s3api ${command}`)).stderr, /AccessDenied/);
    assertEquals(await listKeys(), before);
  });

  await t.step("the administrator undoes its overwrites", async () => {
    const at = new Date().toISOString();
    await delay(1000);
    const [pack] = /laptop\/data\/\S+/.exec(await listKeys());
    await bash(runTool, laptop, `echo garbage | aws s3 cp - s3://${pack}`);
    const restore = /zs3 restore .*/.exec(PAGE)[0].replace(/--at=\S+/, `--at=${at} --yes`);
    await bash(runTool, administrator, restore);
    await bash(runTool, laptop, "restic check --read-data && restic restore latest --target=back");
    await assertSameTree(`${cwd}/back/tree`, `${cwd}/tree`);
  });

  await t.step("the administrator removes old snapshots", async () => {
    await bash(runTool, laptop, 'restic backup --time="2020-01-01 00:00:00" tree');
    await bash(runTool, administrator, /restic forget --keep[^`]*/.exec(PAGE)[0]);
    assertEquals((await listKeys()).match(/laptop\/snapshots\//g).length, 1);
  });
});
