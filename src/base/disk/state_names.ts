/**
 * Describes every name in the `.index` folder of a data directory, a mirror or a backup. The
 * manual's table is generated from this one. A word in capitals is a placeholder.
 */

export interface StateRow {
  readonly content: string;
  /** Whether a change is durable when it is reported as done. */
  readonly isSynced?: true;
  /** Whether a backup has this name. */
  readonly isInBackup?: true;
  /** Whether `StateFile` creates the file so that only the server's user can read it. */
  readonly isPrivate?: true;
  /** The consequence of losing the file. Damage counts as a loss, unless this text mentions it. */
  readonly loss: string;
}

const ANY_SERVER = {
  "lock": {
    content: "The lock that admits one process",
    loss: "None while the server is stopped. Otherwise a second process is not kept out.",
  },
  "ballast": {
    content: "Space for deletions on a full disk, or for a peer's changes of membership",
    loss: "It is created again when there is room.",
  },
  "key-fingerprints": {
    content: "The fingerprints of the master keys that objects may need",
    isSynced: true,
    isPrivate: true,
    loss: "A master key that is already missing goes unnoticed. `zs3 status` reports damage.",
  },
  "key_uses.json": {
    content: "The last use and the last write of each access key",
    isSynced: true,
    isPrivate: true,
    loss: "The times are unknown, unless another node has them.",
  },
  "clock.json": {
    content: "The last reading of the clock, and the periods in which it was wrong",
    isSynced: true,
    loss: "All dates count as right. After damage, everything ages again from zero.",
  },
  "unfinished_imports.json": {
    content: "The imports and restores that have begun and not ended",
    isSynced: true,
    loss: "Incomplete data is served without a warning.",
  },
  "check.json": {
    content: "The progress and the findings of `zs3 check`",
    loss: "The next check starts over, and `zs3 status` no longer shows the findings.",
  },
  "scrub.json": {
    content: "The progress of the background check",
    loss: "That check starts over.",
  },
  "damaged-ID": {
    content: "An object version that is known to be damaged",
    loss: "The next read or check finds the damage again.",
  },
  "alerts.json": {
    content: "The problems that were announced, and the alerts that wait for delivery",
    loss: "Open problems are announced again, and waiting alerts are not sent.",
  },
  "reads": {
    content: "The directory of the files of caches and recorders",
    loss: "See its files.",
  },
  "reads/BUCKET@uses.db": {
    content: "The size and the last use of each object in a cache",
    loss: "A listing rebuilds it. The objects then count as unread since they were written.",
  },
  "reads/BUCKET@dropped.json": {
    content: "The count of the objects that a recorder has dropped unsent",
    isSynced: true,
    loss: "The count starts at zero, and earlier drops are no longer reported.",
  },
  "reads/BUCKET": {
    content: "The read times that release 0.3.0 saved, until a cache's first listing",
    loss: "The objects count as unread since they were written.",
  },
  "mirror-ID.json": {
    content: "The permission to write to one mirror, with that mirror's id and serial",
    isSynced: true,
    isPrivate: true,
    loss: "The server stops writing to the mirror, and `zs3 status` says so.",
  },
  "testing": {
    content: "The mark of a directory that `--testing` may empty",
    loss: "`--testing` refuses the directory.",
  },
} as const;

const SINGLE_SERVER = {
  "catalog.db": {
    content: "The catalog: ETags, metadata, tags and bucket settings. A mirror has its own.",
    isSynced: true,
    isInBackup: true,
    loss: "The metadata is lost, but no byte of a current version. `zs3 status` reports damage.",
  },
  "sums.db": {
    content: "The piece sums",
    isInBackup: true,
    loss: "The sums are learned again.",
  },
  "folders.json": {
    content: "The served folders, for workers and commands. A backup has an empty list.",
    isSynced: true,
    isInBackup: true,
    loss: "Commands miss the folders until the next start. A damaged file must be removed first.",
  },
  "former_folders.json": {
    content: "The folders that `--buckets` no longer names",
    isSynced: true,
    loss: "Messages cannot name a bucket's former folder.",
  },
  "marked-BUCKET": {
    content: "A directory that says that a served folder has been given its marker",
    loss: "A folder that has lost its marker is judged by its files, as if it had never had one.",
  },
  "marked-BUCKET/identity": {
    content: "The directory that last had the marker",
    loss: "A marker that is missing at the next start is not put back.",
  },
  "marked-BUCKET/remarked IDENTITY": {
    content: "The fact that zs3 has put the marker back into this directory",
    loss: "The marker counts as the original one.",
  },
  "marked-BUCKET/refused": {
    content: "The fact that the folder was emptied, so that only a marker ends its refusal",
    loss: "The folder is judged again by its files.",
  },
  "identity-BUCKET": {
    content: "The last directory of a mount point or a read-only folder",
    loss: "It is recorded again when the bucket is served.",
  },
  "seen-BUCKET": {
    content: "The path and the stamp of a read-only folder",
    loss: "The directory that is at the path is accepted.",
  },
  "served-BUCKET": {
    content: "A time at which the bucket was in service",
    loss: "A restore of the lost folder cannot date the loss by it.",
  },
  "replaced-BUCKET": {
    content: "An id of the marker or directory that zs3 last created, for the next backup",
    isInBackup: true,
    loss: "The next backup does not look for an accident in that bucket.",
  },
  "lost_acls": {
    content: "The directory of the records of lost ACLs",
    loss: "See its files.",
  },
  "lost_acls/BUCKET.json": {
    content: "The last overwritten file that lost an ACL of NFSv4, ZFS, Synology or Samba",
    loss: "`zs3 status` no longer mentions it.",
  },
  "former-mirror.json": {
    content: "The mark of a mirror on which a server has been started",
    isSynced: true,
    loss: "The objects age again from the next start.",
  },
} as const;

const MIRROR = {
  "mirror.json": {
    content: "The mirror's id and serial",
    isSynced: true,
    isPrivate: true,
    loss: "The directory no longer counts as a mirror, and the server stops writing to it.",
  },
  "complete-BUCKET.json": {
    content: "The time up to which the bucket has received all changes",
    isSynced: true,
    loss: "That time is unknown until the bucket catches up again.",
  },
  "incomplete-BUCKET": {
    content: "The mark of a bucket whose first copy has not finished",
    isSynced: true,
    loss: "A restore or a server on the mirror does not warn of missing objects.",
  },
  "deleted-BUCKET-CREATED.json": {
    content: "The settings of a deleted bucket, and the time of its deletion",
    isSynced: true,
    isPrivate: true,
    loss: "The bucket's past remains, without its settings.",
  },
} as const;

const BACKUP = {
  "backup.json": {
    content: "The mark of a finished backup, with its source and the state of its database",
    isSynced: true,
    isInBackup: true,
    loss: "The next backup refuses to replace the directory.",
  },
  "server_user": {
    content: "An empty file that belongs to the server's user",
    isInBackup: true,
    loss: "A restore takes the server's user from the owners of other files.",
  },
} as const;

const NODE = {
  "cluster.db": {
    content: "A peer's records",
    isSynced: true,
    isInBackup: true,
    loss: "The other nodes have replicas. Join again with an empty data directory.",
  },
  "blocks.db": {
    content: "The index of the blocks in the data directory",
    loss: "It is rebuilt from the files.",
  },
  "blocks-ID.db": {
    content: "The index of the blocks on one disk of `--block-dirs`",
    loss: "It is rebuilt from the files.",
  },
  "upkeep.db": {
    content: "The blocks to repair, and the ages of the unused ones",
    loss: "It is created again, and unused blocks are deleted later.",
  },
  "disks.json": {
    content: "The disks of `--block-dirs`",
    isSynced: true,
    loss: "Pass all disks in `--block-dirs`. A damaged file must be removed first.",
  },
  "disks_user": {
    content: "The path from which the disks were last used",
    isSynced: true,
    loss: "Until the next start, a copy of the data directory is not kept away from the disks.",
  },
  "database_id": {
    content: "The id of the PostgreSQL database that indexes the node's blocks",
    isSynced: true,
    loss: "The next start accepts any database. After damage it accepts none.",
  },
  "database_mark.json": {
    content: "The node's last mark in PostgreSQL, which reveals a rollback",
    isSynced: true,
    loss: "The node deletes no block until it sees another node's mark advance.",
  },
  "reads/@listings.json": {
    content: "The last listings of large caches, during a restart",
    loss: "The caches are listed again.",
  },
} as const;

const COMPANIONS = {
  "FILE-wal": {
    content: "A database's log, which has its latest changes. A clean stop empties it, " +
      "unless a backup is reading the database.",
    isSynced: true,
    loss: "Those changes are lost, and the database may be damaged. Keep the two together.",
  },
  "FILE-shm": {
    content: "SQLite's index of that log",
    loss: "None while the server is stopped.",
  },
  "FILE-journal": {
    content: "SQLite's rollback journal, while a database is created or a backup writes it",
    loss: "That database may be damaged.",
  },
  "FILE-damaged": {
    content: "The mark of a database in which damage was found",
    loss: "The damage is reported when it is found again.",
  },
  "FILE.new": {
    content: "A file that is about to replace another",
    loss: "None while the server is stopped.",
  },
  "FILE.rebuilt": {
    content: "A database that a running backup is rewriting",
    loss: "That backup fails.",
  },
  "mirror.probe": {
    content: "A database that tests the file system of a new mirror",
    loss: "None.",
  },
} as const;

export const STATE_TOPICS = {
  "Any server": ANY_SERVER,
  "A single server": SINGLE_SERVER,
  "A mirror": MIRROR,
  "A backup": BACKUP,
  "A cluster node": NODE,
  "Next to another file": COMPANIONS,
} satisfies Record<string, Record<string, StateRow>>;

const ROWS = { ...ANY_SERVER, ...SINGLE_SERVER, ...MIRROR, ...BACKUP, ...NODE, ...COMPANIONS };

export type StateName = keyof typeof ROWS;

export const STATE_ROWS: Readonly<Record<StateName, StateRow>> = ROWS;
export const PLACEHOLDER = /[A-Z]+/g;

/** Returns the path of a name in a data directory. `values` replace its placeholders in order. */
export function statePath(dataDir: string, name: StateName, ...values: string[]): string {
  return `${dataDir}/.index/${name.replace(PLACEHOLDER, () => values.shift() ?? "")}`;
}
