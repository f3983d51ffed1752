/** The settings that the server embeds in the HTML page. */

import type { LIMITS } from "../../../base/limits.ts";

type Limit = "zipEntriesMax" | "zipManifestBytesMax" | "consoleObjectsMax" | "pastPreviewBytesMax";

const {
  port = "",
  url,
  region = "us-east-1",
  version = "",
  base = "",
  provider,
  limits = "{}",
  defaultKeys,
} = document.documentElement.dataset;

export const SERVER = {
  /** The S3 endpoint. */
  url: url || `${location.protocol}//${location.hostname}:${port}`,
  /** The port on which the server listens, which a proxy's URL does not show. */
  port,
  region,
  version,
  /** The path under which the console is served, without a trailing slash. */
  basePath: base,
  /** The name of the identity provider, or undefined without single sign-on. */
  provider: provider || undefined,
  usesDefaultKeys: defaultKeys === "true",
  limits: JSON.parse(limits) as Pick<typeof LIMITS, Limit>,
} as const;
