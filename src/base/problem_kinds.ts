/**
 * Lists each kind of problem, by topic. Scripts depend on the kinds, so a released one is never
 * renamed. After a change, run scripts/reference_pages.ts.
 */

type Topics = typeof PROBLEM_TOPICS;
export type ProblemKind = { [Topic in keyof Topics]: keyof Topics[Topic] }[keyof Topics];

export interface KindRow {
  /** A headline of at most twelve words. */
  readonly title: string;
  /** The data that is safe or at risk. It must hold unless a problem has its own statement. */
  readonly safety: string;
  /** The topic of `zs3 help` that has the background. */
  readonly page: string;
  /** The definition in the manual's list of kinds, in Markdown. */
  readonly meaning: string;
  /** The usual remedy in that list, in Markdown. */
  readonly remedy: string;
}

export const PROBLEM_TOPICS = {
  "The server": {
    "outage": {
      title: "Requests are being refused",
      safety: "Clients get an error for each refused request, and can send it again later",
      page: "troubleshooting",
      meaning:
        "The server or a node refuses requests, because of a disk, the database or other nodes.",
      remedy: "Remove the cause that the message names.",
    },
    "not-ready": {
      title: "This node is not serving requests",
      safety: "Waiting does not harm the data on this node",
      page: "clusters",
      meaning: "This node is starting, cannot join its cluster, or was removed from it.",
      remedy: "Check that the other nodes are reachable. Switch a removed node off.",
    },
    "requests-failing": {
      title: "Requests keep failing",
      safety:
        "Clients get an error for each failed request. The cause is unknown, so data may be at risk",
      page: "troubleshooting",
      meaning:
        "Requests keep failing with the server's own errors, and no other problem explains that.",
      remedy: "Remove the cause of the quoted error. The problem ends by itself.",
    },
    "status-unknown": {
      title: "The server's status cannot be determined",
      safety: "It is unknown whether data is at risk",
      page: "monitoring",
      meaning: "The alerts could not determine the status.",
      remedy: "Run `zs3 status`.",
    },
    "job-failing": {
      title: "A background job keeps failing",
      safety: "The job's work is delayed until a run succeeds",
      page: "monitoring",
      meaning: "A background job has failed several times in a row.",
      remedy: "Remove the cause. The job resumes by itself.",
    },
    "reload-failed": {
      title: "The new credentials or certificate could not be loaded",
      safety: "Stored data is not affected",
      page: "configuration",
      meaning: "The previous credentials and certificate are still in use after SIGHUP.",
      remedy: "Correct the logged error, and send SIGHUP again.",
    },
    "monitor-unreachable": {
      title: "Your monitoring service cannot be reached",
      safety: "Stored data is not affected, but you may not be told of other problems",
      page: "monitoring",
      meaning: "Alerts or heartbeats cannot be delivered.",
      remedy: "Check the URL, and run `zs3 alert test`.",
    },
    "events-undelivered": {
      title: "Bucket events are not reaching their receiver",
      safety:
        "Stored data is not affected. The events wait in a queue, which drops the oldest when it is full",
      page: "buckets",
      meaning: "A webhook does not accept its events.",
      remedy: "Check the receiver.",
    },
    "cache-full": {
      title: "A cache is full and refuses writes",
      safety: "Objects that have not been copied yet are not evicted",
      page: "caches",
      meaning: "A cache cannot evict enough, and refuses writes.",
      remedy: "Let its replication catch up, or raise its quota.",
    },
    "quota-full": {
      title: "A bucket's quota refuses writes",
      safety: "Stored objects are not affected. Clients get an error for each refused write",
      page: "buckets",
      meaning: "A quota has refused writes, and they would still not fit.",
      remedy: "Raise the quota, or delete objects.",
    },
    "recorder-overfull": {
      title: "A recorder is larger than its size",
      safety: "Nothing was dropped for this, but the disk may fill up",
      page: "recorder",
      meaning: "A bucket with `drop-unsent` has exceeded its size for five minutes without a drop.",
      remedy: "Let its replication catch up, rotate growing files, or give it more space.",
    },
    "unsent-dropped": {
      title: "Files were dropped before they were sent",
      safety: "The dropped files are lost. The bucket has its newest files",
      page: "recorder",
      meaning: "A bucket with `drop-unsent` has dropped unsent files within the last day.",
      remedy: "Let its replication catch up, or give it more space.",
    },
  },
  "Access and keys": {
    "users-locked": {
      title: "The users' stored credentials cannot be decrypted",
      safety: "Objects are not affected, and the administrator's credentials still work",
      page: "access",
      meaning: "The stored credentials of the users cannot be decrypted.",
      remedy: "Supply the previous secret, as [access](access.md) describes.",
    },
    "public-acls": {
      title: "A bucket from MinIO may be open to the public",
      safety: "No data is lost, but anyone can use the access that a public ACL grants",
      page: "minio",
      meaning: "A bucket from MinIO has, or may have, public ACLs that MinIO ignored.",
      remedy: "Block public ACLs with the printed command.",
    },
    "master-key-lost": {
      title: "A master key for encrypted objects is missing",
      safety:
        "Unencrypted objects are not affected. Those that the key encrypted are lost unless it returns",
      page: "encryption",
      meaning: "A master key that objects need is missing or different.",
      remedy: "Put the key back, and restart.",
    },
    "master-key-unreadable": {
      title: "A file for the master keys cannot be read",
      safety: "The running server still has the keys that it has loaded",
      page: "encryption",
      meaning: "The file of the generated master keys cannot be read.",
      remedy: "Make it readable, or restore it.",
    },
    "master-keys-differ": {
      title: "The nodes have different master keys",
      safety: "No data is lost as long as you keep every key",
      page: "encryption",
      meaning: "Some nodes lack a master key.",
      remedy: "Give all nodes the same `ZS3_ENCRYPTION_KEYS`.",
    },
    "certificate-malformed": {
      title: "A TLS certificate is malformed",
      safety: "Stored data is not affected, but clients may refuse to connect",
      page: "configuration",
      meaning: "The expiry of a TLS certificate cannot be read.",
      remedy: "Replace the certificate.",
    },
    "certificate-early": {
      title: "A TLS certificate is not valid yet",
      safety: "Stored data is not affected, but clients may refuse to connect",
      page: "configuration",
      meaning: "A TLS certificate is not valid yet.",
      remedy: "Check the clock.",
    },
    "certificate-expiring": {
      title: "A TLS certificate expires soon",
      safety: "Stored data is not affected. Clients accept the certificate until it expires",
      page: "configuration",
      meaning: "A TLS certificate expires soon.",
      remedy: "Renew it.",
    },
    "certificate-expired": {
      title: "A TLS certificate has expired",
      safety: "Stored data is not affected, but clients will refuse to connect",
      page: "configuration",
      meaning: "A TLS certificate has expired.",
      remedy: "Renew it.",
    },
  },
  "Disks and files": {
    "disk-space": {
      title: "A disk is nearly full",
      safety: "Stored data is not affected. Writes to the disk fail once it is full",
      page: "troubleshooting",
      meaning: "A disk is nearly full.",
      remedy: "Free some space.",
    },
    "disk-space-unknown": {
      title: "A disk does not report its free space",
      safety: "No damage is known, but you get no warning before the disk is full",
      page: "troubleshooting",
      meaning: "A disk does not report its free space.",
      remedy: "Check it with `df`.",
    },
    "disk-inodes": {
      title: "A disk can hold only a few more files",
      safety: "Stored data is not affected. Writes to the disk fail once it has no inodes left",
      page: "troubleshooting",
      meaning: "A disk has few inodes left.",
      remedy: "Delete some files.",
    },
    "disk-full": {
      title: "A disk is full",
      safety: "The data on the disk is not affected, and can still be read",
      page: "troubleshooting",
      meaning: "The disk of a bucket or node takes no more data.",
      remedy: "Free some space, or add a node.",
    },
    "disk-hanging": {
      title: "A disk does not respond",
      safety: "The state of its data is unknown until it responds. Other disks are not affected",
      page: "troubleshooting",
      meaning: "A disk does not respond.",
      remedy: "Check the disk and its connection.",
    },
    "disk-failed": {
      title: "One of a node's disks is out of service",
      safety: "The cluster rebuilds the disk's blocks from their replicas, wherever one is left",
      page: "disks",
      meaning: "One of a node's disks cannot be used.",
      remedy: "Mount or [replace](disks.md) it.",
    },
    "directory-outage": {
      title: "A directory with data is missing or not writable",
      safety: "zs3 refuses the affected requests, and does not treat missing files as deleted",
      page: "troubleshooting",
      meaning: "A directory is missing or cannot be written to.",
      remedy: "Mount its disk, or correct its permissions.",
    },
    "not-served": {
      title: "A file or folder cannot be served",
      safety: "zs3 leaves the entry as it is, but clients cannot read it, and it is not copied",
      page: "files",
      meaning: "A file or folder cannot be served.",
      remedy: "Correct the entry, or move it away.",
    },
    "versions-lost": {
      title: "Noncurrent versions have disappeared from the disk",
      safety:
        "This concerns no current version. Only a copy or a backup can still have the missing ones",
      page: "restoring",
      meaning: "Another program has removed the files of noncurrent versions.",
      remedy:
        "Run `zs3 restore BUCKET`, copy them from a backup, or give them up with `zs3 check --repair`.",
    },
    "write-conflict": {
      title: "A request and another program changed the same file",
      safety: "Both contents are kept: one is in use, and the other was set aside",
      page: "files",
      meaning:
        "A request and another program changed the same file, and one content was set aside.",
      remedy: "Copy back what you need, and delete the named folder.",
    },
    "catalog-damaged": {
      title: "The database of the objects' metadata is damaged",
      safety: "The damage is in the metadata. No damage to the objects' files is known",
      page: "restoring",
      meaning: "The SQLite database of a server or a peer has a damaged page.",
      remedy:
        "[Restore](restoring.md#the-catalog) the catalog, or let the peer join as a new node.",
    },
    "object-damaged": {
      title: "An object is damaged",
      safety: "Its content is lost unless a copy, a replica or a backup has it",
      page: "integrity",
      meaning: "An object does not have its recorded hash.",
      remedy: "Wait for its [repair](integrity.md#repair). If no copy has it, upload it again.",
    },
    "undecided-file": {
      title: "A file was either edited or damaged",
      safety: "zs3 changes neither the file nor its copies until you decide",
      page: "integrity",
      meaning: "A file is either damaged or was edited.",
      remedy: "Run `zs3 repair` with `--keep=file` or `--keep=copy`.",
    },
    "scrub-finding": {
      title: "The check of all data (scrub) cannot repair a fault",
      safety: "The named item may be unreadable. The scrub has left it as it is",
      page: "integrity",
      meaning: "The scrub found something that it cannot repair.",
      remedy: "Fix it, and run `zs3 scrub`.",
    },
    "scrub-interrupted": {
      title: "The check of all data (scrub) cannot continue",
      safety: "This is no sign of lost data, but damage may go unnoticed until the scrub resumes",
      page: "integrity",
      meaning: "The scrub cannot continue.",
      remedy: "Remove the cause. The scrub resumes by itself.",
    },
    "check-finding": {
      title: "The last check found a fault that is not repaired",
      safety: "The named item may be unreadable until it is repaired",
      page: "integrity",
      meaning: "The last `zs3 check` found something that is not repaired.",
      remedy: "Fix it, and run `zs3 check` again.",
    },
  },
  "Copies": {
    "target-not-started": {
      title: "A configured copy has not started",
      safety: "This does not affect the data on the server, but this copy does not protect it yet",
      page: "replication",
      meaning: "A configured target has not started.",
      remedy: "Check that its bucket exists.",
    },
    "target-unknown": {
      title: "The state of a copy is not known yet",
      safety: "This does not affect the data on the server",
      page: "replication",
      meaning: "The state of a target has not been determined yet.",
      remedy: "Wait, and check the target if this lasts.",
    },
    "target-down": {
      title: "A copy is not being updated",
      safety:
        "This does not affect the data on the server, but the copy lacks all changes since the interruption",
      page: "replication",
      meaning: "Replication to a target is interrupted.",
      remedy: "Remove the cause that the message names.",
    },
    "target-behind": {
      title: "A copy is catching up",
      safety: "This does not affect the data on the server, but the copy is incomplete until then",
      page: "replication",
      meaning: "A target is receiving its first copy, or is catching up.",
      remedy: "Keep the server running.",
    },
    "target-lag": {
      title: "Changes are waiting too long to be copied",
      safety: "This does not affect the data on the server, but the copy lacks the waiting changes",
      page: "replication",
      meaning: "Changes have waited too long for a target.",
      remedy: "Check the target's speed and `--bandwidth`.",
    },
    "target-comparison": {
      title: "A bucket could not be compared with its copy",
      safety: "This does not affect the data on the server, but the copy may be incomplete",
      page: "replication",
      meaning: "A bucket could not be compared with its copy.",
      remedy: "Remove the cause. zs3 tries again.",
    },
    "target-full": {
      title: "A copy has no space left",
      safety:
        "This does not affect the data on the server, but the copy lacks the changes that do not fit",
      page: "replication",
      meaning: "A target has no space left.",
      remedy: "Add space, or free some with the printed command.",
    },
    "target-lost": {
      title: "A copy has stopped, because its settings were lost",
      safety: "The copy keeps what it has, but receives no changes",
      page: "replication",
      meaning: "The settings of a bucket's target were lost.",
      remedy: "Resume it with `zs3 replication add`, or end it with `zs3 replication remove`.",
    },
    "copy-failed": {
      title: "Some objects could not be copied",
      safety: "The copy lacks the latest content of those objects, so it does not protect them",
      page: "replication",
      meaning: "Some objects could not be copied.",
      remedy: "Remove the cause. zs3 tries again.",
    },
    "deletions-dropped": {
      title: "A copy still has objects that were deleted here",
      safety: "No data is lost, but a restore would bring those objects back",
      page: "replication",
      meaning: "Some deletions never reached a target.",
      remedy: "Find the objects with the command that status names, and add the target again.",
    },
    "past-upkeep": {
      title: "A copy's past cannot be maintained",
      safety:
        "This does not affect the data on the server. The copy may grow, or lack changes to folders",
      page: "replication",
      meaning: "A copy cannot record folders or expire old content.",
      remedy: "Remove the cause. zs3 tries again.",
    },
    "past-folders": {
      title: "A copy no longer records modes and empty folders",
      safety: "The content of files is still copied",
      page: "replication",
      meaning: "A bucket has too many unusual modes and empty folders for its copy to record.",
      remedy: "Divide the bucket.",
    },
    "drill-failed": {
      title: "A copy failed its trial restore",
      safety:
        "This does not affect the data on the server, but a restore from this copy may be incomplete",
      page: "integrity",
      meaning: "A trial restore found missing or damaged objects in a copy.",
      remedy: "Run the printed `zs3 replication verify` command.",
    },
    "drill-overdue": {
      title: "A copy has not been proved restorable recently",
      safety: "No damage is known, but damage to the copy would go unnoticed",
      page: "integrity",
      meaning: "No recent trial restore has proved a copy.",
      remedy: "Run the printed `zs3 replication verify` command.",
    },
    "more-buckets-current": {
      title: "The copies of more buckets need attention",
      safety: "Those copies may be incomplete",
      page: "replication",
      meaning: "Further buckets need attention, and their state is `current`.",
      remedy: "Run `zs3 replication status`.",
    },
    "more-buckets-unknown": {
      title: "The state of more buckets' copies is not known yet",
      safety: "This does not affect the data on the server",
      page: "replication",
      meaning: "Further buckets need attention, and their state is `unknown`.",
      remedy: "Run `zs3 replication status`.",
    },
    "more-buckets-copying": {
      title: "More buckets need attention while their changes are copied",
      safety: "Those copies lack the waiting changes",
      page: "replication",
      meaning: "Further buckets need attention, and their state is `copying`.",
      remedy: "Run `zs3 replication status`.",
    },
    "more-buckets-behind": {
      title: "The copies of more buckets are catching up",
      safety:
        "This does not affect the data on the server, but those copies are incomplete until then",
      page: "replication",
      meaning: "Further buckets need attention, and their state is `behind`.",
      remedy: "Run `zs3 replication status`.",
    },
    "more-buckets-down": {
      title: "The copies of more buckets are not being updated",
      safety:
        "This does not affect the data on the server, but those copies lack the latest changes",
      page: "replication",
      meaning: "Further buckets need attention, and their state is `down`.",
      remedy: "Run `zs3 replication status`.",
    },
    "more-buckets-off": {
      title: "More buckets need attention, and their copies are switched off",
      safety: "Those copies receive no changes",
      page: "replication",
      meaning: "Further buckets need attention, and their state is `off`.",
      remedy: "Run `zs3 replication status`.",
    },
  },
  "Losses and restores": {
    "mass-change": {
      title: "Many objects were overwritten or deleted",
      safety: "If a copy keeps a past, the earlier content stays there until you accept the change",
      page: "restoring",
      meaning: "An unusually large share of a bucket was overwritten or deleted.",
      remedy:
        "Undo it with `zs3 restore --at`, or run `zs3 replication accept BUCKET --only=mass-change`.",
    },
    "unexplained-removal": {
      title: "Objects are missing here, and only a copy has them",
      safety: "The copy keeps those objects until you accept their removal",
      page: "restoring",
      meaning: "Only a copy still has objects whose deletion zs3 did not see.",
      remedy:
        "Restore what you need, and run `zs3 replication accept BUCKET --only=unexplained-removal`.",
    },
    "holds-lost": {
      title: "The record of unanswered mass changes was damaged",
      safety: "Nothing expires from any copy's past until you accept",
      page: "restoring",
      meaning: "The record of unanswered mass changes was damaged.",
      remedy: "Check your buckets, and run `zs3 replication accept --only=holds-lost`.",
    },
    "clock-behind": {
      title: "The server's clock went back",
      safety: "No data is lost. Objects may expire late, and nothing expires from the copies' past",
      page: "clocks",
      meaning: "The clock went back, which delays expiry.",
      remedy: "Set the clock. If it is right, run `zs3 replication accept --only=clock-behind`.",
    },
    "clock-record-lost": {
      title: "The record of wrong clocks was damaged",
      safety: "No data is lost. Objects may expire late",
      page: "clocks",
      meaning: "The record of wrong clocks was damaged, which delays expiry.",
      remedy:
        "Check the disk and the clock, and run `zs3 replication accept --only=clock-record-lost`.",
    },
    "clock-record-unsaved": {
      title: "A wrong clock could not be recorded",
      safety: "Nothing expires early while the server runs, but objects may after a restart",
      page: "clocks",
      meaning: "The record of a wrong clock cannot be saved.",
      remedy: "Make the data directory writable before a restart.",
    },
    "target-clock": {
      title: "The clocks of this server and of a target differ",
      safety: "Copying and eviction continue, but nothing in the copied buckets expires by age",
      page: "clocks",
      meaning: "A target's time or certificate contradicts the clock.",
      remedy: "Set the clock that is wrong, or renew the certificate.",
    },
    "misdated-locks": {
      title: "Retentions may have been set under a wrong clock",
      safety: "zs3 has not changed them, so they may end earlier or later than intended",
      page: "clocks",
      meaning: "Locked versions have dates at which the clock was in doubt.",
      remedy:
        "Extend those that end too early, and run `zs3 replication accept BUCKET --only=misdated-locks`.",
    },
    "records-lost": {
      title: "The server's users and replication settings are missing",
      safety: "zs3 does not write to the copies, so they keep what they have",
      page: "restoring",
      meaning: "The system bucket is missing, with the users and targets.",
      remedy: "[Restore](restoring.md) it from a copy.",
    },
    "catalog-lost": {
      title: "The bucket settings and the objects' metadata were lost",
      safety:
        "The buckets were rebuilt from the files on the disk, and zs3 does not write to the copies",
      page: "restoring",
      meaning: "The bucket settings and the objects' metadata were lost.",
      remedy:
        "[Restore](restoring.md) them from a copy, or run `zs3 replication accept --only=catalog-lost`.",
    },
    "mirror-unfinished": {
      title: "A bucket comes from an incomplete mirror",
      safety: "The objects that the mirror had received are here. Others may be missing",
      page: "restoring",
      meaning: "A bucket comes from a mirror whose first copy had not finished.",
      remedy:
        "Get the missing objects elsewhere, and run `zs3 replication accept BUCKET --only=mirror-unfinished`.",
    },
    "restore-unfinished": {
      title: "A restore did not finish",
      safety: "The files that it has restored stay in place. The others are not restored yet",
      page: "restoring",
      meaning: "A restore ended before it was complete.",
      remedy: "Run it again, or dismiss it with `zs3 restore BUCKET --cancel`.",
    },
  },
  "Clusters": {
    "node-unreachable": {
      title: "A node is unreachable",
      safety:
        "Its data has fewer replicas until the node returns or the others have re-replicated it",
      page: "clusters",
      meaning: "A node does not answer, or was evicted.",
      remedy: "Start it again, or remove it with the printed command.",
    },
    "node-rejects": {
      title: "This node and another reject each other",
      safety: "No data is lost by this, but this node cannot use the replicas on that one",
      page: "clusters",
      meaning: "Another node rejects this one, or this one rejects its certificate.",
      remedy: "Compare the versions, settings and certificates of both nodes.",
    },
    "node-clock": {
      title: "A node's clock is wrong",
      safety: "No data is lost by this, but the cluster survives fewer failures",
      page: "clusters",
      meaning: "A peer's clock is over 15 minutes off.",
      remedy: "Set the clocks of all nodes.",
    },
    "node-damage": {
      title: "Another node has found damaged data",
      safety: "The damaged data is lost unless a replica or a copy has it",
      page: "integrity",
      meaning: "Another node has found damage.",
      remedy: "Run `zs3 status` on that node.",
    },
    "node-draining": {
      title: "A node is handing over its data before it leaves",
      safety: "The node leaves only when the other nodes have its data",
      page: "clusters",
      meaning: "A node is being removed.",
      remedy: "Keep it running until it has left.",
    },
    "link-broken": {
      title: "Two nodes cannot reach each other directly",
      safety: "Stored data is not affected, but requests may be slower",
      page: "clusters",
      meaning: "Two nodes cannot reach each other directly.",
      remedy: "Check the network and the firewalls.",
    },
    "too-few-nodes": {
      title: "The cluster has too few nodes for its replicas",
      safety:
        "No data is lost by this, but the cluster survives fewer disk failures than configured",
      page: "clusters",
      meaning: "The cluster has fewer nodes than replicas.",
      remedy: "Add nodes.",
    },
    "blocks-lost": {
      title: "Some object data is on no reachable node",
      safety: "The affected objects are lost unless a missing node, a disk or a copy has them",
      page: "clusters",
      meaning: "No reachable node has some blocks.",
      remedy: "Bring back the missing nodes or disks. Otherwise, restore the objects.",
    },
    "copies-missing": {
      title: "Some data has too few replicas",
      safety: "Another failure could lose that data until the replicas are complete",
      page: "clusters",
      meaning: "Some blocks have too few replicas.",
      remedy: "Wait for the repair, and keep all nodes running.",
    },
    "copies-uncounted": {
      title: "The nodes are counting their replicas",
      safety: "It is not known yet whether all data has enough replicas",
      page: "clusters",
      meaning: "The nodes are still counting missing replicas.",
      remedy: "Wait.",
    },
    "mixed-versions": {
      title: "The nodes run different versions of zs3",
      safety: "Stored data is not affected",
      page: "upgrades",
      meaning: "The nodes run different versions.",
      remedy: "Finish the [upgrade](upgrades.md).",
    },
    "cluster-unconfirmed": {
      title: "This cluster may be a clone of another one",
      safety: "The paused jobs delete nothing and write to no copy until you confirm",
      page: "clusters",
      meaning: "The cluster may be a copy of another one, so some jobs are paused.",
      remedy: "If it is the original or replaces it, run `zs3 nodes confirm`.",
    },
    "cluster-conflict": {
      title: "Two different clusters have met",
      safety: "The clusters stay apart, and each keeps its data",
      page: "clusters",
      meaning: "A node belongs to another cluster.",
      remedy: "Separate the clusters, or import one into the other with the printed command.",
    },
    "database-rolled-back": {
      title: "The database has lost its latest commits",
      safety: "The latest changes are missing. Their blocks stay on the nodes until you confirm",
      page: "postgresql",
      meaning: "The PostgreSQL database has lost commits.",
      remedy: "Put a later state in place, or run `zs3 nodes confirm`.",
    },
    "commits-unverified": {
      title: "The database may have lost a node's last commits",
      safety: "The blocks of any lost objects stay on the nodes until you confirm",
      page: "postgresql",
      meaning: "A failover may have lost a stopped node's last commits.",
      remedy: "Put a later state in place, or run `zs3 nodes confirm`.",
    },
    "import-unfinished": {
      title: "An import has not finished",
      safety: "The cluster may lack some of the data, so keep the source of the import",
      page: "import",
      meaning: "An import into PostgreSQL has not finished.",
      remedy: "Run it again if it was interrupted.",
    },
  },
} satisfies Record<string, Record<string, KindRow>>;

/** The rows of all topics. */
export const PROBLEM_KINDS: Readonly<Record<ProblemKind, KindRow>> = Object.assign(
  {},
  ...Object.values(PROBLEM_TOPICS),
);
