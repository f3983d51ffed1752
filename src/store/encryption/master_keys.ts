/** Manages the master keys, which encrypt the per-object data keys. */

import { notImplemented, S3Error, unlessThrown } from "../../base/errors.ts";

export interface MasterKey {
  readonly name: string;
  /** The 32 key bytes. */
  readonly bytes: Uint8Array<ArrayBuffer>;
}

const FAILED_NAMES_MAX = 16;

export class MasterKeys {
  /**
   * Returns the key with which to encrypt instead of `wanted`, or throws. A cluster sets it, so
   * that no node writes what another cannot read. `isNamed` means that no other key will do.
   */
  approve: ((wanted: MasterKey, isNamed: boolean) => Promise<MasterKey> | MasterKey) | undefined;
  /** The names of the keys for which a decryption has failed, until status has examined them. */
  readonly failedNames = new Set<string>();
  readonly #keys: MasterKey[];
  readonly #make: (() => Promise<MasterKey>) | undefined;
  #making: Promise<void> | undefined;

  /**
   * The first key encrypts new objects. If there are no keys, `make` generates one on first use.
   */
  constructor(keys: readonly MasterKey[], make?: () => Promise<MasterKey>) {
    this.#keys = [...keys];
    this.#make = make;
  }

  /** All keys, newest first. */
  get all(): readonly MasterKey[] {
    return this.#keys;
  }

  /** Returns the key for a new object. Throws the errors of `newest`, `get` and `approve`. */
  async choose(name: string | undefined): Promise<MasterKey> {
    const wanted = name === undefined ? await this.newest() : this.get(name);
    return await this.approve?.(wanted, name !== undefined) ?? wanted;
  }

  /** Returns the first key. Like MinIO, throws NotImplemented if there is none. */
  async newest(): Promise<MasterKey> {
    const [newest] = this.#keys;
    if (newest !== undefined) return newest;
    const make = this.#make;
    if (make === undefined) {
      throw notImplemented(
        "Server-side encryption needs a key that all nodes of this cluster have: " +
          "give each the same ZS3_ENCRYPTION_KEYS.",
      );
    }
    this.#making ??= make().then((key) => void this.#keys.push(key))
      .finally(() => this.#making = undefined);
    await this.#making;
    return await this.newest();
  }

  /** Returns the named key. Throws KMS.NotFoundException. */
  get(name: string): MasterKey {
    const key = this.#keys.find((each) => each.name === name);
    if (key !== undefined) return key;
    throw keyNotFound(name);
  }

  noteFailure(name: string): void {
    if (this.failedNames.size < FAILED_NAMES_MAX) this.failedNames.add(name);
  }
}

export function keyNotFound(name: string): S3Error {
  return new S3Error("KMS.NotFoundException", {
    message: `The encryption key '${name}' isn't configured on this server.`,
  });
}

/** Parses `name:base64` entries separated by commas or whitespace. Errors never quote the input. */
export function parseMasterKeys(text: string): MasterKey[] {
  const keys: MasterKey[] = [];
  for (const [index, entry] of text.split(/[,\s]+/).filter((each) => each !== "").entries()) {
    const [, name = "", secret = ""] = /^([\w.-]{1,64}):([A-Za-z0-9+/_-]+=*)$/.exec(entry) ?? [];
    const bytes = decodeKey(secret);
    if (bytes === undefined) {
      throw new Error(`must be name:base64 of 32 bytes, and entry ${index + 1} isn't`);
    }
    if (keys.some((key) => key.name === name)) {
      throw new Error(`must name each key once: entry ${index + 1} repeats one`);
    }
    keys.push({ name, bytes });
  }
  if (keys.length === 0) throw new Error("must be name:base64 of 32 bytes");
  return keys;
}

export function formatMasterKey({ name, bytes }: MasterKey): string {
  return `${name}:${bytes.toBase64()}`;
}

/** Decodes a 256-bit key, or returns undefined if the string is not one. */
export function decodeKey(base64: string): MasterKey["bytes"] | undefined {
  const bytes = unlessThrown(SyntaxError, () => Uint8Array.fromBase64(base64));
  return bytes?.length === 32 ? bytes : undefined;
}
