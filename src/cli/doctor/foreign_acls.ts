/** Looks in the served folders for the kinds of ACL that zs3 does not interpret. */

import { createAclCalls, type ForeignAclKind } from "../../base/disk/acl_calls.ts";
import { diskFiles } from "../../base/disk/files.ts";
import { join, parentOf } from "../../base/disk/paths.ts";
import { BucketPlaces, type BucketRoot } from "../../standalone/files/bucket_places.ts";
import { walkBucket } from "../../standalone/files/tree_walk.ts";
import { about, type Finding } from "./finding.ts";

/** The size of each folder's sample. On a network share, every lookup is a round trip. */
const PATHS_MAX = 10_000;

/** Returns a note for each kind of ACL in each served folder that zs3 may change. */
export async function examineForeignAcls(dataDir: string): Promise<Finding[]> {
  const places = new BucketPlaces(diskFiles, dataDir);
  const calls = createAclCalls();
  const findings: Finding[] = [];
  for (const [bucket, { isReadOnly }] of places.folders) {
    if (isReadOnly) continue;
    const examples = new Map<ForeignAclKind, string>();
    for (const path of await samplePaths(places.rootOf(bucket))) {
      for (const kind of calls.listForeign(path)) examples.getOrInsert(kind, path);
    }
    for (const [kind, example] of examples) {
      const overwrite = kind === "Samba" ? " only if the server runs as root" : "";
      findings.push(
        about("ACLs").note(
          `the folder of ${bucket} has ${kind} ACLs, as on ${example}. An overwritten file keeps ` +
            `its ACL${overwrite}. Copies and backups lack these ACLs, so a ` +
            "restored file can gain readers",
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
