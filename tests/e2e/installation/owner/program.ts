/** Draws and runs one program of an owner, and compares it with the same program on a release. */

import { SeededRandom } from "../../../support/seed.ts";
import { checkCopies, checkPrivacy, checkShare, settle } from "./checks.ts";
import { backUp, backUpDisturbed, verify } from "./commands.ts";
import { recoverFromBackup, recoverFromMirror } from "./disasters.ts";
import { changeByHand, changeThroughS3, storeDocument } from "./file_steps.ts";
import { Machine } from "../machine.ts";
import { type Finding, Owner, type Step } from "./owner.ts";
import { goBack, loseFiles, moveShare, restart, rotateKey } from "./procedures.ts";
import { drawShare } from "./shares.ts";
import { shell } from "./tree.ts";

export type Run = Pick<Owner, "history" | "findings" | "observations">;

export interface RunOptions {
  /** The `main.ts` of an earlier release to run instead of the program under test. */
  readonly main?: string | undefined;
  /** Whether to stop before the first procedure, which takes most of the time. */
  readonly isShort?: boolean;
}

/** The served folder `own` has one disk, and the mirror and the backup have another. */
const SETUP = {
  disks: {
    share: { kind: "tmpfs", at: "disk2", sizeMiB: 1024 },
    copies: { kind: "tmpfs", at: "disk3", sizeMiB: 1024 },
  },
  plugged: ["share", "copies"],
  paths: {
    dataDir: "data",
    folder: "disk2/share",
    mirror: "disk3/mirror",
    backup: "disk3/backups/nightly",
  },
  bucket: "own",
  otherBuckets: ["docs"],
  serverFlags: ["--threads=1", "--log-level=error"],
  backupFlags: ["--json"],
} as const;
const CHANGES = [changeThroughS3, changeThroughS3, changeThroughS3, changeByHand, changeByHand];
const ROUTINES = [backUp, backUp, backUpDisturbed, verify, restart];
const PROCEDURES = [goBack, goBack, loseFiles, loseFiles, moveShare, rotateKey];
const DISASTERS = [recoverFromBackup, recoverFromMirror];
const ROUNDS = 2;
const CHANGES_PER_ROUND = 12;

export async function runProgram(seed: number, options: RunOptions = {}): Promise<Run> {
  const { main, isShort = false } = options;
  const random = new SeededRandom(seed);
  const isPrivileged = random.oneIn(4);
  const hasPast = !random.oneIn(3);
  const steps = drawSteps(random);
  await using machine = await Machine.open({
    ...SETUP,
    main,
    user: isPrivileged ? "root" : "root without capabilities",
  });
  machine.keys = ["key-0"];
  shell(machine.root, "mkdir -m 755 disk2/share disk3/backups");
  shell(machine.folder, drawShare(random));
  const owner = new Owner(machine, hasPast);
  owner.note(`the server is ${isPrivileged ? "root" : "unprivileged"}`);
  try {
    for (const step of steps) {
      if (isShort && PROCEDURES.includes(step)) break;
      // Each step has its own generator, so that a release draws the same after a difference.
      await step(owner, new SeededRandom(random.below(2 ** 31)));
      if (step === steps.at(-1)) break;
      await checkCopies(owner);
      // A change has just compared the share with its twin.
      if (!CHANGES.includes(step)) [checkShare, checkPrivacy].forEach((check) => check(owner));
      owner.step++;
    }
  } catch (error) {
    const detail = error instanceof Error ? error.stack : undefined;
    owner.expectNone("every step can be completed", [detail ?? String(error)]);
  }
  return owner;
}

/**
 * Returns the actions that worked on the release, and that are now refused or leave a file with
 * fewer readers. A step in which the release broke a promise is no standard.
 */
export function findRegressions(version: string, released: Run, current: Run): Finding[] {
  const standards = released.observations.filter(({ step, refusal }) =>
    refusal === undefined && !released.findings.some((finding) => finding.step === step)
  );
  const pairs = current.observations.flatMap((now) =>
    standards.filter((then) => then.case === now.case).map((then) => ({ then, now }))
  );
  if (pairs.length === 0) throw new Error(`no action can be compared with ${version}`);
  return pairs.flatMap(({ then, now }) => {
    const lost = then.readable.filter((it) => !now.readable.includes(it));
    if (now.refusal === undefined && lost.length === 0) return [];
    const detail = `${now.action}: ${now.refusal ?? `no longer readable: ${lost.join(", ")}`}`;
    return [{ step: now.step, promise: `what worked in ${version} still works`, detail }];
  });
}

function drawSteps(random: SeededRandom): Step[] {
  const changes = () => Array.from({ length: CHANGES_PER_ROUND / 2 }, () => random.pick(CHANGES));
  const rounds = Array.from({ length: ROUNDS }, () => [
    ...changes(),
    storeDocument,
    random.pick(ROUTINES),
    ...changes(),
    random.pick(PROCEDURES),
  ]);
  return [install, ...rounds.flat(), random.pick(DISASTERS)];
}

/** Serves the share, and makes the first mirror and the first backup. */
async function install(owner: Owner, random: SeededRandom): Promise<void> {
  const { machine, hasPast } = owner;
  await machine.start();
  for (let n = 0; n < 8; n++) await storeDocument(owner, random);
  const keep = hasPast ? [] : ["--keep=off"];
  await owner.must("replication", "add", "--all", `--to=${machine.mirror}`, ...keep);
  await settle(owner);
  // The past dates the files that existed before the mirror by their modification times.
  const files = new Map([...owner.tree].filter(([, { kind }]) => kind === "file"));
  if (hasPast) owner.moments.push({ at: "yesterday", tree: files, changes: new Map() });
  await backUp(owner);
}
