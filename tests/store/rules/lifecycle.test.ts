import { assertEquals } from "@std/assert";
import {
  findRemovals,
  findUploadRule,
  listRulePrefixes,
} from "../../../src/store/rules/lifecycle.ts";

const TIME = { nowMs: 100, dayMs: 1 };
const OBJECT = { kind: "object", object: { key: "a", size: 1, modifiedMs: 0, meta: { tags: {} } } };
const MARKER = { kind: "marker", marker: { key: "a", modifiedMs: 0 } };

/** Each action, with the versions of a key for which it is due. */
const ACTIONS = [
  [{ expiration: { kind: "days", days: 1 } }, [OBJECT]],
  [{ expiration: { kind: "date", dateMs: 1 } }, [OBJECT]],
  [{ expiration: { kind: "days", days: 1, isAllVersions: true } }, [OBJECT, OBJECT]],
  [{ expiration: { kind: "markers" } }, [MARKER]],
  [{ noncurrent: { days: 1 } }, [OBJECT, OBJECT]],
  [{ markerDays: 1 }, [MARKER, OBJECT]],
];

Deno.test("no action of a disabled rule is ever due", () => {
  for (const isEnabled of [true, false]) {
    const rule = { id: "rule", isEnabled, filter: {} };
    for (const [action, versions] of ACTIONS) {
      const rules = [{ ...rule, ...action }];
      const counts = [findRemovals(versions, rules, TIME).length, listRulePrefixes(rules).length];
      assertEquals(counts, isEnabled ? [1, 1] : [0, 0], JSON.stringify(rules));
    }
    const found = findUploadRule({ key: "a", initiatedMs: 0 }, [{ ...rule, uploadDays: 1 }], TIME);
    assertEquals(found, isEnabled ? "rule" : undefined);
  }
});

Deno.test("a rule aborts no upload that is younger than its limit", () => {
  const rules = [{ id: "rule", isEnabled: true, filter: {}, uploadDays: 2 }];
  const find = (initiatedMs: number) => findUploadRule({ key: "a", initiatedMs }, rules, TIME);
  assertEquals([98, 99].map(find), ["rule", undefined]);
});
