import { assertEquals } from "@std/assert";
import { ProgressView } from "../../src/base/progress_view.ts";

Deno.test("the progress has the total and the time left, unless the total has proved wrong", () => {
  for (const isShown of [false, true]) {
    const lines: string[] = [];
    const print = (line: string) => lines.push(line.replace("note, ", ""));
    let nowMs = 0;
    const bar = { isShown, show: (_, note) => print(note), showText: print };
    const view = new ProgressView(bar, print, () => nowMs);
    for (const done of [1e6, 11e6, 200e6]) {
      nowMs += 10_000;
      view.show("note", done, 131e6);
    }
    assertEquals(lines, ["1.0 MB of 131 MB", "11.0 MB of 131 MB, about 2 minutes left", "200 MB"]);
  }
});
