/** Renders the plain list of a shared folder that has no `index.html`. */

import { formatBytes } from "../../base/quantities.ts";
import type { ListEntry, ListPage } from "../../store/object_store.ts";
import type { SharedLink } from "../auth/shared_link.ts";
import { text } from "../protocol/xml.ts";
import { encodePath } from "../s3/buckets/location.ts";
import { formatToken } from "../s3/listing/list_token.ts";

/** The query parameter that has the position of a later page. */
export const PAGE_PARAMETER = "after";

const STYLE = "body{font:1rem/1.5 system-ui,sans-serif;max-width:48rem;margin:auto;padding:1rem}" +
  "h1,td{overflow-wrap:anywhere}table{width:100%}td{padding:.4rem 0}" +
  "td+td{text-align:right;white-space:nowrap;padding-left:1rem}";

export function folderPage(link: SharedLink, folder: string, { entries, next }: ListPage): string {
  const sharedName = link.path.split("/").at(-2) ?? link.bucket;
  const title = text(`${sharedName}/${folder.slice(link.path.length)}`);
  const up = folder === link.path ? "" : `<p><a href="../">Parent folder</a></p>\n`;
  const rows = entries.map((entry) => entryRow(entry, folder)).join("");
  const more = next && `<p><a href="?${PAGE_PARAMETER}=${formatToken(next)}">Next page</a></p>\n`;
  return `<!doctype html>
<html lang="en">
<meta name="viewport" content="width=device-width, initial-scale=1">
<meta name="color-scheme" content="light dark">
<title>${title}</title>
<style>${STYLE}</style>
<h1>${title}</h1>
${up}${rows === "" ? "<p>There are no files here.</p>" : `<table>\n${rows}</table>`}
${more ?? ""}<p>This link expires on ${new Date(link.expiresMs).toUTCString()}.</p>
</html>
`;
}

function entryRow(entry: ListEntry, folder: string): string {
  const name = (entry.kind === "prefix" ? entry.prefix : entry.object.key).slice(folder.length);
  if (name === "") return ""; // This is the marker of the folder itself.
  // The leading "./" keeps the name "/", of a key with two slashes, inside the folder.
  const href = `./${encodePath(name)}`;
  const size = entry.kind === "prefix" ? "" : formatBytes(entry.object.size);
  return `<tr><td><a href="${href}">${text(name)}</a></td><td>${size}</td></tr>\n`;
}
