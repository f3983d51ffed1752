/** Looks in the served folders for the kinds of ACL that zs3 neither reads nor keeps. */

import { createAclCalls } from "../../base/disk/acl_calls.ts";
import { diskFiles } from "../../base/disk/files.ts";
import { join, parentOf } from "../../base/disk/paths.ts";
import { BucketPlaces, type BucketRoot } from "../../standalone/files/bucket_places.ts";
import { walkBucket } from "../../standalone/files/tree_walk.ts";
import { about, type Finding } from "./finding.ts";

/** The kinds of ACL, by the extended attribute that holds them. */
const KINDS = {
  "security.NTACL": "Samba's Windows ACLs",
  "system.nfs4_acl": "NFSv4 ACLs",
  "system.nfs4_acl_xdr": "ZFS's NFSv4 ACLs",
  "system.syno_acl_self": "Synology's ACLs",
};
/** The size of each folder's sample. On a network share, every lookup is a round trip. */
const PATHS_MAX = 10_000;

/** Returns a note for each kind of ACL in each served folder that zs3 may change. */
export async function examineForeignAcls(dataDir: string): Promise<Finding[]> {
  const places = new BucketPlaces(diskFiles, dataDir);
  const calls = createAclCalls();
  const findings: Finding[] = [];
  for (const [bucket, { isReadOnly }] of places.folders) {
    if (isReadOnly) continue;
    const paths = await samplePaths(places.rootOf(bucket));
    for (const [attribute, kind] of Object.entries(KINDS)) {
      const example = paths.find((path) => calls.hasAttribute(path, attribute));
      if (example === undefined) continue;
      findings.push(
        about("ACLs").note(
          `the folder of ${bucket} has ${kind} (${attribute}), as on ${example}. zs3 cannot keep ` +
            "them, so a file that it overwrites or restores can gain readers. If you rely on " +
            "them, serve the folder as readonly",
        ),
      );
    }
  }
  return findings;
}

async function samplePaths(root: BucketRoot): Promise<string[]> {
  const paths = new Set([root.path]);
  for await (const entry of walkBucket(root)) {
    const path = join(root.path, entry.path);
    if (entry.kind === "file") paths.add(parentOf(path)).add(path);
    if (paths.size >= PATHS_MAX) break;
  }
  return [...paths];
}
