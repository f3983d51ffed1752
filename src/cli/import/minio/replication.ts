/** Imports the targets and rules that were set up with `mc replicate add`. */

import { parseReplicationXml } from "../../../api/s3/replication/replication_document.ts";
import { SecretCipher } from "../../../api/access/identities/secret_cipher.ts";
import { decodeUtf8 } from "../../../base/text.ts";
import type { Config } from "../../../server/config/config.ts";
import type { MasterKey } from "../../../store/encryption/master_keys.ts";
import { SYSTEM_BUCKET } from "../../../store/names.ts";
import { type TargetSpec, TargetStore } from "../../../copies/replication/targets/target_store.ts";
import type { ReplicationRule } from "../../../store/rules/replication_targets.ts";
import type { Store } from "../../../store/store.ts";
import type { Account } from "../../../jobs/account.ts";
import { bytesOf, readFields } from "./bucket_settings.ts";
import { decryptTargets } from "../../../copies/minio_drives/kms.ts";
import type { Layout } from "../../../copies/minio_drives/layout.ts";
import { type Fields, splitMeta } from "../../../copies/minio_drives/xl_meta.ts";

/** An entry of MinIO's list of targets. */
interface MinioTarget {
  readonly arn: string;
  readonly endpoint: string;
  readonly secure?: boolean;
  readonly targetbucket: string;
  readonly credentials: { readonly accessKey: string; readonly secretKey: string };
  readonly region?: string;
  readonly bandwidthlimit?: number;
}

/**
 * Adds the replication of each bucket to `store`, which must already have the buckets, and enters
 * it in the account.
 */
export async function importReplication(
  layout: Layout,
  store: Store<unknown>,
  { keyPairs, cluster, encryptionKeys }: Config,
  account: Account,
): Promise<void> {
  const targets = new TargetStore(store, new SecretCipher(keyPairs, cluster?.clusterSecret));
  for (const { name } of await store.listBuckets()) {
    if (name === SYSTEM_BUCKET) continue;
    const fields = await readFields(layout, name) ?? {};
    if (bytesOf(fields, "ReplicationConfigXML").length === 0) continue;
    try {
      const rules = new Map<string, readonly ReplicationRule[]>();
      for (const { spec, own } of readTargets(fields, name, encryptionKeys)) {
        const id = await targets.add(name, spec);
        rules.set(id, [...rules.get(id) ?? [], ...own]);
      }
      await targets.setRules(name, () => rules);
      const stored = new Map((await targets.list(name)).map((each) => [each.id, each.rules]));
      const isStored = rules.entries().every(([id, own]) => stored.get(id)?.length === own.length);
      if (isStored) account.addVerified();
      else account.add("failed", name, "its replication rules were not stored");
    } catch (error) {
      // The message of a SyntaxError can quote the credentials.
      const reason = error instanceof SyntaxError ? "it is damaged" : (error as Error).message;
      account.add("leftOut", name, `its replication cannot be imported: ${reason}`);
    }
  }
}

/** Returns each target that a rule names, with its own rules. */
function readTargets(
  fields: Fields,
  bucket: string,
  masterKeys: readonly MasterKey[],
): { spec: TargetSpec; own: ReplicationRule[] }[] {
  const stored = bytesOf(fields, "BucketTargetsConfigJSON");
  const meta = decodeUtf8(bytesOf(fields, "BucketTargetsConfigMetaJSON")) || "{}";
  const json = decryptTargets(stored, splitMeta(JSON.parse(meta)), bucket, masterKeys);
  const targets: readonly MinioTarget[] = JSON.parse(decodeUtf8(json)).Targets ?? [];
  const rules = parseReplicationXml(bytesOf(fields, "ReplicationConfigXML"));
  // Older versions of MinIO name the only target in the role.
  const byArn = Map.groupBy(rules, ({ role, destination }) => role ?? destination);
  return Array.from(byArn, ([arn, named]) => {
    const target = targets.find((each) => each.arn === arn);
    if (target === undefined) throw new Error(`its target ${arn} does not exist`);
    const spec = {
      url: `${target.secure ? "https" : "http"}://${target.endpoint}/${target.targetbucket}`,
      accessKeyId: target.credentials.accessKey,
      secretKey: target.credentials.secretKey,
      region: target.region || undefined,
      bytesPerSecond: target.bandwidthlimit || undefined,
      rules: [],
    };
    // The target gets a new ARN in zs3.
    return { spec, own: named.map(({ destination: _, role: __, sent: ___, ...rule }) => rule) };
  });
}
