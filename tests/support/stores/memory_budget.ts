import { setMemoryBudget, USUAL_BUDGET_BYTES } from "../../../src/base/memory.ts";

/** Sets this thread's memory budget until the result is disposed. */
export function useMemoryBudget(bytes: number, limitBytes?: number): Disposable {
  setMemoryBudget(bytes, limitBytes);
  return { [Symbol.dispose]: () => setMemoryBudget(USUAL_BUDGET_BYTES) };
}
