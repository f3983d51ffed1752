/** The forms for the XML settings of a bucket. A root without children is an unset setting. */

import { formOf } from "./form.ts";
import { has, node, replace, textField, textIn, type Tree, withTexts } from "./xml_tree.ts";

const GB = 1e9;
/** The server reads at most 15 digits. */
const QUOTA_BYTES_MAX = 1e15;
const RETENTION = "Rule/DefaultRetention";
const BY_DEFAULT = "Rule/ApplyServerSideEncryptionByDefault";

export const VERSIONING_FORM = formOf<Tree>({
  status: {
    ...textField("Status"),
    // The server accepts exclusions only while versioning is enabled.
    set: (tree, status) =>
      withTexts(
        status === "Enabled" ? tree : withTexts(tree, "ExcludedPrefixes"),
        "Status",
        status,
      ),
  },
});

/** A default retention as it is typed. Without a mode, there is none. */
export type Retention = Readonly<Record<"mode" | "period" | "unit", string>>;

export const LOCK_FORM = formOf<Tree>({
  enabled: textField("ObjectLockEnabled"),
  // This is one field, so that a conflict cannot join the user's number with another client's unit.
  retention: {
    get(tree) {
      const unit = has(tree, `${RETENTION}/Years`) ? "Years" : "Days";
      const period = textIn(tree, `${RETENTION}/${unit}`);
      return formatRetention({ mode: textIn(tree, `${RETENTION}/Mode`), period, unit });
    },
    set(tree, value) {
      const { mode, period, unit } = parseRetention(value);
      const without = withTexts(tree, "Rule");
      if (mode === "") return without;
      return withTexts(
        withTexts(without, `${RETENTION}/Mode`, mode),
        `${RETENTION}/${unit}`,
        period,
      );
    },
  },
});

export function formatRetention({ mode, period, unit }: Retention): string {
  return mode && `${mode} ${period} ${unit}`;
}

export function parseRetention(value = ""): Retention {
  const [mode = "", period = "30", unit = "Days"] = value.split(" ");
  return { mode, period, unit };
}

export const QUOTA_FORM = formOf<Tree>({
  gigabytes: {
    get: (tree) => String(Number(textIn(tree, "StorageQuota")) / GB || ""),
    set(tree, gigabytes) {
      const bytes = Math.round(Number(gigabytes) * GB);
      if (!(bytes >= 0 && bytes < QUOTA_BYTES_MAX)) {
        throw new Error("The size must be a number of GB, below one million.");
      }
      return withTexts(tree, "StorageQuota", String(bytes));
    },
  },
  whenFull: {
    get: (tree) =>
      textIn(tree, "DropUnsent") === "true" ? "drop-unsent" : textIn(tree, "WhenFull") || "refuse",
    set(tree, mode) {
      // Only a quota that evicts, and that keeps unsent objects, can expire unused objects.
      const plain = withTexts(withTexts(tree, "UnusedSeconds"), "DropUnsent");
      if (mode !== "drop-unsent") return withTexts(plain, "WhenFull", mode);
      return withTexts(withTexts(plain, "WhenFull", "evict"), "DropUnsent", "true");
    },
  },
});

export const ENCRYPTION_FORM = formOf<Tree>({
  algorithm: {
    ...textField(`${BY_DEFAULT}/SSEAlgorithm`),
    set(tree, algorithm) {
      // A KMS key belongs to the algorithm that is being replaced.
      const others = replace(tree, BY_DEFAULT, []);
      if (algorithm !== "") return withTexts(others, `${BY_DEFAULT}/SSEAlgorithm`, algorithm);
      return has(others, "Rule/BlockedEncryptionTypes") ? others : node(tree.name);
    },
  },
});

export const WEBSITE_FORM = formOf<Tree>({
  errorKey: textField("ErrorDocument/Key"),
  index: {
    ...textField("IndexDocument/Suffix"),
    set: (tree, index) =>
      index === "" ? node(tree.name) : withTexts(tree, "IndexDocument/Suffix", index),
  },
  host: textField("RedirectAllRequestsTo/HostName", "RedirectAllRequestsTo"),
});

export const BLOCK_FORM = formOf<Tree>({
  IgnorePublicAcls: textField("IgnorePublicAcls"),
  RestrictPublicBuckets: textField("RestrictPublicBuckets"),
  BlockPublicAcls: textField("BlockPublicAcls"),
  BlockPublicPolicy: textField("BlockPublicPolicy"),
});
