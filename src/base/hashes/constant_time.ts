/**
 * Compares two ASCII strings in constant time. Comparing code units directly avoids the 4 µs that
 * encoding them for `timingSafeEqual` would cost.
 */
export function isSameString(computed: string, given: string): boolean {
  let difference = computed.length ^ given.length;
  for (let at = 0; at < computed.length; at++) {
    difference |= computed.charCodeAt(at) ^ given.charCodeAt(at);
  }
  return difference === 0;
}
