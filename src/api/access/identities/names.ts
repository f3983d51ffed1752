/** The rules for the names of users, groups and policies, and for chosen credentials. */

/** The rules, as phrases that complete "must …". */
export const NAME_RULE =
  "have 1 to 255 characters, without control characters, %2F, or a space at either end";
export const ACCESS_KEY_RULE = "have 3 to 128 characters, without control characters, commas, " +
  "equals signs, or a space at either end";
export const SECRET_KEY_RULE = "have 8 to 256 characters, without control characters";

const PRINTABLE = /^(?!\s)[^\p{Cc}\p{Cs}\p{Zl}\p{Zp}\p{Noncharacter_Code_Point}]{1,255}(?<!\s)$/u;

/**
 * Accepts more than AWS does, because MinIO does, and because identity providers name groups
 * `/staff/external` or `Domain Users`.
 */
export function isName(text: string): boolean {
  return PRINTABLE.test(text) && !text.includes("%2F");
}

/** The excluded characters are separators in the Authorization header. */
export function isAccessKey(text: string): boolean {
  return PRINTABLE.test(text) && /^[^=,]{3,128}$/.test(text);
}

export function isSecretKey(text: string): boolean {
  return /^[^\p{Cc}\p{Cs}]{8,256}$/u.test(text);
}

/**
 * Returns a user's name as it appears in an ARN. With a literal slash, the common pattern for a
 * user's own resources in any path would give `ann` control of the user `team/ann`.
 */
export function escapeUserName(name: string): string {
  return name.replaceAll("/", "%2F");
}
