/** Links to the folders that a user may open without being allowed to list their parents. */

import { client } from "../api/client.ts";
import { hasCode } from "../api/server_error.ts";
import { Icon } from "../parts/icon.tsx";
import { linkTo } from "../parts/route.ts";
import { Loading, Pending } from "../parts/states.tsx";
import { useLoad } from "../parts/use_load.ts";
import { Table } from "../parts/table.tsx";
import type { Folder } from "./objects/selection.ts";

/** Returns the folders that the user's policies name, or none if the server cannot report them. */
export async function findFolders(signal: AbortSignal): Promise<readonly Folder[]> {
  const request = client.readAdmin<{ folders: Folder[] }>("folders", signal);
  return await request.then(({ folders }) => folders, () => []);
}

export function FolderList({ folders }: { readonly folders: readonly Folder[] }) {
  return (
    <Table columns={{ "Folders that you can open": "" }}>
      {folders.map(({ bucket, prefix }) => (
        <tr key={`${bucket}/${prefix}`}>
          <td class="name">
            <a href={linkTo({ page: "objects", bucket, prefix })}>
              <Icon name="folder" />
              <span>{`${bucket}/${prefix}`}</span>
            </a>
          </td>
        </tr>
      ))}
    </Table>
  );
}

interface ListingFailureProps extends Folder {
  readonly error: unknown;
  readonly onRetry: () => void;
}

/** Reports a failed listing. If access was denied, it offers the bucket's permitted folders. */
export function ListingFailure({ bucket, prefix, error, onRetry }: ListingFailureProps) {
  const isDenied = hasCode(error, "AccessDenied");
  const { value } = useLoad(
    (signal) => isDenied ? findFolders(signal) : Promise.resolve([]),
    [isDenied],
  );
  if (value === undefined) return <Loading />;
  const folders = value.filter((folder) => folder.bucket === bucket);
  // If this folder is permitted, something else was denied, such as listing its versions.
  if (folders.length === 0 || folders.some((folder) => prefix === folder.prefix)) {
    return <Pending error={error} onRetry={onRetry} />;
  }
  return (
    <>
      <p class="toolbar hint">Your access to this bucket is limited to some of its folders.</p>
      <FolderList folders={folders} />
    </>
  );
}
