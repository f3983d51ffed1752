/** Compares the responses of a server with the table of requests. */

import { assertMatch, assertStringIncludes } from "@std/assert";
import { REQUESTS } from "./requests.ts";

const MANUAL = new URL("../../../src/manual/localstack.md", import.meta.url);

/** Runs a step for each subject. It also checks that the manual lists each difference. */
export async function assertResponses(
  t: Deno.TestContext,
  responses: Record<string, string[]>,
  server: "zs3" | "LocalStack",
): Promise<void> {
  const [, differences] = (await Deno.readTextFile(MANUAL)).split("## Differences");
  for (const [subject, rows] of Object.entries(REQUESTS)) {
    await t.step(`${server}: ${subject}`, () => {
      for (const [index, [line, , expected, difference]] of rows.entries()) {
        const [own = expected, entry = ""] = difference ?? [];
        const pattern = server === "zs3" ? expected : own;
        const response = responses[subject][index];
        assertMatch(response, pattern, `Row ${index}, ${line}, lacks ${pattern}:\n${response}`);
        assertStringIncludes(differences, entry);
      }
    });
  }
}
