/** Object counts and sizes per bucket, as status and metrics report them. */

export const SURVEY_PAGE = 10_000; // records scanned per batch when measuring a bucket

export interface BucketTotal {
  objects: number;
  bytes: number;
  olderVersions: number;
  olderBytes: number;
}

export const EMPTY_TOTAL: Readonly<BucketTotal> = {
  objects: 0,
  bytes: 0,
  olderVersions: 0,
  olderBytes: 0,
};

export function sumOf(totals: Iterable<Readonly<BucketTotal>>): BucketTotal {
  const sum = { ...EMPTY_TOTAL };
  for (const total of totals) {
    sum.objects += total.objects;
    sum.bytes += total.bytes;
    sum.olderVersions += total.olderVersions;
    sum.olderBytes += total.olderBytes;
  }
  return sum;
}
