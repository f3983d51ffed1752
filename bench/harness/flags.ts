/** Parses and validates the flags of a benchmark. */

import { parseArgs } from "@std/cli/parse-args";
import { UsageError } from "../../src/server/config/usage_error.ts";

/** The flags that a benchmark accepts, with their defaults. A boolean declares a switch. */
export type FlagDefaults = Readonly<Record<string, string | number | boolean>>;

/** The values of the flags. The constructor and the getters throw UsageError for bad input. */
export class Flags {
  /** The values from the command line, without the defaults. */
  readonly given: FlagDefaults;
  readonly #values: FlagDefaults;

  /** `positional` names the flag that may also be given as a plain argument. */
  constructor(words: readonly string[], defaults: FlagDefaults, positional?: string) {
    const names = Object.keys(defaults);
    const switches = names.filter((name) => typeof defaults[name] === "boolean");
    const named = words.map((word, at) =>
      at === 0 && positional !== undefined && !word.startsWith("-")
        ? `--${positional}=${word}`
        : word
    );
    const parsed: Record<string, unknown> = parseArgs(named, {
      string: names.filter((name) => !switches.includes(name)),
      boolean: switches,
      negatable: switches,
      default: Object.fromEntries(switches.map((name) => [name, undefined])),
      unknown: (word: string) => {
        throw new UsageError(`unknown argument ${word}: the flags are --${names.join(", --")}`);
      },
    });
    this.given = Object.fromEntries(
      names.filter((name) => parsed[name] !== undefined)
        .map((name) => [name, parsed[name] as string | boolean]),
    );
    this.#values = { ...defaults, ...this.given };
  }

  /** Returns an empty string for a flag that the benchmark does not declare. */
  string(name: string): string {
    return String(this.#values[name] ?? "");
  }

  isOn(name: string): boolean {
    return this.#values[name] === true;
  }

  count(name: string): number {
    return this.#number(name, "a positive integer", (n) => Number.isInteger(n) && n > 0);
  }

  positive(name: string): number {
    return this.#number(name, "a positive number", (n) => n > 0);
  }

  nonNegative(name: string): number {
    return this.#number(name, "zero or a positive number", (n) => n >= 0);
  }

  /** Returns `--only` as a pattern. By default, it must match at the start of a name. */
  only(anchor = "^"): RegExp {
    return this.pattern("only", anchor);
  }

  pattern(name: string, anchor = "^"): RegExp {
    try {
      return new RegExp(`${anchor}(?:${this.string(name)})`);
    } catch {
      throw new UsageError(`--${name} must be a regular expression, not ${this.string(name)}`);
    }
  }

  /** Returns the items that `--only` selects, and throws if there is none. */
  select<T extends { readonly name: string }>(items: readonly T[], only = this.only()): T[] {
    const selected = items.filter(({ name }) => only.test(name));
    if (selected.length > 0) return selected;
    throw new UsageError(`--only matches none of: ${items.map(({ name }) => name).join(", ")}`);
  }

  #number(name: string, kind: string, isValid: (value: number) => boolean): number {
    const text = this.string(name);
    if (text !== "" && Number.isFinite(Number(text)) && isValid(Number(text))) return Number(text);
    throw new UsageError(`--${name} must be ${kind}, not ${JSON.stringify(text)}`);
  }
}
