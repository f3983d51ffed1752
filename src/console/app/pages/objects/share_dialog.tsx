/** A dialog that creates a time-limited link to an object or a folder. */

import { client } from "../../api/client.ts";
import { folderOf } from "../../api/objects.ts";
import { share } from "../../api/share.ts";
import { CopyText } from "../../parts/copy_text.tsx";
import { Dialog } from "../../parts/dialog.tsx";
import { Choice, useField } from "../../parts/field.tsx";
import { formatDateTime } from "../../parts/format.ts";
import { Fault } from "../../parts/states.tsx";
import { useLoad } from "../../parts/use_load.ts";

const TIMES = {
  3600: "1 hour",
  86400: "1 day",
  259200: "3 days",
  604800: "7 days",
  2592000: "30 days",
  31536000: "1 year",
};

/** A path that is empty or ends in a slash is shared as a folder, even if it is an object's key. */
export function ShareDialog({ bucket, path }: { readonly bucket: string; readonly path: string }) {
  const isFolder = path === folderOf(path);
  const subject = isFolder
    ? `everything in ${bucket}/${path}, including files that are added later,`
    : "this object";
  const [seconds, secondsField] = useField("86400");
  const { value: link, error } = useLoad(() => share(bucket, path, Number(seconds)), [seconds]);
  return (
    <Dialog title="Share a link">
      <Choice label="Expires after" {...secondsField} options={TIMES} />
      <Fault error={error} />
      <CopyText label="Link" text={link?.url ?? ""} />
      {link && (
        <p class="hint">
          Anyone with the link can read {subject} until {formatDateTime(link.end)}{" "}
          at the latest. It ends earlier if you lose your own access{client.session.signIn &&
            " or your password changes"}.
        </p>
      )}
      {link?.filesExpire && (
        <p class="warning">
          A lifecycle rule deletes {isFolder ? "the first of these files" : "this object"} on{" "}
          {formatDateTime(link.filesExpire)}, before the link expires.
        </p>
      )}
    </Dialog>
  );
}
