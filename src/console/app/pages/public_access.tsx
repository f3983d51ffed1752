/** Presents the server's report on what anonymous clients and arbitrary users can do. */

import {
  isInForce,
  type PublicAccessReport,
  type PublicGrant,
  readPublicAccess,
} from "../api/in_force.ts";
import { messageOf } from "../api/server_error.ts";
import { warn } from "../parts/notices.tsx";
import { linkTo } from "../parts/route.ts";
import { Fault, Loading } from "../parts/states.tsx";
import { useLoad } from "../parts/use_load.ts";

const SOURCES = {
  policy: "the bucket policy",
  bucketAcl: "the bucket's ACL",
  objectAcl: "the object's ACL",
  server: "the server's configuration",
};

const VERBS = {
  read: "read",
  list: "list",
  write: "upload to",
  delete: "delete",
  inspect: "read the tags or ACLs of",
  tag: "change the tags of",
  lock: "change the retention or legal hold of",
  shareObjects: "change the object ACLs of",
  share: "change the ACL of",
  configure: "change the settings of",
};

const UNDECIDED = "This may be public: the bucket policy has a statement for everyone, whose " +
  "effect could not be determined.";

interface ReportProps {
  readonly bucket: string;
  readonly report: PublicAccessReport;
}

export function PublicAccess({ bucket, report }: ReportProps) {
  const { grants, isComplete, isPrivate, mayBePublic } = report;
  return (
    <div class="public-access">
      {grants.some(isInForce)
        ? <span class="badge">Public</span>
        : !mayBePublic && <p>{isPrivate ? "Private" : "No public access was found"}</p>}
      <ul>{describeGrants(bucket, grants).map((text) => <li key={text}>{text}</li>)}</ul>
      {mayBePublic && <p>{UNDECIDED}</p>}
      {!isComplete && <p class="hint">The ACLs of some objects were not checked.</p>}
    </div>
  );
}

interface CurrentAccessProps {
  readonly bucket: string;
  readonly prefix: string;
  readonly policy: unknown;
  /** The outer folder that the policy makes public. It is named if its statement is in force. */
  readonly parent?: string | undefined;
}

/** Loads the report for an editor, and again whenever it has read another document. */
export function CurrentAccess({ bucket, prefix, policy, parent }: CurrentAccessProps) {
  const { value: report, error } = useLoad(() => readPublicAccess(bucket, prefix, true), [policy]);
  if (error !== undefined) return <Fault error={`Public access is unknown. ${messageOf(error)}`} />;
  if (report === undefined) return <Loading />;
  const isReadable = report.grants.some((it) =>
    it.action === "read" && it.source === "policy" && isInForce(it)
  );
  return (
    <>
      <PublicAccess {...{ bucket, report }} />
      {parent !== undefined && isReadable && <PublicParent bucket={bucket} prefix={parent} />}
    </>
  );
}

function PublicParent({ bucket, prefix }: { readonly bucket: string; readonly prefix: string }) {
  // The access of a whole bucket is one of its settings.
  const href = linkTo(
    prefix === "" ? { page: "settings", bucket } : { page: "objects", bucket, prefix },
  );
  return (
    <p class="warning">
      This folder is public because it is inside{" "}
      <a href={href}>{bucket}/{prefix}</a>. To make it private, remove the public access there.
    </p>
  );
}

function describeGrants(bucket: string, grants: readonly PublicGrant[]): string[] {
  const sentences = grants.map((grant) => {
    const { action, name, pattern, outcome, source, needsCredentials, isNoncurrent } = grant;
    const verb = action === "other" || name ? `use s3:${name} on` : VERBS[action];
    const exact = action === "list" && !/[*?]/.test(pattern) ? " with exactly this prefix" : "";
    const version = isNoncurrent ? "a noncurrent version of " : "";
    const what = `${verb} ${version}${pathOfGrant(bucket, pattern)}${exact}`;
    const who = needsCredentials ? "Any signed-in user" : "Anyone";
    const by = SOURCES[source];
    return {
      allowed: `${who} can ${what}, because of ${by}.`,
      conditional: `${who} who meets the policy's conditions can ${what}, because of ${by}.`,
      blocked: `The public access block overrides ${by}, which would let anyone ${what}.`,
      refused: `The bucket policy makes an exception: anonymous clients cannot ${what}.`,
    }[outcome];
  });
  return [...new Set(sentences)];
}

/** Shows the pattern of a folder as the folder's path. */
export function pathOfGrant(bucket: string, pattern: string): string {
  return `${bucket}/${pattern}`.replace(/\/\*$/, "/").replace(/\$\{([*?$])\}/g, "$1");
}

/**
 * Warns of the public access that remains after a removal, and returns whether there may be any.
 */
export async function warnIfPublic(bucket: string, prefix: string): Promise<boolean> {
  const { grants, isComplete, mayBePublic } = await readPublicAccess(bucket, prefix, true);
  const remaining = describeGrants(bucket, grants.filter(isInForce));
  const warning = [
    remaining.length > 0 && `This is still public. ${remaining.join(" ")}`,
    mayBePublic && UNDECIDED,
    !isComplete && "Objects may still be public through their own ACLs.",
  ].filter(Boolean).join(" ");
  if (warning) warn(`${warning} To end that, change Policy or Block in the bucket's settings.`);
  return warning !== "";
}
