/** Draws the policies of buckets, users and sessions. */

import type { Session } from "./session.ts";

export interface DrawnPolicy {
  readonly json: string;
  /** The folders of the session's bucket that may be read. Each has its own statement. */
  readonly folders: readonly string[];
}

/** Draws a policy of about `statements` statements. A bucket's policy needs a `principal`. */
export function drawPolicy(session: Session, statements: number, principal?: "*"): DrawnPolicy {
  const folders = session.names(session.around(statements));
  const Statement = folders.map((folder) => ({
    Effect: "Allow",
    Principal: principal,
    Action: "s3:GetObject",
    Resource: `arn:aws:s3:::${session.bucket}/${folder}/*`,
  }));
  return { json: JSON.stringify({ Version: "2012-10-17", Statement }), folders };
}
