/**
 * Addresses managed policies by name, as MinIO does, and provides MinIO's canned policies. A canned
 * policy is stored as an ordinary policy when it is first attached. It can therefore be replaced,
 * and nodes of earlier versions can evaluate it.
 */

import { type Draft, newEntity } from "./identities/access_keys.ts";
import {
  addManagedPolicy,
  BUILT_IN,
  findManagedPolicy,
  type Identities,
  type ManagedPolicy,
  policyArn,
  type PolicyText,
} from "./identities/identities.ts";
import { requireEffective } from "./policy/check_document.ts";
import { translatePolicy } from "./translate_policy.ts";

const Resource = ["arn:aws:s3:::*"];

const DIAGNOSTICS = [
  ...["BandwidthMonitor", "ConsoleLog", "OBDInfo", "Profiling", "Prometheus", "ServerInfo"],
  ...["ServerTrace", "TopLocksInfo"],
];

/** The documents of the canned policies, in MinIO's dialect. */
export const CANNED_POLICIES: ReadonlyMap<string, string> = new Map([
  canned("consoleAdmin", { Action: ["admin:*"] }, { Action: ["kms:*"] }, {
    Action: ["s3:*"],
    Resource,
  }),
  canned("diagnostics", { Action: DIAGNOSTICS.map((name) => `admin:${name}`), Resource }),
  canned("readonly", { Action: ["s3:GetBucketLocation", "s3:GetObject"], Resource }),
  canned("readwrite", { Action: ["s3:*"], Resource }),
  canned("writeonly", { Action: ["s3:PutObject"], Resource }),
]);

/** Translates a MinIO policy, and retains its text. Throws XMinioMalformedIAMPolicy. */
export function fromMinio(source: string): PolicyText {
  return { document: translatePolicy(source), source };
}

/** Translates a policy that a client of MinIO's admin API has sent. See `requireEffective`. */
export function fromMinioClient(source: string): PolicyText {
  const text = fromMinio(source);
  requireEffective(source, "XMinioMalformedIAMPolicy");
  return text;
}

/** Creates the policy, or replaces all its versions. Changes nothing if it is already in effect. */
export function putPolicy(draft: Draft, name: string, text: PolicyText): ManagedPolicy {
  const { identities, nowMs } = draft;
  let policy = identities.policies.find((each) => each.name === name);
  if (policy === undefined) {
    const entity = newEntity(draft, "ANPA", name);
    policy = { ...entity, description: "", versions: [], defaultVersion: "" };
    addManagedPolicy(identities, policy);
  }
  const current = findDefaultVersion(policy);
  if (current?.document === text.document && current.source === text.source) return policy;
  policy.defaultVersion = `v${Number(policy.versions.at(-1)?.id.slice(1) ?? 0) + 1}`;
  policy.versions = [{ id: policy.defaultVersion, ...text, createdMs: nowMs }];
  return policy;
}

/** Returns the ARN under which a policy can be attached, or undefined if the name is unknown. */
export function findAttachableArn(draft: Draft, name: string): string | undefined {
  const stored = findNamedPolicy(draft.identities, name);
  if (stored !== undefined) return policyArn(stored);
  const source = CANNED_POLICIES.get(name);
  return source && policyArn(putPolicy(draft, name, fromMinio(source)));
}

/** Finds a stored policy or an AWS managed policy. */
export function findNamedPolicy({ policies }: Identities, name: string): ManagedPolicy | undefined {
  const isNamed = (policy: ManagedPolicy) => policy.name === name;
  return policies.find(isNamed) ?? BUILT_IN.find(isNamed);
}

export function findDefaultVersion({ versions, defaultVersion }: ManagedPolicy) {
  return versions.find(({ id }) => id === defaultVersion);
}

/** Returns the sorted names of the policies with these ARNs. */
export function policyNames(identities: Identities, arns: readonly string[]): string[] {
  return arns.flatMap((arn) => findManagedPolicy(identities, arn)?.name ?? []).sort();
}

function canned(name: string, ...statements: readonly object[]): [string, string] {
  const Statement = statements.map((statement) => ({ Effect: "Allow", ...statement }));
  return [name, JSON.stringify({ Version: "2012-10-17", Statement })];
}
