/** The request and the responses of `POST /_zs3/move`. */

import { parentsOf } from "../../../base/disk/paths.ts";
import { invalidArgument } from "../../../base/errors.ts";
import type { AccountReport } from "../../../jobs/account.ts";
import type { MoveJob } from "../../../jobs/move_job.ts";
import { compareUtf8, isKey, isOperatorBucketName } from "../../../store/names.ts";
import type { Fields } from "../../protocol/json_fields.ts";

export interface MoveOrder {
  readonly action: MoveJob["action"];
  readonly bucket: string;
  /** The start of all selected keys, which `to` replaces. For a rename, it is the whole key. */
  readonly from: string;
  /** The selected objects and folders, without `from`. The name of a folder ends with a slash. */
  readonly names: readonly string[];
  readonly toBucket: string;
  readonly to: string;
  /** The treatment of objects whose new name is taken. By default they are skipped. */
  readonly onConflict?: Resolution | undefined;
  /** The `approval` of the preview. Without it, the request only returns the preview. */
  readonly approval?: string | undefined;
}

export type Resolution = typeof RESOLUTIONS[number];

export interface MovePreview {
  /** The objects that can be moved or copied, including those whose new name is taken. */
  readonly files: number;
  readonly bytes: number;
  /** The sentences that the user must accept. */
  readonly effects: readonly string[];
  readonly conflicts: Conflicts | undefined;
  /** The digest of this preview, its keys, and the state of the objects whose new name is taken. */
  readonly approval: string;
}

export interface Conflicts {
  readonly count: number;
  /** The first of the new keys that are taken. */
  readonly keys: readonly string[];
  /** Whether versioning keeps every object that would be replaced. */
  readonly isVersioned: boolean;
}

export interface MoveReport {
  /** Each entry once: `verified` if it has arrived, `leftOut` if it was skipped, or `failed`. */
  readonly account: AccountReport;
  /** The sentences about public names, entries that remain, and links that could not be changed. */
  readonly remarks: readonly string[];
}

/** One line of the response. A last event `preview` means that nothing was changed. */
export type MoveEvent =
  | { readonly kind: "started"; readonly id: string }
  | { readonly kind: "progress"; readonly files: number; readonly plannedFiles?: number }
  | { readonly kind: "preview"; readonly preview: MovePreview }
  | { readonly kind: "done"; readonly report: MoveReport };

const RESOLUTIONS = ["skip", "keepBoth", "replace"] as const;

/** Returns an order whose names are sorted, and do not contain each other. Throws for bad input. */
export function parseMoveOrder(fields: Fields): MoveOrder {
  const action = fields.string("action");
  const bucket = fields.string("bucket") ?? "";
  const from = fields.string("from") ?? "";
  const names = fields.take("names");
  const toBucket = fields.string("toBucket") ?? bucket;
  const to = fields.string("to") ?? "";
  const choice = fields.string("onConflict");
  const approval = fields.string("approval");
  fields.refuseOthers();
  if (action !== "move" && action !== "copy") throw invalidArgument("action must be move or copy.");
  if (![bucket, toBucket].every((it) => isOperatorBucketName(it))) {
    throw invalidArgument("bucket and toBucket must name buckets.");
  }
  const onConflict = RESOLUTIONS.find((it) => it === choice);
  if (onConflict !== choice) throw invalidArgument("onConflict must be skip, keepBoth or replace.");
  if (!Array.isArray(names) || names.length === 0 || names.some((it) => typeof it !== "string")) {
    throw invalidArgument("names must be a list of strings that is not empty.");
  }
  const order = { action, bucket, from, names, toBucket, to, onConflict, approval } as const;
  checkNames(order);
  // A search can select both a folder and the objects in it.
  const keys = new Set(keysOf(order));
  const outermost = [...keys].filter((key) => !isInFolderOf(keys, key)).sort(compareUtf8);
  return { ...order, names: outermost.map((key) => key.slice(from.length)) };
}

/** Returns the keys of the selected objects and folders. */
export function keysOf({ from, names }: MoveOrder): string[] {
  return names.map((name) => from + name);
}

export function newKeyOf({ from, to }: MoveOrder, key: string): string {
  return to + key.slice(from.length);
}

export function isFolder(key: string): boolean {
  return key.endsWith("/");
}

/** Returns whether one of the `keys` is a folder around `key`. */
export function isInFolderOf(keys: ReadonlySet<string>, key: string): boolean {
  return parentsOf(key).some((parent) => `${parent}/` !== key && keys.has(`${parent}/`));
}

function checkNames(order: MoveOrder): void {
  const { action, bucket, from, toBucket, to } = order;
  if (bucket === toBucket && from === to) {
    throw invalidArgument("Choose a different name or folder.");
  }
  for (const key of keysOf(order)) {
    const newKey = newKeyOf(order, key);
    if (!isKey(key) || !isKey(newKey)) throw invalidArgument("A name is too long or not allowed.");
    if (isFolder(key) !== isFolder(newKey)) {
      throw invalidArgument("Both names of a folder must end with a slash.");
    }
    if (bucket === toBucket && isFolder(key) && to.startsWith(key)) {
      const verb = action === "move" ? "moved" : "copied";
      throw invalidArgument(`A folder cannot be ${verb} into itself.`);
    }
  }
}
