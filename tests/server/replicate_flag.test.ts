import { assert, assertEquals, assertThrows } from "@std/assert";
import { parseReplicate } from "../../src/server/config/replication.ts";
import { ValueError } from "../../src/server/config/usage_error.ts";

const ENTRY = "photos=https://key:s3/cr@t%2C@host:9000/copy/sub";

Deno.test("--replicate merges the entries of one target", () => {
  const common = `${ENTRY};region=eu-west-1;bandwidth=512K`;
  assertEquals(parseReplicate(`${common};prefix=a@b/, ${common};prefix=c=d;deletions`), [{
    bucket: "photos",
    url: "https://host:9000/copy/sub",
    accessKeyId: "key",
    secretKey: "s3/cr@t,",
    region: "eu-west-1",
    bytesPerSecond: 512 * 1024,
    rules: [{ prefix: "a@b/", copiesDeletions: false }, { prefix: "c=d", copiesDeletions: true }],
  }]);
});

Deno.test("--replicate refuses bad entries without quoting them", () => {
  const suffixes = [
    ";deletions=false",
    ";prefix",
    ";bandwidth=5",
    ";region=a/b",
    ";prefix=%",
    "?a",
  ];
  const others = ["photos=https://host/copy", "=https://k:s3/cr@host/b", "b=https://k:s3/cr@host"];
  for (const text of [...suffixes.map((end) => ENTRY + end), ...others, `${ENTRY},${ENTRY}`]) {
    const { message } = assertThrows(() => parseReplicate(text), ValueError, "entry", text);
    assert(!message.includes("s3/cr"), message);
  }
});

Deno.test("the commas of a timetable do not separate targets", () => {
  const timetable = "07:00,128K Sat-23:00,off";
  const text = `a=/one;bandwidth=${timetable},b=/at-12:00,c=/two;bandwidth=${timetable};keep=1d`;
  assertEquals(
    parseReplicate(text).map((it) => [it.bucket, it.bytesPerSecond, it.timetable]),
    [["a", 131072, timetable], ["b", undefined, undefined], ["c", 131072, timetable]],
  );
});
