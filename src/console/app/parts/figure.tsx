/** One entry of a description list. */

import type { ComponentChildren } from "preact";

interface FigureProps {
  readonly name: string;
  readonly value: ComponentChildren;
  readonly hint?: ComponentChildren;
  /** Further `dd` elements. */
  readonly children?: ComponentChildren;
}

export function Figure({ name, value, hint, children }: FigureProps) {
  return (
    <div>
      <dt>{name}</dt>
      <dd>{value}</dd>
      {hint && <dd class="hint">{hint}</dd>}
      {children}
    </div>
  );
}

type Pair = readonly [name: string, value: string | undefined];

/** Omits the pairs whose value is undefined. */
export function PairList({ pairs }: { readonly pairs: readonly Pair[] }) {
  return (
    <dl class="facts">
      {pairs.map(([name, value]) =>
        value !== undefined && <Figure key={name} {...{ name, value }} />
      )}
    </dl>
  );
}
