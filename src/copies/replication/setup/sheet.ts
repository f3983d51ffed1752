/**
 * Writes the recovery sheet of an encrypted copy. The sheet may be years old when it is used, so
 * the restore learns of later folders from the copy.
 */

import { invalidArgument } from "../../../base/errors.ts";
import { shell } from "../../../base/shell.ts";
import { VERSION } from "../../../base/version.ts";
import { formatRecoveryKey } from "../../remote/seal/recovery_key.ts";
import { describeSetup } from "../format/server_setup.ts";
import { describeFolderFlag } from "../targets/lost_state.ts";
import type { EncryptedCopy } from "../targets/server_target_store.ts";
import type { SiteContext } from "../targets/site.ts";

export interface SheetContext extends Pick<SiteContext, "store" | "mirroring" | "timers"> {
  /** Whether the server is a cluster on PostgreSQL. */
  readonly usesDatabase?: boolean;
}

const UNREADABLE = "The recovery key is encrypted with an earlier secret: restart with that " +
  "value in ZS3_PREVIOUS_SECRET, or add the target again with ZS3_RECOVERY_KEY.";
const START_NODES = [
  "Create an empty database, and choose new credentials for the administrator:",
  "",
  "export ZS3_INDEX=<database URL> ZS3_ACCESS_KEY=<new name> ZS3_SECRET_KEY=<new secret>",
  "",
  "Start the nodes with these variables and zs3 --distributed. The install script starts its own.",
  "",
];

/** Returns the lines that the operator must keep elsewhere. Throws InvalidArgument. */
export async function describeSheet(context: SheetContext, copy: EncryptedCopy): Promise<string[]> {
  if (copy.key === undefined) throw invalidArgument(UNREADABLE);
  const { store, mirroring, timers, usesDatabase } = context;
  const { url, region } = copy.server;
  const key = formatRecoveryKey(copy.key);
  const setup = mirroring && describeSetup(mirroring.dataDir);
  const buckets = await store.listBuckets();
  const folders = buckets.flatMap(({ name }) => {
    const folder = store.index.tree?.findServedFolder(name);
    return folder === undefined ? [] : { ...folder, name };
  });
  const folderOptions = folders.map(({ name, path, isReadOnly }) =>
    shell` --folder=${`${name}=${path}${isReadOnly ? ":readonly" : ""}`}`
  ).join("");
  const place = setup ? shell`--data-dir=${setup.dataDir}` : "--distributed";
  const flags = region === undefined ? place : place + shell` --remote-region=${region}`;
  const user = setup?.user?.name;
  const step = (text: string, command: string): string[] => [text, "", command, ""];
  const withKey = (command: string): string => `ZS3_RECOVERY_KEY=${key} ${command}`;
  return [
    "Print this sheet, and keep it away from the server. Without the key, the copy is unreadable.",
    "",
    `recovery key  ${key}`,
    `copy          ${url}`,
    ...copy.isFormer ? ["state         the server no longer updates the copy with this key"] : [],
    ...user === undefined ? [] : [`server user   ${user}`],
    `printed       ${new Date(timers.now()).toISOString().slice(0, 10)} by zs3 ${VERSION}`,
    "",
    ...step(
      "Get this or a later version of zs3, and credentials for the copy from its provider:",
      "export ZS3_REMOTE_ACCESS_KEY=<access key> ZS3_REMOTE_SECRET_KEY=<secret key>",
    ),
    ...folders.length === 0 ? [] : step(
      "Create the server's user, mount the new disks, and create the served folders:",
      shell`mkdir -p ${folders.map(({ path }) => path)}`,
    ),
    ...usesDatabase ? START_NODES : [],
    ...step(
      "Restore the server. The output ends with the command that starts it:",
      withKey(shell`zs3 restore --all --from=${url} ` + flags + describeFolderFlag(store, buckets)),
    ),
    ...Deno.build.os !== "linux" ? [] : step(
      "For a systemd service, run zs3's install script as root instead. It also starts the server:",
      withKey(
        (setup ? "" : "ZS3_DISTRIBUTED=true ") + shell`sh install.sh --systemd --restore=${url}`,
      ) +
        (user === undefined ? "" : shell` --user=${user}`) + folderOptions,
    ),
    "To recover the files without zs3, download the copy into the directory COPY with any S3 client,",
    "and run this script from zs3's source code. src/manual/formats.md specifies the format.",
    "",
    withKey("python3 scripts/recover_encrypted_copy.py COPY OUTPUT"),
  ];
}
