import { assertEquals } from "@std/assert";
import plugin from "../../scripts/lint/plain_statements.ts";

const isRefused = (code: string) =>
  Deno.lint.runPlugin(plugin, "a.tsx", `function f() { ${code} }`).length > 0;

Deno.test("the idioms that only save a line are refused", () => {
  const refused = [
    "const [a, b] = [x, y];",
    "let [{ a }, b = 1] = [x, y];",
    "[this.a, b] = [a, other.b];",
    "return { a, ...{ b: 0, c: 0 } };",
    "if (a) return void set.add(a);",
  ];
  assertEquals(refused.filter((code) => !isRefused(code)), []);
});

Deno.test("swaps, real destructuring and conditional spreads are accepted", () => {
  const accepted = [
    "[a, b] = [b, a];",
    "[this.a, this.b] = [x, this.a + 1];",
    "const [a, b] = pair;",
    "const [a, b] = [x, ...rest];",
    "const [a, , b] = [x, y, z];",
    "return { a, ...(b && { b }) };",
    "return <Row {...{ a, b }} />;",
    "return () => void set.add(a);",
  ];
  assertEquals(accepted.filter(isRefused), []);
});
