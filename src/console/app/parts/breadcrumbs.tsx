/** Breadcrumb navigation, with links to the parents of the current screen. */

import { linkTo, type Route } from "./route.ts";

export interface BreadcrumbsProps {
  /** The parent links, outermost first. */
  readonly links: readonly (readonly [text: string, route: Route])[];
  /** The title of the current screen. */
  readonly title: string;
}

export function Breadcrumbs({ links, title }: BreadcrumbsProps) {
  return (
    <nav class="breadcrumbs" aria-label="Folders">
      {links.map(([text, route]) => <a key={linkTo(route)} href={linkTo(route)}>{text}</a>)}
      <h1>{title}</h1>
    </nav>
  );
}

/** Returns the links from the bucket list down to a folder. */
export function linksTo(bucket: string, prefix: string, time?: Date): BreadcrumbsProps["links"] {
  const names = prefix.split("/").slice(0, -1);
  return [
    ["Buckets", { page: "buckets" }],
    [bucket, { page: "objects", bucket, prefix: "", at: time }],
    ...names.map((name, at): [string, Route] => [
      name || "(no name)",
      { page: "objects", bucket, prefix: `${names.slice(0, at + 1).join("/")}/`, at: time },
    ]),
  ];
}
