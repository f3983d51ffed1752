/**
 * Lists each kind of problem with its meaning and remedy, by topic. Scripts depend on the kinds, so
 * a released one is never renamed. After a change, run scripts/reference_pages.ts.
 */

type Topics = typeof PROBLEM_KINDS;
export type ProblemKind = { [Topic in keyof Topics]: keyof Topics[Topic] }[keyof Topics];

export const PROBLEM_KINDS = {
  "The server": {
    "outage": [
      "The server or a node refuses requests, because of a disk, the database or other nodes.",
      "Remove the cause that the message names.",
    ],
    "not-ready": [
      "This node is starting, cannot join its cluster, or was removed from it.",
      "Check that the other nodes are reachable. Switch a removed node off.",
    ],
    "requests-failing": [
      "Requests keep failing with the server's own errors, and no other problem explains that.",
      "Remove the cause of the quoted error. The problem ends by itself.",
    ],
    "status-unknown": ["The alerts could not determine the status.", "Run `zs3 status`."],
    "job-failing": [
      "A background job has failed several times in a row.",
      "Remove the cause. The job resumes by itself.",
    ],
    "reload-failed": [
      "The previous credentials and certificate are still in use after SIGHUP.",
      "Correct the logged error, and send SIGHUP again.",
    ],
    "monitor-unreachable": [
      "Alerts or heartbeats cannot be delivered.",
      "Check the URL, and run `zs3 alert test`.",
    ],
    "events-undelivered": ["A webhook does not accept its events.", "Check the receiver."],
    "cache-full": [
      "A cache cannot evict enough, and refuses writes.",
      "Let its replication catch up, or raise its quota.",
    ],
  },
  "Access and keys": {
    "users-locked": [
      "The stored credentials of the users cannot be decrypted.",
      "Supply the previous secret, as [access](access.md) describes.",
    ],
    "public-acls": [
      "A bucket from MinIO has, or may have, public ACLs that MinIO ignored.",
      "Block public ACLs with the printed command.",
    ],
    "master-key-lost": [
      "A master key that objects need is missing or different.",
      "Put the key back, and restart.",
    ],
    "master-key-unreadable": [
      "The file of the generated master keys cannot be read.",
      "Make it readable, or restore it.",
    ],
    "master-keys-differ": [
      "Some nodes lack a master key.",
      "Give all nodes the same `ZS3_ENCRYPTION_KEYS`.",
    ],
    "certificate-malformed": [
      "The expiry of a TLS certificate cannot be read.",
      "Replace the certificate.",
    ],
    "certificate-early": ["A TLS certificate is not valid yet.", "Check the clock."],
    "certificate-expiring": ["A TLS certificate expires soon.", "Renew it."],
    "certificate-expired": ["A TLS certificate has expired.", "Renew it."],
  },
  "Disks and files": {
    "disk-space": ["A disk is nearly full.", "Free some space."],
    "disk-space-unknown": ["A disk does not report its free space.", "Check it with `df`."],
    "disk-inodes": ["A disk has few inodes left.", "Delete some files."],
    "disk-full": [
      "The disk of a bucket or node takes no more data.",
      "Free some space, or add a node.",
    ],
    "disk-hanging": ["A disk does not respond.", "Check the disk and its connection."],
    "disk-failed": ["One of a node's disks cannot be used.", "Mount or [replace](disks.md) it."],
    "directory-outage": [
      "A directory is missing or cannot be written to.",
      "Mount its disk, or correct its permissions.",
    ],
    "not-served": ["A file or folder cannot be served.", "Correct the entry, or move it away."],
    "versions-lost": [
      "Another program has removed the files of noncurrent versions.",
      "Run `zs3 restore BUCKET`, copy them from a backup, or give them up with `zs3 check --repair`.",
    ],
    "write-conflict": [
      "A request and another program changed the same file, and one content was set aside.",
      "Copy back what you need, and delete the named folder.",
    ],
    "catalog-damaged": [
      "The SQLite database of a server or a peer has a damaged page.",
      "[Restore](restoring.md#the-catalog) the catalog, or let the peer join as a new node.",
    ],
    "object-damaged": [
      "An object does not have its recorded hash.",
      "Wait for its [repair](integrity.md#repair). If no copy has it, upload it again.",
    ],
    "undecided-file": [
      "A file is either damaged or was edited.",
      "Run `zs3 repair` with `--keep=file` or `--keep=copy`.",
    ],
    "scrub-finding": [
      "The scrub found something that it cannot repair.",
      "Fix it, and run `zs3 scrub`.",
    ],
    "scrub-interrupted": [
      "The scrub cannot continue.",
      "Remove the cause. The scrub resumes by itself.",
    ],
    "check-finding": [
      "The last `zs3 check` found something that is not repaired.",
      "Fix it, and run `zs3 check` again.",
    ],
  },
  "Copies": {
    "target-not-started": ["A configured target has not started.", "Check that its bucket exists."],
    "target-unknown": [
      "The state of a target has not been determined yet.",
      "Wait, and check the target if this lasts.",
    ],
    "target-down": [
      "Replication to a target is interrupted.",
      "Remove the cause that the message names.",
    ],
    "target-behind": [
      "A target is receiving its first copy, or is catching up.",
      "Keep the server running.",
    ],
    "target-lag": [
      "Changes have waited too long for a target.",
      "Check the target's speed and `--bandwidth`.",
    ],
    "target-comparison": [
      "A bucket could not be compared with its copy.",
      "Remove the cause. zs3 tries again.",
    ],
    "target-full": [
      "A target has no space left.",
      "Add space, or free some with the printed command.",
    ],
    "target-lost": [
      "The settings of a bucket's target were lost.",
      "Resume it with `zs3 replication add`, or end it with `zs3 replication remove`.",
    ],
    "copy-failed": ["Some objects could not be copied.", "Remove the cause. zs3 tries again."],
    "deletions-dropped": [
      "Some deletions never reached a target.",
      "Find the objects with `zs3 replication verify`, and add the target again.",
    ],
    "past-upkeep": [
      "A copy cannot record folders or expire old content.",
      "Remove the cause. zs3 tries again.",
    ],
    "past-folders": [
      "A bucket has too many unusual modes and empty folders for its copy to record.",
      "Divide the bucket.",
    ],
    "drill-failed": [
      "A trial restore found missing or damaged objects in a copy.",
      "Run the printed `zs3 replication verify` command.",
    ],
    "drill-overdue": [
      "No recent trial restore has proved a copy.",
      "Run the printed `zs3 replication verify` command.",
    ],
    "more-buckets-current": [
      "Further buckets need attention, and their state is `current`.",
      "Run `zs3 replication status`.",
    ],
    "more-buckets-unknown": [
      "Further buckets need attention, and their state is `unknown`.",
      "Run `zs3 replication status`.",
    ],
    "more-buckets-copying": [
      "Further buckets need attention, and their state is `copying`.",
      "Run `zs3 replication status`.",
    ],
    "more-buckets-behind": [
      "Further buckets need attention, and their state is `behind`.",
      "Run `zs3 replication status`.",
    ],
    "more-buckets-down": [
      "Further buckets need attention, and their state is `down`.",
      "Run `zs3 replication status`.",
    ],
    "more-buckets-off": [
      "Further buckets need attention, and their state is `off`.",
      "Run `zs3 replication status`.",
    ],
  },
  "Losses and restores": {
    "mass-change": [
      "An unusually large share of a bucket was overwritten or deleted.",
      "Undo it with `zs3 restore --at`, or run `zs3 replication accept`.",
    ],
    "unexplained-removal": [
      "Only a copy still has objects whose deletion zs3 did not see.",
      "Restore what you need, and run `zs3 replication accept`.",
    ],
    "holds-lost": [
      "The record of unanswered mass changes was damaged.",
      "Check your buckets, and run `zs3 replication accept`.",
    ],
    "clock-behind": [
      "The clock went back, so no copy's past expires.",
      "Set the clock. If it is right, run `zs3 replication accept`.",
    ],
    "records-lost": [
      "The system bucket is missing, with the users and targets.",
      "[Restore](restoring.md) it from a copy.",
    ],
    "catalog-lost": [
      "The bucket settings and the objects' metadata were lost.",
      "[Restore](restoring.md) them from a copy, or run `zs3 replication accept`.",
    ],
    "mirror-unfinished": [
      "A bucket comes from a mirror whose first copy had not finished.",
      "Get the missing objects elsewhere, and run `zs3 replication accept`.",
    ],
    "restore-unfinished": [
      "A restore ended before it was complete.",
      "Run it again, or dismiss it with `zs3 restore BUCKET --cancel`.",
    ],
  },
  "Clusters": {
    "node-unreachable": [
      "A node does not answer, or was evicted.",
      "Start it again, or remove it with the printed command.",
    ],
    "node-rejects": [
      "Another node rejects this one.",
      "Compare the versions and settings of both nodes.",
    ],
    "node-clock": ["A peer's clock is over 15 minutes off.", "Set the clocks of all nodes."],
    "node-damage": ["Another node has found damage.", "Run `zs3 status` on that node."],
    "node-draining": ["A node is being removed.", "Keep it running until it has left."],
    "link-broken": [
      "Two nodes cannot reach each other directly.",
      "Check the network and the firewalls.",
    ],
    "too-few-nodes": ["The cluster has fewer nodes than replicas.", "Add nodes."],
    "blocks-lost": [
      "No reachable node has some blocks.",
      "Bring back the missing nodes or disks. Otherwise, restore the objects.",
    ],
    "copies-missing": [
      "Some blocks have too few replicas.",
      "Wait for the repair, and keep all nodes running.",
    ],
    "copies-uncounted": ["The nodes are still counting missing replicas.", "Wait."],
    "mixed-versions": ["The nodes run different versions.", "Finish the [upgrade](upgrades.md)."],
    "cluster-unconfirmed": [
      "The cluster may be a copy of another one, so some jobs are paused.",
      "If it is the original or replaces it, run `zs3 nodes confirm`.",
    ],
    "cluster-conflict": [
      "A node belongs to another cluster.",
      "Separate the clusters, or import one into the other with the printed command.",
    ],
    "database-rolled-back": [
      "The PostgreSQL database has lost commits.",
      "Put a later state in place, or run `zs3 nodes confirm`.",
    ],
    "commits-unverified": [
      "A failover may have lost a stopped node's last commits.",
      "Put a later state in place, or run `zs3 nodes confirm`.",
    ],
    "import-unfinished": [
      "An import into PostgreSQL has not finished.",
      "Run it again if it was interrupted.",
    ],
  },
} satisfies Record<string, Record<string, [meaning: string, remedy: string]>>;
