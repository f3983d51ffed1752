/** Produces the lines of `mc ls`, in the format of the real mc. */

import { folderPrefixOf } from "../../base/disk/paths.ts";
import { oneLine } from "../../base/one_line.ts";
import {
  childrenOf,
  findRoot,
  listedKey,
  textOf,
  type XmlElement,
} from "../../copies/remote/response_xml.ts";
import type { S3Client } from "../../copies/remote/s3_client.ts";

const UNITS = ["B", "KiB", "MiB", "GiB", "TiB"];

export async function* listBuckets(client: S3Client): AsyncGenerator<string> {
  const root = parseListing(await client.call({ method: "GET" }), "ListAllMyBucketsResult");
  for (const bucket of childrenOf(childrenOf(root, "Buckets")[0], "Bucket")) {
    yield formatLine(textOf(bucket, "CreationDate"), 0, `${textOf(bucket, "Name")}/`);
  }
}

/** Lists the keys that start with `path`, or the folder of that name if there is one. */
export async function* listObjects(
  client: S3Client,
  bucket: string,
  path: string,
  isRecursive: boolean,
): AsyncGenerator<string> {
  const readPage = async (query: Record<string, string>): Promise<XmlElement> => {
    const all = { "list-type": "2", "encoding-type": "url", ...query };
    return parseListing(
      await client.call({ method: "GET", bucket, query: all }),
      "ListBucketResult",
    );
  };
  const isFolder = /[^/]$/.test(path) &&
    childrenOf(await readPage({ "prefix": `${path}/`, "max-keys": "1" }), "Contents").length > 0;
  const prefix = isFolder ? `${path}/` : path;
  const query = { prefix, ...(!isRecursive && { delimiter: "/" }) };
  let token: string | undefined;
  do {
    const page = await readPage({ ...query, ...(token && { "continuation-token": token }) });
    const decode = listedKey(page);
    const nameOf = (text?: string) => decode(text).slice(folderPrefixOf(prefix).length) || "/";
    for (const entry of childrenOf(page, "Contents")) {
      const name = `${textOf(entry, "StorageClass") ?? "STANDARD"} ${nameOf(textOf(entry, "Key"))}`;
      yield formatLine(textOf(entry, "LastModified"), Number(textOf(entry, "Size")), name);
    }
    for (const folder of childrenOf(page, "CommonPrefixes")) {
      yield formatLine(undefined, 0, nameOf(textOf(folder, "Prefix")));
    }
    token = textOf(page, "NextContinuationToken");
  } while (token);
}

/** Throws for any other document, because a web server such as the console also answers 200. */
function parseListing({ text }: { readonly text: string }, rootName: string): XmlElement {
  const root = findRoot(text);
  if (root?.name !== rootName) throw new Error("the server's response is not a listing");
  return root;
}

function formatLine(time: string | undefined, bytes: number, name: string): string {
  const date = new Date(time ?? Date.now()).toISOString().slice(0, 19).replace("T", " ");
  const power = Math.max(0, UNITS.findLastIndex((_, power) => bytes >= 1024 ** power));
  const value = bytes / 1024 ** power;
  const size = value.toFixed(power > 0 && value < 9.95 ? 1 : 0) + UNITS[power];
  return `[${date} UTC]${size.padStart(7)} ${oneLine(name)}`;
}
