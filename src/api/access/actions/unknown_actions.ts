/**
 * Finds misspelled S3 actions in a policy. IAM accepts them, as AWS does, so a Deny with a typo
 * denies nothing. `zs3 policy put`, `zs3 doctor` and the console's browser code share this check.
 */

import { closestString } from "@std/text";
import { allActions, MINIO_ACTIONS, OPERATION_ACTIONS } from "./action_names.ts";

/** The actions of AWS for features that zs3 lacks. They are valid, and never apply here. */
const OTHER_AWS_ACTIONS = `
  AllowVendedLogDeliveryForResource AssociateAccessGrantsIdentityCenter CreateAccessGrant
  CreateAccessGrantsInstance CreateAccessGrantsLocation CreateAccessPoint
  CreateAccessPointForObjectLambda CreateBucketMetadataTableConfiguration CreateJob
  CreateMultiRegionAccessPoint CreateStorageLensGroup DeleteAccessGrant DeleteAccessGrantsInstance
  DeleteAccessGrantsInstanceResourcePolicy DeleteAccessGrantsLocation DeleteAccessPoint
  DeleteAccessPointForObjectLambda DeleteAccessPointPolicy DeleteAccessPointPolicyForObjectLambda
  DeleteBucketMetadataTableConfiguration DeleteJobTagging DeleteMultiRegionAccessPoint
  DeleteObjectAnnotation DeleteObjectVersionAnnotation DeleteStorageLensConfiguration
  DeleteStorageLensConfigurationTagging DeleteStorageLensGroup DescribeJob
  DescribeMultiRegionAccessPointOperation DissociateAccessGrantsIdentityCenter GetAccessGrant
  GetAccessGrantsInstance GetAccessGrantsInstanceForPrefix GetAccessGrantsInstanceResourcePolicy
  GetAccessGrantsLocation GetAccessPoint GetAccessPointConfigurationForObjectLambda
  GetAccessPointForObjectLambda GetAccessPointPolicy GetAccessPointPolicyForObjectLambda
  GetAccessPointPolicyStatus GetAccessPointPolicyStatusForObjectLambda GetAccountPublicAccessBlock
  GetDataAccess GetJobTagging GetMultiRegionAccessPoint GetMultiRegionAccessPointPolicy
  GetMultiRegionAccessPointPolicyStatus GetMultiRegionAccessPointRoutes GetObjectAnnotation
  GetObjectVersionAnnotation GetObjectVersionAnnotationForReplication GetStorageLensConfiguration
  GetStorageLensConfigurationTagging GetStorageLensDashboard GetStorageLensGroup ListAccessGrants
  ListAccessGrantsInstances ListAccessGrantsLocations ListAccessPoints
  ListAccessPointsForObjectLambda ListCallerAccessGrants ListJobs ListMultiRegionAccessPoints
  ListObjectAnnotations ListObjectVersionAnnotations ListStorageLensConfigurations
  ListStorageLensGroups PauseReplication PutAccessGrantsInstanceResourcePolicy
  PutAccessPointConfigurationForObjectLambda PutAccessPointPolicy
  PutAccessPointPolicyForObjectLambda PutAccessPointPublicAccessBlock PutAccountPublicAccessBlock
  PutJobTagging PutMultiRegionAccessPointPolicy PutObjectAnnotation PutObjectVersionAnnotation
  PutStorageLensConfiguration PutStorageLensConfigurationTagging ReplicateObjectAnnotation
  SubmitMultiRegionAccessPointRoutes UpdateAccessGrantsLocation
  UpdateBucketMetadataAnnotationTableConfiguration UpdateBucketMetadataInventoryTableConfiguration
  UpdateBucketMetadataJournalTableConfiguration UpdateJobPriority UpdateJobStatus
  UpdateStorageLensGroup
`.trim().split(/\s+/);

const KNOWN = new Set(
  [...allActions(), ...MINIO_ACTIONS, ...OTHER_AWS_ACTIONS].map((name) => name.toLowerCase()),
);

/** The action to suggest for each spelling. An operation's name is often mistaken for an action. */
const SUGGESTIONS = new Map<string, string>([
  ...[...allActions(), "ListAllMyBuckets"].map((name) => [name, name] as const),
  ...Object.entries(OPERATION_ACTIONS),
  ["ListBuckets", "ListAllMyBuckets"],
]);

/** The limits keep the search short, because the console repeats it on every keystroke. */
const REPORTED_MAX = 20;
const NAME_CHARS_MAX = 80;

/**
 * Returns a sentence for each `s3:` action that does not exist, with the nearest one that does.
 * Actions with wildcards are not examined, and neither is a document that is not valid JSON.
 */
export function describeUnknownActions(document: string): string[] {
  const unknown = listActions(document)
    .filter((action) => /^s3:[^*?]*$/i.test(action) && !KNOWN.has(action.slice(3).toLowerCase()));
  return [...new Set(unknown)].slice(0, REPORTED_MAX).map((action) => {
    const shown = action.slice(0, NAME_CHARS_MAX);
    const nearest = SUGGESTIONS.get(closestString(shown.slice(3), [...SUGGESTIONS.keys()]));
    return `${JSON.stringify(shown)} is not an S3 action, so it matches no request. ` +
      `Did you mean "s3:${nearest}"?`;
  });
}

function listActions(document: string): string[] {
  let policy: unknown;
  try {
    policy = JSON.parse(document);
  } catch {
    return [];
  }
  return valuesOf(policy, /^Statement$/i)
    .flatMap((statement) => valuesOf(statement, /^(?:Not)?Action$/i))
    .filter((action) => typeof action === "string");
}

/** Returns the values of the matching fields. As in MinIO, the case of their names is ignored. */
function valuesOf(object: unknown, field: RegExp): unknown[] {
  return Object.entries(Object(object)).flatMap(([name, value]) => field.test(name) ? value : []);
}
