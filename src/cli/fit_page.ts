/** Fits a page of the manual to the width of a terminal. */

import { wrap } from "../server/config/help.ts";

/** Removes comments and images, and turns each table that is too wide into a list of its rows. */
export function fitPage(page: string, columns: number): string {
  return page.replace(/^(?:<!--.*-->|!\[.*\))\n+/gm, "").replace(/(?:^\|.*\n)+/gm, (table) => {
    const lines = table.trimEnd().split("\n");
    if (lines.every(({ length }) => length <= columns)) return table;
    const [headings = [], _rule, ...rows] = lines.map(splitCells);
    return rows.map((cells) => formatRow(headings, cells, columns)).join("\n");
  }).trimEnd();
}

function splitCells(line: string): string[] {
  return line.split(/(?<!\\)\|/).slice(1, -1).map((cell) => cell.trim().replaceAll("\\|", "|"));
}

function formatRow(headings: readonly string[], cells: readonly string[], columns: number): string {
  const fields = cells.flatMap((cell, at) =>
    cell === "" ? [] : headings[at] ? `${headings[at]}: ${cell}` : cell
  );
  return `- ${fields.map((field) => wrap(field, columns - 4).join("\n    ")).join("\n  ")}\n`;
}
