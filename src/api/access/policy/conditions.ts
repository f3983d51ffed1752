/**
 * Evaluates policy conditions. See
 * https://docs.aws.amazon.com/IAM/latest/UserGuide/reference_policies_elements_condition_operators.html
 * and
 * https://docs.aws.amazon.com/IAM/latest/UserGuide/reference_policies_condition-single-vs-multi-valued-context-keys.html
 */

import { findNetwork, isInNetworks } from "../../../base/http/networks.ts";
import { KMS_KEY, parseKeyName } from "../../protocol/headers/encryption_headers.ts";
import { factOf, type Facts, UNKNOWN } from "./facts.ts";
import { matchesPattern, readPattern, spend } from "./wildcards.ts";

export interface Condition {
  readonly operator: OperatorName;
  /** The ForAnyValue or ForAllValues set operator, or undefined if there is none. */
  readonly quantifier: "any" | "all" | undefined;
  /** Whether the operator ends in IfExists, so that it matches when the condition key is absent. */
  readonly isOptional: boolean;
  readonly fact: string;
  readonly values: readonly string[];
}

interface Operator {
  /** Whether the operator is true when none of the policy's values match. */
  readonly isNegated?: true;
  /** Returns whether a value in a policy is valid for this operator. */
  readonly isValue: (value: string) => boolean;
  readonly fits: (actual: string, value: string, facts: Facts) => boolean | typeof UNKNOWN;
  /** Matches against all values in one call, for operators where that is faster than `fits`. */
  readonly fitsAny?: (actual: string, values: readonly string[]) => boolean;
}

/**
 * The costs, in `PolicyBudget` steps, of comparing one value (excluding pattern matching) and of
 * parsing dates for a comparison.
 */
const VALUE_STEPS = 20;
const TIME_STEPS = 100;

const ISO_DATE = /^\d{4}-\d\d-\d\d(?:T\d\d:\d\d(?::\d\d(?:\.\d+)?)?(?:Z|[+-]\d\d:\d\d))?$/;

const isText = () => true;
const isNumber = (text: string) => /^-?\d+(?:\.\d+)?$/.test(text);
const isTime = (text: string) => timeOf(text) !== undefined;

const equals: Operator["fits"] = (actual, value, facts) => {
  if (!value.includes("${")) return actual === value;
  return like(actual, literal(value), facts);
};
const like: Operator["fits"] = (actual, value, facts) => matchesPattern(value, actual, facts);

const numericOperator = (compare: (a: number, b: number) => boolean): Operator => ({
  isValue: isNumber,
  fits: (actual, value) => isNumber(actual) && compare(Number(actual), Number(value)),
});
const dateOperator = (compare: (a: number, b: number) => boolean): Operator => ({
  isValue: isTime,
  fits: (actual, value, { effort }) => {
    spend(effort, TIME_STEPS);
    return compare(timeOf(actual) ?? NaN, timeOf(value) ?? NaN);
  },
});

const POSITIVE = {
  StringEquals: { isValue: isText, fits: equals },
  StringEqualsIgnoreCase: {
    isValue: isText,
    fits: (actual, value, facts) => {
      const pattern = readPattern(literal(value), facts);
      if (pattern === UNKNOWN || pattern === undefined) return pattern ?? false;
      return pattern.join("").toLowerCase() === actual.toLowerCase();
    },
  },
  StringLike: { isValue: isText, fits: like },
  NumericEquals: numericOperator((a, b) => a === b),
  NumericLessThan: numericOperator((a, b) => a < b),
  NumericLessThanEquals: numericOperator((a, b) => a <= b),
  NumericGreaterThan: numericOperator((a, b) => a > b),
  NumericGreaterThanEquals: numericOperator((a, b) => a >= b),
  DateEquals: dateOperator((a, b) => a === b),
  DateLessThan: dateOperator((a, b) => a < b),
  DateLessThanEquals: dateOperator((a, b) => a <= b),
  DateGreaterThan: dateOperator((a, b) => a > b),
  DateGreaterThanEquals: dateOperator((a, b) => a >= b),
  Bool: {
    isValue: (text) => /^(?:true|false)$/i.test(text),
    fits: (actual, value) => actual.toLowerCase() === value.toLowerCase(),
  },
  BinaryEquals: { isValue: isText, fits: (actual, value) => actual === value },
  IpAddress: {
    isValue: (text) => findNetwork(text) !== undefined,
    fits: (actual, value) => isInNetworks(actual, [value]),
    fitsAny: isInNetworks,
  },
  ArnEquals: { isValue: isText, fits: like },
  ArnLike: { isValue: isText, fits: like },
} as const satisfies Readonly<Record<string, Operator>>;

const not = (operator: Operator): Operator => ({ ...operator, isNegated: true });

const OPERATORS = {
  ...POSITIVE,
  StringNotEquals: not(POSITIVE.StringEquals),
  StringNotEqualsIgnoreCase: not(POSITIVE.StringEqualsIgnoreCase),
  StringNotLike: not(POSITIVE.StringLike),
  NumericNotEquals: not(POSITIVE.NumericEquals),
  DateNotEquals: not(POSITIVE.DateEquals),
  NotIpAddress: not(POSITIVE.IpAddress),
  ArnNotEquals: not(POSITIVE.ArnEquals),
  ArnNotLike: not(POSITIVE.ArnLike),
  /** Tests whether the condition key is absent. `holdsWith` evaluates this operator itself. */
  Null: { isValue: POSITIVE.Bool.isValue, fits: () => false },
} as const satisfies Readonly<Record<string, Operator>>;

export type OperatorName = keyof typeof OPERATORS;

export function isOperator(name: string): name is OperatorName {
  return Object.hasOwn(OPERATORS, name);
}

export function isValueOf(operator: OperatorName, value: string): boolean {
  return OPERATORS[operator].isValue(value);
}

function isNegated(operator: OperatorName): boolean {
  const found: Operator = OPERATORS[operator];
  return found.isNegated === true;
}

/** Returns whether the condition rejects both an absent condition key and any unlisted value. */
export function isSelective({ operator, isOptional, quantifier }: Condition): boolean {
  return !isNegated(operator) && !isOptional && quantifier !== "all" && operator !== "Null";
}

/** Evaluates a condition. Returns UNKNOWN if the result depends on a value that is unavailable. */
export function evaluateCondition(condition: Condition, facts: Facts): boolean | typeof UNKNOWN {
  const found = factOf(facts, condition.fact);
  if (found === UNKNOWN) return UNKNOWN;
  if (found === undefined) return holdsWith(condition, found, facts);
  if (!("oneOf" in found)) return holdsWith(condition, inPolicyForm(found, condition), facts);
  return found.oneOf.map((value) => holdsWith(condition, [value], facts))
    .reduce((first, next) => first === next ? first : UNKNOWN);
}

/**
 * Rewrites the name of a KMS key to the form in which the condition lists that key. A request can
 * name one key by ARN, alias or plain name, and a multipart upload stores only the plain name.
 */
function inPolicyForm(found: readonly string[], { fact, values }: Condition): readonly string[] {
  if (fact.toLowerCase() !== `s3:${KMS_KEY}`) return found;
  return found.map((actual) =>
    values.find((value) => parseKeyName(value) === parseKeyName(actual)) ?? actual
  );
}

function holdsWith(
  { operator, quantifier, isOptional, values }: Condition,
  found: readonly string[] | undefined,
  facts: Facts,
): boolean | typeof UNKNOWN {
  const isAbsent = found === undefined || found.length === 0;
  if (operator === "Null") return values.some((value) => value.toLowerCase() === String(isAbsent));
  if (isAbsent) {
    return isOptional || quantifier === "all" || (quantifier === undefined && isNegated(operator));
  }
  const results = found.map((actual) => holdsFor(actual, operator, values, facts));
  const decisive = quantifier !== "all";
  if (results.includes(decisive)) return decisive;
  return results.includes(UNKNOWN) ? UNKNOWN : !decisive;
}

function holdsFor(
  actual: string,
  name: OperatorName,
  values: readonly string[],
  facts: Facts,
): boolean | typeof UNKNOWN {
  const operator: Operator = OPERATORS[name];
  const results = operator.fitsAny === undefined
    ? values.map((value) => {
      spend(facts.effort, VALUE_STEPS);
      return operator.fits(actual, value, facts);
    })
    : [operator.fitsAny(actual, values)];
  if (results.includes(true)) return operator.isNegated !== true;
  return results.includes(UNKNOWN) ? UNKNOWN : operator.isNegated === true;
}

/** Escapes `*` and `?`, so that they match literally. Policy variables are preserved. */
function literal(value: string): string {
  return value.replace(
    /\$\{[^{}]*\}|[*?]/g,
    (found) => found.length === 1 ? `\${${found}}` : found,
  );
}

/** Parses an ISO 8601 date or Unix time in seconds, and returns milliseconds. */
function timeOf(text: string): number | undefined {
  if (/^\d+$/.test(text)) return Number(text) * 1000;
  const ms = ISO_DATE.test(text) ? Date.parse(text) : NaN;
  return Number.isNaN(ms) ? undefined : ms;
}
