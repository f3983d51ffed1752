/** Selects the HTTP listener and parses its connection limits. */

import type { Settings } from "./settings.ts";
import { UsageError } from "./usage_error.ts";

/** `Deno.serve` has no API for connections, so only the node listener can enforce these flags. */
const CONNECTION_FLAGS = [
  "max-connections",
  "header-timeout",
  "idle-timeout",
  "reply-timeout",
] as const;

/** Throws UsageError if a connection limit is combined with a listener that cannot enforce it. */
export function parseHttp(settings: Settings, isMinioCommand: boolean) {
  const [limit] = CONNECTION_FLAGS.flatMap((name) => settings.findOrigin(name) ?? []);
  // The fault `cut` of `--testing` closes single connections.
  const needsConnections = limit !== undefined || settings.value("testing") === true;
  // MinIO accepts the `Upgrade: h2c` that Java's HttpClient sends, which `Deno.serve` rejects.
  const listener = settings.value("http") ?? (needsConnections || isMinioCommand ? "node" : "deno");
  if (listener === "node") {
    return {
      listener,
      connectionsMax: settings.value("max-connections"),
      headMsMax: settings.value("header-timeout"),
      idleMsMax: settings.value("idle-timeout"),
      replyMsMax: settings.value("reply-timeout"),
    };
  }
  if (limit === undefined) return { listener };
  const origin = settings.findOrigin("http");
  throw new UsageError(
    `${limit} requires the node listener, but ${origin} selects deno: remove one of the two`,
  );
}
