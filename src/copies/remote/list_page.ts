/** Lists the current objects of another server with ListObjectsV2, or else with ListObjects. */

import { compareUtf8 } from "../../store/names.ts";
import type { ListPage, PageQuery } from "./bucket_view.ts";
import { RemoteError, unlessStatus } from "./remote_error.ts";
import { childrenOf, listedKey, textOf, type XmlElement } from "./response_xml.ts";
import type { S3Client } from "./s3_client.ts";

/** Starts a token that holds the marker of ListObjects. */
const MARKER = "marker:";

/** Throws RemoteError. */
export async function readListPage(client: S3Client, query: PageQuery): Promise<ListPage> {
  const { view, cache } = client.dialect;
  const page = await (view?.list(query) ?? readCurrent(client, query));
  for (const { name, entry } of page.entries) {
    cache?.noteListed(name, Number(textOf(entry, "Size")));
  }
  return page;
}

/**
 * Yields the full names on all pages. Any page may be short or empty, and still not be the last.
 */
export async function* listNames(client: S3Client, query: PageQuery): AsyncGenerator<string> {
  let token: string | undefined;
  do {
    const page = await readListPage(client, { ...query, token });
    for (const { name } of page.entries) yield name;
    token = page.token;
  } while (token !== undefined);
}

/** Works like `listedKey`, and also decrypts the names of an encrypted copy. */
export function listedName(client: S3Client, page: XmlElement): ReturnType<typeof listedKey> {
  const decode = listedKey(page);
  const { seal } = client.dialect;
  return seal === undefined ? decode : (text) => seal.openName(decode(text));
}

/** Compares two full names in the order in which the server lists them. */
export function compareListed({ dialect: { seal } }: S3Client, a: string, b: string): number {
  return compareUtf8(seal?.positionOf(a) ?? a, seal?.positionOf(b) ?? b);
}

async function readCurrent(client: S3Client, query: PageQuery): Promise<ListPage> {
  const page = await requestPage(client, query);
  const decode = listedName(client, page);
  const all = childrenOf(page, "Contents")
    .map((entry) => ({ name: decode(textOf(entry, "Key")), entry }));
  const entries = all.filter(({ name }) => name.startsWith(query.prefix));
  if (textOf(page, "IsTruncated") !== "true") return { entries, token: undefined };
  // Ceph does not percent-encode NextMarker. Without a delimiter, the last key is equivalent.
  const last = all.at(-1)?.name ?? textOf(page, "NextMarker");
  const token = textOf(page, "NextContinuationToken") || (last && MARKER + last);
  if (token && token !== query.token) return { entries, token };
  const message = `the listing of ${client.origin} does not advance`;
  throw new RemoteError("NotS3", message, { isRetryable: true });
}

async function requestPage(
  client: S3Client,
  { bucket, prefix, after, token, keysMax, isSingleAttempt }: PageQuery,
): Promise<XmlElement> {
  const list = (position: Record<string, string | undefined>) => {
    const query = { ...position, "encoding-type": "url", prefix, "max-keys": keysMax?.toString() };
    return client.callXml({ method: "GET", bucket, query, isSingleAttempt }, "ListBucketResult");
  };
  if (token?.startsWith(MARKER)) return await list({ marker: token.slice(MARKER.length) });
  if (token !== undefined) return await list({ "list-type": "2", "continuation-token": token });
  return await unlessStatus([501], list({ "list-type": "2", "start-after": after })) ??
    await list({ marker: after });
}
