import type { FolderPermissions } from "../../parts/permissions.ts";

const TEXTS = {
  all: "is public. Anyone who knows the URL of a file in it can read that file.",
  some: "is partly public. The bucket's policy lets anyone read some of the files in it.",
};

/** Returns the sentence that tells an uploader about a public folder, if it is one. */
export function describePublicity(subject: string, { publicReads }: FolderPermissions) {
  return publicReads && `${subject} ${TEXTS[publicReads]}`;
}
