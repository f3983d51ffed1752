/** Decides which releases may run in one cluster with this one. */

import { lessThan, parse, tryParse } from "@std/semver";

/** The oldest release that a node may run next to this one. */
export const PREVIOUS_RELEASE = "1.0.0-rc.4";

/** Returns why a node that reports this version may not run next to this one, or undefined. */
export function findReleaseRefusal(node: string, version: unknown): string | undefined {
  const parsed = typeof version === "string" ? tryParse(version) : undefined;
  if (parsed === undefined) {
    return `${node} reports no valid version, and may run a release before ${PREVIOUS_RELEASE}. ` +
      "Stop that node, or install this release on it";
  }
  return lessThan(parsed, parse(PREVIOUS_RELEASE)) ? describeOlderNode(node) : undefined;
}

/** Describes a running node that is older than the previous release, and what to do about it. */
export function describeOlderNode(node: string): string {
  return `${node} runs a release before ${PREVIOUS_RELEASE}, and a running cluster mixes only ` +
    `with the previous release. Upgrade all nodes to ${PREVIOUS_RELEASE} first, or stop all ` +
    "nodes and upgrade them together";
}
