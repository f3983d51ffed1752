/** Random changes of bucket settings, users, groups, policies and service accounts. */

import { callAdmin, send } from "../minio_data_set.ts";
import { BUCKETS, KEY_NAME, type Run, type Steps } from "./run.ts";

export const USERS = ["ann", "bob", "eve@example.com"];
export const ACCOUNTS = ["first-key", "second-key"];
export const GROUPS = ["team", "org/ops", "urn:dev", "Domain Users"];
export const POLICIES = ["staff", "staff/external", "urn:deny", "read only"];

export const ADMIN_STEPS: Steps = {
  putVersioning: [2, ({ url, random }) => {
    const excluded = "<ExcludedPrefixes><Prefix>tmp/</Prefix></ExcludedPrefixes>";
    const [status, more = ""] = random.pick([
      ["Enabled"],
      ["Enabled", `${excluded}<ExcludeFolders>true</ExcludeFolders>`],
      ["Suspended"],
    ]);
    const body = element("VersioningConfiguration", element("Status", status) + more);
    return send(url, "PUT", "/history?versioning", { body });
  }],
  putBucketTags: [1, (run) => {
    const tag = `<Tag><Key>team</Key><Value>${run.random.below(9)}</Value></Tag>`;
    return putSetting(run, "tagging", `<Tagging><TagSet>${tag}</TagSet></Tagging>`);
  }],
  putEncryption: [1, (run) => {
    const fields = run.random.oneIn(2)
      ? element("SSEAlgorithm", "AES256")
      : element("SSEAlgorithm", "aws:kms") + element("KMSMasterKeyID", KEY_NAME);
    const rule = element("Rule", element("ApplyServerSideEncryptionByDefault", fields));
    return putSetting(run, "encryption", element("ServerSideEncryptionConfiguration", rule));
  }],
  putLifecycle: [1, (run) => {
    const action = run.random.pick([
      "<Expiration><Days>300</Days></Expiration>",
      "<NoncurrentVersionExpiration><NoncurrentDays>9</NoncurrentDays></NoncurrentVersionExpiration>",
    ]);
    const rule =
      `<ID>r</ID><Status>Enabled</Status><Filter><Prefix>dir/</Prefix></Filter>${action}`;
    return putSetting(run, "lifecycle", element("LifecycleConfiguration", element("Rule", rule)));
  }],
  putBucketPolicy: [1, (run) => {
    const bucket = run.random.pick(BUCKETS);
    const body = JSON.stringify(policyOf(run, [bucket], { Principal: { AWS: ["*"] } }));
    return send(run.url, "PUT", `/${bucket}?policy`, { body });
  }],
  putNotification: [1, (run) => {
    const queue = "<Event>s3:ObjectRemoved:*</Event><Queue>arn:minio:sqs::hook:webhook</Queue>";
    const body = element("NotificationConfiguration", element("QueueConfiguration", queue));
    return putSetting(run, "notification", body);
  }],
  putDefaultRetention: [1, ({ url, random }) => {
    const retention = `<Mode>GOVERNANCE</Mode><Days>${1 + random.below(9)}</Days>`;
    const rule = random.oneIn(2) ? "" : element("Rule", element("DefaultRetention", retention));
    const body = element("ObjectLockConfiguration", element("ObjectLockEnabled", "Enabled") + rule);
    return send(url, "PUT", "/locked?object-lock", { body });
  }],
  deleteSetting: [2, ({ url, random }) => {
    const setting = random.pick(["tagging", "encryption", "encryption", "lifecycle", "policy"]);
    return send(url, "DELETE", `/${random.pick(BUCKETS)}?${setting}`);
  }],
  setQuota: [1, ({ url, random }) => {
    const size = random.pick([0, 1e12]);
    const quota = { quota: size, size, quotatype: "hard" };
    return callAdmin(url, "PUT set-bucket-quota", { bucket: random.pick(BUCKETS) }, quota);
  }],
  createBucket: [1, async ({ url }) => {
    await send(url, "PUT", "/passing");
    return await send(url, "PUT", "/passing/file", { body: "passing" });
  }],
  deleteBucket: [
    1,
    ({ url }) => send(url, "DELETE", "/passing", { headers: { "x-minio-force-delete": "true" } }),
  ],

  addUser: [4, ({ url, random }) => {
    const accessKey = random.pick(USERS);
    const fields = { secretKey: `${accessKey}-secret`, status: "enabled" };
    return callAdmin(url, "PUT add-user", { accessKey }, fields);
  }],
  removeUser: [
    1,
    ({ url, random }) => callAdmin(url, "DELETE remove-user", { accessKey: random.pick(USERS) }),
  ],
  setUserStatus: [1, (run) => {
    const query = { accessKey: run.random.pick(USERS), status: statusOf(run) };
    return callAdmin(run.url, "PUT set-user-status", query);
  }],
  addPolicy: [3, (run) => {
    const query = { name: run.random.pick(POLICIES) };
    return callAdmin(run.url, "PUT add-canned-policy", query, policyOf(run, BUCKETS));
  }],
  removePolicy: [
    1,
    ({ url, random }) =>
      callAdmin(url, "DELETE remove-canned-policy", { name: random.pick(POLICIES) }),
  ],
  attachPolicies: [6, ({ url, random }) => {
    const isGroup = random.oneIn(2);
    return callAdmin(url, "PUT set-user-or-group-policy", {
      userOrGroup: random.pick(isGroup ? GROUPS : USERS),
      policyName: [random.pick(["readwrite", "readonly"]), random.pick(POLICIES)]
        .filter(() => !random.oneIn(4)).join(),
      isGroup: String(isGroup),
    });
  }],
  changeMembers: [4, ({ url, random }) =>
    callAdmin(url, "PUT update-group-members", {}, {
      group: random.pick(GROUPS),
      members: random.oneIn(5) ? [] : [random.pick(USERS)],
      isRemove: random.oneIn(5),
    })],
  setGroupStatus: [1, (run) => {
    const query = { group: run.random.pick(GROUPS), status: statusOf(run) };
    return callAdmin(run.url, "PUT set-group-status", query);
  }],
  addServiceAccount: [1, (run) => {
    const accessKey = run.random.pick(ACCOUNTS);
    return callAdmin(run.url, "PUT add-service-account", {}, {
      targetUser: run.random.pick(["minioadmin", ...USERS]),
      accessKey,
      secretKey: `${accessKey}-secret`,
      policy: run.random.oneIn(2) ? policyOf(run, BUCKETS) : undefined,
    });
  }],
  updateServiceAccount: [1, (run) => {
    const { url, random } = run;
    const fields = random.pick([
      { newStatus: random.pick(["on", "off"]) },
      { newPolicy: policyOf(run, BUCKETS) },
      { newPolicy: {} },
    ]);
    const query = { accessKey: random.pick(ACCOUNTS) };
    return callAdmin(url, "POST update-service-account", query, fields);
  }],
  removeServiceAccount: [
    1,
    ({ url }) => callAdmin(url, "DELETE delete-service-account", { accessKey: ACCOUNTS[1] }),
  ],
};

function element(name: string, content: string): string {
  return `<${name}>${content}</${name}>`;
}

function putSetting({ url, random }: Run, setting: string, body: string) {
  return send(url, "PUT", `/${random.pick(BUCKETS)}?${setting}`, { body });
}

function statusOf({ random }: Run): string {
  return random.pick(["enabled", "disabled"]);
}

function policyOf({ random }: Run, buckets: readonly string[], fields = {}) {
  const statement = (Effect: string) => {
    const arn = `arn:aws:s3:::${random.pick(buckets)}`;
    const [action, path] = random.pick([
      ["s3:*", "/*"],
      ["s3:GetObject", "/public/*"],
      ["s3:Get*", "/*"],
      ["s3:DeleteObject", "/*"],
      ["s3:ListBucket", ""],
    ]);
    return { Effect, Action: [action], Resource: [arn + path], ...fields };
  };
  return { Version: "2012-10-17", Statement: ["Allow", "Allow", "Deny"].map(statement) };
}
