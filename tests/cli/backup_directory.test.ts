import { assertRejects } from "@std/assert";
import { StartError } from "../../src/base/start_error.ts";
import { beginBackup } from "../../src/cli/commands/backup_directory.ts";

Deno.test({
  name: "with the bundle's permissions, a backup below /dev is refused with the reason",
  ignore: Deno.build.os !== "linux",
  permissions: { read: true, write: true },
  async fn() {
    await assertRejects(
      () => beginBackup("/dev/shm/zs3-test-backup", "/nonexistent"),
      StartError,
      "zs3 has no access to /dev, /proc and /sys: choose a path outside them",
    );
  },
});
