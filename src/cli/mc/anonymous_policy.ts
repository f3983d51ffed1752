/** Edits a bucket policy as `mc anonymous set` does. */

import { type AnonymousAccess, READS, WRITES } from "../../store/rules/public_policy.ts";

type Strings = string | readonly string[];

export interface Statement {
  readonly Effect: string;
  readonly Principal?: string | { readonly AWS?: Strings };
  readonly Action?: Strings;
  readonly Resource?: Strings;
  readonly Condition?: Readonly<Record<string, Readonly<Record<string, Strings>>>>;
}

const LOCATION = "s3:GetBucketLocation";

/** Replaces the anonymous access to one prefix. Other prefixes and principals keep theirs. */
export function withAccess(
  statements: readonly Statement[],
  bucket: string,
  prefix: string,
  access: AnonymousAccess | "private",
): Statement[] {
  const arn = `arn:aws:s3:::${bucket}`;
  const objects = `${arn}/${prefix}*`;
  const result = statements.flatMap((each) => isPublic(each) ? revoke(each, arn, prefix) : [each]);
  const grant = { Effect: "Allow", Principal: { AWS: ["*"] } };
  const allow = (Action: Strings, resource: string, rest: Partial<Statement> = {}) =>
    result.push({ ...grant, Action, Resource: [resource], ...rest });
  const isAllowed = (action: string) =>
    result.some((each) => isPublic(each) && list(each.Action).includes(action));
  const granted =
    { private: [], download: [READS], upload: [WRITES], public: [READS, WRITES] }[access];
  if (granted.length > 0) allow(granted.flatMap((each) => each.objects), objects);
  if (access === "download" || access === "public") {
    const Condition = { StringEquals: { "s3:prefix": [prefix] } };
    allow(READS.bucket, arn, prefix ? { Condition } : {});
  }
  // All prefixes share these actions, so they last as long as any prefix needs them.
  if (WRITES.objects.every(isAllowed)) allow([LOCATION, ...WRITES.bucket], arn);
  else if (READS.objects.every(isAllowed)) allow([LOCATION], arn);
  return result;
}

/** Returns the rest of a public statement without its grants for the prefix and the shared ones. */
function revoke(statement: Statement, arn: string, prefix: string): Statement[] {
  const { Action, Resource, Condition } = statement;
  if (Action === undefined || Resource === undefined) return [statement];
  if (Condition !== undefined) {
    const old = list(Condition["StringEquals"]?.["s3:prefix"]);
    if (!old.includes(prefix)) return [statement];
    const rest = old.filter((each) => each !== prefix);
    const StringEquals = { ...Condition["StringEquals"], "s3:prefix": rest };
    return rest.length === 0 ? [] : [{ ...statement, Condition: { ...Condition, StringEquals } }];
  }
  const revoked = [LOCATION, ...WRITES.bucket, ...prefix === "" ? READS.bucket : []];
  const actions = list(Action).filter((each) => !revoked.includes(each));
  const resources = list(Resource).filter((each) => each !== `${arn}/${prefix}*`);
  if (actions.length === 0 || resources.length === 0) return [];
  return [{ ...statement, Action: actions, Resource: resources }];
}

function isPublic({ Effect, Principal }: Statement): boolean {
  const principals = typeof Principal === "object" ? Principal.AWS : Principal;
  return Effect === "Allow" && list(principals).includes("*");
}

function list(strings: Strings = []): readonly string[] {
  return typeof strings === "string" ? [strings] : strings;
}
