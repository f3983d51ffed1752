/**
 * The self-hosted cache of Nx. Its client fails the build for any status of a PUT other than 200,
 * 403 and 409 (packages/nx/src/native/cache/http_remote_cache.rs).
 */

import { STATUS_CODE } from "@std/http/status";
import { ignoreCodes } from "../../base/errors.ts";
import { requireSoundEntry } from "../../store/cache_entries.ts";
import { type Protocol, withoutSpace } from "./protocol.ts";

export const NX: Protocol = {
  keys: /(?:^|\/)v1\/cache\/[^/]+$/,
  statuses: { PreconditionFailed: STATUS_CODE.Conflict, ...withoutSpace(STATUS_CODE.Forbidden) },
  // Entries are immutable, so that a later build cannot poison the result of an earlier one.
  prepareWrite: (headers) => void headers.set("if-none-match", "*"),
  // A damaged entry must not keep its replacement out.
  async checkWrite({ operation, payload, services: { store } }) {
    await requireSoundEntry(store, operation).catch(ignoreCodes("NoSuchKey"));
    return payload;
  },
};
