/**
 * Gives each kind of problem its title, its statement about the data, and its page of the manual.
 * A statement must hold for every problem of its kind, unless the producer replaces it.
 */

import type { ProblemKind } from "./problem_kinds.ts";

type Heading = readonly [title: string, safety: string, page: string];

export const PROBLEM_HEADINGS: Readonly<Record<ProblemKind, Heading>> = {
  "outage": [
    "Requests are being refused",
    "Clients get an error for each refused request, and can send it again later",
    "troubleshooting",
  ],
  "not-ready": [
    "This node is not serving requests",
    "Waiting does not harm the data on this node",
    "clusters",
  ],
  "requests-failing": [
    "Requests keep failing",
    "Clients get an error for each failed request. The cause is unknown, so data may be at risk",
    "troubleshooting",
  ],
  "status-unknown": [
    "The server's status cannot be determined",
    "It is unknown whether data is at risk",
    "monitoring",
  ],
  "job-failing": [
    "A background job keeps failing",
    "The job's work is delayed until a run succeeds",
    "monitoring",
  ],
  "reload-failed": [
    "The new credentials or certificate could not be loaded",
    "Stored data is not affected",
    "configuration",
  ],
  "monitor-unreachable": [
    "Your monitoring service cannot be reached",
    "Stored data is not affected, but you may not be told of other problems",
    "monitoring",
  ],
  "events-undelivered": [
    "Bucket events are not reaching their receiver",
    "Stored data is not affected. The events wait in a queue, which drops the oldest when it is full",
    "buckets",
  ],
  "cache-full": [
    "A cache is full and refuses writes",
    "Objects that have not been copied yet are not evicted",
    "caches",
  ],
  "users-locked": [
    "The users' stored credentials cannot be decrypted",
    "Objects are not affected, and the administrator's credentials still work",
    "access",
  ],
  "public-acls": [
    "A bucket from MinIO may be open to the public",
    "No data is lost, but anyone can use the access that a public ACL grants",
    "minio",
  ],
  "master-key-lost": [
    "A master key for encrypted objects is missing",
    "Unencrypted objects are not affected. Those that the key encrypted are lost unless it returns",
    "encryption",
  ],
  "master-key-unreadable": [
    "A file for the master keys cannot be read",
    "The running server still has the keys that it has loaded",
    "encryption",
  ],
  "master-keys-differ": [
    "The nodes have different master keys",
    "No data is lost as long as you keep every key",
    "encryption",
  ],
  "certificate-malformed": [
    "A TLS certificate is malformed",
    "Stored data is not affected, but clients may refuse to connect",
    "configuration",
  ],
  "certificate-early": [
    "A TLS certificate is not valid yet",
    "Stored data is not affected, but clients may refuse to connect",
    "configuration",
  ],
  "certificate-expiring": [
    "A TLS certificate expires soon",
    "Stored data is not affected. Clients accept the certificate until it expires",
    "configuration",
  ],
  "certificate-expired": [
    "A TLS certificate has expired",
    "Stored data is not affected, but clients will refuse to connect",
    "configuration",
  ],
  "disk-space": [
    "A disk is nearly full",
    "Stored data is not affected. Writes to the disk fail once it is full",
    "troubleshooting",
  ],
  "disk-space-unknown": [
    "A disk does not report its free space",
    "No damage is known, but you get no warning before the disk is full",
    "troubleshooting",
  ],
  "disk-inodes": [
    "A disk can hold only a few more files",
    "Stored data is not affected. Writes to the disk fail once it has no inodes left",
    "troubleshooting",
  ],
  "disk-full": [
    "A disk is full",
    "The data on the disk is not affected, and can still be read",
    "troubleshooting",
  ],
  "disk-hanging": [
    "A disk does not respond",
    "The state of its data is unknown until it responds. Other disks are not affected",
    "troubleshooting",
  ],
  "disk-failed": [
    "One of a node's disks is out of service",
    "The cluster rebuilds the disk's blocks from their replicas, wherever one is left",
    "disks",
  ],
  "directory-outage": [
    "A directory with data is missing or not writable",
    "zs3 refuses the affected requests, and does not treat missing files as deleted",
    "troubleshooting",
  ],
  "not-served": [
    "A file or folder cannot be served",
    "zs3 leaves the entry as it is, but clients cannot read it, and it is not copied",
    "files",
  ],
  "versions-lost": [
    "Noncurrent versions have disappeared from the disk",
    "This concerns no current version. Only a copy or a backup can still have the missing ones",
    "restoring",
  ],
  "write-conflict": [
    "A request and another program changed the same file",
    "Both contents are kept: one is in use, and the other was set aside",
    "files",
  ],
  "catalog-damaged": [
    "The database of the objects' metadata is damaged",
    "The damage is in the metadata. No damage to the objects' files is known",
    "restoring",
  ],
  "object-damaged": [
    "An object is damaged",
    "Its content is lost unless a copy, a replica or a backup has it",
    "integrity",
  ],
  "undecided-file": [
    "A file was either edited or damaged",
    "zs3 changes neither the file nor its copies until you decide",
    "integrity",
  ],
  "scrub-finding": [
    "The scrub found a fault that it cannot repair",
    "The named item may be unreadable. The scrub has left it as it is",
    "integrity",
  ],
  "scrub-interrupted": [
    "The scrub cannot continue",
    "This is no sign of lost data, but damage may go unnoticed until the scrub resumes",
    "integrity",
  ],
  "check-finding": [
    "The last check found a fault that is not repaired",
    "The named item may be unreadable until it is repaired",
    "integrity",
  ],
  "target-not-started": [
    "A configured copy has not started",
    "This does not affect the data on the server, but this copy does not protect it yet",
    "replication",
  ],
  "target-unknown": [
    "The state of a copy is not known yet",
    "This does not affect the data on the server",
    "replication",
  ],
  "target-down": [
    "A copy is not being updated",
    "This does not affect the data on the server, but the copy lacks all changes since the interruption",
    "replication",
  ],
  "target-behind": [
    "A copy is catching up",
    "This does not affect the data on the server, but the copy is incomplete until then",
    "replication",
  ],
  "target-lag": [
    "Changes are waiting too long to be copied",
    "This does not affect the data on the server, but the copy lacks the waiting changes",
    "replication",
  ],
  "target-comparison": [
    "A bucket could not be compared with its copy",
    "This does not affect the data on the server, but the copy may be incomplete",
    "replication",
  ],
  "target-full": [
    "A copy has no space left",
    "This does not affect the data on the server, but the copy lacks the changes that do not fit",
    "replication",
  ],
  "target-lost": [
    "A copy has stopped, because its settings were lost",
    "The copy keeps what it has, but receives no changes",
    "replication",
  ],
  "copy-failed": [
    "Some objects could not be copied",
    "The copy lacks the latest content of those objects, so it does not protect them",
    "replication",
  ],
  "deletions-dropped": [
    "A copy still has objects that were deleted here",
    "No data is lost, but a restore would bring those objects back",
    "replication",
  ],
  "past-upkeep": [
    "A copy's past cannot be maintained",
    "This does not affect the data on the server. The copy may grow, or lack changes to folders",
    "replication",
  ],
  "past-folders": [
    "A copy no longer records modes and empty folders",
    "The content of files is still copied",
    "replication",
  ],
  "drill-failed": [
    "A copy failed its trial restore",
    "This does not affect the data on the server, but a restore from this copy may be incomplete",
    "integrity",
  ],
  "drill-overdue": [
    "A copy has not been proved restorable recently",
    "No damage is known, but damage to the copy would go unnoticed",
    "integrity",
  ],
  "more-buckets-current": [
    "The copies of more buckets need attention",
    "Those copies may be incomplete",
    "replication",
  ],
  "more-buckets-unknown": [
    "The state of more buckets' copies is not known yet",
    "This does not affect the data on the server",
    "replication",
  ],
  "more-buckets-copying": [
    "More buckets need attention while their changes are copied",
    "Those copies lack the waiting changes",
    "replication",
  ],
  "more-buckets-behind": [
    "The copies of more buckets are catching up",
    "This does not affect the data on the server, but those copies are incomplete until then",
    "replication",
  ],
  "more-buckets-down": [
    "The copies of more buckets are not being updated",
    "This does not affect the data on the server, but those copies lack the latest changes",
    "replication",
  ],
  "more-buckets-off": [
    "More buckets need attention, and their copies are switched off",
    "Those copies receive no changes",
    "replication",
  ],
  "mass-change": [
    "Many objects were overwritten or deleted",
    "If a copy keeps a past, the earlier content stays there until you accept the change",
    "restoring",
  ],
  "unexplained-removal": [
    "Objects are missing here, and only a copy has them",
    "The copy keeps those objects until you accept their removal",
    "restoring",
  ],
  "holds-lost": [
    "The record of unanswered mass changes was damaged",
    "Nothing expires from any copy's past until you accept",
    "restoring",
  ],
  "clock-behind": [
    "The server's clock went back",
    "No data is lost. The copies grow, because nothing expires from their past",
    "replication",
  ],
  "records-lost": [
    "The server's users and replication settings are missing",
    "zs3 does not write to the copies, so they keep what they have",
    "restoring",
  ],
  "catalog-lost": [
    "The bucket settings and the objects' metadata were lost",
    "The buckets were rebuilt from the files on the disk, and zs3 does not write to the copies",
    "restoring",
  ],
  "mirror-unfinished": [
    "A bucket comes from an incomplete mirror",
    "The objects that the mirror had received are here. Others may be missing",
    "mirror",
  ],
  "restore-unfinished": [
    "A restore did not finish",
    "The files that it has restored stay in place. The others are not restored yet",
    "restoring",
  ],
  "node-unreachable": [
    "A node is unreachable",
    "Its data has fewer replicas until the node returns or the others have re-replicated it",
    "clusters",
  ],
  "node-rejects": [
    "Another node rejects this one",
    "No data is lost by this, but this node cannot use the replicas on that one",
    "clusters",
  ],
  "node-clock": [
    "A node's clock is wrong",
    "No data is lost by this, but the cluster survives fewer failures",
    "clusters",
  ],
  "node-damage": [
    "Another node has found damaged data",
    "The damaged data is lost unless a replica or a copy has it",
    "integrity",
  ],
  "node-draining": [
    "A node is handing over its data before it leaves",
    "The node leaves only when the other nodes have its data",
    "clusters",
  ],
  "link-broken": [
    "Two nodes cannot reach each other directly",
    "Stored data is not affected, but requests may be slower",
    "clusters",
  ],
  "too-few-nodes": [
    "The cluster has too few nodes for its replicas",
    "No data is lost by this, but the cluster survives fewer disk failures than configured",
    "clusters",
  ],
  "blocks-lost": [
    "Some object data is on no reachable node",
    "The affected objects are lost unless a missing node, a disk or a copy has them",
    "clusters",
  ],
  "copies-missing": [
    "Some data has too few replicas",
    "Another failure could lose that data until the replicas are complete",
    "clusters",
  ],
  "copies-uncounted": [
    "The nodes are counting their replicas",
    "It is not known yet whether all data has enough replicas",
    "clusters",
  ],
  "mixed-versions": [
    "The nodes run different versions of zs3",
    "Stored data is not affected",
    "upgrades",
  ],
  "cluster-unconfirmed": [
    "This cluster may be a clone of another one",
    "The paused jobs delete nothing and write to no copy until you confirm",
    "clusters",
  ],
  "cluster-conflict": [
    "Two different clusters have met",
    "The clusters stay apart, and each keeps its data",
    "clusters",
  ],
  "database-rolled-back": [
    "The database has lost its latest commits",
    "The latest changes are missing. Their blocks stay on the nodes until you confirm",
    "postgresql",
  ],
  "commits-unverified": [
    "The database may have lost a node's last commits",
    "The blocks of any lost objects stay on the nodes until you confirm",
    "postgresql",
  ],
  "import-unfinished": [
    "An import has not finished",
    "The cluster may lack some of the data, so keep the source of the import",
    "import",
  ],
};
