/**
 * Keeps the symbolic links of a selection working while its entries move. Each link's text is
 * derived from its original text and from the moves so far, so the order of the moves is irrelevant,
 * and a chain of links is a chain again at the end.
 */

import { posix } from "node:path";
import { TimeSlice } from "../../base/async/concurrency.ts";
import { ignoreDenied, isMissing } from "../../base/disk/files.ts";
import { parentOf, parentsOf } from "../../base/disk/paths.ts";
import { S3Error } from "../../base/errors.ts";
import { LIMITS } from "../../base/limits.ts";
import { systemReason } from "../../base/start_error.ts";
import type { MovingLinks } from "../../store/folder_tree.ts";
import { EntryMoves } from "../files/entry_moves.ts";
import { entryToPath } from "../files/key_path.ts";
import { findRealPath, type LinkContent, pointLink, readLink } from "../files/link_steps.ts";
import type { FileStoreContext } from "./file_store_context.ts";

/** A link as it was before the first move. Its paths are absolute. */
interface Link extends LinkContent {
  readonly path: string;
  /** The entry that the text names, which may be another link. */
  readonly next: string;
  /** The text that the link has now. */
  current: string;
}

/** Implements `FolderTree.trackLinks`. */
export async function trackLinks(
  context: FileStoreContext,
  bucket: string,
  keys: readonly string[],
): Promise<MovingLinks> {
  const { tree } = context;
  const given = tree.bucketPath(bucket);
  const root = await tree.run(bucket, findRealPath, given) ?? given;
  const links = new TrackedLinks(context, bucket, root);
  const entries = new EntryMoves(tree, bucket);
  for (const key of keys) {
    const start = entryToPath(key);
    // The walk follows no link, but the path to its start could contain one.
    const parent = posix.join(root, parentOf(start));
    if (await tree.run(bucket, findRealPath, parent) !== parent) continue;
    try {
      for await (const { path, isLink } of entries.walk(start, ignoreDenied)) {
        const content = isLink && await tree.run(bucket, readLink, `${root}/${path}`);
        if (content) links.add(`${root}/${path}`, content);
      }
    } catch (error) {
      if (!isMissing(error)) ignoreDenied(error);
    }
  }
  return links;
}

class TrackedLinks implements MovingLinks {
  readonly #context: FileStoreContext;
  readonly #bucket: string;
  readonly #root: string;
  /** The links that the move of each path affects. */
  readonly #affected = new Map<string, Link[]>();
  /** The new paths of those entries in `#affected` that have moved. */
  readonly #moved = new Map<string, string>();
  readonly #faults = new Map<Link, string>();
  readonly #turn = new TimeSlice();
  #count = 0;
  /** The end of the latest repair. Repairs run one at a time. */
  #repairing: Promise<void> = Promise.resolve();

  constructor(context: FileStoreContext, bucket: string, root: string) {
    this.#context = context;
    this.#bucket = bucket;
    this.#root = root;
  }

  add(path: string, { text, end }: LinkContent): void {
    if (++this.#count > LIMITS.consoleObjectsMax) {
      throw new S3Error("InvalidRequest", { message: "The selection has too many links." });
    }
    const link = { path, text, end, next: resolveText(path, text), current: text };
    const paths = [path, link.next, end ?? path].flatMap((it) => [it, ...parentsOf(it)]);
    for (const it of new Set(paths)) {
      if (it.startsWith(`${this.#root}/`)) this.#affected.getOrInsert(it, []).push(link);
    }
  }

  follow(from: string, to: string | undefined): Promise<void> {
    const path = `${this.#root}/${entryToPath(from)}`;
    const links = this.#affected.get(path);
    if (links === undefined) return Promise.resolve();
    if (to !== undefined) this.#moved.set(path, `${this.#root}/${entryToPath(to)}`);
    return this.#repairing = this.#repairing.then(async () => {
      // The first round makes every link work, so that the second can lead one through another.
      for (const link of [...links, ...links]) await this.#repair(link);
    });
  }

  listFaults(): readonly { readonly path: string; readonly reason: string }[] {
    return Array.from(this.#faults, ([link, reason]) => ({
      path: posix.relative(this.#root, this.#locate(link.path)),
      reason,
    }));
  }

  async #repair(link: Link): Promise<void> {
    const { isStrict, tree } = this.#context;
    if (this.#turn.isOver) await this.#turn.rest();
    const path = this.#locate(link.path);
    const next = this.#locate(link.next);
    const text = resolveText(path, link.text) === next
      ? link.text
      : posix.isAbsolute(link.text)
      ? next
      : posix.relative(parentOf(path), next) || ".";
    const wanted = { text, end: link.end && this.#locate(link.end) };
    try {
      const known = link.current;
      link.current = await tree.run(this.#bucket, pointLink, path, known, wanted) ?? known;
      if (isStrict && link.current !== known) await tree.folderSyncs.sync(parentOf(path));
      this.#faults.delete(link);
    } catch (error) {
      this.#faults.set(link, systemReason(error));
    }
  }

  /** Returns the present path of an entry. Its own move takes precedence over that of a folder. */
  #locate(path: string): string {
    for (const start of [path, ...parentsOf(path).reverse()]) {
      const moved = this.#moved.get(start);
      if (moved !== undefined) return moved + path.slice(start.length);
    }
    return path;
  }
}

function resolveText(link: string, text: string): string {
  const path = posix.isAbsolute(text) ? text : `${parentOf(link)}/${text}`;
  return posix.normalize(path).replace(/(?<=.)\/$/, "");
}
