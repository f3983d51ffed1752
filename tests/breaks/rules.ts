/** Breaks of the rules of S3, the listings, the copies and the restores. */

import type { Break } from "./breaks.ts";

export const RULES: readonly Break[] = [
  {
    name: "a multipart completion checks its condition early, but not at the commit",
    file: "store/rules/changes.ts",
    change: ["putObject(draft, request.condition,", "putObject(draft, undefined,"],
    caughtBy: [
      "store/rules/changes.test.ts",
      "a completion checks its condition again at the commit",
    ],
  },
  {
    name: "the deletion of a version ignores its condition",
    file: "store/rules/changes.ts",
    change: ["if (condition !== undefined) checkCondition(objectOf(named), condition);", ""],
    caughtBy: [
      "contract/file_store.test.ts",
      "the condition of a version's deletion applies to that version",
    ],
  },
  {
    name: "a copy onto itself updates an object that has been replaced meanwhile",
    file: "store/rules/changes.ts",
    change: ["newest !== undefined && isSameObject(newest, source) &&", "newest !== undefined &&"],
    caughtBy: [
      "store/rules/changes.test.ts",
      "a copy onto itself changes only the object that it has read",
    ],
  },
  {
    name: "a bucket with suspended versioning creates version ids",
    file: "store/rules/changes.ts",
    change: ['bucket.versioning === "Suspended" || isExcl', "isExcl"],
    caughtBy: [
      "contract/file_store.test.ts",
      "versions: while versioning is suspended, writes and deletions replace the null version",
    ],
  },
  {
    name: "the governance bypass also removes a compliance lock",
    file: "store/rules/object_lock.ts",
    change: ['mode === "GOVERNANCE" && mayBypass', "mode !== undefined && mayBypass"],
    caughtBy: [
      "contract/file_store.test.ts",
      "locks: can always be extended, but weakened only with the bypass permission",
    ],
  },
  {
    name: "a retention period can be shortened",
    file: "store/rules/object_lock.ts",
    change: [" && next.untilMs >= old.untilMs", ""],
    caughtBy: [
      "contract/file_store.test.ts",
      "locks: can always be extended, but weakened only with the bypass permission",
    ],
  },
  {
    name: "a completion accepts a part with another ETag",
    file: "store/rules/multipart.ts",
    change: ["part?.etag !== named.etag", "part === undefined"],
    caughtBy: ["contract/file_store.test.ts", "an invalid part list changes nothing"],
  },
  {
    name: "a lifecycle rule keeps one noncurrent version too few",
    file: "store/rules/lifecycle.ts",
    change: ["index > (noncurrent.keep ?? 0)", "index >= (noncurrent.keep ?? 0)"],
    caughtBy: [
      "api/s3/buckets/bucket_lifecycle.test.ts",
      "in a versioned bucket, expiration adds a delete marker and noncurrent versions expire later",
    ],
  },
  {
    name: "a lifecycle rule removes a delete marker that hides other versions",
    file: "store/rules/lifecycle.ts",
    change: ["versions.length === 1", "versions.length >= 1"],
    caughtBy: [
      "api/s3/buckets/bucket_lifecycle.test.ts",
      "ExpiredObjectAllVersions removes a key once its current object is old",
    ],
  },
  {
    name: "the next page of versions skips the rest of a key",
    file: "store/listing.ts",
    change: ["after && order !== undefined ? { key: after.key, order } : undefined", "undefined"],
    caughtBy: [
      "contract/file_store.test.ts",
      "versions: a common prefix is one entry, however many versions it contains",
    ],
  },
  {
    name: "a marker inside a common prefix lists that prefix again",
    file: "store/listing.ts",
    change: ["if (prefix !== undefined) return boundFrom(prefixEnd(prefix));", ""],
    caughtBy: [
      "store/listing.test.ts",
      "a page starts after any position, even one that no longer exists",
    ],
  },
  {
    name: "a common prefix ends after the first character of its delimiter",
    file: "store/listing.ts",
    change: ["at + query.delimiter.length", "at + 1"],
    caughtBy: ["store/listing.test.ts", "pages of any size add up to the full listing"],
  },
  {
    name: "the next page of uploads skips the rest of a key",
    file: "store/listing.ts",
    change: ["after?.uploadId === undefined", "after !== null"],
    caughtBy: ["store/listing.test.ts", "paging distinguishes several rows of one key"],
  },
  {
    name: "a full last page of parts is called truncated",
    file: "store/uploads.ts",
    change: ["found.length > limit", "found.length >= limit"],
    caughtBy: ["contract/file_store.test.ts", "parts are listed by number, in pages"],
  },
  {
    name: "the journal does not save a file that it replaces in a conflict",
    file: "standalone/journal/apply_entry.ts",
    change: ["parts.isSnapshot ? [] : saveReplacedContent(entry, conflict, parts)", "[]"],
    caughtBy: [
      "standalone/journal_replay.test.ts",
      "an edit with the size and time of an interrupted upload wins, and is reported",
    ],
  },
  {
    name: "a change of tags is not queued for the copies",
    file: "store/rules/replication_queue.ts",
    change: [
      'if (update !== undefined) return versionIdOf(update) === currentId ? "update" : undefined;',
      "if (update !== undefined) return undefined;",
    ],
    caughtBy: ["copies/setting_up/replication_job.test.ts", "the replication job"],
  },
  {
    name: "an object may expire although its target has lost the copy",
    file: "copies/replication/verify/copy_guard.ts",
    change: [
      'if (copy.kind === "verified") return undefined;',
      'if (copy.kind !== "uncopyable") return undefined;',
    ],
    caughtBy: ["copies/setting_up/replication_retention.test.ts", "retention until replication"],
  },
  {
    name: "a copy with other metadata counts as current",
    file: "copies/remote/find_change.ts",
    change: ["return name && `the header ${name} differs`;", "return undefined;"],
    caughtBy: ["copies/checking/replication_verify.test.ts", "verifying a copy"],
  },
  {
    name: "the past keeps only the last state of a busy hour",
    file: "copies/replication/past/key_past.ts",
    change: ["LAST_STATES_KEPT = 3", "LAST_STATES_KEPT = 1"],
    caughtBy: [
      "copies/setting_up/past_clock.test.ts",
      "no series of stops and wrong clocks reorders the past or expires it early",
    ],
  },
  {
    name: "a time in a gap of the past returns the earlier state as certain",
    file: "copies/replication/past/key_past.ts",
    change: ["if (atMs >= untilMs) return notKept(untilMs - 1);", ""],
    caughtBy: [
      "copies/setting_up/past.test.ts",
      "a key's past has every full hour and day, is bounded, and expires",
    ],
  },
  {
    name: "the past expires by the start of a state, not by its end",
    file: "copies/replication/past/retention.ts",
    change: ["&& untilMs > expiredMs;", "&& states[index].fromMs > expiredMs;"],
    caughtBy: [
      "copies/setting_up/past.test.ts",
      "a state expires by the time at which it ended, however old its content is",
    ],
  },
  {
    name: "a restore removes a file whose absence no copy proves",
    file: "copies/restore/plan/plan_step.ts",
    change: [
      'if (wanted.knownMs === undefined) return { action: "remove"',
      'if (true) return { action: "remove"',
    ],
    caughtBy: ["copies/restoring/plan_step.test.ts", "the planner follows its table"],
  },
  {
    name: "a restore replaces content that exists nowhere else without saving it",
    file: "copies/restore/plan/plan_step.ts",
    change: [
      '{ action: "write", saves: isUnique(present), acl',
      '{ action: "write", saves: false, acl',
    ],
    caughtBy: ["copies/restoring/plan_step.test.ts", "the planner follows its table"],
  },
  {
    name: "a restore of all buckets replaces a newer object",
    file: "copies/restore/plan/plan_step.ts",
    change: ["if (isNewer && !present.isMarker) {", "if (false) {"],
    caughtBy: ["copies/restoring/plan_step.test.ts", "the planner follows its table"],
  },
  {
    name: "a disabled lifecycle rule expires objects",
    file: "store/rules/lifecycle.ts",
    change: [
      "!isEnabled || expiration === undefined || expiration.kind",
      "expiration === undefined || expiration.kind",
    ],
    caughtBy: ["store/rules/lifecycle.test.ts", "no action of a disabled rule is ever due"],
  },
  {
    name: "a disabled lifecycle rule expires noncurrent versions",
    file: "store/rules/lifecycle.ts",
    change: ["isEnabled && noncurrent", "noncurrent"],
    caughtBy: ["store/rules/lifecycle.test.ts", "no action of a disabled rule is ever due"],
  },
  {
    name: "a disabled lifecycle rule aborts uploads",
    file: "store/rules/lifecycle.ts",
    change: ["isEnabled && uploadDays", "uploadDays"],
    caughtBy: ["store/rules/lifecycle.test.ts", "no action of a disabled rule is ever due"],
  },
  {
    name: "a disabled lifecycle rule removes all versions",
    file: "store/rules/lifecycle.ts",
    change: ["isEnabled && days", "days"],
    caughtBy: ["store/rules/lifecycle.test.ts", "no action of a disabled rule is ever due"],
  },
  {
    name: "a disabled lifecycle rule removes delete markers",
    file: "store/rules/lifecycle.ts",
    change: ["!isEnabled || expiration === undefined || !m", "expiration === undefined || !m"],
    caughtBy: ["store/rules/lifecycle.test.ts", "no action of a disabled rule is ever due"],
  },
  {
    name: "one failed deletion ends a lifecycle run",
    file: "jobs/lifecycle.ts",
    change: [">= failuresMax", ">= 1"],
    caughtBy: ["jobs/lifecycle.test.ts", "a failed deletion blocks no other key"],
  },
  {
    name: "undeletable objects block the expiry of later keys",
    file: "jobs/lifecycle.ts",
    change: ["set(name, run.failures)", "set(name, 0)"],
    caughtBy: ["jobs/lifecycle.test.ts", "later runs get past"],
  },
  {
    name: "a user's restore --delete considers links that the user may not read",
    file: "copies/restore/restored_tree.ts",
    change: [" || await admits?.(key) === false", ""],
    caughtBy: ["copies/restoring/restore_jobs.test.ts", "only the later links"],
  },
  {
    name: "a user's restore --delete removes links that the user may only list",
    file: "api/admin/past_access.ts",
    change: ["await mayList(key) && await mayGet(key)", "await mayList(key)"],
    caughtBy: ["copies/restoring/restore_jobs.test.ts", "only the later links"],
  },
  {
    name: "a user's restore --delete removes links that the user may not delete",
    file: "server/recovery/user_limits.ts",
    change: ["if (await access.mayRemove(entry.key))", "if (true)"],
    caughtBy: ["copies/restoring/restore_jobs.test.ts", "only the later links"],
  },
  {
    name: "a peer's message takes over the whole buffer of a chunk that is only a view",
    file: "cluster/transport/receive.ts",
    change: [" && buffer.byteLength === length", ""],
    caughtBy: ["cluster/transport/receive.test.ts", "a view of a larger buffer"],
  },
];
