/** The active fault rules, and the choice of the fault for a request. */

import { hash } from "node:crypto";
import { invalidArgument } from "../../base/errors.ts";
import { LIMITS } from "../../base/limits.ts";
import type { Operation } from "../protocol/operation.ts";
import type { Fault, FaultRule } from "./fault_rule.ts";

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

function matches({ operations, bucket, keyPrefix }: FaultRule, operation: Operation): boolean {
  return operations.includes(operation.name) &&
    (bucket === undefined || (operation.kind !== "service" && operation.bucket === bucket)) &&
    (!keyPrefix || (operation.kind === "object" && operation.key.startsWith(keyPrefix)));
}

/** Returns the number at `index` in the seed's sequence, which is uniform in [0, 1). */
function draw(seed: number, index: number): number {
  return parseInt(hash("sha256", `${seed}:${index}`).slice(0, 8), 16) / 2 ** 32;
}
