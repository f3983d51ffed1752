/**
 * Carries the master keys of an encrypted copy from each state to the next. The copy's objects and
 * its past may need a key that the server has lost or retired.
 */

import {
  formatMasterKey,
  type MasterKey,
  parseMasterKeys,
} from "../../../store/encryption/master_keys.ts";
import { mergeKeys } from "../../../store/encryption/merge_keys.ts";
import type { RemoteBucket } from "../../remote/remote_bucket.ts";
import { unlessDamaged, unlessStatus } from "../../remote/remote_error.ts";
import { listGenerations, readState, type ServerState } from "./server_state.ts";

/** The recovery key alone opens the state of an encrypted copy. */
const NO_SECRETS = { unwrapStateKey: () => Promise.resolve(undefined) };

/** Returns every master key in the readable states, newest first. A plain copy has none. */
export async function readSavedKeys(root: RemoteBucket): Promise<MasterKey[]> {
  let keys: MasterKey[] = [];
  for (const generation of root.isSealed ? (await listGenerations(root)).reverse() : []) {
    // The provider may have archived a state.
    const state = await unlessDamaged(unlessStatus([403], readState(root, generation, NO_SECRETS)));
    keys = mergeKeys(keys, state?.masterKeys?.flatMap(parseMasterKeys) ?? []);
    if (state?.hasEarlierKeys) break;
  }
  return keys;
}

/** Returns the state as it must be saved. Throws RemoteError. */
export async function withSavedKeys(root: RemoteBucket, state: ServerState): Promise<ServerState> {
  if (state.masterKeys === undefined) return state;
  const keys = mergeKeys(state.masterKeys.flatMap(parseMasterKeys), await readSavedKeys(root));
  return { ...state, masterKeys: keys.map(formatMasterKey), hasEarlierKeys: true };
}
