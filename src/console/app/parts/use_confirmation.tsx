/** A hook with which an action pauses until the user has accepted or declined its warnings. */

import { findVersionLoss } from "../api/in_force.ts";
import { Dialog } from "./dialog.tsx";
import { Warnings } from "./states.tsx";
import { useQuestion } from "./use_question.ts";

/** Returns the open dialog, and a function that shows it and returns whether the user agrees. */
export function useConfirmation(title: string, action: string) {
  const [question, ask] = useQuestion<boolean>();
  const confirm = (warnings: readonly string[]): Promise<boolean> =>
    ask((answer) => (
      // The key keeps the dialog of one question from being reused for the next.
      <Dialog
        key={warnings.join()}
        {...{ title, action }}
        isDanger
        onClose={() => answer(false)}
        onSubmit={() => answer(true)}
      >
        <Warnings texts={warnings} />
      </Dialog>
    ));
  return [question, confirm] as const;
}

/**
 * Asks until the user has accepted every warning that `find` returns, because more can arise while
 * the question is open. Returns false if the user declines.
 */
export async function acceptsAll(
  confirm: (warnings: readonly string[]) => Promise<boolean>,
  find: () => Promise<readonly string[]>,
  accepted: readonly string[] = [],
): Promise<boolean> {
  const warnings = await find();
  if (warnings.every((text) => accepted.includes(text))) return true;
  return await confirm(warnings) && await acceptsAll(confirm, find, warnings);
}

/** Returns the open dialog, and a form of `acceptsAll` that throws if the user declines. */
export function useGuard(title: string) {
  const [question, confirm] = useConfirmation(title, "Continue");
  const guard = async (find: () => Promise<readonly string[]>): Promise<void> => {
    if (!await acceptsAll(confirm, find)) throw new Error("Nothing was changed.");
  };
  return [question, guard] as const;
}

/**
 * Returns the open dialog, and a function to call before keys are written or deleted. It asks if
 * that destroys a noncurrent version, and throws if the user declines.
 */
export function useVersionGuard(bucket: string) {
  const [question, ask] = useGuard("Delete noncurrent versions too?");
  const guard = (keys: readonly string[]) =>
    ask(async () => await findVersionLoss(bucket, keys) ?? []);
  return [question, guard] as const;
}
