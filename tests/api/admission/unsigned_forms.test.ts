import { assertEquals } from "@std/assert";
import { UnsignedForms } from "../../../src/api/admission/unsigned_forms.ts";
import { LIMITS } from "../../../src/base/limits.ts";
import { StepTimers } from "../../support/step_timers.ts";

Deno.test("at the limit, a new form evicts the oldest unsigned one", () => {
  const unsigned = new UnsignedForms(8, new StepTimers());
  const forms = [unsigned.admit(), unsigned.admit(), unsigned.admit()];
  assertEquals(forms.map(({ signal }) => signal.aborted), [true, false, false]);
  assertEquals(forms[0]?.signal.reason.code, "SlowDown");
  forms[1]?.[Symbol.dispose]();
  unsigned.admit();
  assertEquals(forms.map(({ signal }) => signal.aborted), [true, false, false]);
});

Deno.test("form fields time out even if data keeps arriving", async () => {
  const timers = new StepTimers();
  const unsigned = new UnsignedForms(8, timers);
  const slow = unsigned.admit();
  const proven = unsigned.admit();
  await timers.pass(LIMITS.postFieldsMsMax - 1);
  proven[Symbol.dispose]();
  assertEquals(slow.signal.aborted, false);
  await timers.pass(1);
  assertEquals(slow.signal.reason.code, "RequestTimeout");
  assertEquals(proven.signal.aborted, false);
});
