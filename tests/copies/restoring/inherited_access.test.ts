// Tags: slow

/** Tests that a restored entry has its own access, whatever its parent or the umask passes on. */

import { assert } from "@std/assert";
import { fileURLToPath } from "node:url";
import { lacksUsers } from "../../support/disks/real_users.ts";

const PROGRAM = fileURLToPath(new URL("../../contract/inherited_access.ts", import.meta.url));

for (const [copy, umask] of [["mirror", "022"], ["s3", "077"], ["mirror", "002"]]) {
  Deno.test(`restored access: ${copy}, umask ${umask}`, { ignore: lacksUsers }, async () => {
    const args = ["run", "-A", PROGRAM, copy, umask];
    const { success, stderr } = await new Deno.Command(Deno.execPath(), { args }).output();
    assert(success, new TextDecoder().decode(stderr));
  });
}
