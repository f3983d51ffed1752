import { assert, assertEquals } from "@std/assert";
import { planStep, writeIdOf } from "../../../src/copies/restore/plan/plan_step.ts";
import { withSeed } from "../../support/seed.ts";

const info = { versionId: "2", modifiedMs: 20 };
const object = { kind: "object", info };
const older = { ...object, knownMs: 30 };
const absent = { kind: "absent" };
// The first version is dated later, as it is if a file with an old time has replaced it.
const first = { versionId: "1", modifiedMs: 25 };
const third = { versionId: "3", modifiedMs: 15 };
const originals = new Map([first, info, third].map((it, rank) => [writeIdOf(it), rank]));

const at = { existing: "replace", atMs: 50 };
const latest = { existing: "keep" };
const to = { existing: "refuse" };
const all = { existing: "keepNewer", originals };
const served = { existing: "keep", originals };
const match = { existing: "match", originals };
const undo = { existing: "untouched", atMs: 50 };
const repair = { existing: "repair" };

const equal = { ...info, size: 1, hasContent: true, isRepairable: true, acl: "private" };
const other = { modifiedMs: 60, size: 1, hasContent: false, acl: "private" };
const decayed = { ...equal, isDamaged: true };

const CASES = [
  ["an undo returns a missing file", object, undefined, undo, "write"],
  ["an undo leaves a newer file", object, other, undo, "keep"],
  ["an undo leaves even a damaged file", object, { ...other, isDamaged: true }, undo, "keep"],
  ["an undo refuses an older state", older, undefined, undo, "fail"],
  ["a missing file returns", object, undefined, latest, "write"],
  ["an equal file stays", object, equal, at, "unchanged"],
  ["without a time, a newer file stays", object, other, latest, "keep"],
  ["so does one with an old date", object, { ...other, modifiedMs: 1 }, latest, "keep"],
  ["unless it is damaged", object, { ...other, isDamaged: true }, latest, "write saves doubt"],
  ["a decayed file is repaired", object, decayed, latest, "repair saves"],
  ["or written again", object, { ...decayed, isRepairable: false }, latest, "write saves"],
  ["garbage is saved", object, other, at, "write saves"],
  ["unless a copy keeps it", object, { ...other, keptIn: "copy" }, at, "write"],
  ["or a version", object, { ...other, keptIn: "versions" }, at, "write"],
  ["no copy keeps decay", object, { ...other, keptIn: "copy", isDamaged: true }, at, "write saves"],
  ["a time and a mode return", object, { ...equal, lacksAttributes: true }, at, "write"],
  ["an older state replaces garbage", older, other, at, "write saves"],
  ["also if that kept its date", older, { ...other, modifiedMs: 20 }, at, "write saves"],
  ["but not a nearer state", older, { ...other, modifiedMs: 40 }, at, "keep doubt"],
  ["a later file stays", absent, other, at, "keep"],
  ["unless it is to be removed", absent, other, { ...at, removes: true }, "remove saves"],
  ["which needs proof", { ...absent, knownMs: 0 }, other, { ...at, removes: true }, "keep doubt"],
  ["--to refuses another file", object, other, to, "fail"],
  ["--to resumes", object, equal, to, "unchanged"],
  ["--all keeps a newer object", object, other, all, "keep doubt"],
  ["unless that is damaged", object, { ...other, isDamaged: true }, all, "write saves doubt"],
  ["--all replaces an older one", object, { ...other, modifiedMs: 1 }, all, "write saves"],
  ["and names a surviving one", object, { ...other, modifiedMs: 1 }, served, "write saves doubt"],
  ["an emptied file is no edit", object, { ...other, size: 0 }, served, "write saves doubt"],
  ["nor may it stay", object, { ...other, size: 0 }, { ...served, isReadOnly: true }, "fail"],
  ["an edited file stays", object, other, served, "keep doubt"],
  ["--all continues a chain", object, { ...other, ...first }, all, "write saves"],
  ["--all hides no later version", object, { ...other, ...third }, all, "fail"],
  ["--all returns lost tags", object, { ...equal, lacksMetadata: true }, all, "update"],
  ["--all replaces decay", object, decayed, all, "write saves"],
  ["but not if noncurrent", object, { ...decayed, isNoncurrent: true }, all, "fail"],
  ["an import replaces a newer object", object, other, match, "write saves"],
  ["but hides no later version", object, other, { ...match, isSuperseded: true }, "fail"],
  ["an import resumes", object, equal, { ...match, isSuperseded: true }, "unchanged"],
  ["a readonly folder stays", object, undefined, { ...served, isReadOnly: true }, "keep doubt"],
  ["a repair keeps the record", object, decayed, repair, "repair saves"],
  ["a repair spares a later write", object, other, repair, "fail"],
  ["a repair undoes no deletion", object, undefined, repair, "fail"],
];

Deno.test("the planner follows its table", () => {
  for (const [name, wanted, present, policy, expected] of CASES) {
    const { action, saves, doubt } = planStep(wanted, present, policy);
    assertEquals(action + (saves ? " saves" : "") + (doubt ? " doubt" : ""), expected, name);
  }
});

Deno.test("no plan loses bytes, widens access or calls damage intact", () =>
  withSeed(import.meta.url, (random) => {
    const flags = ["hasContent", "isDamaged", "isRepairable", "lacksMetadata", "lacksAttributes"];
    for (let round = 0; round < 20_000; round++) {
      const wanted = { ...random.pick([object, absent]), knownMs: random.pick([undefined, 0, 30]) };
      const preset = random.pick([at, latest, to, all, served, match]);
      const policy = { ...preset, isReadOnly: random.oneIn(8), removes: random.oneIn(8) };
      const present = {
        ...other,
        ...random.pick([info, first, third, { modifiedMs: random.below(70) }]),
        ...Object.fromEntries(flags.map((flag) => [flag, random.oneIn(2)])),
        keptIn: random.pick([undefined, "copy", "versions"]),
      };
      const step = planStep(wanted, present, policy);
      const check = (holds) => assert(holds, JSON.stringify({ wanted, present, policy, step }));
      const isRight = wanted.kind === "object" && present.hasContent && !present.isDamaged;
      const isChanged = ["write", "repair", "remove"].includes(step.action);
      const isKept = present.keptIn === "versions" || (present.keptIn && !present.isDamaged);
      if (isChanged) check(!policy.isReadOnly && (step.saves || isRight || isKept));
      if (["unchanged", "update"].includes(step.action)) check(isRight);
      if (step.action === "remove") check(policy.removes && wanted.knownMs === undefined);
      if (wanted.kind === "absent") continue;
      if (step.action === "write" && !policy.originals) check(step.acl === present.acl);
      if (isChanged && [latest, to].includes(preset)) check(present.isDamaged);
      if (preset === at && !isRight && !isChanged) check(step.doubt ?? step.reason);
      check(planStep(wanted, equal, policy).action === "unchanged");
    }
  }));
