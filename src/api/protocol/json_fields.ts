/** Reads the fields of a JSON object, so that a misspelled field is refused and not ignored. */

import { invalidArgument } from "../../base/errors.ts";
import { isJsonObject } from "../../base/json.ts";

/** Each accessor returns undefined for an absent or null field, and throws for a bad value. */
export class Fields {
  readonly #unread: Map<string, unknown>;
  readonly #subject: string;

  /** `subject` names the object in error messages. */
  constructor(input: unknown, subject: string) {
    if (!isJsonObject(input)) {
      throw invalidArgument(`Expected a JSON object for ${subject}.`);
    }
    this.#unread = new Map(Object.entries(input));
    this.#subject = subject;
  }

  take(name: string): unknown {
    const value = this.#unread.get(name);
    this.#unread.delete(name);
    return value ?? undefined;
  }

  string(name: string): string | undefined {
    const value = this.take(name);
    if (value === undefined || typeof value === "string") return value;
    throw invalidArgument(`${name} must be a string.`);
  }

  boolean(name: string): boolean | undefined {
    const value = this.take(name);
    if (value === undefined || typeof value === "boolean") return value;
    throw invalidArgument(`${name} must be true or false.`);
  }

  number(name: string, min: number, max: number): number | undefined {
    const value = this.take(name);
    if (value === undefined || (typeof value === "number" && value >= min && value <= max)) {
      return value;
    }
    throw invalidArgument(`${name} must be a number from ${min} to ${max}.`);
  }

  integer(name: string, min: number, max: number = Number.MAX_SAFE_INTEGER): number | undefined {
    const value = this.number(name, min, max);
    if (value === undefined || Number.isInteger(value)) return value;
    throw invalidArgument(`${name} must be an integer.`);
  }

  /** Throws if the object has a field that was not read. */
  refuseOthers(): void {
    const [name] = this.#unread.keys();
    if (name === undefined) return;
    throw invalidArgument(`There is no field ${JSON.stringify(name)} in ${this.#subject}.`);
  }
}
