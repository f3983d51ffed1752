import { closestString, levenshteinDistance } from "@std/text";

/**
 * Suggests the word that `typed` most likely stands for, or returns undefined. A word qualifies if
 * one string is a prefix of the other, or if their edit distance is at most 2 or a third of the
 * word's length.
 */
export function findNearest(typed: string, words: readonly string[]): string | undefined {
  if (typed === "") return undefined;
  const prefixMatches = words.filter((word) => word.startsWith(typed) || typed.startsWith(word));
  if (prefixMatches.length > 0) return closestString(typed, prefixMatches);
  const nearest: string = closestString(typed, words);
  const distanceMax = Math.max(2, Math.floor(nearest.length / 3));
  return levenshteinDistance(typed, nearest) <= distanceMax ? nearest : undefined;
}
