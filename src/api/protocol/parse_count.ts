import { invalidArgument } from "../../base/errors.ts";

/**
 * Parses an integer from 0 to 2^31 - 1. Returns `otherwise` if the string is missing or empty.
 * Throws InvalidArgument.
 */
export function parseCount(name: string, text: string | undefined, otherwise: number): number {
  if (text === undefined || text === "") return otherwise;
  const count = /^\d{1,10}$/.test(text) ? Number(text) : Infinity;
  if (count <= 0x7fffffff) return count;
  throw invalidArgument(`Provided ${name} not an integer or within integer range`, name, text);
}
