/** The settings for a bucket's quota, default encryption and website hosting. */

import { ENCRYPTION_FORM, QUOTA_FORM, WEBSITE_FORM } from "../../forms/bucket_forms.ts";
import { findAll, has, textIn, textsIn, type Tree } from "../../forms/xml_tree.ts";
import { ConsequenceDialog } from "../../parts/consequence_dialog.tsx";
import { Choice, Field } from "../../parts/field.tsx";
import { counted, formatBytes, formatPeriod } from "../../parts/format.ts";
import { formSetting } from "./setting.tsx";
import { findWebsiteFault } from "./setting_faults.ts";

const ALGORITHMS = {
  "": "Only on client request",
  "AES256": "All new objects, with the server's master key",
  "aws:kms": "All new objects, with a KMS key",
};

const WHEN_FULL = {
  "refuse": "Reject writes",
  "evict": "Evict the least recently used objects",
  "drop-unsent": "Evict the oldest objects, even if they are not replicated yet",
};

const bytesOf = (root: Tree): number => Number(textIn(root, "StorageQuota"));
const evicts = (root: Tree): boolean => bytesOf(root) > 0 && textIn(root, "WhenFull") === "evict";
const drops = (root: Tree): boolean => textIn(root, "DropUnsent") === "true";

export const QUOTA = formSetting({
  name: "quota",
  title: "Size limit",
  hint: "The maximum size of the bucket, including noncurrent versions.",
  form: QUOTA_FORM,
  describe(root) {
    if (bytesOf(root) === 0) return "Off";
    const unused = Number(textIn(root, "UnusedSeconds"));
    return formatBytes(bytesOf(root)) + (evicts(root) ? ", with eviction" : "") +
      (drops(root) ? ", even of unsent objects" : "") +
      (unused > 0 ? `, and objects expire if unused for ${formatPeriod(unused)}` : "");
  },
  render: ({ document, values, bind }, bucket) => ({
    children: (
      <>
        <Field label="GB" {...bind("gigabytes")} hint="Leave empty for no limit." />
        <Choice label="When the bucket is full" {...bind("whenFull")} options={WHEN_FULL} />
        {document && evicts(document) &&
          (values["whenFull"] === "refuse" || Number(values["gigabytes"]) === 0) && (
          <p class="warning">
            A build cache needs eviction. Without it, this bucket's cache tokens stop working.
          </p>
        )}
      </>
    ),
    ask(edited, { onClose, onConfirm }) {
      const action = document && findHarshChange(document, edited);
      return action && (
        <ConsequenceDialog
          title={`Evict files from ${bucket}?`}
          action={action}
          planned={{ action: "evict", bucket, bytes: bytesOf(edited), dropsUnsent: drops(edited) }}
          onClose={onClose}
          onConfirm={({ approval }) => onConfirm(approval)}
        />
      );
    },
  }),
});

/** Names the change of a quota, if the new quota deletes files that the old one keeps. */
function findHarshChange(old: Tree, edited: Tree): string | undefined {
  if (!evicts(edited)) return undefined;
  if (!evicts(old)) return "Turn on eviction";
  if (drops(edited) && !drops(old)) return "Evict unsent files too";
  return bytesOf(edited) < bytesOf(old) ? "Lower the limit" : undefined;
}

export const ENCRYPTION = formSetting({
  name: "encryption",
  title: "Encryption",
  hint: "Encrypted objects are unreadable on the disk without the server's master key.",
  form: ENCRYPTION_FORM,
  describe(root) {
    const { algorithm } = ENCRYPTION_FORM.read(root);
    const key = textIn(root, "Rule/ApplyServerSideEncryptionByDefault/KMSMasterKeyID");
    const blocks = textsIn(root, "Rule/BlockedEncryptionTypes/EncryptionType").includes("SSE-C");
    return (algorithm ? `All new objects (${algorithm}${key && `, key ${key}`})` : ALGORITHMS[""]) +
      (blocks ? ". SSE-C is blocked." : "");
  },
  render: ({ bind }) => ({
    children: (
      <Choice
        label="Encrypt"
        {...bind("algorithm")}
        options={ALGORITHMS}
        hint="Existing objects are not changed."
      />
    ),
  }),
});

export const WEBSITE = formSetting({
  name: "website",
  title: "Website",
  hint: "Serves the bucket as a website. Requires public access and --website-domain.",
  form: WEBSITE_FORM,
  describe(root) {
    const { index, errorKey, host } = WEBSITE_FORM.read(root);
    const rules = findAll(root, "RoutingRules/RoutingRule").length;
    if (host) return `Redirects to ${host}`;
    return [index, errorKey, rules > 0 && counted(rules, "routing rule")].filter(Boolean)
      .join(", ") || "Off";
  },
  suggest: (root) => root.children.length === 0 ? { index: "index.html" } : {},
  render: ({ document, values, bind }) => {
    const redirects = document !== undefined && has(document, "RedirectAllRequestsTo");
    // After a conflict, the user's input can belong to the other kind of website.
    return {
      findFault: findWebsiteFault,
      children: (
        <>
          {(redirects || values["host"]) && (
            <Field
              label="Redirect to"
              {...bind("host")}
              hint="Leave empty to disable the website."
            />
          )}
          {(!redirects || values["index"] || values["errorKey"]) && (
            <>
              <Field
                label="Index document"
                {...bind("index")}
                hint="Leave empty to disable the website, which also removes its routing rules."
              />
              <Field
                label="Error document"
                {...bind("errorKey")}
                placeholder="404.html"
                hint="Served for errors, including missing pages."
              />
            </>
          )}
        </>
      ),
    };
  },
});
