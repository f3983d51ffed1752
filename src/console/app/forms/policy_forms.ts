/** The forms for policies. Their document is the policy's text, or "" if there is none. */

import {
  findMemberFolders,
  type MemberFolder,
  memberPolicy,
  pathOfFolder,
} from "../../../api/access/member_users.ts";
import { type Form, formOf, listPairs, type Values } from "./form.ts";
import { requireCompleted } from "./placeholders.ts";
import {
  findPublicLevel,
  listPublicFolders,
  withPublicFolder,
  withPublicLevel,
} from "./public_folders.ts";

export const POLICY_FORM = formOf<string>({
  text: { get: formatPolicy, set: (_, text) => text.trim() && requireCompleted(text) },
});

/** Has a field for each folder of a member, whose value is "read" or "write". */
export const FOLDERS_FORM: Form<string> = {
  id: "folders",
  read: (policy) => valuesOfFolders(findMemberFolders(policy) ?? []),
  write(policy, changes) {
    if (Object.keys(changes).length === 0) return policy;
    if (policy !== "" && findMemberFolders(policy) === undefined) {
      throw new Error("The member's policy has been edited by hand. Change it as a policy.");
    }
    const folders = foldersOfValues({ ...this.read(policy), ...changes });
    return folders.length === 0 ? "" : memberPolicy(folders);
  },
};

/** Edits the statements that make a whole bucket public. */
export function accessForm(bucket: string): Form<string> {
  return formOf({
    level: {
      get: (policy) => findPublicLevel(policy, bucket),
      set: (policy, level) => withPublicLevel(policy, bucket, level),
    },
  }, "bucket");
}

/**
 * Edits the statements that make a folder public. Its value is "public" or "private", or "custom"
 * if the folder has only other public statements, such as one for a subfolder.
 */
export function folderAccessForm(bucket: string, prefix: string): Form<string> {
  return formOf({
    level: {
      get(policy) {
        if (listPublicFolders(policy, bucket).includes(prefix)) return "public";
        return withPublicFolder(policy, bucket, prefix, false) === policy ? "private" : "custom";
      },
      set: (policy, level) => withPublicFolder(policy, bucket, prefix, level === "public"),
    },
  }, `folder ${prefix}`);
}

export function valuesOfFolders(folders: readonly MemberFolder[]): Values {
  return Object.fromEntries(
    folders.map((folder) => [pathOfFolder(folder), folder.isWritable ? "write" : "read"]),
  );
}

export function foldersOfValues(values: Values): readonly MemberFolder[] {
  return listPairs(values).map(([path, access]) => {
    const [bucket = "", ...names] = path.split("/");
    return { bucket, prefix: names.join("/"), isWritable: access === "write" };
  });
}

/** Returns the text of a policy with one Allow statement, from which a user can start. */
export function templateOf(statement: object): string {
  const Statement = [{ Effect: "Allow", ...statement }];
  return JSON.stringify({ Version: "2012-10-17", Statement }, null, 2);
}

/** Indents a document that was stored on one line. Any other document keeps its layout. */
export function formatPolicy(policy: string): string {
  const isLaidOut = policy === "" || policy.trim().includes("\n");
  return isLaidOut ? policy : JSON.stringify(JSON.parse(policy), null, 2);
}
