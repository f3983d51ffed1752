/** Selects the versions that the restore of a whole bucket returns for each key. */

import type { Version } from "../../store/model.ts";
import type { BucketInfo } from "../../store/object_store.ts";
import { idAfter, NULL_VERSION, versionIdOf } from "../../store/version_id.ts";
import type { BucketFiles, ImportDestination } from "../../jobs/import_contract.ts";
import { nameOfVersion } from "../import/import_report.ts";
import { chooseAttributes } from "../import/source_content.ts";
import type { KeyReader } from "../replication/past/copy_reader.ts";
import { stateIdOf } from "../replication/past/key_past.ts";
import { type Policy, writeIdOf } from "./plan/plan_step.ts";
import type { ServerSelection } from "./plan/restore_contract.ts";
import type { ObjectOffer, Offer, Task } from "./plan/task.ts";
import { RECOVERY, RemovedFiles, STAYS_OUT } from "./removed_files.ts";
import type { Source } from "./sources/source.ts";
import type { ListedKey, Sources } from "./sources/sources.ts";

export interface VersionTasksOptions extends ServerSelection {
  readonly sources: Sources;
  readonly bucket: BucketInfo;
  readonly destination: ImportDestination | undefined;
  /** Whether the bucket's folder still has the lost server's files. */
  readonly isSurvivor: boolean;
  /** Whether the bucket was rebuilt from its files after the loss of the catalog. */
  readonly wasRebuilt: boolean;
  /** Whether the bucket was created after the selected time. */
  readonly isLater: boolean;
  /** Whether the bucket was a served folder, whose files may be older than the bucket. */
  readonly wasServed?: boolean | undefined;
  /** Whether the past of any earlier bucket in the copy reaches back to the selected time. */
  readonly isCopyReached: boolean;
}

const REMOVED: Offer = {
  kind: "missing",
  outcome: "notVerified",
  reason: `${STAYS_OUT}. To recover it, ${RECOVERY}`,
};
const HIDDEN = "it was deleted or renamed, so its versions are restored under a delete marker. " +
  "To recover it, run zs3 restore BUCKET/KEY with an earlier --at";

export class VersionTasks {
  /** The number of keys that did not exist at the selected time, and get their latest state. */
  later = 0;
  /** The number of keys that stay out, because their past begins after the selected time. */
  unreached = 0;
  readonly removed = new RemovedFiles();
  readonly #options: VersionTasksOptions;
  readonly #policy: Policy;
  /** Whether the bucket may have files that lack their records. */
  readonly #hasFiles: boolean;

  constructor(options: VersionTasksOptions) {
    const { destination, bucket, isSuccession, isSurvivor, wasRebuilt } = options;
    const folder = isSuccession ? destination?.files?.findServed(bucket.name) : undefined;
    this.#options = options;
    this.#hasFiles = folder !== undefined || wasRebuilt;
    this.#policy = {
      existing: this.#hasFiles ? "keep" : "keepNewer",
      // An empty folder is a new disk, and failing to fill it must be an error.
      isReadOnly: isSurvivor && folder?.isReadOnly,
    };
  }

  async tasksOf(listed: ListedKey): Promise<Task[]> {
    const [[source, found] = []] = listed.readers;
    if (source === undefined || found === undefined || source.outage !== undefined) return [];
    return await this.#select(listed, source, found).catch((error) => {
      return [{ key: listed.key, policy: this.#policy, offers: [source.explain(error)] }];
    });
  }

  async #select(listed: ListedKey, source: Source, found: KeyReader): Promise<Task[]> {
    const { sources, bucket, atMs } = this.#options;
    const { key } = listed;
    const then = atMs === undefined ? undefined : await this.#offerState(source, found);
    const { versions, problem, isRemoved, isUnexplained } = await found.listVersions(
      then?.kind === "absent" ? Infinity : atMs ?? Infinity,
    );
    // The record of an earlier time may lack a later file, which would get the usual mode.
    const recordMs = then?.kind === "object" ? atMs : undefined;
    let offers = versions.map((version): Offer =>
      version.kind === "marker" ? version : source.offerObject(version, recordMs ?? Infinity)
    );
    if (this.#hasFiles) await this.#adopt(offers);
    if (then?.kind === "missing" && then.outcome === "leftOut" && this.#beginsLater(source)) {
      if (offers[0]?.kind === "object" && !isRemoved) this.unreached++;
      return this.#toTasks(key, [then]);
    }
    const last: Task[] = [];
    if (then?.kind !== "object") {
      // A copy without a past records no removals, so a surviving folder is the only evidence.
      const isGone = source.reader?.record?.keepMs ? isRemoved : this.#options.isSurvivor;
      if (isRemoved && offers[0]?.kind === "marker") offers.unshift(REMOVED);
      else if (isGone) offers = await this.#omitRemoved(offers);
      if (isRemoved && !isUnexplained) offers = this.#settleRemoval(key, offers);
      if (then?.kind === "missing") offers.unshift(then);
      else if (then && offers[0]?.kind === "object") this.later++;
    } else if (!isSameWrite(then, offers[0]) || then.doubt || await this.#findLocal(key)) {
      // The state returns as a new write, which replaces a null version unless versioning is on.
      const isReplaced = bucket.versioning !== "Enabled" && versions[0] &&
        versionIdOf(versions[0].info) === NULL_VERSION;
      if (isReplaced) offers.shift();
      last.push(sources.taskOf(listed, { ...this.#policy, existing: "replace", atMs }));
    }
    if (problem !== undefined && then?.kind !== "missing") {
      offers.unshift({ kind: "missing", ...problem });
    }
    return [...this.#toTasks(key, offers.reverse()), ...last];
  }

  /** Returns whether the bucket, or the copy's past of it, began after the selected time. */
  #beginsLater({ reader }: Source): boolean {
    const { isLater, atMs = Infinity } = this.#options;
    const { keepMs, sinceMs = 0 } = reader?.record ?? {};
    return isLater || (Boolean(keepMs) && atMs < sinceMs);
  }

  async #offerState(source: Source, found: KeyReader): Promise<Offer> {
    const offer = await source.offerState(found);
    const isUnknown = offer.kind === "missing" && offer.outcome === "leftOut";
    return isUnknown && await this.#isNew(source, found) ? { kind: "absent" } : offer;
  }

  /**
   * Returns whether a later bucket's key counts as a new file, which gets its latest state. A file
   * that is older than its bucket may have had other content at the selected time, and one that has
   * been overwritten may hold the very damage that the restore is meant to undo.
   */
  async #isNew({ reader }: Source, found: KeyReader): Promise<boolean> {
    const { isLater, isCopyReached, wasServed, bucket: { createdMs } } = this.#options;
    if (!isLater || !isCopyReached) return false;
    const states = await found.listStates();
    const contents = states.filter(({ id }) => id !== undefined);
    // An old file of a served folder looks like a new one if it changed before its first copy.
    const newSinceMs = wasServed ? reader?.record?.coverage?.completeMs ?? Infinity : createdMs;
    if (contents.some(({ fromMs }) => fromMs < newSinceMs)) return false;
    const { versions } = await found.listVersions(Infinity);
    const objects = versions.filter(({ kind }) => kind === "object");
    return states[0]?.id === undefined || Math.max(contents.length, objects.length) <= 1;
  }

  #toTasks(key: string, oldestFirst: readonly Offer[]): Task[] {
    const ids = oldestFirst.flatMap((offer) => "info" in offer ? writeIdOf(offer.info) : []);
    const policy = { ...this.#policy, originals: new Map(ids.map((id, rank) => [id, rank])) };
    return oldestFirst.map((offer) => {
      const subject = "info" in offer && offer.doubt !== HIDDEN
        ? nameOfVersion(offer.info)
        : undefined;
      return { key, subject, policy, offers: [offer] };
    });
  }

  /** Takes the doubt from a removal that the server has seen, and notes the file instead. */
  #settleRemoval(key: string, offers: Offer[]): Offer[] {
    const [first, ...others] = offers;
    const isHidden = first?.kind === "marker" && first.doubt === HIDDEN;
    if (first !== REMOVED && !isHidden) return offers;
    this.removed.add(key, isHidden ? HIDDEN : STAYS_OUT);
    return isHidden ? [{ kind: "marker", info: first.info }, ...others] : others;
  }

  /** Keeps a file out that was deleted or renamed by hand, although the copy still has it. */
  async #omitRemoved(offers: Offer[]): Promise<Offer[]> {
    const [latest] = offers;
    const isOmitted = this.#options.omitsRemoved && !this.#policy.isReadOnly;
    if (latest?.kind !== "object" || !isOmitted) return offers;
    const { bucket, key } = latest.info;
    const local = await this.#findLocal(key);
    if (local?.kind === "marker") return offers.length > 1 ? offers : [];
    const tree = this.#options.destination?.store.index.tree;
    if (tree ? await tree.findPath({ bucket, key }) : local) return offers;
    if (offers.length === 1) return [REMOVED];
    // Omitting the version would expose its predecessor, and the copies could then drop it.
    const id = versionIdOf(latest.info);
    const modifiedMs = Date.now();
    const versionId = idAfter(modifiedMs, id === NULL_VERSION ? undefined : id, "0".repeat(12));
    const info = { bucket, key, modifiedMs, versionId };
    return [{ kind: "marker", info, doubt: HIDDEN }, ...offers];
  }

  /** Gives the surviving files of a key their records back, if the copy knows all of them. */
  async #adopt(offers: readonly Offer[]): Promise<void> {
    const copied: Parameters<BucketFiles["adopt"]>[0][number][] = [];
    for (const offer of offers.toReversed()) {
      if (offer.kind === "marker") copied.push(offer);
      if (offer.kind !== "object") continue;
      // The version's task reports that it cannot be opened.
      using object = await offer.open().catch(() => undefined);
      if (object === undefined) return;
      // The copy of an encrypted object may be plaintext, but its record describes the ciphertext.
      const { info } = offer.info.meta.encryption ? offer : object;
      if (info.meta.encryption && info.meta.encryption.bytes === undefined) return;
      const mtimeMs = chooseAttributes(offer.file, object)?.mtimeMs ?? info.modifiedMs;
      copied.push({ kind: "object", info, parts: object.parts, mtimeMs });
    }
    await this.#options.destination?.files?.adopt(copied);
  }

  async #findLocal(key: string): Promise<Version | undefined> {
    const { destination, bucket } = this.#options;
    return await destination?.store.index.find({ bucket: bucket.name, key });
  }
}

function isSameWrite({ info }: ObjectOffer, other: Offer | undefined): boolean {
  return other?.kind === "object" && stateIdOf(other.info) === stateIdOf(info);
}
