/**
 * Asks the server which screens and buttons the user can use. Every request is still authorized.
 */

import { createContext } from "preact";
import { useContext } from "preact/hooks";
import type { FolderPermissions, ServerPermissions } from "../../../api/console/permissions.ts";
import { useLoad } from "./use_load.ts";
import { client } from "../api/client.ts";

export type { FolderPermissions, ServerPermissions };

/** A server that is slow to answer must not keep its administrator from the status screen. */
const WAIT_MS_MAX = 10_000;

const EVERYTHING: ServerPermissions = {
  isAdmin: true,
  reports: true,
  changeCaches: true,
  users: true,
  ownKeys: true,
  createBucket: true,
  settings: true,
};

export const Permissions = createContext(EVERYTHING);

/** Returns the user's permissions. If the server cannot report them, everything is offered. */
export function readPermissions(): Promise<ServerPermissions> {
  return client.readAdmin<ServerPermissions>("permissions", AbortSignal.timeout(WAIT_MS_MAX))
    .catch(() => EVERYTHING);
}

export function usePermissions(): ServerPermissions {
  return useContext(Permissions);
}

export function readFolderPermissions(bucket: string, prefix = "", signal?: AbortSignal) {
  return client.readAdmin<FolderPermissions>("permissions", signal, { bucket, prefix });
}

/** The administrator's last answer for each bucket, which holds for all of its folders. */
const adminAnswers = new Map<string, FolderPermissions>();

/**
 * Returns the user's permissions in a folder. Until the server has answered, no write is permitted,
 * because even the administrator cannot write to a read-only folder.
 */
export function useFolderPermissions(bucket: string, prefix: string): FolderPermissions {
  const { isAdmin } = usePermissions();
  const { value, error } = useLoad(
    async (signal) => {
      const answer = await readFolderPermissions(bucket, prefix, signal);
      if (isAdmin) adminAnswers.set(bucket, { ...answer, publicReads: undefined });
      return answer;
    },
    [bucket, prefix],
  );
  const writes = error !== undefined;
  const manages = isAdmin || writes;
  return value ?? adminAnswers.get(bucket) ?? {
    write: writes,
    delete: writes,
    deleteVersions: writes,
    bypassGovernance: writes,
    tag: writes,
    history: manages,
    publish: manages,
    settings: manages,
  };
}
