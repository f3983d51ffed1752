/** Extracts settings and commands from the manual, so that tests run what a reader would. */

import { assert } from "@std/assert";

export function readManual(page: string): string {
  return Deno.readTextFileSync(new URL(`../../src/manual/${page}.md`, import.meta.url));
}

/** Returns the variables of the block of `NAME=VALUE` lines that sets `name`. */
export function parseVariables(text: string, name: string): Record<string, string> {
  const block = text.match(/(?:^ *ZS3_\w+=.*\n)+/gm)?.find((lines) => lines.includes(`${name}=`));
  assert(block !== undefined, `the manual does not set ${name}`);
  return Object.fromEntries(block.matchAll(/(\w+)=(.*)/g).map((match) => match.slice(1)));
}
