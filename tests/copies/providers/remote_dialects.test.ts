// Tags: slow

/** Tests adding, verifying and restoring a target that is busy or deviates in its responses. */

import { assertEquals, assertRejects } from "@std/assert";
import { Buffer } from "node:buffer";
import { textElement, xmlDocument } from "../../../src/copies/remote/response_xml.ts";
import { decodeWord, encodeWord } from "../../../src/base/http/encoded_words.ts";
import { toHeaderText } from "../../../src/base/http/header_text.ts";
import { rejectsChecksumMode, splitsEncodedWords, TITLE } from "../../support/copies/dialects.ts";
import { startProviderMock } from "../../support/copies/provider_mock.ts";
import { errorReply, type Quirk } from "../../support/copies/provider_quirks.ts";
import { createRemoteBucket, openRemote, startZs3 } from "../../support/copies/remote_targets.ts";
import { TempDir } from "../../support/temp_dir.ts";
import { restoreAll, startSource } from "../../support/copies/whole_server.ts";

const TEXT = toHeaderText("Größenwahn in Köln ".repeat(8).trim());
const HEADERS = { [TITLE]: encodeWord(TEXT), "x-amz-checksum-crc32": "NhCmhg==" };

const TARGETS: Record<string, Quirk> = {
  async "answers each new request with SlowDown"(request, next, memory) {
    const name = JSON.stringify([request.method, request.key, request.query]);
    if (memory.has(name)) return await next(request);
    memory.set(name, 1);
    return errorReply(503, "SlowDown");
  },
  "fails optional probes with status 500": (request, next) =>
    (request.method === "PUT" && request.key.endsWith("/a/b")) ||
      ("tagging" in request.query && request.key.endsWith("-probe"))
      ? Promise.resolve(errorReply(500, "InternalError"))
      : next(request),
  async "starts each listing with an empty page"(request, next) {
    const { "continuation-token": token, ...query } = request.query;
    if (token?.startsWith("{")) return await next({ ...request, query: JSON.parse(token) });
    if (token !== undefined || !query["list-type"]) return await next(request);
    const content = textElement("IsTruncated", "true") +
      textElement("NextContinuationToken", JSON.stringify(query));
    return {
      status: 200,
      headers: {},
      body: Buffer.from(xmlDocument("ListBucketResult", content)),
    };
  },
  "rejects x-amz-checksum-mode": rejectsChecksumMode,
  "returns metadata in several encoded words": splitsEncodedWords,
};

for (const [name, quirk] of Object.entries(TARGETS)) {
  Deno.test(`a target that ${name} is added, verified and restored`, async () => {
    await using mock = await startProviderMock();
    await using temp = await TempDir.make();
    await createRemoteBucket(mock, "copy");
    mock.faults.add(quirk);
    const succeeds = ({ code, output }: { code: number; output: string }) =>
      assertEquals(code, 0, output);
    {
      await using source = await startSource({ dataDir: `${temp.path}/old`, buckets: ["photos"] });
      await source.must("PUT", "/photos/k", "hello", HEADERS);
      succeeds(await source.replication(mock, "add", "--all", `--to=${mock.url}/copy`));
      await source.settle();
      succeeds(await source.replication(mock, "verify", "--all", "--read"));
    }
    const dataDir = `${temp.path}/new`;
    succeeds(
      await restoreAll(mock, [`--from=${mock.url}/copy`, `--data-dir=${dataDir}`, "--detached"]),
    );
    await using restored = await startSource({ dataDir });
    const mode = { "x-amz-checksum-mode": "ENABLED" };
    const { text, headers } = await restored.must("GET", "/photos/k", undefined, mode);
    assertEquals(text, "hello");
    assertEquals(Object.keys(HEADERS).map((name) => headers.get(name)), Object.values(HEADERS));
  });
}

Deno.test("a ping is retried, unless its caller cannot wait", async () => {
  await using server = await startZs3({ buckets: ["copy"] });
  using remote = openRemote(server, "copy");
  await server.inject({ times: 2, fault: "SlowDown" });
  await assertRejects(() => remote.ping({ isSingleAttempt: true }), Error, "SlowDown");
  await remote.ping();
});

Deno.test("encoded words are joined only if the whole value consists of them", () => {
  assertEquals(decodeWord("=?UTF-8?Q?a_=C3?=\t =?utf-8?B?qQ==?="), toHeaderText("a é"));
  for (
    const value of [
      "=?UTF-8?Q?a?= b",
      "=?UTF-8?Q?a?= =?UTF-8?Q?=0A?=",
      "=?UTF-8?Q?a?= =?UTF-8?B?=?=",
    ]
  ) {
    assertEquals(decodeWord(value), value);
  }
});
