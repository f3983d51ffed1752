/** A table with one row of headings. */

import type { ComponentChildren } from "preact";

interface TableProps {
  readonly class?: string;
  /** The CSS class of each column, by its heading. */
  readonly columns: Readonly<Record<string, string>>;
  readonly children: ComponentChildren;
}

export function Table({ class: name = "", columns, children }: TableProps) {
  const headings = Object.entries(columns);
  return (
    <table class={`list ${name}`}>
      <thead>
        <tr>{headings.map(([text, kind]) => <th key={text} class={kind}>{text}</th>)}</tr>
      </thead>
      <tbody>{children}</tbody>
    </table>
  );
}
