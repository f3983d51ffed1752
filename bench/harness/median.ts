/**
 * Returns the median, or NaN for an empty list. For an even count it averages the two middle
 * values.
 */
export function median(values: readonly number[]): number {
  const sorted = values.toSorted((a, b) => a - b);
  const low = sorted[(sorted.length - 1) >> 1];
  const high = sorted[sorted.length >> 1];
  return low === undefined || high === undefined ? NaN : (low + high) / 2;
}
