/**
 * `GET /_zs3/folders` lists the folders that the caller's policies name and that the caller may
 * list. S3 gives a user who is limited to a prefix no way to find it, so the console asks here.
 */

import { TimeSlice } from "../../base/async/concurrency.ts";
import { ignoreCodes } from "../../base/errors.ts";
import { openIncomingRequest } from "../../base/http/incoming_request.ts";
import { LIMITS } from "../../base/limits.ts";
import { isOperatorBucketName } from "../../store/names.ts";
import type { Authentication } from "../auth/authenticate.ts";
import { type AuthorizationContext, grantsByRole, isAllowed } from "../s3/access.ts";
import { matchesAction } from "../access/policy/evaluate.ts";
import { type Facts, RequestFacts, UNKNOWN } from "../access/policy/facts.ts";
import { S3_ARN, type Statement } from "../access/policy/policy.ts";
import { findPolicy, mergeOwnPolicies } from "../access/policy/policy_cache.ts";
import { matchesPattern, readPattern } from "../access/policy/wildcards.ts";
import { jsonReply, type Reply } from "../protocol/reply.ts";
import type { ServerState } from "../server_state.ts";
import type { Exchange } from "../s3/request_log.ts";

interface Folder {
  readonly bucket: string;
  /** The prefix, which ends in a slash, or "" for the whole bucket. */
  readonly prefix: string;
}

export async function answerFolders(
  { state, raw, info, requestId, progress }: Exchange & { readonly state: ServerState },
  { caller }: Authentication,
): Promise<Reply> {
  const { services, users } = state;
  const request = openIncomingRequest(raw, requestId, progress.sender);
  users.admit(caller, info.completed);
  const asking = { caller, request, services, turn: new TimeSlice() };
  const folders: Folder[] = [];
  for await (const folder of listCandidates(asking)) {
    if (await mayList(asking, folder)) folders.push(folder);
    if (folders.length === LIMITS.foldersListedMax) break;
  }
  return jsonReply(raw, { folders });
}

/** Yields the folders that Allow statements for s3:ListBucket mention. */
async function* listCandidates(
  { caller, request, services, turn }: AuthorizationContext,
): AsyncGenerator<Folder> {
  const { store, clock, region } = services;
  const policies = caller.kind === "signed" ? await caller.identity?.findPolicies() : undefined;
  if (policies === undefined && grantsByRole(caller, "list")) return;
  const { own = [], session = [], boundary = [] } = policies ?? {};
  const facts = new RequestFacts({ request, caller, nowMs: clock.now(), region });
  const allowsListing = ({ isAllow, actions }: Statement) =>
    isAllow && matchesAction(actions, "s3:ListBucket", facts.effort);
  const ownStatements = mergeOwnPolicies([...own, ...session, ...boundary])?.statements
    .filter(allowsListing) ?? [];
  for (const { name: bucket, policy } of await store.listBuckets()) {
    if (!isOperatorBucketName(bucket)) continue;
    if (turn?.isOver) await turn.rest();
    const granted = policy === undefined ? [] : findPolicy(policy, bucket)?.statements ?? [];
    const covers = ({ resources: { isExcept, of } }: Statement) =>
      isExcept || of.some((pattern) => matchesPattern(pattern, S3_ARN + bucket, facts) === true);
    const prefixes = [
      ...ownStatements.filter(covers).flatMap((each) => prefixesOf(each, facts) ?? []),
      ...granted.filter(isPersonal).filter(allowsListing)
        .flatMap((each) => prefixesOf(each, facts) ?? [""]),
    ];
    for (const prefix of [...new Set(prefixes)].sort()) yield { bucket, prefix };
  }
}

/** Excludes public statements, so that users do not learn the names of all public buckets. */
function isPersonal({ principals, conditions }: Statement): boolean {
  return principals.of.every(({ kind }) => kind !== "everybody") ||
    conditions.some(({ values }) => values.some((value) => value.includes("${")));
}

/** Returns the folders in a statement's s3:prefix conditions, or undefined if it has none. */
function prefixesOf({ conditions }: Statement, facts: Facts): string[] | undefined {
  const patterns = conditions.filter(({ fact }) => fact.toLowerCase() === "s3:prefix")
    .flatMap(({ values }) => values);
  if (patterns.length === 0) return undefined;
  return patterns.flatMap((pattern) => {
    const tokens = readPattern(pattern, facts);
    if (tokens === undefined || tokens === UNKNOWN) return [];
    const end = tokens.findIndex((token) => typeof token !== "string");
    const literal = (end < 0 ? tokens : tokens.slice(0, end)).join("");
    return literal === "" || literal.endsWith("/") ? literal : `${literal}/`;
  });
}

/** Authorizes the listing that the console would request. All checks share one step budget. */
async function mayList(asking: AuthorizationContext, { bucket, prefix }: Folder): Promise<boolean> {
  const listing = Object.entries({ prefix, "delimiter": "/", "max-keys": "1000" })
    .map(([name, value]) => ({ name, value }));
  const request = { ...asking.request, query: [...listing, ...asking.request.query] };
  const access = { need: "list", actions: ["ListBucket"], bucket } as const;
  const allowed = isAllowed({ ...asking, request }, access);
  return await allowed.catch(ignoreCodes("NoSuchBucket")) ?? false;
}
