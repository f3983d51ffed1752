/**
 * Encrypts the names below `.zs3/` of an encrypted copy. Each component is encrypted on its own,
 * deterministically and with authentication (SIV), so the names in one folder stay contiguous in a
 * listing. All names here are relative to the copy's prefix.
 */

import { Buffer } from "node:buffer";
import { createCipheriv, timingSafeEqual } from "node:crypto";
import { LRUCache } from "lru-cache";
import { nameOf } from "../../../base/disk/paths.ts";
import { type HmacKey, prepareHmacKey, shortHmacHex } from "../../../base/hashes/short_sha256.ts";
import { deriveKey } from "./recovery_key.ts";

/** The folder of the records of keys, the hexadecimal start of a key, and the rest. */
const KEYED = /^(\.zs3\/buckets\/[^/]+\/[^/]+\/(?:keys|past)\/)((?:[0-9a-f]{2})*)(.*)$/s;
/** The length of the hash that ends the name of such a record. */
const HASH_BYTES = 16;
/**
 * The folders of a key that become folders on the target, and the length of their tags. Both keep
 * names short, because Garage on LMDB refuses a key of more than 479 bytes.
 */
const KEY_FOLDERS_MAX = 8;
const TAG_BYTES = 9;
/** The end of the position that follows all names of a folder. */
const FOLDER_END = "\u{10fffd}";
/**
 * The equivalent of `FOLDER_END` for the records of keys. It sorts after all hexadecimal digits.
 */
const KEYED_FOLDER_END = "g";
/** A character that sorts after all characters of a stored name. */
const LAST = "~";
/** Precedes a part of a stored name that does not decrypt. No name of zs3 contains it. */
const FOREIGN = "?";
/** The bytes that separate the two uses of the MAC. */
const SYNTHETIC_IV = "\x00";
const FOLDER_TAG = "\x01";
const BLOCK_BYTES = 16;
const PADDING = 0x80;
const SLASH = 0x2f;
const FOLDERS_CACHED_MAX = 2000;

interface SplitName {
  /** The stored name of the innermost folder. */
  readonly parent: string;
  /** The plaintext of the last component. */
  readonly last: Buffer;
  /** Whether the name is the position after all names of `parent`, or of a folder below it. */
  readonly end: "parent" | "below" | undefined;
}

export class SealedNames {
  readonly #macKey: HmacKey;
  readonly #cipherKey: Buffer;
  readonly #sealedFolders = new LRUCache<string, string>({ max: FOLDERS_CACHED_MAX });
  readonly #openedFolders = new LRUCache<string, Buffer>({ max: FOLDERS_CACHED_MAX });
  /** The stored and the plain name of the last folder of keys that `open` has met. */
  #lastKeyed: { readonly parent: string; readonly name: string } | undefined;

  constructor(recoveryKey: string) {
    this.#macKey = prepareHmacKey(deriveKey(recoveryKey, "name mac"));
    this.#cipherKey = deriveKey(recoveryKey, "name cipher");
  }

  /** Returns the stored name. */
  seal(name: string): string {
    const foreign = name.indexOf(FOREIGN);
    if (foreign >= 0) return this.sealFolder(name.slice(0, foreign)) + name.slice(foreign + 1);
    const { parent, last } = this.#split(name);
    if (last.length === 0) return parent;
    return parent + (isClear(parent, false) ? last.toString() : this.#encrypt(parent, last));
  }

  /** Returns the innermost stored folder that has all names with this prefix. */
  sealFolder(prefix: string): string {
    return this.#split(prefix).parent;
  }

  /** Returns the position after a name or a folder. It may be too early, but never too late. */
  sealPosition(after: string): string {
    const { parent, end } = this.#split(after);
    if (end === undefined || after.includes(FOREIGN)) return this.seal(after);
    return end === "parent" ? parent + LAST : parent;
  }

  /** Reverses `seal`. A name that zs3 did not make keeps its folder, and is no valid name there. */
  open(stored: string): string {
    // The names in a listing of keys share their folders, which are therefore opened only once.
    const last = this.#lastKeyed;
    const known = last && stored.startsWith(last.parent) ? this.#openKeyed(stored) : undefined;
    if (last && known !== undefined) return last.name + known;
    let name = "";
    let parent = "";
    for (const component of stored.split(/(?<=\/)/)) {
      const isKeyed = KEYED.test(name);
      const opened = isKeyed
        ? this.#openKeyed(stored)
        : this.#openComponent(parent, component)?.toString();
      if (opened === undefined) return name + FOREIGN + stored.slice(parent.length);
      if (isKeyed) {
        this.#lastKeyed = { parent, name };
        return name + opened;
      }
      name += opened;
      parent += component;
    }
    return name;
  }

  #split(name: string): SplitName {
    const [, fixed = name, hex, suffix = ""] = KEYED.exec(name) ?? [];
    let parent = "";
    for (const folder of fixed.match(/[^/]*\//g) ?? []) {
      parent = this.#cached(
        parent,
        folder,
        () => isClear(parent, true) ? folder : `${this.#encrypt(parent, Buffer.from(folder))}/`,
      );
    }
    if (hex === undefined) {
      const last = nameOf(fixed);
      return { parent, last: Buffer.from(last), end: last === FOLDER_END ? "parent" : undefined };
    }
    const key = Buffer.from(hex, "hex");
    let start = 0;
    for (let depth = 0; depth < KEY_FOLDERS_MAX && key.includes(SLASH, start); depth++) {
      const folder = key.subarray(start, start = key.indexOf(SLASH, start) + 1);
      parent = this.#cached(
        parent,
        folder.toString("hex"),
        () => `${this.#mac(parent, FOLDER_TAG, folder).toString("base64url", 0, TAG_BYTES)}/`,
      );
    }
    const last = Buffer.concat([key, Buffer.from(suffix.slice(1), "hex")]);
    if (suffix !== KEYED_FOLDER_END) return { parent, last, end: undefined };
    return { parent, last, end: start === key.length ? "parent" : "below" };
  }

  /** Returns the stored name of a subfolder. */
  #cached(parent: string, folder: string, sealFolder: () => string): string {
    const id = `${parent} ${folder}`;
    const cached = this.#sealedFolders.get(id);
    if (cached !== undefined) return cached;
    const stored = parent + sealFolder();
    this.#sealedFolders.set(id, stored);
    return stored;
  }

  /** Returns `HEX.HASH`. The last component has the whole start of the key, so tags are skipped. */
  #openKeyed(stored: string): string | undefined {
    const slash = stored.lastIndexOf("/") + 1;
    const bytes = this.#decrypt(stored.slice(0, slash), stored.slice(slash));
    if (bytes === undefined) return undefined;
    const end = bytes.length - HASH_BYTES;
    return `${bytes.toString("hex", 0, end)}.${bytes.toString("hex", end)}`;
  }

  #openComponent(parent: string, component: string): Buffer | undefined {
    const isFolder = component.endsWith("/");
    if (isClear(parent, isFolder)) return Buffer.from(component);
    const cached = this.#openedFolders.get(parent + component);
    const opened = cached ?? this.#decrypt(parent, isFolder ? component.slice(0, -1) : component);
    if (opened === undefined || isFolder !== (opened.at(-1) === SLASH)) return undefined;
    if (isFolder) this.#openedFolders.set(parent + component, opened);
    return opened;
  }

  #encrypt(parent: string, component: Buffer): string {
    const padded = Buffer.alloc((Math.floor(component.length / BLOCK_BYTES) + 1) * BLOCK_BYTES);
    padded[component.copy(padded)] = PADDING;
    const iv = this.#ivOf(parent, padded);
    return Buffer.concat([iv, this.#applyStream(iv, padded)]).toString("base64url");
  }

  #decrypt(parent: string, text: string): Buffer | undefined {
    const bytes = Buffer.from(text, "base64url");
    if (bytes.length <= BLOCK_BYTES || bytes.toString("base64url") !== text) return undefined;
    const iv = bytes.subarray(0, BLOCK_BYTES);
    const padded = this.#applyStream(iv, bytes.subarray(BLOCK_BYTES));
    if (!timingSafeEqual(iv, this.#ivOf(parent, padded))) return undefined;
    return padded.subarray(0, padded.lastIndexOf(PADDING));
  }

  #ivOf(parent: string, padded: Buffer): Buffer {
    return this.#mac(parent, SYNTHETIC_IV, padded).subarray(0, BLOCK_BYTES);
  }

  /** A stored name contains neither purpose's byte, so the input is unambiguous. */
  #mac(parent: string, purpose: string, bytes: Buffer): Buffer {
    const input = Buffer.from(parent + purpose).toString("latin1") + bytes.toString("latin1");
    return Buffer.from(shortHmacHex(this.#macKey, input), "hex");
  }

  #applyStream(iv: Buffer, bytes: Buffer): Buffer {
    const cipher = createCipheriv("aes-256-ctr", this.#cipherKey, iv);
    return Buffer.concat([cipher.update(bytes), cipher.final()]);
  }
}

/** Returns whether a component in this stored folder is a fixed word of the format. */
function isClear(parent: string, isFolder: boolean): boolean {
  return /^(?:\.zs3\/(?:state\/)?)?$/.test(parent) ||
    (isFolder && /^\.zs3\/buckets\/[^/]+\/[^/]+\/$/.test(parent));
}
