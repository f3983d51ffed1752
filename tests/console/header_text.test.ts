import { assertEquals } from "@std/assert";
import { encodeWord } from "../../src/base/http/encoded_words.ts";
import { decodeHeader, encodeHeader } from "../../src/console/app/api/header_text.ts";

Deno.test("the console shows non-ASCII metadata as it was typed", () => {
  for (const text of ["Größe _=? 👑", "plain_text =41"]) {
    assertEquals(decodeHeader(encodeWord(encodeHeader(text))), text);
  }
});
