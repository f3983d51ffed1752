/** The definition of one flag in the flag table. */

import {
  parseBytes,
  parseCount,
  parseDurationMs,
  parseObject,
  type Parser,
  parseSecretKey,
} from "./values.ts";

export interface Flag {
  /**
   * The heading under which `--help` lists a setting. A flag without a group is an option for one
   * run of a command, and has neither an environment variable nor a configuration key.
   */
  readonly group?: "Server" | "Access" | "Storage" | "Cluster" | "Replication" | "Other";
  readonly help: string;
  /** The name of the value in `--help`. A flag without a placeholder is a switch. */
  readonly placeholder?: string;
  /** The parser. By default a switch is a boolean, and any other value is one line of text. */
  readonly parse?: Parser<unknown>;
  /** The default, in command-line form. Without a default, an unset flag is undefined. */
  readonly fallback?: string;
  readonly short?: string;
  /** Alternative environment variables, which are read in this order after `ZS3_…`. */
  readonly aliases?: readonly string[];
  /** Marks a value that must never appear in a message. */
  readonly isSecret?: true;
  /** Marks a path, or a list of paths, to which the rules in paths.ts apply. */
  readonly path?: "one" | "list";
  /**
   * Marks a flag of MinIO or of an earlier version. It is accepted and ignored, so that startup
   * does not fail.
   */
  readonly isRemoved?: true;
}

// The kinds of value that several flags take.
export const DURATION = { placeholder: "DURATION", parse: parseDurationMs };
export const INTERVAL = {
  placeholder: "DURATION",
  parse: (text: string) => text === "off" ? Infinity : parseDurationMs(text),
};
export const COUNT = { placeholder: "NUMBER", parse: parseCount };
export const SIZE = { placeholder: "SIZE", parse: parseBytes };
export const OBJECT = { placeholder: "JSON", parse: parseObject };
export const FILE = { placeholder: "FILE", path: "one" } as const;
export const SECRET = { placeholder: "SECRET", parse: parseSecretKey, isSecret: true } as const;

export type Environment = Readonly<Record<string, string | undefined>>;

/**
 * A setting's raw value and its source, such as `--port`, `MINIO_ROOT_USER` or `zs3.json: port`.
 */
export interface Given {
  readonly text: string;
  readonly origin: string;
}
