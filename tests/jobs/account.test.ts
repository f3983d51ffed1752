import { assertEquals } from "@std/assert";
import { LIMITS } from "../../src/base/limits.ts";
import { Account } from "../../src/jobs/account.ts";

Deno.test("an account says 'no problems' only if every item is verified", () => {
  const outcomes = [
    [undefined, 0, "no problems (2 verified, 0 not verified, 0 left out, 0 failed)"],
    [
      "notVerified",
      0,
      "not everything was verified (2 verified, 1 not verified, 0 left out, 0 failed)",
    ],
    ["leftOut", 1, "1 problem (2 verified, 0 not verified, 1 left out, 0 failed)"],
    ["failed", 1, "1 problem (2 verified, 0 not verified, 0 left out, 1 failed)"],
  ];
  for (const [outcome, exitCode, ending] of outcomes) {
    const account = new Account();
    account.addVerified(2);
    if (outcome !== undefined) account.add(outcome, "b/k", "a reason");
    assertEquals([account.exitCode, account.summarize("done")], [exitCode, `done: ${ending}`]);
  }
});

Deno.test("many unverified items do not hide a failure, and a name stays on one line", () => {
  const lines = [];
  const account = new Account((line) => lines.push(line));
  for (let n = 0; n <= LIMITS.checkProblemsMax; n++) {
    account.add("notVerified", `b/${n}`, "no hash");
  }
  account.add("failed", "b/x\ny", "it is damaged");
  assertEquals(lines.length, LIMITS.unverifiedPrintedMax + 2);
  assertEquals(lines[0], "b/0: not verified: no hash");
  assertEquals(lines.at(-1), "b/x\\u000ay: it is damaged");
  const { items, notVerified } = account.toJSON();
  assertEquals(notVerified, LIMITS.checkProblemsMax + 1);
  assertEquals(items.at(-1), { outcome: "failed", subject: "b/x\ny", reason: "it is damaged" });
});

Deno.test("an account resumes from its JSON", () => {
  const first = new Account();
  first.addVerified();
  first.add("leftOut", "b/k", "it is unsupported");
  const second = new Account(undefined, JSON.parse(JSON.stringify(first)));
  second.addVerified();
  assertEquals(second.toJSON(), { ...first.toJSON(), verified: 2 });
});
