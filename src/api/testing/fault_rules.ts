/** The rules that `inject` adds: their validation, and the choice of the fault for a request. */

import { hash } from "node:crypto";
import { invalidArgument } from "../../base/errors.ts";
import { LIMITS } from "../../base/limits.ts";
import type { Operation } from "../protocol/operation.ts";
import { isOperatorBucketName } from "../../store/names.ts";
import { findStatus } from "../protocol/error_reply.ts";
import { Fields } from "../protocol/json_fields.ts";
import { ALL_OPERATIONS } from "../s3/operations.ts";

export type Fault =
  | {
    readonly kind: "error" | "errorAfterWrite" | "errorIn200";
    readonly code: string;
    readonly status: number;
  }
  | { readonly kind: "delay"; readonly ms: number }
  | { readonly kind: "bandwidth"; readonly bytesPerSecond: number }
  | { readonly kind: "cut"; readonly afterBytes: number | undefined };

export interface FaultRule {
  /** The names of the operations that the rule applies to. */
  readonly operations: readonly string[];
  readonly bucket: string | undefined;
  readonly keyPrefix: string | undefined;
  readonly times: number;
  readonly probability: number;
  readonly seed: number;
  readonly fault: Fault;
}

/** The operations for which S3 may send its status before it knows the result. */
export const EARLY_STATUS_OPERATIONS: readonly string[] = [
  "CopyObject",
  "UploadPartCopy",
  "CompleteMultipartUpload",
];

/** "Action" stands for all of IAM and STS, whose operation is unknown until its handler runs. */
const OPERATIONS = ALL_OPERATIONS
  .filter(({ name, implementation }) => implementation !== undefined && name !== "Action")
  .map(({ name }) => name);

/** The statuses of errors that clients commonly handle, but that zs3 itself never reports. */
const OTHER_ERRORS: ReadonlyMap<string, number> = new Map([
  ["AccountProblem", 403],
  ["AllAccessDisabled", 403],
  ["ConditionalRequestConflict", 409],
  ["InvalidObjectState", 403],
  ["OperationAborted", 409],
  ["TokenRefreshRequired", 400],
]);

interface ActiveRule {
  readonly rule: FaultRule;
  /** The number of requests that the rule was offered. */
  draws: number;
  hits: number;
}

export class FaultRules {
  readonly #active = new Set<ActiveRule>();

  add(rule: FaultRule): void {
    if (this.#active.size >= LIMITS.testingRulesMax) {
      throw invalidArgument(
        `At most ${LIMITS.testingRulesMax} rules can be active. Call reset first.`,
      );
    }
    this.#active.add({ rule, draws: 0, hits: 0 });
  }

  /** Returns the fault of the oldest rule that selects the request, and counts it as used. */
  take(operation: Operation): Fault | undefined {
    for (const active of this.#active) {
      const { rule } = active;
      if (!matches(rule, operation) || draw(rule.seed, active.draws++) >= rule.probability) {
        continue;
      }
      if (++active.hits === rule.times) this.#active.delete(active);
      return rule.fault;
    }
    return undefined;
  }

  clear(): void {
    this.#active.clear();
  }
}

/** Throws InvalidArgument for an unknown field, a bad value, or a rule that can never apply. */
export function parseFaultRule(input: unknown): FaultRule {
  const fields = new Fields(input, "the rule");
  const fault = parseFault(fields.take("fault"));
  const rule = {
    operations: parseOperations(fields.string("operation"), fault),
    bucket: fields.string("bucket"),
    keyPrefix: fields.string("keyPrefix"),
    times: fields.integer("times", 1) ?? Infinity,
    probability: fields.number("probability", 0, 1) ?? 1,
    seed: fields.integer("seed", 0) ?? 0,
    fault,
  };
  fields.refuseOthers();
  if (rule.bucket === undefined || isOperatorBucketName(rule.bucket)) return rule;
  throw invalidArgument("bucket must be a valid bucket name.");
}

function parseOperations(name: string | undefined, { kind }: Fault): readonly string[] {
  const possible = kind === "errorIn200" ? EARLY_STATUS_OPERATIONS : OPERATIONS;
  if (name === undefined) return possible;
  if (possible.includes(name)) return [name];
  throw invalidArgument(
    kind === "errorIn200"
      ? `errorIn200 applies only to ${possible.join(", ")}.`
      : "operation must be an S3 operation that zs3 implements, such as PutObject.",
  );
}

function parseFault(input: unknown): Fault {
  if (input === undefined) throw invalidArgument('fault is required, for example "SlowDown".');
  if (typeof input === "string") return parseFault({ kind: "error", code: input });
  const fields = new Fields(input, "fault");
  const fault = readFault(fields);
  fields.refuseOthers();
  return fault;
}

function readFault(fields: Fields): Fault {
  const kind = fields.string("kind");
  switch (kind) {
    case "error":
    case "errorAfterWrite":
    case "errorIn200": {
      const code = fields.string("code") ?? (kind === "error" ? missing("code") : "InternalError");
      if (!/^[A-Za-z][A-Za-z0-9.]{0,99}$/.test(code)) {
        throw invalidArgument("code must be an S3 error code, such as SlowDown.");
      }
      const status = kind === "errorIn200"
        ? 200
        : fields.integer("status", 400, 599) ?? findStatus(code) ?? OTHER_ERRORS.get(code);
      if (status !== undefined) return { kind, code, status };
      throw invalidArgument(
        `The error code ${code} is unknown. Correct it, or give the fault a status.`,
      );
    }
    case "delay":
      return { kind, ms: fields.number("ms", 0, LIMITS.testingDelayMsMax) ?? missing("ms") };
    case "bandwidth":
      return {
        kind,
        bytesPerSecond: fields.integer("bytesPerSecond", 1) ?? missing("bytesPerSecond"),
      };
    case "cut":
      return { kind, afterBytes: fields.integer("afterBytes", 0) };
    default:
      throw invalidArgument(
        "kind must be error, errorAfterWrite, errorIn200, delay, bandwidth or cut.",
      );
  }
}

function missing(name: string): never {
  throw invalidArgument(`This kind of fault requires ${name}.`);
}

function matches({ operations, bucket, keyPrefix }: FaultRule, operation: Operation): boolean {
  return operations.includes(operation.name) &&
    (bucket === undefined || (operation.kind !== "service" && operation.bucket === bucket)) &&
    (!keyPrefix || (operation.kind === "object" && operation.key.startsWith(keyPrefix)));
}

/** Returns the number at `index` in the seed's sequence, which is uniform in [0, 1). */
function draw(seed: number, index: number): number {
  return parseInt(hash("sha256", `${seed}:${index}`).slice(0, 8), 16) / 2 ** 32;
}
