/**
 * Stores the buckets, settings and users of a server on a server-wide target. Each change adds an
 * encrypted generation, so that no mistake on the server overwrites the last good state.
 */

import { Buffer } from "node:buffer";
import { randomBytes } from "node:crypto";
import { gzipSync } from "node:zlib";
import { openAead, sealAead, TAG_BYTES } from "../../../base/aead.ts";
import type { Bandwidth } from "../../../base/bandwidth.ts";
import { DAY_MS } from "../../../base/quantities.ts";
import type { BucketInfo } from "../../../store/object_store.ts";
import type { RemoteBucket } from "../../remote/remote_bucket.ts";
import { RemoteError } from "../../remote/remote_error.ts";
import type { ManifestName } from "./manifest.ts";
import {
  damaged,
  decodeDocument,
  deleteBytes,
  encodeDocument,
  findBytes,
  putBytes,
  RESERVED,
} from "./reserved_objects.ts";
import type { ServerSetup } from "./server_setup.ts";
import type { KeepSettings } from "../../../store/rules/replication_targets.ts";

export interface ServerState {
  /** The buckets, without the targets that are derived from server-wide ones. */
  readonly buckets: readonly SavedBucket[];
  readonly identities: SavedIdentities | undefined;
  /** The plaintext credentials of the buckets' own targets, by their ciphertext. */
  readonly credentials: Readonly<Record<string, string>>;
  /** The paths of the server's mirrors. Release 0.4.0 saved none. */
  readonly mirrors?: readonly string[];
  /** The master keys as `name:base64`, newest first. Only an encrypted copy has them. */
  readonly masterKeys?: readonly string[] | undefined;
  /** Whether `masterKeys` includes those of all earlier states. Release 0.9.0 dropped them. */
  readonly hasEarlierKeys?: true;
  /** The setup of a single server. Releases up to 0.9.0 saved none. */
  readonly setup?: ServerSetup | undefined;
  /** The unanswered mass changes, if there are any. Releases up to 0.9.0 saved none. */
  readonly massChanges?: readonly SavedChange[] | undefined;
  /** The options of the server-wide target that holds this state. */
  readonly options: Bandwidth & KeepSettings & {
    readonly copiesDeletions: boolean;
    readonly excluded: readonly string[];
    readonly included: readonly string[];
  };
}

export interface SavedBucket {
  readonly info: BucketInfo;
  readonly hasObjects: boolean;
  /** The folder outside the data directory that the bucket serves. */
  readonly folder?: { readonly path: string; readonly isReadOnly: boolean } | undefined;
  /** The newest manifest. Release 0.4.0 wrote none. */
  readonly manifest?: ManifestName | undefined;
}

export interface SavedChange {
  readonly bucket: string;
  /** The start of the mass change. */
  readonly sinceMs: number;
  /** The verdict that the change is undone, once this copy has received the restored files. */
  readonly undone?: {
    /** The time to which the files have returned. */
    readonly undoMs: number;
    /** The time at which they were found to be back. */
    readonly endedMs: number;
    /** Whether objects were overwritten or deleted since. */
    readonly isOutdated: boolean;
  } | undefined;
}

export interface SavedIdentities {
  readonly json: string;
  /** The key of the secrets in `json`, in base64. A cluster wraps it with its own secret. */
  readonly dataKey: string | undefined;
}

/** The key of the state, and one copy of it for each administrator, wrapped with its secret key. */
export interface StateKey {
  readonly key: Uint8Array;
  readonly wrapped: readonly string[];
}

/** The operations that need the secrets of the server's configuration. */
export interface StateSecrets {
  /** Returns the key of `old` if exactly the present administrators can unwrap it, or a new one. */
  requireStateKey(old: readonly string[] | undefined): Promise<StateKey>;
  unwrapStateKey(wrapped: readonly string[]): Promise<Uint8Array | undefined>;
  exportIdentities(json: string): Promise<SavedIdentities>;
  /** Returns the identities with their data key wrapped for this server. */
  importIdentities(saved: SavedIdentities): Promise<string>;
}

export interface Generation {
  readonly name: string;
  readonly number: number;
  readonly savedMs: number;
}

const FOLDER = `${RESERVED}state/`;
/** The number orders the generations even if a clock was wrong. */
const NAME = /\/(\d{10})-(\d{4})(\d\d)(\d\d)T(\d\d)(\d\d)(\d\d\.\d+)Z$/;
const FORMAT = 1;
/** The format of an encrypted copy, which releases up to 0.8.0 refuse. */
const SEALED_FORMAT = 2;
/** The number of recent generations that are kept, in addition to the last one of every day. */
const GENERATIONS_KEPT = 100;

interface Envelope {
  readonly format: typeof FORMAT;
  readonly keys: readonly string[];
  /** The nonce, tag and ciphertext of AES-256-GCM, in base64. */
  readonly nonce: string;
  readonly tag: string;
  readonly data: string;
}

interface SealedEnvelope {
  readonly format: typeof SEALED_FORMAT;
  readonly keyId: string;
  /** The record that the recovery key encrypts, in base64. */
  readonly data: string;
}

export const KEY_NEEDED =
  "the copy is encrypted: set ZS3_RECOVERY_KEY to the recovery key on its sheet";

/** Adds a generation, and deletes those that are no longer kept. */
export async function saveState(
  root: RemoteBucket,
  state: ServerState,
  key: StateKey,
  nowMs: number,
): Promise<Generation> {
  const old = await listGenerations(root);
  const number = (old.at(-1)?.number ?? 0) + 1;
  const time = new Date(nowMs).toISOString().replace(/[-:]/g, "");
  const name = `${FOLDER}${String(number).padStart(10, "0")}-${time}`;
  const { seal } = root.client.dialect;
  const envelope: Envelope | SealedEnvelope = seal === undefined ? encrypt(state, key) : {
    format: SEALED_FORMAT,
    keyId: seal.keyId,
    // With compression, the size would show whether a user's text repeats one of the secrets.
    data: seal.sealRecord(name, gzipSync(JSON.stringify(state), { level: 0 })).toBase64(),
  };
  await putBytes(root, name, encodeDocument(envelope));
  for (const { name } of listExpired(old)) await deleteBytes(root, name);
  return { name, number, savedMs: nowMs };
}

/** Lists the generations, oldest first. */
export async function listGenerations(root: RemoteBucket): Promise<Generation[]> {
  const listed = await Array.fromAsync(root.list(FOLDER));
  return listed.flatMap(({ key }) => findGeneration(key) ?? []).sort((a, b) => a.number - b.number);
}

export function findGeneration(name: string): Generation | undefined {
  const [, number, year, month, day, hour, minute, second] = NAME.exec(name) ?? [];
  const savedMs = Date.parse(`${year}-${month}-${day}T${hour}:${minute}:${second}Z`);
  return Number.isNaN(savedMs) ? undefined : { name, number: Number(number), savedMs };
}

/** Returns the generations that are neither recent nor the last of their day. */
export function listExpired(generations: readonly Generation[]): Generation[] {
  const dayOf = (index: number): number => Math.floor((generations[index]?.savedMs ?? 0) / DAY_MS);
  return generations.slice(0, -GENERATIONS_KEPT)
    .filter((_, index) => dayOf(index) === dayOf(index + 1));
}

/** Throws RemoteError, with the code WrongCredentials if no administrator can decrypt the state. */
export async function readState(
  root: RemoteBucket,
  { name }: Pick<Generation, "name">,
  secrets: Pick<StateSecrets, "unwrapStateKey">,
): Promise<ServerState> {
  const envelope = await findEnvelope(root, name);
  if (envelope === undefined) throw damaged(name);
  const { seal } = root.client.dialect;
  if (envelope.format === SEALED_FORMAT) {
    if (seal === undefined) throw new RemoteError("RecoveryKeyNeeded", KEY_NEEDED);
    const opened = seal.openRecord(name, Buffer.from(String(envelope.data), "base64"));
    return (opened && decodeDocument<ServerState>(opened)) ?? Promise.reject(damaged(name));
  }
  // Only the recovery key vouches for an encrypted copy, and the format is not authenticated.
  if (seal !== undefined) throw damaged(name);
  if (envelope.format !== FORMAT) {
    throw new RemoteError("NewerFormat", `a newer release of zs3 wrote ${name}: upgrade zs3`);
  }
  const key = await secrets.unwrapStateKey(envelope.keys);
  if (key === undefined) {
    const message = "the copy is encrypted for another administrator: set ZS3_ACCESS_KEY and " +
      "ZS3_SECRET_KEY to the credentials that the server had when the copy was made";
    throw new RemoteError("WrongCredentials", message);
  }
  const state = decodeDocument<ServerState>(decrypt(envelope, key));
  if (state === undefined) throw damaged(name);
  return state;
}

/** Returns the id of the recovery key, if this is the state of an encrypted copy. */
export async function findStateKeyId(
  root: RemoteBucket,
  { name }: Generation,
): Promise<string | undefined> {
  const envelope = await findEnvelope(root, name);
  return envelope?.format === SEALED_FORMAT ? envelope.keyId : undefined;
}

async function findEnvelope(
  root: RemoteBucket,
  name: string,
): Promise<Envelope | SealedEnvelope | undefined> {
  const bytes = await findBytes(root, name);
  return (bytes && decodeDocument<Envelope | SealedEnvelope>(bytes)) ?? undefined;
}

function encrypt({ masterKeys: _, ...state }: ServerState, { key, wrapped }: StateKey): Envelope {
  const nonce = randomBytes(12);
  const inputs = { key, nonce, associatedData: Buffer.of() };
  const sealed = sealAead("aes-256-gcm", inputs, encodeDocument(state));
  return {
    format: FORMAT,
    keys: wrapped,
    nonce: nonce.toString("base64"),
    tag: sealed.subarray(-TAG_BYTES).toBase64(),
    data: sealed.subarray(0, -TAG_BYTES).toBase64(),
  };
}

/** Returns no bytes if the ciphertext was altered. */
function decrypt({ nonce, tag, data }: Envelope, key: Uint8Array): Uint8Array {
  try {
    const inputs = { key, nonce: Buffer.from(nonce, "base64"), associatedData: Buffer.of() };
    const sealed = Buffer.concat([Buffer.from(data, "base64"), Buffer.from(tag, "base64")]);
    return openAead("aes-256-gcm", inputs, sealed) ?? new Uint8Array();
  } catch {
    return new Uint8Array();
  }
}
