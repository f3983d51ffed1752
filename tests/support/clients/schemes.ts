/**
 * Runs a test over both HTTP and HTTPS, because clients sign, frame and checksum bodies differently
 * for each.
 */

import { IS_EXHAUSTIVE } from "../exhaustive.ts";
import { Program } from "../programs/program.ts";
import { makeMember, type Member, OTHER_ADMIN } from "./member.ts";

export interface Running {
  readonly program: Program;
  readonly isTls: boolean;
  /** Runs a named step. A failed step does not stop later steps. */
  readonly step: (name: string, part: () => Promise<void>) => Promise<void>;
}

export type Scheme = "http" | "https";

export interface SchemeOptions {
  readonly ignore?: boolean;
  readonly flags?: readonly string[];
  /** The member with the credentials `minioadmin`, instead of the administrator. */
  readonly member?: Member;
  /** The one scheme that a slow client uses, unless `ZS3_TEST_EXHAUSTIVE` is set. */
  readonly usual?: Scheme;
}

/** Registers a test for each scheme, each with its own server. */
export function testOverBothSchemes(
  name: string,
  run: (running: Running) => Promise<void>,
  options: SchemeOptions = {},
): void {
  const isReduced = options.usual !== undefined && !IS_EXHAUSTIVE;
  for (const scheme of isReduced ? [options.usual] : ["http", "https"]) {
    const isTls = scheme === "https";
    Deno.test({
      name: `${name} over ${scheme}`,
      ignore: options.ignore ?? false,
      fn: async (test) => {
        const { flags = [], member } = options;
        await using program = await Program.start({
          isTls,
          flags,
          environment: member && OTHER_ADMIN,
        });
        if (member !== undefined) await makeMember(program, member);
        await run({
          program,
          isTls,
          step: async (name, part) => void await test.step(name, part),
        });
      },
    });
  }
}
