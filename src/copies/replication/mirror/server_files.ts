/** Defines the files of a mirror that belong to no bucket, and how each is copied and checked. */

import { isDeepStrictEqual } from "node:util";
import { diskFiles } from "../../../base/disk/files.ts";
import { keyFilePath, readKeyFile } from "../../../store/encryption/key_file.ts";
import { findObject } from "../../../store/find_object.ts";
import { IDENTITIES_KEY, SYSTEM_BUCKET } from "../../../store/names.ts";
import { isDirectory } from "../../../store/rules/replication_targets.ts";
import type { Store } from "../../../store/store.ts";
import {
  listServerTargets,
  SERVER_TARGETS_KEY,
  type ServerTarget,
} from "../targets/server_target.ts";
import { listSavedChanges, MASS_CHANGES_KEY } from "../targets/saved_changes.ts";
import { findSystemRecord } from "../../../jobs/system_record.ts";
import { MIRROR_TARGETS_KEY } from "./mirror_identity.ts";
import { bodyOf, mirrorKey } from "./mirror_key.ts";
import type { MirrorContents } from "./mirror_contents.ts";
import { describeSetup, SETUP_KEY } from "../format/server_setup.ts";

export interface ServerFile {
  /** The path inside the data directory, which is never a bucket's name. */
  readonly name: string;
  /** Returns a value that changes with the source's file, or undefined if there is none to copy. */
  readonly readState: () => Promise<unknown>;
  /** Makes the mirror's file match the source's, and replaces it if it is damaged. */
  readonly write: (mirror: MirrorContents) => Promise<void>;
  /** Reads the mirror's file, and returns whether it matches the source's. */
  readonly isCopied: (mirror: MirrorContents) => Promise<boolean>;
}

/** Returns the paths of the mirrors among the targets. */
export function mirrorPathsOf(targets: readonly { readonly url: string }[]): string[] {
  return [...new Set(targets.filter(isDirectory).map(({ url }) => url))];
}

/** Returns the mirrors for `--all` that a mirror's server had. */
export async function listMirrorTargets(mirror: Store<unknown>): Promise<readonly ServerTarget[]> {
  return (await findSystemRecord<ServerTarget[]>(mirror, MIRROR_TARGETS_KEY))?.value ?? [];
}

/** Describes the generated master key. Like a backup, a mirror never has the configured keys. */
export function masterKeyFile(dataDir: string): ServerFile {
  return {
    name: ".encryption-keys",
    readState: () => Promise.resolve(diskFiles.stat(keyFilePath(dataDir))),
    write: (mirror) => mirror.addMasterKeys(readKeyFile(dataDir, diskFiles)),
    async isCopied(mirror) {
      const copies = await mirror.readMasterKeys();
      const isFound = (key: unknown) => copies.some((copy) => isDeepStrictEqual(key, copy));
      return readKeyFile(dataDir, diskFiles).every(isFound);
    },
  };
}

function usersFile(source: Store<unknown>): ServerFile {
  const address = { bucket: SYSTEM_BUCKET, key: IDENTITIES_KEY };
  const readState = async () => (await findObject(source, address))?.etag;
  const options = { source, isVersioned: false, isResend: true, read: bodyOf };
  return {
    name: `${SYSTEM_BUCKET}/${IDENTITIES_KEY}`,
    readState,
    write: async (mirror) => void await mirrorKey(address, { ...options, mirror }),
    async isCopied(mirror) {
      const etag = await readState();
      return etag === undefined || etag === await mirror.findIntactEtag(IDENTITIES_KEY);
    },
  };
}

/**
 * Describes the files of the system bucket. A server on the mirror gets only the `--all` targets on
 * S3 servers. The mirrors are stored apart, so that a restored server continues with their options.
 */
export function systemFiles(source: Store<unknown>, dataDir: string, path: string): ServerFile[] {
  const listTargets = async (areMirrors: boolean) =>
    (await listServerTargets(source)).filter((server) => isDirectory(server) === areMirrors);
  return [
    usersFile(source),
    recordFile(SERVER_TARGETS_KEY, () => listTargets(false)),
    recordFile(MIRROR_TARGETS_KEY, () => listTargets(true)),
    recordFile(SETUP_KEY, () => Promise.resolve(describeSetup(dataDir))),
    recordFile(MASS_CHANGES_KEY, () => listSavedChanges(source, ({ url }) => url === path)),
  ];
}

function recordFile(key: string, readState: ServerFile["readState"]): ServerFile {
  return {
    name: `${SYSTEM_BUCKET}/${key}`,
    readState,
    write: async (mirror) => await mirror.writeRecord(key, await readState()),
    isCopied: async (mirror) => await mirror.hasRecord(key, await readState()),
  };
}
