/** A hook with which an action pauses until the user has answered a dialog. */

import type { ComponentChildren } from "preact";
import { useState } from "preact/hooks";

/**
 * Returns the dialog, which calls `answer`. If there is nothing to ask, it calls `answer` itself.
 */
type Render<Answer> = (answer: (value: Answer) => void) => ComponentChildren;

/** Returns the dialog of the open question, and the function that asks one. */
export function useQuestion<Answer>() {
  const [question, setQuestion] = useState<ComponentChildren>();
  const ask = (render: Render<Answer>): Promise<Answer> =>
    new Promise<Answer>((answer) => setQuestion(render(answer)))
      .finally(() => setQuestion(undefined));
  return [question, ask] as const;
}
