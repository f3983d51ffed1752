/** The figures that describe a cache in statistics and metrics. */

/** The contents are those of the whole cluster. The counters are this server's, since its start. */
export interface CacheState {
  /** The size of all versions and of the parts of incomplete uploads. */
  readonly bytes: number;
  readonly entries: number;
  /** Whether the bucket has been listed once. Until then, the contents are lower bounds. */
  readonly isCounted: boolean;
  /** The objects that were removed to make room in the bucket or on its disk. */
  readonly evictedObjects: number;
  readonly evictedBytes: number;
  /** The sum over the evicted objects of the time since their last use. */
  readonly evictedAgeMsSum: number;
  readonly lastEvictedAgeMs: number | undefined;
  /** The objects that were removed because they were unused for `Quota.unusedMs`. */
  readonly expiredObjects: number;
}
