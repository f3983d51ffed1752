/** The interfaces between a restore, its sources and its writers. */

import type { Phrase } from "../../../base/marks.ts";
import type { FolderEntry, Omission } from "../../../store/folder_tree.ts";
import type { Body, DeleteMarker, ObjectInfo } from "../../../store/object_store.ts";
import type { AccountItem } from "../../../jobs/account.ts";
import type { SourceObject } from "../../../jobs/import_contract.ts";
import { type ContentCheck, ObjectProblem } from "../../import/source_content.ts";
import type { PastAttributes } from "../../replication/past/bucket_past.ts";
import type { CopiedObject } from "../../replication/past/past_storage.ts";
import {
  type Change,
  planStep,
  type Policy,
  type Present,
  type Step,
  type Wanted,
} from "./plan_step.ts";

/** The work on one version of a key. */
export interface Task {
  readonly key: string;
  /** The version's id, if the destination knows it and the copies may not. */
  readonly versionId?: string | undefined;
  /** The item's name in the account. The default is `BUCKET/KEY`. */
  readonly subject?: string | undefined;
  readonly policy: Policy;
  /** The offers, best first. The next one is requested only if the last could not be read. */
  readonly offers: AsyncIterable<Offer> | Iterable<Offer>;
  /** Returns whether a copy has this object, and keeps it when it is replaced. */
  readonly isCopied?: (info: ObjectInfo) => Promise<boolean>;
}

export type Offer =
  | ObjectOffer
  | { readonly kind: "marker"; readonly info: DeleteMarker; readonly doubt?: string }
  | { readonly kind: "absent"; readonly knownMs?: number; readonly doubt?: undefined }
  | ({ readonly kind: "missing" } & Omit<AccountItem, "subject">);

export interface ObjectOffer extends CopiedObject, Pick<Wanted, "knownMs"> {
  readonly kind: "object";
  readonly url: string;
  readonly file?: PastAttributes | undefined;
  /** The reason why this may not be the selected state. */
  readonly doubt?: Phrase | undefined;
  /** The reason why this is not the last content of a file that the destination lacks. */
  readonly staleness?: Phrase | undefined;
  /** The time by which the state precedes the selected one. */
  readonly olderMs?: number | undefined;
  /** Receives the errors of reading, which may show that the whole source is down. */
  readonly onError?: (error: unknown) => void;
}

export type OpenOffer =
  | Exclude<Offer, { kind: "missing" | "object" }>
  | (ObjectOffer & SourceObject);

export interface Writer {
  /** Creates folders and links, and returns what it could not set. A cluster has neither. */
  readonly makeEntries?: ((entries: readonly FolderEntry[]) => Promise<Omission[]>) | undefined;
  /** Describes the destination without changing it. */
  inspect(wanted: OpenOffer, task: Task): Promise<Place> | Place;
}

/** The place of one version in the destination. */
export interface Place {
  readonly present?: Present | undefined;
  /** The name that precedes the reason for a refusal. */
  readonly path?: string;
  /** An attribute that the destination withholds. */
  readonly doubt?: string | undefined;
  /** The reason why the present content is not verified. */
  readonly unproved?: string | undefined;
  /** Whether a write or a removal moves the key's noncurrent version "null" to `.replaced`. */
  readonly displacesVersion?: boolean;
  /** Changes nothing if the body throws. Returns a description of what it could not set. */
  apply?(change: Change, body: Body, check?: ContentCheck): Promise<string | void>;
}

/** A destination that has nothing, for the preview of one that does not exist yet. */
export const EMPTY_DESTINATION: Writer = {
  makeEntries: () => Promise.resolve([]),
  inspect: () => ({}),
};

/** Plans the step for a place. Throws ObjectProblem if the plan is a refusal. */
export function planPlace(
  wanted: Wanted,
  { present, path }: Place,
  policy: Policy,
): Exclude<Step, { action: "fail" }> {
  const step = planStep(wanted, present, policy);
  if (step.action !== "fail") return step;
  throw new ObjectProblem(path === undefined ? step.reason : `${path} ${step.reason}`);
}
