/**
 * Every S3 and IAM resource of Terraform's AWS provider that zs3 supports, in Terraform's JSON
 * syntax. Each resource has three stages: every attribute set, every attribute changed, and the
 * optional ones empty.
 */

export const STAGES = ["set", "changed", "empty"];
/** The names of the master keys that the server needs. */
export const KEY_NAMES = ["first", "second"];
export const WEBHOOK_ARN = "arn:minio:sqs::hook:webhook";

const keyArn = (name) => `arn:aws:kms:us-east-1:000000000000:key/${name}`;
const ref = (expression) => `\${${expression}}`;
const policyOf = (statement) =>
  JSON.stringify({ Version: "2012-10-17", Statement: [{ Effect: "Allow", ...statement }] });
const allow = (Action) => policyOf({ Action, Resource: "*" });
const trust = (Principal) => policyOf({ Action: "sts:AssumeRole", Principal });
const inDays = (days) => `${new Date(Date.now() + days * 86_400_000).toISOString().slice(0, 19)}Z`;
const RETAIN_UNTIL = [inDays(1), inDays(2)];

/** The provider waits for a minute after each change of lifecycle rules, so they are separate. */
export const GROUPS = {
  "lifecycle rules": [addLifecycle],
  "other resources": [
    ...[addSettings, addEncryption, addInlineSettings, addObjects, addLocks, addReplication],
    ...[addIdentities, addStoredDocuments],
  ],
};

/** Returns the resources of a stage, by type and name. `isEmulator` adds those of LocalStack. */
export function resourcesAt(group, stage, isEmulator) {
  const resources = {};
  const at = (...values) => values[stage];
  const add = (type, name, attributes) => {
    (resources[`aws_${type}`] ??= {})[name] = attributes;
    return (attribute) => ref(`aws_${type}.${name}.${attribute}`);
  };
  const addBucket = (name, attributes) =>
    add("s3_bucket", name, { bucket: name, force_destroy: true, ...attributes })("id");
  const tags = at({ team: "a", old: "x" }, { team: "b c", "new/key": "" }, {});
  for (const addResources of GROUPS[group]) addResources({ at, add, addBucket, tags, isEmulator });
  return resources;
}

function addSettings({ at, add, addBucket, tags }) {
  const bucket = addBucket("settings", { tags });
  const set = (type, attributes) => add(`s3_bucket_${type}`, "main", { bucket, ...attributes });
  const logs = addBucket("logs");
  set("accelerate_configuration", { status: at("Enabled", "Suspended", "Suspended") });
  set("request_payment_configuration", { payer: at("Requester", "BucketOwner", "BucketOwner") });
  set("versioning", {
    versioning_configuration: at(
      { status: "Enabled", mfa_delete: "Disabled" },
      { status: "Suspended", mfa_delete: "Disabled" },
      { status: "Enabled" },
    ),
  });
  add("s3_bucket_versioning", "late", {
    bucket: logs,
    versioning_configuration: at(
      { status: "Disabled" },
      { status: "Enabled" },
      { status: "Enabled", mfa_delete: "Disabled" },
    ),
  });
  set("ownership_controls", {
    rule: { object_ownership: at("BucketOwnerPreferred", "ObjectWriter", "BucketOwnerEnforced") },
  });
  set("public_access_block", {
    block_public_acls: at(true, false, null),
    block_public_policy: at(false, true, null),
    ignore_public_acls: at(true, false, null),
    restrict_public_buckets: at(false, true, null),
  });
  set("policy", {
    policy: policyOf({
      Sid: at("First", "Second", ""),
      Principal: at({ Service: "logging.s3.amazonaws.com" }, { AWS: "000000000000" }, "*"),
      Effect: at("Allow", "Allow", "Deny"),
      Action: at("s3:PutObject", ["s3:GetObject", "s3:PutObject"], ["s3:PutObject"]),
      Resource: "arn:aws:s3:::settings/in/*",
      Condition: at({ Bool: { "aws:SecureTransport": true } }, undefined, {}),
    }),
  });
  set("cors_configuration", {
    cors_rule: [{
      id: at("first", "second", ""),
      allowed_methods: at(["GET"], ["PUT", "POST"], ["HEAD"]),
      allowed_origins: at(["https://a.example"], ["https://*.example", "http://b"], ["*"]),
      allowed_headers: at(["*"], ["Content-Type", "X-Amz-*"], []),
      expose_headers: at(["ETag"], ["ETag", "x-amz-version-id"], []),
      max_age_seconds: at(3000, 60, 0),
    }],
  });
  set("logging", {
    target_bucket: logs,
    target_prefix: at("log/", "other/", ""),
    target_object_key_format: at(
      [{ partitioned_prefix: { partition_date_source: "EventTime" } }],
      [{ simple_prefix: {} }],
      [],
    ),
  });
  set("website_configuration", {
    index_document: { suffix: at("index.html", "home.html", "index.html") },
    error_document: at([{ key: "error.html" }], [{ key: "404.html" }], []),
    routing_rule: at(
      [{ condition: { key_prefix_equals: "a/" }, redirect: { replace_key_prefix_with: "b/" } }],
      [{
        condition: { http_error_code_returned_equals: "404", key_prefix_equals: "c/" },
        redirect: {
          host_name: "example.com",
          http_redirect_code: "302",
          protocol: "https",
          replace_key_with: "d",
        },
      }],
      [{ condition: { key_prefix_equals: "/" }, redirect: { host_name: "a", protocol: null } }],
    ),
  });
  add("s3_bucket_website_configuration", "redirect", {
    bucket: logs,
    redirect_all_requests_to: {
      host_name: at("a.example", "b.example", "b.example"),
      protocol: at("https", "http", null),
    },
  });
  add("s3_bucket_website_configuration", "json", {
    bucket: addBucket("website"),
    index_document: { suffix: "index.html" },
    routing_rules: JSON.stringify([{
      Condition: { KeyPrefixEquals: at("a/", "b/", "") },
      Redirect: { ReplaceKeyPrefixWith: at("c/", "d/", "") },
    }]),
  });
  set("notification", {
    queue: [{
      id: at("first", "second", null),
      queue_arn: WEBHOOK_ARN,
      events: at(["s3:ObjectCreated:*"], ["s3:ObjectRemoved:*", "s3:ObjectCreated:Put"], [
        "s3:ObjectCreated:Copy",
      ]),
      filter_prefix: at("in/", "year%3D2026/my+photos/", ""),
      filter_suffix: at(".jpg", ".png", ""),
    }],
  });
  add("s3_bucket_acl", "canned", {
    bucket: addBucket("canned"),
    acl: at("public-read", "authenticated-read", "private"),
  });
  const owner = ref("data.aws_canonical_user_id.current.id");
  const full = { grantee: { type: "CanonicalUser", id: owner }, permission: "FULL_CONTROL" };
  const group = (name, permission) => ({
    grantee: { type: "Group", uri: `http://acs.amazonaws.com/groups/${name}` },
    permission,
  });
  add("s3_bucket_acl", "grants", {
    bucket: addBucket("grants"),
    access_control_policy: {
      owner: { id: owner },
      grant: at([full, group("s3/LogDelivery", "WRITE")], [group("global/AllUsers", "READ")], [
        full,
      ]),
    },
  });
}

function addEncryption({ at, add, addBucket }) {
  const rule = (sse_algorithm, kms_master_key_id, others) => ({
    apply_server_side_encryption_by_default: { sse_algorithm, kms_master_key_id },
    ...others,
  });
  const rules = {
    aes: rule("AES256", at(null, null, ""), {
      bucket_key_enabled: at(true, false, null),
      blocked_encryption_types: at(["SSE-C"], ["NONE"], []),
    }),
    kms: rule("aws:kms", at(keyArn("first"), "alias/second", ""), {
      bucket_key_enabled: at(false, true, null),
    }),
    managed: rule(
      "aws:kms",
      at("alias/aws/s3", "arn:aws:kms:us-east-1:000000000000:alias/aws/s3", "aws/s3"),
    ),
  };
  for (const [name, rule] of Object.entries(rules)) {
    const setting = add("s3_bucket_server_side_encryption_configuration", name, {
      bucket: addBucket(`encrypted-${name}`),
      rule,
    });
    add("s3_object", name, { bucket: setting("bucket"), key: "k", content: at("a", "b", "c") });
  }
}

function addLifecycle({ at, add, addBucket, isEmulator }) {
  const rule = (id, members) => ({ id, status: at("Enabled", "Disabled", "Enabled"), ...members });
  const tag = { key: "k", value: at("v", "w", "") };
  const transitions = rule("transitions", {
    filter: {},
    transition: at({ days: 30, storage_class: "STANDARD_IA" }, {
      date: "2100-01-01T00:00:00Z",
      storage_class: "GLACIER",
    }, { days: 0, storage_class: "GLACIER" }),
    noncurrent_version_transition: { noncurrent_days: at(30, 60, 0), storage_class: "GLACIER" },
  });
  add("s3_bucket_lifecycle_configuration", "main", {
    bucket: addBucket("lifecycle"),
    transition_default_minimum_object_size: at(
      "varies_by_storage_class",
      "all_storage_classes_128K",
      null,
    ),
    rule: [
      rule("prefix", {
        filter: { prefix: at("a/", "b/", "") },
        expiration: at({ days: 1 }, { date: "2100-01-01T00:00:00Z" }, {
          days: 0,
          expired_object_delete_marker: true,
        }),
        abort_incomplete_multipart_upload: at([{ days_after_initiation: 1 }], [{
          days_after_initiation: 2,
        }], []),
      }),
      rule("and", {
        filter: {
          and: {
            prefix: at("a/", "b/", ""),
            tags: at({ k: "v" }, { k: "w", l: "x" }, { k: "", l: "" }),
            object_size_greater_than: at(1, 2, 0),
            object_size_less_than: at(10, 20, null),
          },
        },
        noncurrent_version_expiration: {
          noncurrent_days: at(1, 2, 2),
          newer_noncurrent_versions: at(1, 2, null),
        },
      }),
      rule("tag", { filter: { tag }, expiration: { days: 3 } }),
      rule("size", {
        filter: at({ object_size_less_than: 5 }, { object_size_greater_than: 5 }, {}),
        expiration: { days: 3, expired_object_delete_marker: false },
      }),
      rule("legacy", { prefix: at("a/", "b/", ""), expiration: { days: 3 } }),
      ...(isEmulator ? [transitions] : []),
    ],
  });
}

/** Uses the deprecated arguments of aws_s3_bucket, which many published files still have. */
function addInlineSettings({ at, addBucket }) {
  addBucket("inline", {
    acl: at("public-read", "private", "private"),
    acceleration_status: at("Enabled", "Suspended", null),
    request_payer: at("Requester", "BucketOwner", null),
    versioning: { enabled: at(true, false, false), mfa_delete: false },
    cors_rule: { allowed_methods: ["GET"], allowed_origins: at(["*"], ["http://a"], ["*"]) },
    website: { index_document: "index.html", error_document: at("a.html", "b.html", "") },
    logging: { target_bucket: ref("aws_s3_bucket.logs.id"), target_prefix: at("a/", "b/", "b/") },
    lifecycle_rule: [
      { enabled: at(true, false, true), prefix: at("a/", "b/", ""), expiration: { days: 1 } },
      { id: "uploads", enabled: true, abort_incomplete_multipart_upload_days: at(1, 2, 2) },
      { id: "tags", enabled: true, tags: at({ k: "v" }, { k: "w" }, {}), expiration: { days: 1 } },
    ],
    server_side_encryption_configuration: {
      rule: {
        apply_server_side_encryption_by_default: { sse_algorithm: "AES256" },
        bucket_key_enabled: at(true, false, null),
      },
    },
  });
}

function addObjects({ at, add, addBucket, tags, isEmulator }) {
  const bucket = addBucket("objects");
  const attributes = {
    acl: at("public-read", "private", null),
    cache_control: at("no-cache", "max-age=60", ""),
    content_disposition: at("inline", 'attachment; filename="a b"', ""),
    content_encoding: at("identity", "br", ""),
    content_language: at("en", "de", ""),
    content_type: at("text/plain", "text/html; charset=utf-8", null),
    metadata: at({ a: "1" }, { a: "2", b: "c d" }, { a: "" }),
    storage_class: at("STANDARD_IA", "REDUCED_REDUNDANCY", "STANDARD"),
    website_redirect: at("/a", "https://example.com/", ""),
    checksum_algorithm: at("SHA256", "CRC64NVME", null),
    tags,
  };
  add("s3_object", "main", {
    bucket,
    key: "a b/ü+.txt",
    content: at("one", "two", ""),
    ...attributes,
  });
  add("s3_object", "tags", { bucket, key: "tags", content: "x", tags, acl: attributes.acl });
  add("s3_object", "folder", { bucket, key: "folder/" });
  const encryption = {
    server_side_encryption: at("AES256", "aws:kms", "aws:kms"),
    kms_key_id: at(null, keyArn("first"), keyArn("second")),
    bucket_key_enabled: at(true, true, false),
  };
  add("s3_object", "encrypted", { bucket, key: "encrypted", content: "x", ...encryption });
  const source = `${bucket}/${ref("aws_s3_object.tags.key")}`;
  add("s3_object_copy", "main", {
    bucket,
    key: "copy",
    source,
    metadata_directive: "REPLACE",
    tagging_directive: "REPLACE",
    ...attributes,
  });
  add("s3_object_copy", "encrypted", {
    bucket,
    key: "encrypted-copy",
    source,
    tagging_directive: "REPLACE",
    ...encryption,
  });
  add("s3_bucket_object", "main", { bucket, key: "old", content: at("a", "b", ""), tags });
  if (!isEmulator) return;
  const storage_class = at("GLACIER", "DEEP_ARCHIVE", "STANDARD");
  add("s3_object", "archived", { bucket, key: "archived", content: "x", storage_class });
}

function addLocks({ at, add, addBucket }) {
  const bucket = addBucket("locked", { object_lock_enabled: true });
  add("s3_bucket_object_lock_configuration", "main", {
    bucket: addBucket("retained", { object_lock_enabled: true }),
    rule: at(
      [{ default_retention: { mode: "GOVERNANCE", days: 1 } }],
      [{ default_retention: { mode: "COMPLIANCE", years: 1 } }],
      [],
    ),
  });
  const object = { bucket, force_destroy: true };
  add("s3_object", "locked", {
    ...object,
    key: "locked",
    content: "x",
    object_lock_legal_hold_status: at("ON", "OFF", "OFF"),
    object_lock_mode: at("GOVERNANCE", "GOVERNANCE", null),
    object_lock_retain_until_date: at(...RETAIN_UNTIL, null),
  });
  const released = { ...object, object_lock_legal_hold_status: "OFF" };
  add("s3_object", "released", { ...released, key: "released", content: at("a", "b", "") });
  add("s3_object_copy", "released", {
    ...released,
    key: "copy",
    source: `${bucket}/${ref("aws_s3_object.locked.key")}`,
  });
}

/** Needs the bucket `replicated`, with a target whose bucket is `copy`. */
function addReplication({ at, add }) {
  const destination = { bucket: "arn:aws:s3:::copy", storage_class: at("STANDARD", null, null) };
  const enabled = { status: "Enabled" };
  const rule = (id, priority, prefix) => ({
    id,
    priority,
    status: at("Enabled", "Disabled", "Enabled"),
    filter: prefix === "" ? {} : { prefix },
    delete_marker_replication: { status: at("Enabled", "Disabled", "Disabled") },
    existing_object_replication: at([enabled], [], []),
    source_selection_criteria: at(
      [{ replica_modifications: enabled, sse_kms_encrypted_objects: enabled }],
      [],
      [],
    ),
    destination,
  });
  add("s3_bucket_replication_configuration", "main", {
    bucket: "replicated",
    role: `arn:aws:iam::000000000000:role/${at("first", "second", "second")}`,
    rule: at(
      [rule("high", 2, "a/"), rule("low", 1, "b/")],
      [{ id: "legacy", prefix: "c/", ...enabled, destination }, rule("low", 3, "d/")],
      [{ ...enabled, destination }, rule("low", 0, "")],
    ),
  });
}

function addIdentities({ at, add, tags }) {
  const policy = at(allow("s3:GetObject"), allow(["s3:Get*", "s3:List*"]), allow("s3:*"));
  const managed = add("iam_policy", "main", {
    name: "managed",
    path: "/team/",
    description: "A policy",
    policy,
    tags,
  })("arn");
  const other = add("iam_policy", "other", { name: "other", description: "", policy })("arn");
  const builtIn = "arn:aws:iam::aws:policy/AmazonS3ReadOnlyAccess";
  const path = at("/a/", "/b/c/", "/");
  const permissions_boundary = at(managed, builtIn, "");
  const role = {
    description: at("First", "Second", ""),
    max_session_duration: at(7200, 43_200, null),
    assume_role_policy: at(
      trust({ Service: "s3.amazonaws.com" }),
      trust({ AWS: "arn:aws:iam::000000000000:root" }),
      trust({ AWS: "*" }),
    ),
  };
  const own = {
    user: { path, permissions_boundary, tags, force_destroy: true },
    group: { path },
    role: { ...role, path: "/a/", permissions_boundary, tags, force_detach_policies: true },
  };
  const names = {};
  for (const [kind, attributes] of Object.entries(own)) {
    const name = names[kind] = add(`iam_${kind}`, "main", { name: kind, ...attributes })("name");
    const inline = add(`iam_${kind}_policy`, "main", { [kind]: name, name: "inline", policy });
    const attached = add(`iam_${kind}_policy_attachment`, "main", {
      [kind]: name,
      policy_arn: at(managed, builtIn, builtIn),
    });
    add(`iam_${kind}_policies_exclusive`, "main", {
      [`${kind}_name`]: name,
      policy_names: [inline("name")],
    });
    add(`iam_${kind}_policy_attachments_exclusive`, "main", {
      [`${kind}_name`]: name,
      policy_arns: [attached("policy_arn")],
    });
  }
  const renamed = at("first", "second", "second");
  add("iam_user", "renamed", { name: renamed });
  add("iam_group", "renamed", { name: renamed });
  add("iam_role", "inline", {
    name: "inline",
    assume_role_policy: role.assume_role_policy,
    inline_policy: at([{ name: "a", policy }], [{ name: "b", policy }], [{}]),
    managed_policy_arns: at([managed], [builtIn], []),
  });
  const user = add("iam_user", "member", { name: "member" })("name");
  const group = add("iam_group", "team", { name: "team" })("name");
  add("iam_access_key", "main", { user, status: at("Inactive", "Active", null) });
  add("iam_group_membership", "main", { name: "m", group, users: at([user], [names.user], []) });
  add("iam_user_group_membership", "main", { user, groups: at([names.group], [], []) });
  add("iam_policy_attachment", "main", {
    name: "attachment",
    policy_arn: other,
    users: at([user], [], [user]),
    groups: at([], [group], []),
  });
  add("iam_openid_connect_provider", "main", {
    url: "https://issuer.invalid/realm",
    client_id_list: at(["a"], ["b", "c"], []),
    // The provider sends no update for an empty list.
    thumbprint_list: at(["a".repeat(40)], ["b".repeat(40), "c".repeat(40)], null),
    tags,
  });
}

/** Adds the resources that only `zs3 localstack` stores. */
function addStoredDocuments({ at, add, addBucket, tags, isEmulator }) {
  if (!isEmulator) return;
  const bucket = addBucket("documents");
  const set = (type, attributes) => add(`s3_bucket_${type}`, "stored", { bucket, ...attributes });
  const bucket_arn = "arn:aws:s3:::logs";
  const prefix = at("a/", "b/", "");
  const filter = at([{ prefix, tags }], [{ prefix }], []);
  set("metric", { name: "metric", filter });
  set("analytics_configuration", {
    name: "analytics",
    filter,
    storage_class_analysis: {
      data_export: { destination: { s3_bucket_destination: { bucket_arn, prefix } } },
    },
  });
  set("intelligent_tiering_configuration", {
    name: "tiering",
    status: at("Enabled", "Disabled", null),
    filter,
    tiering: { access_tier: "ARCHIVE_ACCESS", days: at(90, 100, 100) },
  });
  set("inventory", {
    name: "inventory",
    enabled: at(true, false, null),
    included_object_versions: at("All", "Current", "All"),
    optional_fields: at(["Size"], ["ETag", "StorageClass"], []),
    schedule: { frequency: at("Daily", "Weekly", "Daily") },
    filter: at([{ prefix }], [{ prefix }], []),
    destination: {
      bucket: { bucket_arn, prefix, format: "CSV", encryption: at([{ sse_s3: {} }], [], []) },
    },
  });
  const rule = { events: ["s3:ObjectCreated:*"], filter_prefix: prefix };
  const arn = (service) => `arn:aws:${service}:us-east-1:000000000000:${at("a", "b", "b")}`;
  set("notification", {
    eventbridge: at(true, false, null),
    topic: { ...rule, topic_arn: arn("sns"), filter_suffix: ".a" },
    queue: { ...rule, queue_arn: arn("sqs"), filter_suffix: ".b" },
    lambda_function: { ...rule, lambda_function_arn: arn("lambda"), filter_suffix: ".c" },
  });
  const versioning = set("versioning", { versioning_configuration: { status: "Enabled" } });
  set("replication_configuration", {
    bucket: versioning("bucket"),
    role: ref("aws_iam_role.main.arn"),
    rule: {
      id: at("first", "second", null),
      priority: at(1, 2, 0),
      status: at("Enabled", "Disabled", "Enabled"),
      filter: at({ prefix }, { and: { prefix, tags } }, {}),
      delete_marker_replication: { status: at("Enabled", "Disabled", "Disabled") },
      destination: { bucket: bucket_arn, storage_class: at("STANDARD", "GLACIER", null) },
    },
  });
}
