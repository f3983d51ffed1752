/** A table with one row of headings. */

import type { ComponentChildren } from "preact";

export type Cells = Readonly<Record<string, ComponentChildren>>;

interface TableProps {
  readonly class?: string;
  /** The CSS class of each column, by its heading. "unseen" hides only the heading's text. */
  readonly columns: Readonly<Record<string, string>>;
  /** The cells of each row, by heading. They get the classes of their columns. */
  readonly rows?: readonly Cells[];
  /** The rows that need other markup. */
  readonly children?: ComponentChildren;
}

export function Table({ class: name = "", columns, rows, children }: TableProps) {
  const kinds = Object.entries(columns);
  const headings = kinds.map(([text, kind]) =>
    kind === "unseen"
      ? (
        <th key={text}>
          <span class={kind}>{text}</span>
        </th>
      )
      : <th key={text} class={kind}>{text}</th>
  );
  return (
    <table class={`list ${name}`}>
      <thead>
        <tr>{headings}</tr>
      </thead>
      <tbody>
        {rows?.map((cells, row) => (
          <tr key={row}>
            {kinds.map(([text, kind]) => <td key={text} class={kind}>{cells[text]}</td>)}
          </tr>
        ))}
        {children}
      </tbody>
    </table>
  );
}
