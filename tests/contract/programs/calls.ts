/**
 * The calls of a random program and their outcomes, as plain data. Versions have names such as
 * "v3" and uploads have numbers, so that one call can be sent to several servers.
 */

import { hash } from "node:crypto";
import { concat } from "@std/bytes/concat";

/** These keys collide as files and directories, and fill two folders with equal names. */
export const KEYS = ["a", "a/b", "d/x", "d/y é+", "e/x", "e/y é+"] as const;

export interface Target {
  readonly key: string;
  readonly version?: string | undefined;
}

/** The attributes that a write requests for its new version. */
export interface Attributes {
  /** The value of a user metadata header. A copy without one keeps that of its source. */
  readonly label?: string | undefined;
  readonly tag?: string | undefined;
  readonly isEncrypted?: true | undefined;
  readonly isHeld?: true | undefined;
  readonly isRetained?: true | undefined;
}

export interface Conditions {
  readonly ifAbsent?: true | undefined;
  readonly ifMatch?: string | undefined;
}

export interface Deletion extends Target {
  readonly ifMatch?: string | undefined;
}

export interface Part {
  readonly number: number;
  readonly etag: string;
}

interface Upload {
  readonly key: string;
  readonly upload: number;
}

export type Call =
  | { do: "put"; key: string; etag: string } & Attributes & Conditions
  /** The `etag` is that of the new bytes. */
  | { do: "append"; key: string; offset: number; etag: string } & Attributes & Conditions
  | { do: "copy"; key: string; from: Target } & Attributes & Conditions
  | { do: "get" | "head"; range?: readonly [first: number, last: number] | undefined } & Target
  | { do: "delete"; bypass?: true | undefined } & Deletion
  | { do: "deleteMany"; entries: readonly Deletion[]; bypass?: true | undefined }
  | { do: "rename"; key: string; from: Target; ifMatch?: string | undefined }
  | { do: "putTag"; tag: string } & Target
  | { do: "getTag" } & Target
  | { do: "hold"; isHeld: boolean } & Target
  | { do: "createUpload" } & Upload & Attributes
  | { do: "putPart" } & Upload & Part
  | { do: "copyPart"; number: number; from: Target } & Upload
  | { do: "complete"; parts: readonly Part[]; etag: string } & Upload & Conditions
  | { do: "abort" | "listParts" } & Upload
  /** A listing with a key is compared with the model only for that key. */
  | { do: "list" | "listVersions"; key?: string | undefined }
  | { do: "versioning"; status: "Enabled" | "Suspended" }
  /** Replaces the lifecycle rules with equal ones, or with rules that are due. */
  | { do: "renewRules" | "expire" };

export interface Listed {
  readonly key: string;
  readonly version?: string;
  /** The object's ETag, or undefined for a delete marker. */
  readonly etag?: string | undefined;
  readonly size?: number | undefined;
  readonly isLatest?: boolean;
}

export interface Outcome {
  /** The S3 error code, or undefined after success. */
  readonly error?: string | undefined;
  readonly version?: string | undefined;
  readonly sourceVersion?: string | undefined;
  readonly etag?: string | undefined;
  readonly size?: number | undefined;
  readonly label?: string | undefined;
  readonly tag?: string | undefined;
  readonly isMarker?: true | undefined;
  readonly isEncrypted?: true | undefined;
  readonly isHeld?: true | undefined;
  readonly isRetained?: true | undefined;
  readonly expires?: true | undefined;
  /** The outcome of each entry of a DeleteObjects. */
  readonly entries?: readonly Outcome[];
  readonly listed?: readonly Listed[];
  readonly parts?: readonly Part[];
}

/** The bodies of one program, by their ETags. */
export class Contents {
  readonly #known = new Map<string, { bytes: Uint8Array<ArrayBuffer>; md5: string }>();
  readonly #extended = new Map<string, string>();
  readonly #appends: { offset: number; tail: string }[] = [];

  /** Returns the ETag of a plain upload of the bytes. */
  add(bytes: Uint8Array<ArrayBuffer>): string {
    const md5 = hash("md5", bytes);
    this.#known.set(md5, { bytes, md5 });
    return md5;
  }

  /** Returns the ETag of the multipart object that consists of the parts. */
  join(parts: readonly Part[]): string {
    const digests = Uint8Array.fromHex(parts.map(({ etag }) => etag).join(""));
    const etag = `${hash("md5", digests)}-${parts.length}`;
    const bytes = concat(parts.map(({ etag }) => this.get(etag).bytes));
    this.#known.set(etag, this.get(this.add(bytes)));
    return etag;
  }

  /** Returns the ETag of the object `base` after the body `tail` has been appended to it. */
  extend(base: string, tail: string): string {
    return this.#extended.getOrInsertComputed(`${base} ${tail}`, () => {
      const md5 = this.add(concat([this.get(base).bytes, this.get(tail).bytes]));
      this.#known.set(`${md5}-1`, this.get(md5));
      return `${md5}-1`;
    });
  }

  /**
   * Registers the results that an append can have, because another client may read one before the
   * response arrives.
   */
  expectAppend(offset: number, tail: string): void {
    this.#appends.push({ offset, tail });
  }

  get(etag: string): { bytes: Uint8Array<ArrayBuffer>; md5: string } {
    if (!this.#known.has(etag)) this.#extendAll();
    const content = this.#known.get(etag);
    if (content === undefined) throw new Error(`the program wrote nothing with the ETag ${etag}`);
    return content;
  }

  #extendAll(): void {
    for (const { offset, tail } of this.#appends) {
      const bases = [...this.#known].filter(([, { bytes }]) => bytes.length === offset);
      for (const [, { md5 }] of bases) this.extend(md5, tail);
    }
  }
}
