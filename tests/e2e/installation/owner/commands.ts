/** Runs an owner's commands, interrupts or overlaps them, and checks what their success claims. */

import type { SeededRandom } from "../../../support/seed.ts";
import { until } from "../../../support/until.ts";
import { checkCopies, findUncopied } from "./checks.ts";
import { changeThroughS3 } from "./file_steps.ts";
import type { Running } from "../machine.ts";
import type { Result } from "../requests.ts";
import type { Owner } from "./owner.ts";

export const VERIFY = ["replication", "verify", "--all", "--json"];
/** Ends the wait for a backup that needs a lock of the suspended server. */
const STANDSTILL_MS_MAX = 10_000;

/** Runs a backup that nothing disturbs. */
export async function backUp(owner: Owner): Promise<void> {
  const result = await runOrdinary(owner, owner.machine.backupWords());
  const objects = owner.objects();
  if (!isMade(result)) owner.expectNone("an undisturbed backup is made", [result.text]);
  const isWhole = checkBackup(owner, result, objects);
  owner.backedUp = isWhole ? objects : undefined;
}

/** Runs a backup that is killed, or during which the owner works or starts a second backup. */
export async function backUpDisturbed(owner: Owner, random: SeededRandom): Promise<void> {
  const { machine } = owner;
  const words = owner.machine.backupWords();
  const before = owner.objects();
  const how = random.pick(["SIGINT", "SIGKILL", "work", "twice"] as const);
  const second = how === "twice" ? machine.launch(words) : undefined;
  const first = await launchUntilWriting(owner, random, words, `${machine.root}/disk3/backups`);
  owner.note(`during the backup: ${how}`);
  if (how === "work") {
    first.signal("SIGSTOP");
    for (let n = 0; n < 3; n++) await changeThroughS3(owner, random);
    first.signal("SIGCONT");
  } else if (how !== "twice") first.signal(how);
  const results = await Promise.all([first, ...second ? [second] : []].map((it) => it.ended));
  const after = owner.objects();
  const unchanged = new Map([...before].filter(([name, text]) => after.get(name) === text));
  for (const result of results) checkBackup(owner, owner.noteResult(words, result), unchanged);
  if (second !== undefined && !results.some(isMade)) {
    owner.expectNone("one of two concurrent backups is made", results.map(({ text }) => text));
  }
  // A file that moves during a backup may be in it under neither name, because it is no snapshot.
  if (how === "work") {
    owner.held.backup = new Set(unchanged.values()).intersection(owner.held.backup);
  }
  owner.backedUp = undefined;
}

export async function verify(owner: Owner, random: SeededRandom): Promise<void> {
  const flags = ["--read", ...random.oneIn(2) ? ["--delete-extra"] : []];
  const result = await owner.run(...VERIFY, ...flags);
  if (result.code !== 0) return;
  // Until the owner decides, an edit that looks like damage is not the content of its object.
  const decided = [...owner.objects()]
    .filter(([, content]) => !(owner.hasUndecidedEdit && content.startsWith("E")));
  const missing = findUncopied(owner.machine.mirror, new Map(decided));
  owner.expectNone("verify names every object that the mirror lacks", unnamed(result, missing));
}

/** Runs a command that must succeed if it does so in the last release. */
export async function runOrdinary(owner: Owner, words: readonly string[]): Promise<Result> {
  const result = await owner.run(...words);
  // The result depends on whether the server has noticed the edit yet.
  if (owner.hasUndecidedEdit) return result;
  const refusal = result.code === 0 ? undefined : result.text;
  const action = words.join(" ").replace(/\d{4}-\S+Z/, "TIME");
  const contents = [...owner.tree].map(([path, { content }]) => [path, content]);
  owner.observe(action, contents, { refusal, readable: [] });
  return result;
}

/**
 * Runs a command whose work the server does in `folder`. Once that work has begun, the command is
 * interrupted, the server crashes, or `other` overlaps it. Returns the command's result.
 */
export async function runDisturbed(
  owner: Owner,
  random: SeededRandom,
  { words, folder, other }: { words: string[]; folder: string; other: string[] },
): Promise<Result> {
  const { machine } = owner;
  const how = random.pick(["Ctrl-C", "crash", "overlap", "overlap"] as const);
  const running = await launchUntilWriting(owner, random, words, folder);
  machine.signalServer(how === "crash" ? "SIGKILL" : "SIGSTOP");
  owner.note(`during zs3 ${words[0]}: ${how}`);
  if (how === "Ctrl-C") running.signal("SIGINT");
  if (how === "crash") {
    await machine.stop("SIGKILL");
    await machine.start();
  }
  // The server stands still until the other command has reached it, so that both really overlap.
  const second = machine.launch(other);
  let hasEnded = false;
  const ended = second.ended.finally(() => hasEnded = true);
  const limitMs = performance.now() + STANDSTILL_MS_MAX;
  const hasArrived = () => hasEnded || how === "crash" || hasWaitingClient(machine.port);
  await until(() => hasArrived() || performance.now() > limitMs, other.join(" "));
  machine.signalServer("SIGCONT");
  owner.noteResult(other, await ended);
  const result = owner.noteResult(words, await running.ended);
  await checkCopies(owner);
  return result;
}

/** Returns the descriptions of those objects that a command's output does not name. */
export function unnamed({ text }: Result, objects: ReadonlyMap<string, string>): string[] {
  const isNamed = (name: string) => text.includes(name.slice(name.indexOf("/") + 1));
  return [...objects].filter(([name]) => !isNamed(name)).map(([, description]) => description);
}

/** The exit status alone does not tell, because a link to a folder or to nothing makes it 1. */
function isMade({ code, text }: Result): boolean {
  return code === 0 || text.includes('"account"');
}

/** Returns whether a backup was made and has all `objects`. */
function checkBackup(owner: Owner, result: Result, objects: ReadonlyMap<string, string>): boolean {
  if (!isMade(result)) return false;
  const missing = findUncopied(owner.machine.backup, objects);
  owner.expectNone("a backup names every object that it lacks", unnamed(result, missing));
  return missing.size === 0;
}

/** Starts a command, and returns after a few changes below `folder`, or when the command ends. */
async function launchUntilWriting(
  { machine }: Owner,
  random: SeededRandom,
  words: readonly string[],
  folder: string,
): Promise<Running> {
  let eventsLeft = 1 + random.below(10);
  using watcher = Deno.watchFs(folder);
  const running = machine.launch(words);
  const written = (async () => {
    for await (const { kind, paths } of watcher) {
      const isOwn = paths.every((path) => path.includes("%~"));
      if (kind !== "access" && !isOwn && --eventsLeft === 0) return;
    }
  })();
  await Promise.race([written, running.ended]);
  return running;
}

/** Returns whether the accept queue of a listening port has a connection. */
function hasWaitingClient(port: number): boolean {
  const hex = port.toString(16).padStart(4, "0");
  const listener = new RegExp(`:${hex} 0+:0000 0A \\w+:0*[1-9A-F]`, "i");
  return listener.test(Deno.readTextFileSync("/proc/net/tcp"));
}
