/** Breadcrumb navigation, with links to the parents of the current screen. */

import { linkTo } from "./route.ts";

interface BreadcrumbsProps {
  readonly bucket: string;
  readonly prefix: string;
  readonly at?: Date | undefined;
  /** The title of a screen below the folder. Without it, the folder is the current screen. */
  readonly title?: string;
}

export function Breadcrumbs({ bucket, prefix, at, title }: BreadcrumbsProps) {
  const names = prefix.split("/").slice(0, -1);
  const links = [bucket, ...names].map((name, depth) => {
    const path = names.slice(0, depth).map((parent) => `${parent}/`).join("");
    const href = linkTo({ page: "objects", bucket, prefix: path, at });
    return { text: name || "(no name)", href };
  });
  const parents = title === undefined ? links.slice(0, -1) : links;
  const heading = title ?? links.at(-1)?.text;
  return (
    <nav class="breadcrumbs" aria-label="Folders">
      <a href={linkTo({ page: "buckets" })}>Buckets</a>
      {parents.map(({ text, href }) => <a key={href} href={href}>{text}</a>)}
      <h1>{heading}</h1>
    </nav>
  );
}
