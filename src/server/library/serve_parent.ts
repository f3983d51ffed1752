/** The child's side of the protocol that child_process.ts describes. */

import process from "node:process";
import { createInterface } from "node:readline";
import { systemReason } from "../../base/start_error.ts";
import { lineLog } from "../log/log.ts";
import type { Answer, Call, Report } from "./child_process.ts";
import { launchInProcess } from "./in_process.ts";
import { catchStrayErrors } from "../log/stray_errors.ts";

/** Serves with the options from stdin until stdin closes. */
export async function serveParent(): Promise<void> {
  using _strayErrors = catchStrayErrors(
    lineLog("text", (line) => void process.stderr.write(`${line}\n`)),
  );
  const lines = createInterface({ input: process.stdin })[Symbol.asyncIterator]();
  const { value, done } = await lines.next();
  if (done) return;
  const server = await launchInProcess(JSON.parse(value)).catch((error) => {
    report({ error: systemReason(error) });
  });
  if (server === undefined) return;
  try {
    report({ endpoint: server.endpoint });
    for await (const line of lines) {
      const { name, input }: Call = JSON.parse(line);
      await server.call(name, input).then(
        (result) => report({ result }),
        (error) => report({ error: systemReason(error) }),
      );
    }
  } finally {
    await server.close();
  }
}

function report(message: Report | Answer): void {
  process.stdout.write(`${JSON.stringify(message)}\n`);
}
