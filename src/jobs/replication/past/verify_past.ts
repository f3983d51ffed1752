/** Reads the earlier states of keys back, with the checks of a restore. */

import { isDeepStrictEqual } from "node:util";
import { eachLimited } from "../../../base/async/concurrency.ts";
import { messageOf } from "../../../base/errors.ts";
import { LIMITS } from "../../../base/limits.ts";
import { ImportStopped } from "../../import/import_contract.ts";
import { ContentCheck } from "../../import/source_content.ts";
import { RemoteError } from "../../remote/remote_error.ts";
import type { OpenTarget } from "../destination.ts";
import { type KeyState, pastNameOf, PASTS, retain } from "./key_past.ts";
import {
  type CopiedKey,
  type CopiedObject,
  describeSaved,
  findPast,
  findVersionOf,
  inBatches,
  type PastStorage,
} from "./past_storage.ts";

const READ_CONCURRENCY = 4;

export interface PastFinding {
  /** The key, or the name of a record that is too damaged to name it. */
  readonly key: string;
  readonly kind: "different" | "unverified";
  readonly reason: string;
}

/** The part of the past that a drill reads. */
export interface PastSample {
  /** The keys of earlier failures, which are read first. */
  readonly suspects: readonly string[];
  /** The number of other keys, which are chosen at random. */
  readonly keysMax: number;
  /** Charges an object's size to the budget, or returns false if it does not fit. */
  readonly admit: (bytes: number) => boolean;
}

/** Returns the keys with a state that is damaged or was not read. Throws if the target is down. */
export async function verifyPast(
  { destination, target: { keepMs } }: Pick<OpenTarget, "destination" | "target">,
  sample?: PastSample,
): Promise<PastFinding[]> {
  const findings: PastFinding[] = [];
  if (!keepMs) return findings;
  await destination.usePast?.(async (storage) => {
    const names = sample ? drawNames(storage, sample) : storage.listNames(PASTS);
    for await (const batch of inBatches(names, LIMITS.listKeysMax)) {
      await eachLimited(batch, sample ? 1 : READ_CONCURRENCY, async (name) => {
        destination.signal.throwIfAborted();
        const found = await verifyKey(storage, name, keepMs, sample?.admit);
        if (found !== undefined) findings.push(found);
      });
    }
  });
  return findings;
}

/** Yields the records of the suspects, and then a reservoir sample of the others. */
async function* drawNames(
  storage: PastStorage,
  { suspects, keysMax }: PastSample,
): AsyncGenerator<string> {
  const suspected = new Set([...suspects, ...suspects.map(pastNameOf)]);
  const drawn: string[] = [];
  let seen = 0;
  for await (const name of storage.listNames(PASTS)) {
    if (suspected.has(name)) yield name;
    else if (++seen <= keysMax) drawn.push(name);
    else if (Math.random() < keysMax / seen) drawn[Math.floor(Math.random() * keysMax)] = name;
  }
  yield* drawn;
}

async function verifyKey(
  storage: PastStorage,
  name: string,
  keepMs: number,
  admit: PastSample["admit"] = () => true,
): Promise<PastFinding | undefined> {
  const past = await findPast(storage, name);
  if (past === undefined) return undefined;
  if (past === "damaged") {
    return { key: name, kind: "different", reason: "this record of a key's past is damaged" };
  }
  const { key, states } = past;
  const copied = await storage.findKey(key);
  let skipped: PastFinding | undefined;
  for (const state of states) {
    if (state.id === undefined || state.untilMs === undefined) continue;
    const subject = `its content before ${new Date(state.untilMs).toISOString()}`;
    try {
      const content = await findContent(storage, copied, state);
      if (content === undefined) continue;
      if (!admit(content.info.size)) {
        skipped = { key, kind: "unverified", reason: `${subject} exceeds the budget` };
        continue;
      }
      using object = await content.open();
      await new ContentCheck(object).drain(() => object.body());
    } catch (error) {
      if (error instanceof ImportStopped) throw error.cause;
      if (error instanceof RemoteError && error.isRetryable) throw error;
      // The expiry and the copying of changes run concurrently.
      if (!retain(states, keepMs, Date.now()).includes(state)) continue;
      if (!isDeepStrictEqual(past, await findPast(storage, name))) {
        return { key, kind: "unverified", reason: "its past changed while it was read" };
      }
      const reason = `${subject} cannot be restored or sent again: ${messageOf(error)}`;
      return { key, kind: "different", reason };
    }
  }
  return skipped;
}

/** Omits the content of a version that still exists, which is verified with its key. */
async function findContent(
  storage: PastStorage,
  copied: CopiedKey,
  { id, saved }: KeyState,
): Promise<CopiedObject | undefined> {
  const { current } = copied;
  if (saved === undefined) return id === current?.id ? current?.describe() : undefined;
  const mayShare = saved.savedHash !== undefined || storage.readsVersions;
  const isShared = mayShare && await findVersionOf(saved, copied) !== undefined;
  return isShared ? undefined : describeSaved(storage, saved);
}
