/** Looks up the users of this machine. */

import { unlessThrown } from "./errors.ts";

export interface FileOwner {
  readonly uid: number;
  readonly gid: number;
  /** The name of the local account. The user of a container often has none. */
  readonly name?: string;
}

/** Returns the accounts in /etc/passwd, or none if that file cannot be read. */
export function listAccounts(): Required<FileOwner>[] {
  const text = unlessThrown(Error, () => Deno.readTextFileSync("/etc/passwd")) ?? "";
  return [...text.matchAll(/^(\w[^:\n]*):[^:\n]*:(\d+):(\d+):/gm)]
    .map(([, name = "", uid, gid]) => ({ uid: Number(uid), gid: Number(gid), name }));
}

/** Returns the account with this uid, or else the bare numbers. */
export function identifyUser({ uid, gid }: FileOwner): FileOwner {
  return listAccounts().find((account) => account.uid === uid) ?? { uid, gid };
}
