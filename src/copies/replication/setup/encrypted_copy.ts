/** Chooses the recovery key of a server-wide target, and checks a typed one. */

import { invalidArgument } from "../../../base/errors.ts";
import { compose, markCommand } from "../../../base/marks.ts";
import { isDirectory } from "../../../store/rules/replication_targets.ts";
import { generateRecoveryKey, keyIdOf } from "../../remote/seal/recovery_key.ts";
import { openNewTarget, SiteClients } from "../bucket/site_clients.ts";
import { KEY_NEEDED } from "../format/server_state.ts";
import {
  hasLongPrefix,
  isEmpty,
  listKeyIds,
  PREFIX_LIMIT,
  WRONG_KEY,
} from "../targets/recovery_keys.ts";
import type { EncryptedCopy } from "../targets/server_target_store.ts";
import type { SiteContext } from "../targets/site.ts";
import { findStoredKey, normalizeUrl, type TargetSpec } from "../targets/target_store.ts";

/**
 * Returns the recovery key with which the target must be added, or undefined for a plain copy. An
 * encrypted target or copy stays encrypted. Throws InvalidArgument and RemoteError.
 */
export async function chooseRecoveryKey(
  { serverTargets, cipher }: Pick<SiteContext, "serverTargets" | "cipher">,
  spec: TargetSpec,
  encrypts: boolean,
): Promise<string | undefined> {
  const isWanted = encrypts || spec.recoveryKey !== undefined;
  if (isDirectory(spec)) {
    if (isWanted) throw invalidArgument("Only a copy on S3 can be encrypted, and not a mirror.");
    return undefined;
  }
  const url = normalizeUrl(spec.url);
  const old = (await serverTargets.list()).find((server) => server.url === url);
  using root = openNewTarget({ ...spec, recoveryKey: undefined });
  const ids = await listKeyIds(root);
  const known = (await serverTargets.listEncrypted()).flatMap(({ key }) => key ?? []);
  const key = spec.recoveryKey ?? (old && await findStoredKey(cipher, old)) ??
    known.find((it) => ids.includes(keyIdOf(it)));
  if (ids.length === 0 && !isWanted && !old?.isEncrypted) return undefined;
  if (old !== undefined && !old.isEncrypted) {
    const remedy = ids.length > 0 ? "holds an encrypted copy: remove" : "must be empty: remove";
    throw invalidArgument(
      `${url} is a target without encryption, and ${remedy} the target first, or use another prefix.`,
    );
  }
  if (key === undefined && (ids.length > 0 || old !== undefined)) {
    throw invalidArgument(`Refused: ${KEY_NEEDED}.`);
  }
  if (key !== undefined && ids.length > 0) {
    if (ids.includes(keyIdOf(key))) return key;
    throw invalidArgument(`Refused: ${WRONG_KEY}.`);
  }
  // The server's own copy may have lost its readable records.
  const isOwn = old !== undefined && key === await findStoredKey(cipher, old);
  if (!isOwn && !await isEmpty(root)) {
    throw invalidArgument(`An encrypted copy needs an empty bucket or prefix, and ${url} is not.`);
  }
  if (hasLongPrefix(root)) throw invalidArgument(`Refused: ${PREFIX_LIMIT}.`);
  return key ?? generateRecoveryKey();
}

/** Asks the copy itself whether the key belongs to it. Throws InvalidArgument and RemoteError. */
export async function isKeyOfCopy(
  { cipher }: Pick<SiteContext, "cipher">,
  { server, key: stored, isFormer }: EncryptedCopy,
  key: string,
): Promise<boolean> {
  // The server has no credentials for a former target.
  if (isFormer) return key === stored;
  using root = await new SiteClients(server.url, cipher).open(server);
  const ids = await listKeyIds(root);
  if (ids.length > 0) return ids.includes(keyIdOf(key));
  throw invalidArgument(
    compose(
      `${server.url} holds no encrypted copy yet. See `,
      markCommand("zs3 replication status"),
      ".",
    ),
  );
}
