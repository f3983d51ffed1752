/** Runs a scenario in interleaved rounds. Each round measures every contestant once. */

import { printLine } from "../../src/cli/print.ts";
import { interruption } from "../harness/interruption.ts";
import { median } from "../harness/median.ts";
import type { Run } from "../harness/run.ts";
import type { Bench, Figure } from "./bench.ts";
import { ratioOf, type Scenario, type Target } from "./scenario.ts";

export interface Result {
  readonly scenario: Scenario;
  readonly basisName: string | undefined;
  /** Each contestant's measurements, in round order. */
  readonly rounds: ReadonlyMap<string, readonly Figure[]>;
  readonly medians: ReadonlyMap<string, Figure>;
  /** The error message for each contestant that failed. */
  readonly failures: ReadonlyMap<string, string>;
  /** The ratio of the judged server's median to the baseline's median. */
  readonly ratio: number | undefined;
  readonly targets: readonly JudgedTarget[];
}

export type JudgedTarget = Target & { readonly measured: number; readonly isMet: boolean };

interface Contestant {
  readonly name: string;
  readonly measure: () => Promise<Figure>;
}

/** Runs all rounds of a scenario. A contestant that fails skips the remaining rounds. */
export async function runScenario(run: Run, scenario: Scenario, bench: Bench): Promise<Result> {
  const contestants = contestantsOf(bench, scenario);
  const rounds = new Map<string, Figure[]>();
  const failures = new Map<string, string>();
  await run.rounds(contestants, async (ordered) => {
    for (const { name, measure } of ordered) {
      if (failures.has(name)) continue;
      try {
        bench.pauseAll();
        const figure = await measure();
        rounds.set(name, [...rounds.get(name) ?? [], figure]);
        run.report(name, scenario.name, { ...figure });
      } catch (error) {
        interruption.throwIfAborted();
        failures.set(name, error instanceof Error ? error.message : String(error));
        printLine(Deno.stderr, `${scenario.name}, ${name} FAILED: ${failures.get(name)}`);
      }
    }
  });
  return judge(scenario, contestants[0]?.name, rounds, failures);
}

function contestantsOf(bench: Bench, scenario: Scenario): Contestant[] {
  const { basis, judged, isForPeers, measure } = scenario;
  const byName = (name: string) => ({ name, measure: () => measure(bench, name) });
  const others = judged === "zs3" && bench.options.before !== undefined ? ["zs3-before"] : [];
  const peers = isForPeers ? bench.peers.map(({ name }) => name) : [];
  const named = [judged, ...others, ...peers].map(byName);
  if (basis === undefined) return named;
  const first = typeof basis === "string"
    ? byName(basis)
    : { name: basis.name, measure: () => basis.measure(bench) };
  return [first, ...named];
}

function judge(
  scenario: Scenario,
  firstName: string | undefined,
  rounds: ReadonlyMap<string, readonly Figure[]>,
  failures: ReadonlyMap<string, string>,
): Result {
  const basisName = scenario.basis === undefined ? undefined : firstName;
  const whole = [...rounds].filter(([name]) => !failures.has(name));
  const medians = new Map(whole.map(([name, figures]) => [name, medianFigure(figures)]));
  const ratioTo = (name = basisName ?? "") => {
    const judged = medians.get(scenario.judged);
    const other = medians.get(name);
    return judged && other && ratioOf(scenario.unit, judged.value, other.value);
  };
  const ratio = ratioTo();
  const targets = scenario.targets.flatMap((target) => {
    const { of, name } = target;
    const measured = of === "ratio" ? ratioTo(name) : medians.get(name ?? scenario.judged)?.[of];
    return measured === undefined ? [] : { ...target, measured, isMet: isMet(target, measured) };
  });
  return { scenario, basisName, rounds, medians, failures, ratio, targets };
}

function medianFigure(figures: readonly Figure[]): Figure {
  const of = (field: keyof Figure) => median(figures.map((figure) => figure[field] ?? NaN));
  const value = of("value");
  return figures[0]?.p99Ms === undefined
    ? { value }
    : { value, p50Ms: of("p50Ms"), p99Ms: of("p99Ms") };
}

function isMet({ atLeast = -Infinity, atMost = Infinity }: Target, value: number): boolean {
  return value >= atLeast && value <= atMost;
}
