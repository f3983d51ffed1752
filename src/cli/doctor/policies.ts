/** Finds misspelled actions and malformed resources in the stored policies of a single server. */

import { describeTypos } from "../../api/access/actions/unknown_actions.ts";
import type { Holder, Identities } from "../../api/access/identities/identities.ts";
import { findDefaultVersion } from "../../api/access/named_policies.ts";
import { catalogPath } from "../../base/disk/data_dir.ts";
import { isMissing } from "../../base/disk/files.ts";
import { unlessThrown } from "../../base/errors.ts";
import { systemReason } from "../../base/start_error.ts";
import { CatalogView } from "../../standalone/catalog/catalog_view.ts";
import { IDENTITIES_KEY, SYSTEM_BUCKET } from "../../store/names.ts";
import { about, type Finding } from "./finding.ts";

type TitledPolicy = readonly [title: string, document: string | null | undefined];

const { note } = about("policies");

export function examinePolicies(dataDir: string): Finding[] {
  // The check of the buckets reports a catalog that cannot be read.
  const ofBuckets = unlessThrown(Error, () => listBucketPolicies(dataDir)) ?? [];
  const findings = ofBuckets.flatMap(judge);
  const path = `${dataDir}/${SYSTEM_BUCKET}/${IDENTITIES_KEY}`;
  try {
    const identities: Identities = JSON.parse(Deno.readTextFileSync(path));
    return [...findings, ...listIdentityPolicies(identities).flatMap(judge)];
  } catch (error) {
    if (isMissing(error)) return findings;
    // The message of a syntax error would quote the file, which holds credentials.
    const reason = error instanceof SyntaxError ? "it is not valid JSON" : systemReason(error);
    return [...findings, note(`those in ${path} were not examined: ${reason}`)];
  }
}

function judge([title, document]: TitledPolicy): Finding[] {
  return describeTypos(document ?? "").map((text) => note(`in ${title}, ${text}`));
}

function listBucketPolicies(dataDir: string): TitledPolicy[] {
  using view = CatalogView.open(catalogPath(dataDir));
  return view.read.listBuckets()
    .map(({ name, policy }) => [`the policy of the bucket ${name}`, policy]);
}

function listIdentityPolicies(identities: Identities): TitledPolicy[] {
  const { policies, users, groups, roles, serviceAccounts = [] } = identities;
  const inlineOf = (kind: string) => ({ name: holder, inline }: Holder): TitledPolicy[] =>
    inline.map(({ name, document }) => [`the policy ${name} of the ${kind} ${holder}`, document]);
  return [
    ...policies.map((
      it,
    ): TitledPolicy => [`the policy ${it.name}`, findDefaultVersion(it)?.document]),
    ...users.flatMap(inlineOf("user")),
    ...groups.flatMap(inlineOf("group")),
    ...roles.flatMap(inlineOf("role")),
    ...serviceAccounts.map(({ id, policy }): TitledPolicy => [
      `the policy of the service account ${id}`,
      policy?.document,
    ]),
  ];
}
