import { assertEquals, assertThrows } from "@std/assert";
import { Buffer } from "node:buffer";
import { JsonError, parseJsonText } from "../../src/base/json_syntax.ts";
import { decodeText, parseForm, readTextFile, TextError } from "../../src/base/text.ts";
import { SAVED_FORMS } from "../support/encodings.ts";
import { POSIX_ONLY } from "../support/platform.ts";
import { TempDir } from "../support/temp_dir.ts";

Deno.test("every saved form of a file reads as the same text", async () => {
  await using temp = await TempDir.make();
  const text = "first\ncafé 🙂\n".repeat(3000);
  for (const [name, save] of Object.entries(SAVED_FORMS)) {
    Deno.writeFileSync(`${temp.path}/file`, save(text));
    assertEquals(readTextFile(`${temp.path}/file`) === text, true, name);
  }
});

Deno.test(
  "a file that cannot be read as text is refused with its path and the cause",
  POSIX_ONLY,
  async () => {
    await using temp = await TempDir.make();
    const path = `${temp.path}/file`;
    assertThrows(() => readTextFile(path), TextError, `${path} can't be read: No such file`);
    assertThrows(() => readTextFile(temp.path), TextError, "can't be read: Is a directory");
    Deno.writeFileSync(path, Buffer.concat([Buffer.from("é\n\n"), Buffer.from("é\nx", "latin1")]));
    assertThrows(() => readTextFile(path), TextError, `${path} is not UTF-8: line 3 `);
    Deno.truncateSync(path, 5 * 1024 * 1024);
    assertThrows(() => readTextFile(path), TextError, `${path} is larger than 4 MiB`);
  },
);

Deno.test("invalid bytes are never replaced", () => {
  const inputs = {
    "truncated UTF-8": "61c3",
    "truncated UTF-16": "fffe610062",
    "a lone surrogate": "fffe00d86100",
    "UTF-16LE without a BOM": "61006200",
    "UTF-16BE without a BOM": "00610062",
    "UTF-32": "fffe000061000000",
    "UTF-16 appended to UTF-8": "61620a63006400",
  };
  for (const hex of Object.values(inputs)) {
    assertThrows(() => decodeText(Buffer.from(hex, "hex")), TextError, "Save it as UTF-8");
  }
});

Deno.test("a form's escapes must be UTF-8", () => {
  assertEquals([...parseForm("a=caf%C3%a9+100%&b=%2F")], [["a", "café 100%"], ["b", "/"]]);
  assertThrows(() => parseForm("a=caf%E9"), TextError, "not UTF-8");
});

Deno.test("a JSON error has its line and cause, and quotes nothing", () => {
  const cases = [
    ['{"a": [1,\n2,\n]}', 2, 'a trailing comma is not allowed before "]"'],
    ['{"a": 1,\r\n\r\n}', 1, 'a trailing comma is not allowed before "}"'],
    ['{"a": 1\n"b": 2}', 2, "expected a comma"],
    ['{\n// hush\n"a": 1}', 2, "comments are not allowed"],
    ["{\n“hush”: 1}", 2, 'only straight double quotes (") can enclose a string'],
    ["{'hush': 1}", 1, 'only straight double quotes (") can enclose a string'],
    ['{\n\u00a0"a": 1}', 2, "a no-break space or another invisible character is not allowed"],
    ['{"a": hush}', 1, "names and strings must be in double quotes"],
    ['{"a": "C:\\data"}', 1, "a string has an invalid escape; write a backslash as \\\\"],
    ['{"a": 1\n', 2, 'expected "}"'],
    ["```json\n{}\n```", 1, "remove the Markdown code fence around the document"],
    ["", 1, "expected a value"],
    ["[".repeat(100_000), 1, "the nesting is too deep"],
  ] as const;
  for (const [text, line, message] of cases) {
    const error = assertThrows(() => parseJsonText(text), JsonError);
    assertEquals([error.line, error.message], [line, message]);
  }
});
