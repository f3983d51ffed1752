/**
 * Looks up each setting and its source: the command line, the environment, the configuration file
 * or the default.
 */

import { levenshteinDistance } from "@std/text";
import { dropLineEnd } from "../../base/text.ts";
import type { ConfigFile } from "./config_file.ts";
import {
  FLAG_NAMES,
  type FlagName,
  flagOf,
  type FlagValue,
  parserOf,
  SECRET_FILE_VARIABLES,
  variablesOf,
} from "./flags/flags.ts";
import { parseSetting, UsageError, ValueError } from "./usage_error.ts";
import { type Parser, splitList } from "./flags/values.ts";
import { findTranslated, isDisabledOpenId, listHarmlessVariables } from "./minio/variables.ts";
import { resolvePath } from "./paths.ts";
import type { Environment, Given } from "./flags/flag.ts";
import { unlessThrown } from "../../base/errors.ts";

export class Settings {
  readonly #flags: ReadonlyMap<FlagName, string>;
  readonly #environment: Environment;
  readonly #file: ConfigFile | undefined;

  constructor(
    flags: ReadonlyMap<FlagName, string>,
    environment: Environment,
    file?: ConfigFile,
  ) {
    this.#flags = flags;
    this.#environment = environment;
    this.#file = file;
  }

  /**
   * Returns the parsed value. Throws UsageError for an invalid value, without revealing a secret.
   */
  value<Name extends FlagName>(name: Name): FlagValue<Name> {
    // The compiler cannot infer the return type of the flag's parser through the general `Flag`
    // type.
    return this.#parse(name) as FlagValue<Name>;
  }

  /** Works like `value`, but returns undefined for an invalid value. */
  valueIfValid<Name extends FlagName>(name: Name): FlagValue<Name> | undefined {
    return unlessThrown(UsageError, () => this.value(name));
  }

  /** Returns the source of a setting, or undefined if its default applies. */
  findOrigin(name: FlagName): string | undefined {
    return this.find(name)?.origin;
  }

  /** Looks up a setting on the command line, then in the environment, and then in the file. */
  find(name: FlagName): Given | undefined {
    const text = this.#flags.get(name);
    if (text !== undefined) return { text: dropLineEnd(text), origin: `--${name}` };
    for (const variable of variablesOf(name)) {
      const value = dropLineEnd(this.#environment[variable] ?? "");
      if (isSetByOperator(value) && !isDisabledOpenId(variable, this.#environment)) {
        return { text: value, origin: variable };
      }
    }
    const translated = findTranslated(name, this.#environment);
    if (translated !== undefined) return translated;
    const fromFile = this.#file?.texts.get(name);
    return fromFile === undefined
      ? undefined
      : { text: fromFile, origin: `${this.#file?.path}: ${name}` };
  }

  /**
   * Lists the environment variables that are silently ignored. These are MinIO's harmless
   * variables, such as MINIO_UPDATE, and misspelled `ZS3_…` variables, which get a suggestion.
   */
  findIgnored(): string[] {
    const known = FLAG_NAMES.flatMap(variablesOf).filter((name) => name.startsWith("ZS3_"));
    const misspelled = Object.keys(this.#environment).flatMap((name) => {
      if (!name.startsWith("ZS3_") || known.includes(name)) return [];
      if (SECRET_FILE_VARIABLES.includes(name)) return [];
      const suggestion = [...known, ...SECRET_FILE_VARIABLES].find((other) =>
        levenshteinDistance(name, other) <= 2 || name === `${other}_FILE`
      );
      return suggestion === undefined ? [] : [`${name} (did you mean ${suggestion}?)`];
    });
    return [...listHarmlessVariables(this.#environment), ...misspelled];
  }

  #parse(name: FlagName): unknown {
    const flag = flagOf(name);
    const parse = parserOf(name);
    const given = this.find(name);
    if (given === undefined) {
      return flag.fallback === undefined ? undefined : parse(flag.fallback);
    }
    return parseSetting(given.origin, () => {
      if (flag.path === undefined) return parseLeniently(parse, given.text);
      parse(given.text);
      const paths = flag.path === "list" ? splitList(given.text) : [given.text];
      return paths.map((path) => resolvePath(path, this.#environment)).join(",");
    }, flag.isSecret ? undefined : given.text);
  }
}

/**
 * Ignores surrounding blanks and quotes, which `docker run --env-file` passes on, unless they can
 * be part of the value. They can in a secret, so warnings.ts reports them there.
 */
function parseLeniently(parse: Parser<unknown>, text: string): unknown {
  try {
    return parse(text);
  } catch (error) {
    const bare = text.replace(/^ +| +$/g, "").replace(/^(["'])(.+)\1$/s, "$2");
    if (!(error instanceof ValueError) || bare === text || bare === "") throw error;
    return parse(bare);
  }
}

/**
 * Returns false for an empty value, which Compose files use for unset variables, and for an address
 * that Kubernetes injects. If a service is named zs3, every container has a variable such as
 * ZS3_PORT=tcp://10.0.0.7:9000. See
 * https://kubernetes.io/docs/concepts/services-networking/service/#environment-variables
 */
function isSetByOperator(value: string): boolean {
  return value !== "" && !/^(?:tcp|udp|sctp):\/\//.test(value);
}
