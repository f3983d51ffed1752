/** The placeholders of the policy templates, which the user must replace before saving. */

import { findMisspelledRestriction } from "../../../api/access/actions/unknown_actions.ts";

export const PLACEHOLDERS = { user: "NAME", bucket: "BUCKET", folder: "FOLDER" } as const;

/** Matches a placeholder only where a template puts it, so that real names can contain the word. */
const PLACEHOLDER = new RegExp([
  `(?<=:user/)${PLACEHOLDERS.user}(?=")`,
  `(?<=:::)${PLACEHOLDERS.bucket}(?=["/])`,
  `(?<=["/])${PLACEHOLDERS.folder}(?=/\\*")`,
].join("|"));

/** Returns an error message if the policy still contains a placeholder. */
export function findPlaceholderFault(text: string): string | undefined {
  const name = PLACEHOLDER.exec(text)?.[0];
  return name && `Replace the placeholder ${name} with a real name.`;
}

/** Returns the document. Throws for a template's placeholder, or a misspelled restriction. */
export function requireCompleted(document: string): string {
  const fault = findPlaceholderFault(document) ?? findMisspelledRestriction(document);
  if (fault !== undefined) throw new Error(fault);
  return document;
}
