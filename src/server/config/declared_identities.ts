/** Parses the settings `users` and `policies`. Messages never contain a secret key. */

import type { KeyPair } from "../../api/auth/keyring.ts";
import {
  ACCESS_KEY_RULE,
  isAccessKey,
  isName,
  isSecretKey,
  NAME_RULE,
  SECRET_KEY_RULE,
} from "../../api/access/identities/names.ts";
import { checkDocument } from "../../api/access/policy/check_document.ts";
import type { DeclaredIdentities, DeclaredUser } from "../../api/iam/declared_identities.ts";
import type { Fields } from "../../api/protocol/json_body.ts";
import { S3Error } from "../../base/errors.ts";
import { isJsonObject } from "../../base/json.ts";
import { dropLineEnd, readTextFile, TextError } from "../../base/text.ts";
import { resolvePath } from "./paths.ts";
import type { Settings } from "./settings.ts";
import type { Environment } from "./flags/flag.ts";
import { UsageError, ValueError } from "./usage_error.ts";

export const SECRET_FIELDS = ["secretKey", "secretKeyFile", "secretKeyVariable"];
const USER_FIELDS = ["accessKey", ...SECRET_FIELDS, "policies"];

/** Returns undefined if nothing is declared. Reads the secret keys, and throws UsageError. */
export function parseDeclaredIdentities(
  settings: Settings,
  environment: Environment,
  configured: readonly KeyPair[],
): DeclaredIdentities | undefined {
  const taken = new Set(configured.map(({ accessKeyId }) => accessKeyId));
  const policies = parseEach(settings, "policies", (name, fields) => {
    return { name, document: checkDocument(JSON.stringify(fields), "identity") };
  });
  const users = parseEach(settings, "users", (name, fields) => {
    const user = parseUser(name, fields, environment);
    if (taken.has(user.accessKey) || configured.some(({ accessKeyId }) => accessKeyId === name)) {
      throw new ValueError("the name or the access key is already used by other credentials");
    }
    taken.add(user.accessKey);
    return user;
  });
  return users.length + policies.length === 0 ? undefined : { policies, users };
}

/** Parses each entry of a setting, and adds the setting and the entry's name to any error. */
export function parseEach<T>(
  settings: Settings,
  setting: "users" | "policies" | "caches",
  parse: (name: string, fields: Fields) => T,
): T[] {
  return Object.entries(settings.value(setting) ?? {}).map(([name, fields]) => {
    try {
      if (!isName(name)) throw new ValueError(`a name must ${NAME_RULE}`);
      if (!isJsonObject(fields)) throw new ValueError("the value must be an object");
      return parse(name, fields);
    } catch (error) {
      const isInvalid = error instanceof ValueError || error instanceof TextError ||
        error instanceof S3Error;
      if (!isInvalid) throw error;
      const place = `${settings.findOrigin(setting)}: ${JSON.stringify(name)}`;
      throw new UsageError(`${place}: ${error.message}`);
    }
  });
}

function parseUser(name: string, fields: Fields, environment: Environment): DeclaredUser {
  if (Object.keys(fields).some((field) => !USER_FIELDS.includes(field))) {
    throw new ValueError(`a user can have only the fields ${USER_FIELDS.join(", ")}`);
  }
  const { accessKey = name, policies = [] } = fields;
  if (typeof accessKey !== "string" || !isAccessKey(accessKey)) {
    throw new ValueError(`the access key must ${ACCESS_KEY_RULE}`);
  }
  if (!Array.isArray(policies) || !policies.every((each) => typeof each === "string")) {
    throw new ValueError("policies must be an array of names");
  }
  const secretKey = readSecretKey(fields, environment);
  if (!isSecretKey(secretKey)) throw new ValueError(`the secret key must ${SECRET_KEY_RULE}`);
  return { name, accessKey, secretKey, policies };
}

/** Reads the secret key from the one of SECRET_FIELDS that is set. */
export function readSecretKey(fields: Fields, environment: Environment): string {
  const [field = "", ...others] = SECRET_FIELDS.filter((name) => name in fields);
  const text = fields[field];
  if (typeof text !== "string" || others.length > 0) {
    throw new ValueError(`set exactly one of ${SECRET_FIELDS.join(", ")} to a string`);
  }
  if (field === "secretKey") return text;
  if (field === "secretKeyFile") return readTextFile(resolvePath(text, environment)).trim();
  const value = Object.hasOwn(environment, text) ? environment[text] : undefined;
  if (value) return dropLineEnd(value);
  throw new ValueError("the variable that secretKeyVariable names is not set");
}
