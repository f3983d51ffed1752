/** Decides which releases may run in one cluster with this one. */

import { lessThan, parse, tryParse } from "@std/semver";

/** The oldest release that a node may run next to this one. */
export const PREVIOUS_RELEASE = "1.0.0-rc.3";

/** Returns whether a reported version precedes `PREVIOUS_RELEASE`. An unknown one does not. */
export function isOlderRelease(version: unknown): boolean {
  const parsed = typeof version === "string" ? tryParse(version) : undefined;
  return parsed !== undefined && lessThan(parsed, parse(PREVIOUS_RELEASE));
}

/** Describes a running node that is older than the previous release, and what to do about it. */
export function describeOlderNode(node: string): string {
  return `${node} runs a release before ${PREVIOUS_RELEASE}, and a running cluster mixes only ` +
    `with the previous release. Upgrade all nodes to ${PREVIOUS_RELEASE} first, or stop all ` +
    "nodes and upgrade them together";
}
