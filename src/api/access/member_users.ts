/**
 * Creates a member: an IAM user with an access key, and an inline policy for some folders and their
 * past. The command and the console's browser code share this file, so it imports nothing.
 */

export interface MemberFolder {
  readonly bucket: string;
  /** The prefix, which ends in a slash, or "" for the whole bucket. */
  readonly prefix: string;
  readonly isWritable: boolean;
}

/** Calls an IAM operation. */
type CallIam<Result> = (action: string, parameters: Record<string, string>) => Promise<Result>;

/** The name of the inline policy. */
export const MEMBER_POLICY = "member";

/**
 * The parameter that extends IAM's operations on access keys to service accounts. It is blank,
 * because earlier releases refuse an unknown parameter that has a value.
 */
export const ALL_KEYS = { WithServiceAccounts: "" } as const;

export const PASSWORD_CHARS_MIN = 12;
const PASSWORD_CHARS_MAX = 256;

const ARN = "arn:aws:s3:::";

/** Clients ask for the region, and the console warns about overwrites without versioning. */
const BUCKET_ACTIONS = ["s3:GetBucketLocation", "s3:GetBucketVersioning"];
/** MinIO's SDKs and the Docker registry look for an unfinished upload to continue. */
const LIST_ACTIONS = ["s3:ListBucket", "s3:ListBucketVersions", "s3:ListBucketMultipartUploads"];
/** A copy, a move and a restore read and write the object's tags. fog-aws reads its ACL. */
const READ_ACTIONS = [
  "s3:GetObject",
  "s3:GetObjectVersion",
  "s3:GetObjectTagging",
  "s3:GetObjectVersionTagging",
  "s3:GetObjectAcl",
  "s3:GetObjectAttributes",
  "s3:GetObjectVersionAttributes",
];
/** A member can neither destroy a noncurrent version nor make an object public. */
const WRITE_ACTIONS = [
  "s3:PutObject",
  "s3:DeleteObject",
  "s3:PutObjectTagging",
  "s3:DeleteObjectTagging",
  "s3:AbortMultipartUpload",
  "s3:ListMultipartUploadParts",
];
/** The actions that the policies of releases up to 1.0.0-rc.1 lack. */
const LATER_ACTIONS = [
  "s3:ListBucketMultipartUploads",
  "s3:GetObjectAcl",
  "s3:GetObjectAttributes",
  "s3:GetObjectVersionAttributes",
];

/**
 * Creates the user, and returns the result of CreateAccessKey, or with a password of SetPassword.
 * If a step fails, the new user is removed again. Throws the errors of `memberPolicy` and `call`.
 */
export async function addMember<Result>(
  call: CallIam<Result>,
  UserName: string,
  folders: readonly MemberFolder[],
  Password?: string,
): Promise<Result> {
  const PolicyDocument = memberPolicy(folders);
  const policy = { UserName, PolicyName: MEMBER_POLICY };
  // A name is easier to type on a phone than a generated access key.
  const key = /^[\w.@-]{3,128}$/.test(UserName) ? { AccessKeyId: UserName } : {};
  await call("CreateUser", { UserName });
  try {
    await call("PutUserPolicy", { ...policy, PolicyDocument });
    if (Password !== undefined) return await call("SetPassword", { UserName, Password });
    return await call("CreateAccessKey", { UserName, ...key });
  } catch (error) {
    // The first error is the one to report.
    await call("DeleteUserPolicy", policy).catch(() => {});
    const remains = await call("DeleteUser", { UserName }).then(() => false, () => true);
    if (remains && error instanceof Error) {
      error.message += ` The user ${UserName} was created, and could not be removed again.`;
    }
    throw error;
  }
}

/**
 * Returns the policy document. Throws if there is no folder, or if a limit would be ineffective.
 */
export function memberPolicy(folders: readonly MemberFolder[]): string {
  const fault = findFoldersFault(folders);
  if (fault !== undefined) throw new Error(fault);
  const arnOf = ({ bucket, prefix }: MemberFolder) => `${ARN}${bucket}/${patternOf(prefix)}`;
  const buckets = [...Map.groupBy(folders, ({ bucket }) => ARN + bucket)];
  const Statement = [
    { Action: READ_ACTIONS, Resource: folders.map(arnOf) },
    { Action: WRITE_ACTIONS, Resource: folders.filter(({ isWritable }) => isWritable).map(arnOf) },
    { Action: BUCKET_ACTIONS, Resource: buckets.map(([arn]) => arn) },
    ...buckets.map(([arn, inBucket]) => ({
      Action: LIST_ACTIONS,
      Resource: [arn],
      // A listing of the whole bucket may have no prefix, and would fail any condition on it.
      ...(inBucket.every(({ prefix }) => prefix !== "") && {
        Condition: { StringLike: { "s3:prefix": inBucket.map(({ prefix }) => patternOf(prefix)) } },
      }),
    })),
  ].filter(({ Resource }) => Resource.length > 0).map((rest) => ({ Effect: "Allow", ...rest }));
  return JSON.stringify({ Version: "2012-10-17", Statement });
}

/** Returns the folders of a member's policy of any release, or undefined if it was edited. */
export function findMemberFolders(document: string): readonly MemberFolder[] | undefined {
  try {
    const policy = JSON.parse(document);
    const [reading, writing] = policy.Statement;
    const folders = (reading.Resource as string[])
      .map((arn) => ({ ...folderOfArn(arn), isWritable: writing.Resource.includes(arn) }));
    const current = JSON.parse(memberPolicy(folders));
    const earlier = JSON.stringify(
      current,
      (name, value) =>
        name === "Action" ? value.filter((each: string) => !LATER_ACTIONS.includes(each)) : value,
    );
    return [JSON.stringify(current), earlier].includes(JSON.stringify(policy))
      ? folders
      : undefined;
  } catch {
    return undefined;
  }
}

/** Returns the reason why the folders cannot make a policy, if there is one. */
export function findFoldersFault(folders: readonly MemberFolder[]): string | undefined {
  if (folders.length === 0) return "A member needs at least one folder.";
  for (const path of folders.filter(({ isWritable }) => !isWritable).map(pathOfFolder)) {
    const outer = folders.find((other) => other.isWritable && path.startsWith(pathOfFolder(other)));
    if (outer === undefined) continue;
    return `${path} cannot be read-only, because the member may write to ${pathOfFolder(outer)}.`;
  }
}

/** Returns the reason why the user cannot have this password, if there is one. */
export function findPasswordFault(password: string, name: string): string | undefined {
  const { length } = [...password];
  if (length < PASSWORD_CHARS_MIN) {
    return `The password must have at least ${PASSWORD_CHARS_MIN} characters.`;
  }
  if (length > PASSWORD_CHARS_MAX) {
    return `The password must have at most ${PASSWORD_CHARS_MAX} characters.`;
  }
  // The console and many S3 apps trim a secret key.
  if (/^\s|\s$|[\p{Cc}\p{Cs}]/u.test(password)) {
    return "The password must have no control characters, and no space at either end.";
  }
  if (password.toLowerCase() === name.toLowerCase()) {
    return "The password must differ from the user's name.";
  }
}

export function pathOfFolder({ bucket, prefix }: Omit<MemberFolder, "isWritable">): string {
  return `${bucket}/${prefix}`;
}

/** Returns the folder whose objects a resource of the policy names. */
export function folderOfArn(arn: string): Omit<MemberFolder, "isWritable"> {
  const [bucket = "", ...names] = arn.slice(ARN.length, -1).split("/");
  return { bucket, prefix: names.join("/").replace(/\$\{([*?$])\}/g, "$1") };
}

/** Escapes the wildcards and variables in a folder's name, which would match other folders. */
function patternOf(prefix: string): string {
  return `${prefix.replace(/[*?$]/g, (sign) => `\${${sign}}`)}*`;
}
