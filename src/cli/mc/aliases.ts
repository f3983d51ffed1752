/** Reads and writes the aliases of `mc`, in its own file format and variables. */

import type { Environment } from "../../server/config/flags/flag.ts";

export interface Alias {
  readonly url: string;
  readonly accessKey: string;
  readonly secretKey: string;
}

/** The alias that the real mc defines by default. */
const LOCAL: Alias = { url: "http://localhost:9000", accessKey: "", secretKey: "" };

/** Throws for an unknown alias, which the real mc would take for a local directory. */
export function requireAlias(name: string, dir: string, environment: Environment): Alias {
  const alias = findAlias(name, dir, environment);
  if (alias === undefined) throw new Error(`there is no alias '${name}': run mc alias set first`);
  return alias;
}

export function findAlias(name: string, dir: string, environment: Environment): Alias | undefined {
  const variable = environment[`MC_HOST_${name}`];
  if (variable) {
    const [, scheme, accessKey = "", secretKey = "", host] =
      /^(\w+):\/\/(?:(.*?):(.*)@)?(.*)$/.exec(variable) ?? [];
    return { url: parseOrigin(`${scheme}://${host}`), accessKey, secretKey };
  }
  const alias = new Map(Object.entries(readAliases(dir))).get(name);
  if (alias === undefined) return name === "local" ? LOCAL : undefined;
  return { ...alias, url: parseOrigin(alias.url) };
}

export function saveAlias(name: string, alias: Alias, dir: string): void {
  const aliases = { ...readAliases(dir), [name]: { ...alias, api: "s3v4", path: "auto" } };
  Deno.mkdirSync(dir, { recursive: true, mode: 0o700 });
  const temp = Deno.makeTempFileSync({ dir }); // Only its owner can read the file.
  Deno.writeTextFileSync(temp, JSON.stringify({ version: "10", aliases }));
  Deno.renameSync(temp, `${dir}/config.json`);
}

export function parseOrigin(text: string): string {
  if (/^https?:\/\/[^/@]+\/?$/.test(text) && URL.canParse(text)) return new URL(text).origin;
  throw new Error("the URL of an alias must have the form http[s]://HOST[:PORT]");
}

function readAliases(dir: string): Record<string, Alias> {
  try {
    return JSON.parse(Deno.readTextFileSync(`${dir}/config.json`)).aliases ?? {};
  } catch (error) {
    if (error instanceof Deno.errors.NotFound) return {};
    // The parser's message could quote a secret key.
    throw error instanceof SyntaxError ? new Error(`${dir}/config.json is not valid JSON`) : error;
  }
}
