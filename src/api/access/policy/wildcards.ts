/**
 * Matches policy patterns. `*` matches any string and `?` matches one character. `${name}` is
 * replaced by the value of a condition key, which is matched literally. `${name, 'text'}` supplies
 * a default for requests that lack the key.
 */

import { accessDenied } from "../../../base/errors.ts";
import type { PolicyBudget } from "../../../base/http/incoming_request.ts";
import { factOf, type Facts, UNKNOWN } from "./facts.ts";

const ANY_TEXT = Symbol("*");
const ANY_CHARACTER = Symbol("?");
/** A tokenized pattern. Each string is a single literal character. */
export type Pattern = readonly (string | typeof ANY_TEXT | typeof ANY_CHARACTER)[];

const VARIABLE = /\$\{([^{}]*)\}/;
const DEFAULTED = /^([^,]*?)(?:\s*,\s*'([^']*)')?$/;

/** Returns the condition keys that `text` uses as policy variables. */
export function variablesOf(text: string): string[] {
  return text.split(VARIABLE).filter((_, index) => index % 2 === 1)
    .filter((piece) => !/^[*?$]$/.test(piece))
    .map((piece) => DEFAULTED.exec(piece)?.[1] ?? piece);
}

/**
 * Tokenizes a pattern and substitutes its variables. Returns UNKNOWN if a variable's value is
 * unavailable, and undefined if the request lacks the variable.
 */
export function readPattern(text: string, facts: Facts): Pattern | typeof UNKNOWN | undefined {
  const tokens: Pattern[number][] = [];
  for (const [index, piece] of text.split(VARIABLE).entries()) {
    spend(facts.effort, piece.length);
    if (index % 2 === 0) {
      for (const char of piece) {
        tokens.push(char === "*" ? ANY_TEXT : char === "?" ? ANY_CHARACTER : char);
      }
      continue;
    }
    const value = valueOf(piece, facts);
    if (value === UNKNOWN || value === undefined) return value;
    spend(facts.effort, value.length);
    tokens.push(...value);
  }
  return tokens;
}

/** Resolves a variable. `${*}`, `${?}` and `${$}` are escapes for those characters. */
function valueOf(variable: string, facts: Facts): string | typeof UNKNOWN | undefined {
  if (/^[*?$]$/.test(variable)) return variable;
  const [, name = "", fallback] = DEFAULTED.exec(variable) ?? [];
  const fact = factOf(facts, name);
  if (fact === undefined) return fallback;
  return fact === UNKNOWN || "oneOf" in fact ? UNKNOWN : fact[0] ?? fallback;
}

function isMatch(pattern: Pattern, text: string, effort: PolicyBudget): boolean {
  const characters = Array.from(text);
  let at = 0;
  let next = 0;
  /** The position to backtrack to if the rest of the pattern after the last `*` does not match. */
  let retry: { readonly next: number; at: number } | undefined;
  while (at < characters.length) {
    spend(effort, 1);
    const token = pattern[next];
    if (token === ANY_TEXT) {
      retry = { next: ++next, at };
    } else if (token === ANY_CHARACTER || (token !== undefined && token === characters[at])) {
      at++;
      next++;
    } else if (retry !== undefined) {
      at = ++retry.at;
      next = retry.next;
    } else return false;
  }
  return pattern.slice(next).every((token) => token === ANY_TEXT);
}

/**
 * Matches `text` against a pattern. Returns UNKNOWN if a variable's value is unavailable, and false
 * if the request lacks the variable.
 */
export function matchesPattern(
  pattern: string,
  text: string,
  facts: Facts,
): boolean | typeof UNKNOWN {
  const isFit = matchFastPath(pattern, text, facts.effort);
  if (isFit !== undefined) return isFit;
  const tokens = readPattern(pattern, facts);
  if (tokens === UNKNOWN) return UNKNOWN;
  return tokens !== undefined && isMatch(tokens, text, facts.effort);
}

/**
 * Decides the common cases without tokenizing, which is far more expensive: patterns with no
 * wildcard, with only a trailing `*`, or with a mismatch before the first wildcard. Returns
 * undefined for all other patterns.
 */
function matchFastPath(pattern: string, text: string, effort: PolicyBudget): boolean | undefined {
  spend(effort, 1);
  for (let at = 0; at < pattern.length; at++) {
    const char = pattern[at];
    if (char === "*" && at === pattern.length - 1) return true;
    if (char === "*" || char === "?" || char === "$") return undefined;
    if (char !== text[at]) return false;
  }
  return pattern.length === text.length;
}

/** Matches `text` against a pattern that has no variables. */
export function matchesText(pattern: string, text: string, effort: PolicyBudget): boolean {
  return matchesPattern(pattern, text, { effort, get: () => undefined }) === true;
}

/**
 * Charges `steps` to the request's budget, and throws AccessDenied once the budget is exhausted.
 * This bounds the CPU time that any combination of policy and request can use.
 */
export function spend(effort: PolicyBudget, steps: number): void {
  effort.left -= steps;
  if (effort.left < 0) {
    throw accessDenied("Evaluating the policies for this request takes too long.");
  }
}
