/** Draws the calls of a random program. It names the versions and uploads that it has seen. */

import { SeededRandom } from "../../support/seed.ts";
import {
  type Attributes,
  type Call,
  type Conditions,
  Contents,
  type Deletion,
  KEYS,
  type Listed,
  type Outcome,
  type Target,
} from "./calls.ts";
import type { Features } from "./features.ts";

export const PART_BYTES_MIN = 5 * 1024 * 1024;
/** The sizes lie on both sides of the limits for inline and in-memory bodies. */
const SIZES = [0, 12, 12, 300, 300, 300, 5_000, 5_000, 20_000, 70_000];
const NOISE = new SeededRandom(1).bytes(4093);
/** Beyond this number of versions of a key, the next call deletes some of them. */
const VERSIONS_MAX = 8;

const WEIGHTS = {
  put: 20,
  get: 12,
  head: 3,
  delete: 10,
  deleteMany: 7,
  copy: 8,
  rename: 6,
  tag: 5,
  hold: 3,
  upload: 16,
  list: 4,
  renewRules: 1,
};
const KINDS = Object.entries(WEIGHTS)
  .flatMap(([kind, weight]) => Array<string>(weight).fill(kind)) as (keyof typeof WEIGHTS)[];

export class Generator {
  readonly contents = new Contents();
  readonly #random: SeededRandom;
  /** Decides when to append, so that the other calls of a seed do not depend on it. */
  readonly #appendRandom: SeededRandom | undefined;
  readonly #features: Features;
  /** The keys that most calls address, so that concurrent calls conflict. */
  readonly #hotKeys: readonly string[];
  /** The versions that probably exist, newest first within a key. */
  #versions: readonly Listed[] = [];
  readonly #uploads = new Map<number, { key: string; parts: Map<number, string> }>();
  readonly #etags: string[] = [];
  #isVersioned: boolean;
  #count = 0;

  /** Draws no append without `hasAppends`, so that a program also runs on earlier releases. */
  constructor(seed: number, features: Features, hasAppends = false) {
    this.#appendRandom = hasAppends ? new SeededRandom(seed + 1) : undefined;
    this.#random = new SeededRandom(seed);
    this.#features = features;
    this.#hotKeys = Array.from({ length: 1 + seed % 3 }, () => this.#random.pick(KEYS));
    this.#isVersioned = features.versioning === "enabled";
  }

  /** Returns a change of the bucket's versioning, if one is due. No other call may be running. */
  drawVersioning(): Call | undefined {
    if (this.#features.versioning !== "changing" || !this.#random.oneIn(3)) return undefined;
    this.#isVersioned = true;
    return { do: "versioning", status: this.#random.pick(["Enabled", "Suspended"] as const) };
  }

  draw(): Call {
    this.#count++;
    const append = this.#drawAppend();
    if (append !== undefined) return append;
    const random = this.#random;
    const key = this.#key();
    const isCrowded = this.#versionsOf(key).length > VERSIONS_MAX && random.oneIn(2);
    const kind = isCrowded ? "deleteMany" : random.pick(KINDS);
    switch (kind) {
      case "put":
        return {
          do: kind,
          key,
          etag: this.#body(),
          ...this.#attributes(),
          ...this.#condition(key),
        };
      case "get":
        return { do: kind, ...this.#target(key), range: this.#maybe(5, [3, 9_000] as const) };
      case "head":
        return { do: kind, ...this.#target(key) };
      case "delete":
        return { do: kind, ...this.#deletion(key), bypass: this.#bypass() };
      case "deleteMany":
        return { do: kind, entries: this.#batch(key), bypass: this.#bypass() };
      case "copy":
        return this.#copy(key);
      case "rename":
        return this.#rename(key);
      case "tag":
        if (random.oneIn(2)) return { do: "getTag", ...this.#target(key) };
        return { do: "putTag", ...this.#target(key), tag: `t${this.#count}` };
      case "hold":
        if (this.#features.locks === "off") return this.draw();
        return { do: kind, ...this.#target(key), isHeld: random.oneIn(3) };
      case "upload":
        return this.#uploadStep(key);
      case "list":
        return { do: random.pick(["list", "listVersions"] as const), key };
      case "renewRules":
        return this.#features.hasLifecycle ? { do: kind } : this.draw();
    }
  }

  /**
   * Returns the calls that prepare an upload, and then its completion and a PUT with the same
   * condition, which holds until one of them succeeds. No other call may be running.
   */
  drawRace(): { preparation: Call[]; rivals: Call[] } {
    const key = this.#key();
    const upload = ++this.#count;
    const part = { number: 1, etag: this.#body() };
    const ifMatch = this.#versionsOf(key)[0]?.etag;
    const condition: Conditions = ifMatch === undefined ? { ifAbsent: true } : { ifMatch };
    const etag = this.contents.join([part]);
    return {
      preparation: [
        { do: "createUpload", key, upload, ...this.#attributes() },
        { do: "putPart", key, upload, ...part },
      ],
      rivals: [
        { do: "complete", key, upload, parts: [part], etag, ...condition },
        { do: "put", key, etag: this.#body(12), ...this.#attributes(), ...condition },
      ],
    };
  }

  /** Returns the calls that empty the bucket as a client would, after a complete listing. */
  cleanUp(): Call[] {
    const entries = this.#versions.map(({ key, version }) => ({ key, version }));
    const bypass = this.#features.locks === "off" ? undefined : true;
    return [
      ...[...this.#uploads].map(([upload, { key }]) => ({ do: "abort", key, upload } as const)),
      ...entries.length === 0 ? [] : [{ do: "deleteMany", entries, bypass } as const],
    ];
  }

  /** Records what a response reveals, for later calls to name. */
  observe(call: Call, { error, version, etag, listed }: Outcome): void {
    if (error === "NoSuchUpload" && "upload" in call) this.#uploads.delete(call.upload);
    if (error !== undefined) return;
    switch (call.do) {
      case "listVersions":
        if (call.key === undefined) this.#versions = listed ?? [];
        return;
      case "createUpload":
        this.#uploads.set(call.upload, { key: call.key, parts: new Map() });
        return;
      case "putPart":
      case "copyPart":
        this.#uploads.get(call.upload)?.parts.set(call.number, etag ?? "");
        return;
      case "abort":
        this.#uploads.delete(call.upload);
        return;
      case "complete":
      case "put":
      case "append":
      case "copy":
        if (call.do === "complete") this.#uploads.delete(call.upload);
        this.#versions = [
          { key: call.key, version: version ?? "null", etag },
          ...this.#versions.filter((it) => it.key !== call.key || it.version !== version),
        ];
    }
  }

  /** Appends often where that can succeed, mostly at the size that the key probably has. */
  #drawAppend(): Call | undefined {
    const random = this.#appendRandom;
    const isPossible = !this.#isVersioned && this.#features.encryption !== "default" &&
      this.#features.place === "data";
    if (!random?.oneIn(isPossible ? 4 : 50)) return undefined;
    const key = random.pick(this.#hotKeys);
    const current = this.#versionsOf(key)[0]?.etag;
    const size = current === undefined ? 0 : this.contents.get(current).bytes.length;
    const offset = random.oneIn(6) ? random.pick(SIZES) : size;
    const etag = this.contents.add(random.bytes(random.pick(SIZES)));
    this.contents.expectAppend(offset, etag);
    const ifMatch = random.oneIn(5) ? current : undefined;
    return { do: "append", key, offset, etag, label: `m${this.#count}`, ifMatch };
  }

  #key(): string {
    return this.#random.pick(this.#random.oneIn(5) ? KEYS : this.#hotKeys);
  }

  #versionsOf(key: string): Listed[] {
    return this.#versions.filter((it) => it.key === key);
  }

  #maybe<const T>(times: number, value: T): T | undefined {
    return this.#random.oneIn(times) ? value : undefined;
  }

  /** Prefers the newest versions, because removing one of them promotes another. */
  #target(key: string, times = 3): Target {
    const versions = this.#versionsOf(key);
    if (!this.#isVersioned || !this.#random.oneIn(times)) return { key };
    const index = this.#random.below(this.#random.oneIn(3) ? versions.length : 2);
    return { key, version: versions[index]?.version };
  }

  /** Returns the ETag that the key probably has, or sometimes another one. */
  #etagOf(key: string): string | undefined {
    return this.#random.oneIn(4) ? this.#etags.at(-2) : this.#versionsOf(key)[0]?.etag;
  }

  #condition(key: string): Conditions {
    if (!this.#random.oneIn(5)) return {};
    return this.#random.oneIn(2) ? { ifAbsent: true } : { ifMatch: this.#etagOf(key) };
  }

  #bypass(): true | undefined {
    return this.#features.locks === "off" || this.#random.oneIn(4) ? undefined : true;
  }

  #attributes(): Attributes {
    const { encryption, locks } = this.#features;
    return {
      label: `m${this.#count}`,
      tag: this.#maybe(4, `t${this.#count}`),
      isEncrypted: encryption === "requested" ? this.#maybe(2, true) : undefined,
      isHeld: locks === "off" ? undefined : this.#maybe(12, true),
      isRetained: locks === "off" ? undefined : this.#maybe(6, true),
    };
  }

  /** Returns the ETag of a new body, or sometimes of an earlier one. */
  #body(size = this.#random.pick(SIZES)): string {
    if (this.#etags.length > 0 && this.#random.oneIn(8)) return this.#random.pick(this.#etags);
    const bytes = new Uint8Array(size);
    for (let at = 0; at < size; at += NOISE.length) bytes.set(NOISE.subarray(0, size - at), at);
    new TextEncoder().encodeInto(`${this.#count}.`, bytes);
    const etag = this.contents.add(bytes);
    if (size < PART_BYTES_MIN) this.#etags.push(etag);
    return etag;
  }

  #deletion(key: string): Deletion {
    const target = this.#target(key, 2);
    if (target.version !== undefined || !this.#random.oneIn(6)) return target;
    return { key, ifMatch: this.#etagOf(key) };
  }

  /**
   * Names adjacent versions of a key, and perhaps another key. The entries of a batch have no
   * order, so their results must not depend on one.
   */
  #batch(key: string): Deletion[] {
    const first = this.#random.oneIn(3) ? this.#random.below(4) : 0;
    const versions = this.#versionsOf(key).slice(first, first + 2 + this.#random.below(3));
    const entries = this.#isVersioned && versions.length > 0
      ? versions.map(({ version }) => ({ key, version }))
      : [{ key }];
    const other = this.#key();
    return other === key ? entries : [...entries, this.#deletion(other)];
  }

  #copy(key: string): Call {
    const from = this.#target(this.#key());
    const attributes = this.#attributes();
    // A copy of an object onto itself must change something.
    const label = from.key === key || this.#random.oneIn(2) ? attributes.label : undefined;
    return { do: "copy", key, from, ...attributes, label, ...this.#condition(key) };
  }

  #rename(key: string): Call {
    if (this.#random.oneIn(4)) {
      const [from, to] = this.#random.oneIn(2) ? ["d/", "e/"] : ["e/", "d/"];
      return { do: "rename", key: to, from: { key: from } };
    }
    const other = this.#random.pick(KEYS.filter((it) => it !== key));
    const [from, to] = this.#random.oneIn(3) ? [other, key] : [key, other];
    return {
      do: "rename",
      key: to,
      from: { key: from },
      ifMatch: this.#maybe(3, this.#etagOf(to)),
    };
  }

  #uploadStep(newKey: string): Call {
    const random = this.#random;
    if (this.#uploads.size === 0 || (this.#uploads.size < 3 && random.oneIn(6))) {
      return { do: "createUpload", key: newKey, upload: this.#count, ...this.#attributes() };
    }
    const [upload, { key, parts }] = random.pick([...this.#uploads]);
    if (random.oneIn(6)) {
      return { do: random.pick(["abort", "listParts"] as const), key, upload };
    }
    if (parts.size === 0 || random.oneIn(3)) {
      const number = 1 + random.below(2);
      if (random.oneIn(3)) {
        return { do: "copyPart", key, upload, number, from: this.#target(this.#key()) };
      }
      // Large parts are rare, because one costs as much as dozens of other calls.
      const isLarge = number === 1 && parts.has(2) && random.oneIn(4);
      const etag = this.#body(isLarge ? PART_BYTES_MIN : undefined);
      return { do: "putPart", key, upload, number, etag };
    }
    const all = [...parts].map(([number, etag]) => ({ number, etag }))
      .sort((a, b) => a.number - b.number);
    const isJoinable = this.contents.get(all[0].etag).bytes.length >= PART_BYTES_MIN;
    const named = isJoinable || random.oneIn(6) ? all : [random.pick(all)];
    const etag = this.contents.join(named);
    return { do: "complete", key, upload, parts: named, etag, ...this.#condition(key) };
  }
}
