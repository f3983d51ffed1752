/** Prints the cores, the memory, and the threads that a server with these arguments would start. */

import { memoryLimit } from "../../src/base/memory.ts";
import { printLine } from "../../src/cli/print.ts";
import { parseConfig } from "../../src/server/config/config.ts";
import { countThreads } from "../../src/server/workers/thread_count.ts";

const threads = countThreads(parseConfig(Deno.args, {}));
printLine(Deno.stdout, JSON.stringify([navigator.hardwareConcurrency, memoryLimit(), threads]));
