/** The catalog's schema and its migrations. */

import type { Database } from "../../base/disk/database.ts";
import { publicPolicy } from "../../store/rules/public_policy.ts";

/**
 * Entry n upgrades `user_version` n to n + 1. Never edit a released entry. Add another instead.
 *
 * - objects: the current version of each key, unless it is a delete marker. A NULL `version` is the
 *   version "null". A NULL `etag` marks a file that a directory scan found and that has not been
 *   hashed. The row describes the file as long as `size` and `mtime` match. In a served folder,
 *   a different `ctime` makes zs3 hash the file again (see file_evidence.ts). `growth` has the
 *   unfinished hashes of a large or appended object (see saved_growth.ts).
 * - versions: noncurrent versions and delete markers (whose `meta` is NULL). Newer versions have
 *   greater ids.
 * - journal: the pending changes of the files (see journal.ts), at most one per key. The key ''
 *   stands for the bucket's directory.
 * - directories: the known directories. `mtime` is the directory's modification time when it last
 *   matched the rows, or NULL if it needs a scan. `ino` is REAL, because Deno rounds large inodes.
 * - missing: the rows of objects whose files disappeared recently. A row is restored if the same
 *   file returns. A row with the size -1 only records that a request has removed the file.
 * - arrived: the new files that may be missing ones under another name (see catalog_moves.ts).
 * - mounted: the buckets whose directories are mount points.
 * - searched: the time up to which all changes to a bucket's files are known (see
 *   search_times.ts).
 * - events: undelivered notifications (see `KeyIndex.listEvents`). `seq` increases with time and is
 *   never reused.
 * - runs: the number of commits that have changed objects, for each process that has opened the
 *   catalog. Unlike a single counter, this reveals a rollback however many writes follow it.
 */
export const CATALOG_MIGRATIONS: readonly string[] = [
  `
  CREATE TABLE buckets(
    name TEXT PRIMARY KEY, created INTEGER NOT NULL, owner TEXT, acl TEXT NOT NULL, cors TEXT, tags TEXT
  ) WITHOUT ROWID;
  CREATE TABLE objects(
    bucket TEXT NOT NULL, key TEXT NOT NULL, etag TEXT, size INTEGER NOT NULL, modified INTEGER NOT NULL,
    mtime INTEGER NOT NULL, part_count INTEGER, meta TEXT NOT NULL, parts TEXT,
    PRIMARY KEY(bucket, key)
  ) WITHOUT ROWID;
  CREATE TABLE journal(
    seq INTEGER PRIMARY KEY AUTOINCREMENT, bucket TEXT NOT NULL, key TEXT NOT NULL, action TEXT NOT NULL,
    body BLOB, temp TEXT, mtime INTEGER NOT NULL,
    UNIQUE(bucket, key)
  );
  CREATE TABLE directories(
    bucket TEXT NOT NULL, prefix TEXT NOT NULL, path TEXT NOT NULL, mtime INTEGER,
    PRIMARY KEY(bucket, prefix)
  ) WITHOUT ROWID;
  CREATE TABLE uploads(
    id TEXT PRIMARY KEY, bucket TEXT NOT NULL, key TEXT NOT NULL, initiated INTEGER NOT NULL, initiator TEXT,
    meta TEXT NOT NULL, checksum TEXT
  ) WITHOUT ROWID;
  CREATE UNIQUE INDEX uploads_by_key ON uploads(bucket, key, id);
  CREATE TABLE parts(
    upload TEXT NOT NULL, number INTEGER NOT NULL, size INTEGER NOT NULL, etag TEXT NOT NULL, modified INTEGER NOT NULL,
    checksum TEXT, temp TEXT NOT NULL,
    PRIMARY KEY(upload, number)
  ) WITHOUT ROWID;
  CREATE TABLE completed(
    id TEXT PRIMARY KEY, bucket TEXT NOT NULL, key TEXT NOT NULL, completed INTEGER NOT NULL, object TEXT NOT NULL
  ) WITHOUT ROWID;
  CREATE INDEX completed_by_time ON completed(completed);
  `,
  `
  ALTER TABLE buckets ADD COLUMN region TEXT;
  ALTER TABLE buckets ADD COLUMN policy TEXT;
  `,
  `
  CREATE TABLE missing(
    bucket TEXT NOT NULL, key TEXT NOT NULL, etag TEXT, size INTEGER NOT NULL, modified INTEGER NOT NULL,
    mtime INTEGER NOT NULL, part_count INTEGER, meta TEXT NOT NULL, parts TEXT, since INTEGER NOT NULL,
    PRIMARY KEY(bucket, key)
  ) WITHOUT ROWID;
  CREATE INDEX missing_by_time ON missing(since);
  CREATE TABLE mounted(bucket TEXT PRIMARY KEY) WITHOUT ROWID;
  `,
  `
  ALTER TABLE buckets ADD COLUMN versioning TEXT;
  ALTER TABLE buckets ADD COLUMN settings TEXT;
  ALTER TABLE objects ADD COLUMN version TEXT;
  ALTER TABLE missing ADD COLUMN version TEXT;
  CREATE TABLE versions(
    bucket TEXT NOT NULL, key TEXT NOT NULL, id TEXT NOT NULL, is_null INTEGER NOT NULL,
    etag TEXT, size INTEGER NOT NULL, modified INTEGER NOT NULL, mtime INTEGER NOT NULL, part_count INTEGER, meta TEXT, parts TEXT,
    PRIMARY KEY(bucket, key, id DESC)
  ) WITHOUT ROWID;
  CREATE INDEX null_versions ON versions(bucket, key) WHERE is_null = 1;
  `,
  `
  CREATE TABLE events(
    seq INTEGER PRIMARY KEY AUTOINCREMENT, bucket TEXT NOT NULL, key TEXT NOT NULL, target TEXT NOT NULL, text TEXT NOT NULL
  );
  CREATE INDEX events_by_target ON events(bucket, target, seq);
  `,
  `
  ALTER TABLE objects ADD COLUMN ctime INTEGER;
  ALTER TABLE journal ADD COLUMN baseline TEXT;
  ALTER TABLE directories ADD COLUMN ino REAL;
  CREATE INDEX directories_by_ino ON directories(bucket, ino) WHERE ino IS NOT NULL;
  `,
  `
  CREATE TABLE searched(bucket TEXT PRIMARY KEY, time INTEGER NOT NULL) WITHOUT ROWID;
  `,
  `
  CREATE TABLE arrived(bucket TEXT NOT NULL, key TEXT NOT NULL, seq INTEGER NOT NULL, PRIMARY KEY(bucket, key)) WITHOUT ROWID;
  ALTER TABLE missing ADD COLUMN moved_to TEXT;
  CREATE INDEX missing_by_move ON missing(bucket, moved_to, size, mtime, etag);
  `,
  // 0.9.0 changes no table. The new version makes earlier releases refuse the data.
  "",
  `
  CREATE INDEX versions_by_link ON versions(bucket, meta ->> '$.k') WHERE instr(meta, '"k":');
  `,
  `
  CREATE TABLE runs(id TEXT PRIMARY KEY, commits INTEGER NOT NULL) WITHOUT ROWID;
  `,
  // Earlier releases must refuse this version, because they would drop a journaled append.
  `
  ALTER TABLE objects ADD COLUMN growth TEXT;
  ALTER TABLE missing ADD COLUMN growth TEXT;
  `,
];

/**
 * Preserves anonymous reads in buckets of the first release, where the bucket ACL `public-read`
 * also made the objects public. Since schema version 2 that ACL only allows listing, as on AWS.
 * Later catalogs are therefore not changed, because adding a policy would publish private objects.
 */
export function upgradeCatalogRows(database: Database, fromVersion: number): void {
  if (fromVersion !== 1) return;
  const update = database.prepare("UPDATE buckets SET policy = ? WHERE name = ?");
  const rows = database.prepare("SELECT name FROM buckets WHERE acl = 'public-read'").all();
  for (const { name } of rows as { name: string }[]) update.run(publicPolicy(name), name);
}
