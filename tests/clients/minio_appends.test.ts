/** Appends with MinIO's clients, which check the object's size and the type of its checksum. */

import { findTool, runTool } from "../support/clients/tools.ts";
import { Program } from "../support/programs/program.ts";

for (const command of ["minio-go-session", "minio-java-append"]) {
  const tool = findTool(command, []);
  Deno.test(`${command} appends to objects`, { ignore: tool === undefined }, async () => {
    await using program = await Program.start({});
    await runTool(tool, [program.url]);
  });
}
