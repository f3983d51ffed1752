/** The XML settings of a bucket, as documents for editors. */

import { formatTree, node, parseTree, type Tree } from "../forms/xml_tree.ts";
import type { Source } from "../parts/use_editor.ts";
import { findSetting, writeSetting } from "./bucket_settings.ts";

const ROOTS = {
  "cors": "CORSConfiguration",
  "encryption": "ServerSideEncryptionConfiguration",
  "lifecycle": "LifecycleConfiguration",
  "notification": "NotificationConfiguration",
  "object-lock": "ObjectLockConfiguration",
  "publicAccessBlock": "PublicAccessBlockConfiguration",
  "quota": "Quota",
  "versioning": "VersioningConfiguration",
  "website": "WebsiteConfiguration",
} as const;

export type XmlSetting = keyof typeof ROOTS;

/** A part of the lifecycle configuration that is sent as a header. */
const MINIMUM = "x-amz-transition-default-minimum-object-size";

/** A root without children stands for a setting that is not configured. */
export function settingSource(bucket: string, name: XmlSetting): Source<Tree> {
  let minimum: string | null | undefined;
  return {
    id: `${bucket}?${name}`,
    async read() {
      const reply = await findSetting(bucket, name);
      minimum = reply?.headers.get(MINIMUM);
      return reply === undefined ? node(ROOTS[name]) : parseTree(await reply.text());
    },
    write(root, approval) {
      // S3 has no operation that deletes the notifications.
      const isDeleted = root.children.length === 0 && name !== "notification";
      const headers = {
        ...(minimum && { [MINIMUM]: minimum }),
        ...(approval && { "x-zs3-approval": approval }),
      };
      return writeSetting(bucket, name, isDeleted ? undefined : formatTree(root), headers);
    },
  };
}
