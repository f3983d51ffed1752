/** Checks that the pages of a listing with a prefix and a delimiter add up to the complete one. */

import { assert, assertEquals } from "@std/assert";
import type { SeededRandom } from "../../support/seed.ts";
import { decodeName } from "../http_store/xml.ts";
import { type Listed } from "./calls.ts";
import { type Client, type Connection, elements, send } from "./client.ts";

const PREFIXES = ["", "", "", "a", "d/", "e/y "];
const DELIMITERS = ["", "", "/", "/y", " "];

/** The parameters of each kind of listing, and the elements that continue it. */
const LISTINGS = [
  {
    query: { versions: "" },
    next: { "key-marker": "NextKeyMarker", "version-id-marker": "NextVersionIdMarker" },
  },
  { query: { "list-type": "2" }, next: { "continuation-token": "NextContinuationToken" } },
  { query: {}, next: { marker: "NextMarker" } },
];

/** Takes the complete listing of versions. No request may change the bucket meanwhile. */
export async function checkPages(
  { connection, client, bucket }: { connection: Connection; client: Client; bucket: string },
  random: SeededRandom,
  versions: readonly Listed[],
): Promise<void> {
  const { query: kind, next } = random.oneIn(2) ? LISTINGS[0] : random.pick(LISTINGS);
  const hasVersions = "versions" in kind;
  const prefix = random.pick(PREFIXES);
  const delimiter = random.pick(DELIMITERS);
  const pageSize = 1 + random.below(3);
  const entries = versions.filter(({ isLatest, etag }) => hasVersions || (isLatest && etag))
    .filter(({ key }) => key.startsWith(prefix))
    .map(({ key, version }) => {
      const end = delimiter === "" ? -1 : key.indexOf(delimiter, prefix.length);
      if (end >= 0) return `prefix ${key.slice(0, end + delimiter.length)}`;
      return hasVersions ? `${key} ${version}` : key;
    });
  const expected = [...new Set(entries)];

  let query = { ...kind, prefix, delimiter, "max-keys": `${pageSize}`, "encoding-type": "url" };
  for (let start = 0; start === 0 || start < expected.length; start += pageSize) {
    const { status, text } = await send(connection, bucket, { method: "GET", query });
    const message = `the page for ${JSON.stringify(query)} answered ${status}: ${text}`;
    const value = (xml: string, name: string) => elements(xml, name)[0];
    const keys = elements(text, "Contents|Version|DeleteMarker").map((it) =>
      decodeName(value(it, "Key")) +
      (hasVersions ? ` ${client.nameOf(value(it, "VersionId"))}` : "")
    );
    const prefixes = elements(text, "CommonPrefixes")
      .map((it) => `prefix ${decodeName(value(it, "Prefix"))}`);
    // The XML lists the common prefixes apart from the keys.
    const page = Object.groupBy(
      expected.slice(start, start + pageSize),
      (it) => it.startsWith("prefix "),
    );
    assertEquals([keys, prefixes], [page.false ?? [], page.true ?? []], message);
    assert(value(text, "IsTruncated") === String(start + pageSize < expected.length), message);
    for (const [parameter, name] of Object.entries(next)) {
      // Without a delimiter, the first version of ListObjects continues after its last key.
      const marker = value(text, name) ??
        (parameter === "marker" ? elements(text, "Key").at(-1) : "");
      query = {
        ...query,
        [parameter]: marker
          ? (/Key|NextMarker/.test(name) ? decodeName(marker) : marker)
          : undefined,
      };
    }
  }
}
