import { assert } from "@std/assert";
import { POSIX_ONLY } from "../support/platform.ts";
import { TempDir } from "../support/temp_dir.ts";

const START_WORKER = new URL("../../src/base/start_worker.ts", import.meta.url).href;

Deno.test(
  "a worker starts after an upgrade has replaced the program file",
  POSIX_ONLY,
  async () => {
    await using temp = await TempDir.make();
    const program = `${temp.path}/deno`;
    await Deno.copyFile(Deno.execPath(), program);
    const code = `Deno.removeSync(${JSON.stringify(program)});
    const { startWorker } = await import(${JSON.stringify(START_WORKER)});
    const worker = startWorker("data:text/javascript,postMessage(1)", "test");
    worker.onmessage = () => worker.terminate();`;
    const { success, stderr } = await new Deno.Command(program, { args: ["eval", code] }).output();
    assert(success, new TextDecoder().decode(stderr));
  },
);
