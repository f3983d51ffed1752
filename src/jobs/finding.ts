/** Defines the one vocabulary for the results of comparing a key with its copy. */

/** The result of inspecting one key. "verified" means that it matches at the requested depth. */
export type Finding = { readonly kind: "verified" } | {
  readonly kind: DifferenceKind | "unverified";
  readonly reason: string;
  /** Whether the bytes must be sent again, although the copy's metadata matches. */
  readonly needsBytes?: boolean;
  /** Whether the key is missing only because it still waits for its first copy. */
  readonly isPending?: boolean;
};

/**
 * - "newer": the target has a newer object from another writer.
 * - "extra": only the target has the key.
 * - "unlisted": the target has the object but omits it from listings, so a restore misses it.
 * - "archived": the copy is in an archive storage class, so a restore cannot read it.
 * - "uncopyable": an error prevents the copy or the comparison of this key.
 */
export type DifferenceKind =
  | "missing"
  | "different"
  | "newer"
  | "extra"
  | "unlisted"
  | "archived"
  | "uncopyable";

export const VERIFIED = { kind: "verified" } as const;

/** Returns whether a finding shows that a restore would fail or return another state. */
export function preventsRestore({ kind }: Finding): boolean {
  return ["missing", "different", "unlisted", "archived"].includes(kind);
}
