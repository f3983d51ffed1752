/**
 * Decides whether a history without an origin, as release 0.4.0 wrote it, belongs to its bucket
 * rather than to another one with the same name. Later releases add the origin with any change, so
 * such a history is older than every manifest, and the manifest must list its versions.
 */

import { compareUtf8 } from "../../../store/names.ts";
import { versionIdOf } from "../../../store/version_id.ts";
import { unlessDamaged } from "../../remote/remote_error.ts";
import type { RemoteObject } from "../../remote/remote_object.ts";
import { identityOf, type KeyHistory, type RecordedVersion } from "./key_history.ts";
import type { ManifestName, Manifests } from "./manifest.ts";
import { digestOf } from "./manifest_expectations.ts";

export const UNPROVEN_HISTORY =
  "its history names no bucket and has versions that the manifest lacks, so it may belong to " +
  "another bucket with this name";

export class HistoryProof {
  readonly #manifests: Manifests;
  readonly #manifest: ManifestName | undefined;
  #pages: ReturnType<Manifests["listPages"]> | undefined;
  /** The versions in the pages that have been read, as 8 bytes each, by the hash of the page. */
  readonly #digests = new Map<string, Promise<Float64Array>>();

  constructor(manifests: Manifests, manifest: ManifestName | undefined) {
    this.#manifests = manifests;
    this.#manifest = manifest;
  }

  /**
   * Returns whether any of the history's `used` versions may be foreign. Without an intact manifest
   * the answer is false, because the restore is then not verified as a whole. Throws RemoteError.
   */
  async isInDoubt(
    { key, copy: identity, lacksOrigin }: KeyHistory,
    copy: RemoteObject | undefined,
    used: readonly Pick<RecordedVersion, "info">[],
  ): Promise<boolean> {
    if (!lacksOrigin || this.#manifest === undefined || used.length === 0) return false;
    // A history that describes the present copy is valid even if the key's file was lost since.
    if (copy !== undefined && identityOf(copy) === identity) return false;
    const listed = await unlessDamaged(this.#readPageOf(this.#manifest, key));
    return listed !== undefined &&
      used.some(({ info }) =>
        !listed.includes(digestOf([key, versionIdOf(info), info.modifiedMs]))
      );
  }

  async #readPageOf(manifest: ManifestName, key: string): Promise<Float64Array> {
    const pages = await (this.#pages ??= this.#manifests.listPages(manifest));
    const [, page] = pages.find(([lastKey]) => compareUtf8(lastKey, key) >= 0) ?? [];
    if (page === undefined) return new Float64Array();
    return await this.#digests.getOrInsertComputed(page, async () =>
      Float64Array.from(
        (await this.#manifests.readPage(page)).flatMap(({ key, versions }) =>
          versions.map(([id, modifiedMs]) => digestOf([key, id, modifiedMs]))
        ),
      ));
  }
}
