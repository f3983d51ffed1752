/** Sends the tolerance tables to a real MinIO and to the program, and compares the outcomes. */

import { assertEquals, assertStringIncludes } from "@std/assert";
import { findMinio, startMinio } from "../support/services/other_servers.ts";
import { Program } from "../support/programs/program.ts";
import { prepareBuckets } from "../support/tolerance/operations.ts";
import { overSocket, sendOver } from "../support/tolerance/session.ts";
import { HARMFUL, HARMLESS, type Trial, tryVariations } from "../support/tolerance/variations.ts";

const minio = findMinio();

/** The variations that only MinIO accepts, by the start of their row in the manual. */
const DIFFERENCES: Readonly<Record<string, readonly string[]>> = {
  "A misspelled name": [
    ...["amp;versionId", "?versionId", "version_id", "upload_id", "tagging?versionId"].map((name) =>
      `the parameter ${name}`
    ),
    "a Version element",
    "a sub-resource in another case",
    "a version parameter in another case",
    "a version element in another case",
  ],
  "A bare word": [
    "a bare unknown word",
    ...["metadata", "withUpdatedAt", "partNumber", "?tagging", "?acl"].map((name) =>
      `the bare word ${name}`
    ),
  ],
  "A part number without an upload id": ["a part number without an upload", "a blank upload id"],
  "A false or blank condition": [
    "an If-None-Match in single quotes",
    "a blank condition on the source",
    "a blank condition on the size",
    "a blank size to delete",
    ...["a false If-Match", "a blank If-Match"],
    ...["a false If-None-Match", "a false If-Unmodified-Since"],
  ],
  "An abort with the key of another object": ["an upload under another key"],
  "A header in the query": ["a condition in the query", "encryption in the query"],
  "Part of a rename or copy": [
    "a rename source without a rename",
    "a blank rename source",
    "a copy range without a source",
  ],
  "A misspelled lock or encryption header": [
    ...["a misspelled legal hold", "misspelled encryption"],
    ...["a late legal hold", "late encryption"],
  ],
  "A wrong checksum of a part": [
    "a part's wrong checksum",
    "another expected owner",
    "a size below the form's minimum",
  ],
  "Invalid encryption settings": ["an unknown encryption", "a blank customer key"],
  "An unsigned header that has an effect": [
    "an unsigned public ACL",
    "an unsigned copy source",
    "an unsigned value against a signed one",
  ],
  "A mistyped public ACL": ["a mistyped public ACL"],
  "A parameter with two values": ["two prefixes"],
  "A known XML element in the wrong place": [
    "tags outside a TagSet",
    "a tag beside its TagSet",
    "a version beside its object",
    "a version attribute",
    "a checksum beside the parts",
    "a tag in attributes",
    "a filter beside its rule",
  ],
  "A lifecycle filter with only a blank tag": ["a filter with only a blank tag"],
  "Unknown members": ["a filter with text"],
};

/** The harmless variations that MinIO refuses in at least one operation. */
const STRICTER_IN_MINIO = [
  ...["a blank x-amz-object-lock-mode", "a blank x-amz-server-side-encryption"],
  ...["a blank x-amz-tagging", "a directive in lower case", "a status in lower case"],
  ...["a storage class in lower case", "an unknown element", "another root"],
  "an unsigned copy of a signed parameter",
];

/**
 * Returns the names of the harmless variations that failed, and of the harmful ones that did not.
 */
async function findSurprises(url: string): Promise<readonly string[][]> {
  const send = sendOver(overSocket(url));
  await prepareBuckets(send);
  const namesUnless = (expected: string, trials: readonly Trial[]) => {
    const others = trials.filter(({ outcome }) => outcome !== expected);
    return [...new Set(others.map(({ variation }) => variation.name))].sort();
  };
  return [
    namesUnless("accepted", await tryVariations(send, HARMLESS)),
    namesUnless("refused", await tryVariations(send, HARMFUL)),
  ];
}

Deno.test("the program accepts the harmless variations and refuses the others", async () => {
  await using zs3 = await Program.start({ flags: ["--durability=relaxed"] });
  assertEquals(await findSurprises(zs3.url), [[], []]);
});

Deno.test(
  "the manual names each variation that only MinIO accepts",
  { ignore: !minio },
  async () => {
    await using server = await startMinio(minio);
    const expected = [STRICTER_IN_MINIO.toSorted(), Object.values(DIFFERENCES).flat().sort()];
    assertEquals(await findSurprises(server.url), expected);
    const page = new URL("../../src/manual/minio.md", import.meta.url);
    const manual = await Deno.readTextFile(page);
    for (const row of Object.keys(DIFFERENCES)) assertStringIncludes(manual, `| ${row}`);
  },
);
