/** Renders the list of a shared folder that has no `index.html`. */

import { LIMITS } from "../../base/limits.ts";
import { formatBytes } from "../../base/quantities.ts";
import type { ListPosition } from "../../store/object_store.ts";
import type { SharedLink } from "../auth/shared_link.ts";
import { text } from "../protocol/xml.ts";
import { encodePath } from "../s3/buckets/location.ts";
import { formatToken } from "../s3/listing/list_token.ts";
import { folderNameOf, type LinkCall, listSharedFolder, pathOfEntry } from "./read_shared.ts";

/** The query parameter that has the position of a later page. */
export const PAGE_PARAMETER = "after";
/** The query parameter that asks for the folder as a ZIP file. */
export const ZIP_PARAMETER = "zip";

interface Row {
  readonly name: string;
  /** The size of a file, or undefined for a folder. */
  readonly sizeBytes: number | undefined;
}

export interface FolderList {
  readonly rows: readonly Row[];
  readonly isFirst: boolean;
  readonly next: ListPosition | undefined;
}

const STYLE = "body{font:1rem/1.5 system-ui,sans-serif;max-width:48rem;margin:auto;padding:1rem}" +
  "h1{font-size:1.5rem}h1,td{overflow-wrap:anywhere}table{width:100%;border-collapse:collapse}" +
  "td{border-bottom:1px solid #8884}td a{display:block;padding:.6rem 0;text-decoration:none}" +
  "td+td{width:1%;text-align:right;white-space:nowrap;padding-left:1rem}.folder{font-weight:600}" +
  ".zip{display:inline-block;padding:.6rem 1rem;border-radius:.4rem;background:#1d5fd0;" +
  "color:#fff;text-decoration:none}";

/** Compares the numbers in names by their values, so that "IMG_2" precedes "IMG_10". */
const compareNames = new Intl.Collator("en", { numeric: true }).compare;

/** Reads as many entries as one page shows, and sorts them naturally with the folders first. */
export async function readFolderList(
  call: LinkCall,
  folder: string,
  after: ListPosition | undefined,
): Promise<FolderList> {
  const rows: Row[] = [];
  let chars = 0;
  let next = after;
  do {
    const page = await listSharedFolder(call, folder, next);
    for (const entry of page.entries) {
      const name = pathOfEntry(entry).slice(folder.length);
      if (name === "") continue; // This is the marker of the folder itself.
      rows.push({ name, sizeBytes: entry.kind === "prefix" ? undefined : entry.object.size });
      chars += name.length;
    }
    next = page.next;
  } while (next && rows.length < LIMITS.sharedPageEntriesMax && chars < LIMITS.sharedPageCharsMax);
  return { rows: rows.sort(compareRows), isFirst: after === undefined, next };
}

export function folderPage(link: SharedLink, folder: string, list: FolderList): string {
  const { rows, isFirst, next } = list;
  const title = text(`${folderNameOf(link.bucket, link.path)}/${folder.slice(link.path.length)}`);
  const parts = [
    folder !== link.path && `<p><a href="../">Parent folder</a></p>`,
    rows.length > 0 && `<p><a class="zip" href="?${ZIP_PARAMETER}">Download all as ZIP</a></p>`,
    (next || !isFirst) && "<p>This folder has several pages, and each is sorted on its own.</p>",
    rows.length > 0
      ? `<table>\n${rows.map(formatRow).join("")}</table>`
      : "<p>There are no files here.</p>",
    next && `<p><a href="?${PAGE_PARAMETER}=${formatToken(next)}">Next page</a></p>`,
  ];
  return `<!doctype html>
<html lang="en">
<meta name="viewport" content="width=device-width, initial-scale=1">
<meta name="color-scheme" content="light dark">
<title>${title}</title>
<style>${STYLE}</style>
<h1>${title}</h1>
${parts.filter(Boolean).join("\n")}
<p>This link expires on ${new Date(link.expiresMs).toUTCString()}.</p>
</html>
`;
}

function compareRows(a: Row, b: Row): number {
  const isFile = ({ sizeBytes }: Row) => Number(sizeBytes !== undefined);
  return isFile(a) - isFile(b) || compareNames(a.name, b.name);
}

function formatRow({ name, sizeBytes }: Row): string {
  // The leading "./" keeps the name "/", of a key with two slashes, inside the folder.
  const cell = `<td><a href="./${encodePath(name)}">${text(name)}</a></td>`;
  return sizeBytes === undefined
    ? `<tr class="folder">${cell}<td></td></tr>\n`
    : `<tr>${cell}<td>${formatBytes(sizeBytes)}</td></tr>\n`;
}
