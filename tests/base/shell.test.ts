import { assertEquals } from "@std/assert";
import plugin from "../../scripts/lint/shell_commands.ts";
import { oneLine } from "../../src/base/one_line.ts";
import { shell } from "../../src/base/shell.ts";
import { explainRemoved } from "../../src/copies/restore/restore_path.ts";
import { AWKWARD, splitInShell } from "../support/advice.ts";

Deno.test("a command quotes only the values that need it", () => {
  assertEquals(shell`zs3 restore ${"a/b.jpg"} --port=${80}`, "zs3 restore a/b.jpg --port=80");
  assertEquals(shell`mkdir ${["a b", "it's", ""]}`, `mkdir 'a b' 'it'\\''s' ''`);
});

Deno.test("a shell reads each value of a printed command back unchanged", {
  ignore: Deno.build.os === "windows",
}, async () => {
  const words = ["$(echo RAN).jpg", "`echo RAN`", `"it's"`, "*", "~", "a\\", "", "\n1", "é\u202e'"];
  const args = ["-c", oneLine(shell`printf '%s|' ${words}`)];
  const { stdout } = await new Deno.Command("/bin/bash", { args }).output();
  assertEquals(new TextDecoder().decode(stdout), `${words.join("|")}|`);
});

Deno.test(
  "the advice for a removed file can be pasted",
  { ignore: Deno.build.os === "windows" },
  () => {
    const [, command] = /(zs3 .*) recovers it/.exec(explainRemoved(`photos/${AWKWARD}`).message);
    assertEquals(splitInShell(command), ["zs3", "restore", `photos/${AWKWARD}`]);
  },
);

Deno.test("the lint rule finds a command whose value is not quoted", () => {
  const count = (source: string) => Deno.lint.runPlugin(plugin, "src/cli/a.ts", source).length;
  assertEquals(count("`run zs3 restore ${name}`; `add --from=${url}`"), 2);
  assertEquals(count("shell`run zs3 restore ${name}`; `zs3 deleted ${name}`"), 0);
});
