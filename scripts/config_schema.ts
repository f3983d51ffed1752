/**
 * Generates src/server/config/zs3.schema.json from the flag table: `deno run -A
 * scripts/config_schema.ts`. A test fails if the file is out of date. The schema is for editors,
 * and the server does its own validation.
 */

import {
  FLAG_NAMES,
  type FlagName,
  flagOf,
  isFileFlag,
  isSwitch,
  parserOf,
} from "../src/server/config/flags/flags.ts";

type Schema = Readonly<Record<string, unknown>>;

/** An entry of `replicate`, whose timetable has a comma after each time. */
const TIMETABLE_ITEM = "^(?:[^,]|:[0-9][0-9],)+$";

/** Returns a JSON Schema 2020-12 document. */
export function configSchema(): Schema {
  const names = FLAG_NAMES.filter(isFileFlag);
  return {
    $schema: "https://json-schema.org/draft/2020-12/schema",
    title: "zs3 --config",
    description: "Settings of zs3. Flags and environment variables override them.",
    type: "object",
    additionalProperties: false,
    properties: {
      $schema: { type: "string" },
      ...Object.fromEntries(names.map((name) => [name, propertyOf(name)])),
    },
  };
}

function propertyOf(name: FlagName): Schema {
  const { help, fallback } = flagOf(name);
  return {
    description: help,
    ...typeOf(name),
    ...(fallback === undefined ? {} : { default: valueOf(name, fallback) }),
  };
}

function typeOf(name: FlagName): Schema {
  if (isSwitch(name)) return { type: "boolean" };
  const { json } = parserOf(name);
  switch (json?.kind) {
    case "integer": {
      const number = { type: "integer", minimum: json.min, maximum: json.max };
      return json.word === undefined ? number : { anyOf: [number, { const: json.word }] };
    }
    case "object":
      return { type: ["object", "string"] };
    case "words":
      return { enum: json.words };
    case "list":
      return {
        anyOf: [
          { type: "string", minLength: 1 },
          {
            type: "array",
            items: { type: "string", pattern: name === "replicate" ? TIMETABLE_ITEM : "^[^,]+$" },
          },
        ],
      };
    case undefined:
      return { type: "string", minLength: 1 };
  }
}

function valueOf(name: FlagName, text: string): unknown {
  return parserOf(name).json?.kind === "integer" ? Number(text) : text;
}

if (import.meta.main) {
  const file = new URL("../src/server/config/zs3.schema.json", import.meta.url);
  await Deno.writeTextFile(file, JSON.stringify(configSchema(), null, 2) + "\n");
}
