/** Runs before the program in a child process, and holds its copies. See held_copies.ts. */

import { existsSync } from "node:fs";

const flagFile = Deno.env.get("TEST_COPY_FLAG_FILE");
globalThis.zs3MayCopy = () => existsSync(flagFile);
