/** Finds the directories that can affect a list page, and scans those that have changed. */

import { isDeep } from "../../base/disk/paths.ts";
import { allSettled, TimeSlice } from "../../base/async/concurrency.ts";
import {
  type FoldedEntry,
  foldPages,
  type KeyPlace,
  type RowSource,
  type ScanRange,
} from "../../store/listing.ts";
import { compareUtf8, prefixEnd } from "../../store/names.ts";
import type { ListQuery } from "../../store/object_store.ts";
import type { DirectoryRow } from "../../store/rows/catalog_rows.ts";
import type { FileTree, FolderState } from "../files/file_tree.ts";
import {
  directoriesOf,
  type KeyDirectory,
  keyToPath,
  keyToPortablePath,
} from "../files/key_path.ts";
import { type CatalogSession, RESCAN_BATCH } from "../catalog/catalog_session.ts";
import { type DirectoryScan, idOf, textRange } from "./directory_scan.ts";
import { ALL_KEYS, earlier, findGap, type KeyRange } from "./key_ranges.ts";
import { findFold } from "../catalog/skip_scan.ts";
import { askEach, look } from "../../base/disk/lookups.ts";

const RESCAN_CONCURRENCY = 8;
const SAMPLE_CONCURRENCY = 64; // common prefixes for which a listing seeks a file concurrently

/** A page as the catalog has it. */
export interface PageOutline {
  readonly bucket: string;
  readonly query: ListQuery;
  /** The keys that the page covers, including keys that do not exist. */
  readonly range: KeyRange;
  /** The page's common prefixes. */
  readonly prefixes: ReadonlySet<string>;
}

interface DirectoryPlace extends KeyPlace {
  readonly row: DirectoryRow;
}

/** A directory to check, and the keys that matter. */
interface Candidate {
  readonly directory: DirectoryRow;
  readonly range: KeyRange;
  /** The common prefix that the directory is under, if any. One file is enough to list it. */
  readonly commonPrefix?: string;
}

/** Holds the state of one request, which calls `reconcile` until its page is confirmed. */
export class PageDirectories implements Disposable {
  readonly #read: CatalogSession;
  readonly #scan: DirectoryScan;
  readonly #tree: FileTree;
  /**
   * The keys that this request has scanned, by directory. A directory that keeps changing is thus
   * read only once. An unreadable one counts as scanned, so its rows are listed unverified.
   */
  readonly #scanned = new Map<string, KeyRange[]>();
  /** The common prefixes under which a file has been sought without a scan. */
  readonly #sampled = new Set<string>();
  /** The directories that anyone has scanned during this request. The page may predate that. */
  readonly #scannedMeanwhile = new Set<string>();
  /** The deep directories that the last call of `reconcile` has scanned. */
  #frontier: DirectoryRow[] = [];
  readonly #noteScan = (row: DirectoryRow): void => void this.#scannedMeanwhile.add(idOf(row));

  constructor(read: CatalogSession, scan: DirectoryScan, tree: FileTree) {
    this.#tree = tree;
    this.#read = read;
    this.#scan = scan;
    scan.listeners.add(this.#noteScan);
  }

  [Symbol.dispose](): void {
    this.#scan.listeners.delete(this.#noteScan);
  }

  /**
   * Returns true if all directories match the page. Otherwise scans the first few that are stale,
   * after which the page must be read again. `missing` has the keys whose files were not found.
   */
  async reconcile(page: PageOutline, missing: readonly string[]): Promise<boolean> {
    // A scan reveals only the next level of an unknown chain of directories. Checking all known
    // directories after each level would take quadratic time.
    const isDescending = this.#frontier.length > 0;
    if (isDescending && !await this.#check(page, this.#revealed(page))) return false;
    return await this.#check(page, this.#candidates(page, missing));
  }

  /** Scans the first few stale directories. Returns true if there are none. */
  async #check(page: PageOutline, all: Generator<Candidate>): Promise<boolean> {
    const toScan: Candidate[] = [];
    const toSample = new Map<string, DirectoryRow>();
    let isOutdated = false;
    const isSampled = ({ commonPrefix }: Candidate): boolean =>
      commonPrefix !== undefined && toSample.has(commonPrefix);
    const candidates = all.filter((one) => !isSampled(one))
      .flatMap((candidate) => this.#narrow(candidate));
    for await (const [candidate, state] of this.#withStates(page.bucket, candidates)) {
      const { directory, range, commonPrefix } = candidate;
      if (isSampled(candidate)) continue;
      if (this.#scannedMeanwhile.delete(idOf(directory))) isOutdated = true;
      if (!this.#scan.isStale(directory, state, range)) continue;
      if (commonPrefix === undefined || this.#sampled.has(commonPrefix)) {
        toScan.push({ directory, range });
      } else toSample.set(commonPrefix, directory);
      if (toScan.length >= RESCAN_CONCURRENCY || toSample.size >= SAMPLE_CONCURRENCY) {
        break;
      }
    }
    this.#frontier = toScan.map(({ directory }) => directory).filter(({ path }) => isDeep(path));
    for (const prefix of toSample.keys()) this.#sampled.add(prefix);
    await allSettled([
      ...toSample.values().map((directory) => this.#scan.addAnyFile(directory)),
      ...toScan.map(async ({ directory, range }) => {
        const scanned = await this.#scan.scan(directory, range.from) ?? ALL_KEYS;
        this.#scanned.getOrInsert(directory.prefix, []).push(scanned);
      }),
    ]);
    return !isOutdated && toScan.length + toSample.size === 0;
  }

  /** Returns the part of a candidate that this request has not scanned, if there is one. */
  #narrow(candidate: Candidate): Candidate[] {
    const { directory, range: { to } } = candidate;
    const from = findGap(this.#scanned.get(directory.prefix) ?? [], candidate.range.from);
    const isDone = from === undefined || (to !== undefined && compareUtf8(from, to) >= 0);
    return isDone ? [] : [{ ...candidate, range: { from, to } }];
  }

  async *#withStates(
    bucket: string,
    candidates: Iterable<Candidate>,
  ): AsyncGenerator<readonly [Candidate, FolderState | undefined]> {
    const withState = (candidate: Candidate) =>
      [candidate, this.#tree.findFolderState(bucket, candidate.directory.path)] as const;
    // A page's range may span half a million directories.
    const turn = new TimeSlice();
    for (const batch of this.#tree.disks.split(bucket, candidates, 1)) {
      if (turn.isOver) await turn.rest();
      for (const found of await look(() => askEach(batch, withState))) yield found;
    }
  }

  /**
   * Yields the known directories that can affect the page. Those under one of the page's common
   * prefixes are irrelevant as long as the prefix's first object exists.
   */
  *#candidates(page: PageOutline, missing: readonly string[]): Generator<Candidate> {
    const { bucket, range } = page;
    for (const directory of this.#known(bucket, directoriesAbove(range.from))) {
      yield { directory, range };
    }
    yield* this.#within(page, range);
    for (const key of missing) {
      const [directory] = this.#known(bucket, directoriesAbove(key).reverse());
      if (directory !== undefined) yield { directory, range: { from: key, to: `${key}\0` } };
    }
  }

  /** Yields the page's candidates that are in the directories of the frontier. */
  *#revealed(page: PageOutline): Generator<Candidate> {
    const { bucket, range } = page;
    for (const { prefix } of this.#frontier) {
      const from = compareUtf8(prefix, range.from) > 0 ? prefix : range.from;
      const above = from === prefix ? [] : directoriesAbove(from);
      const inner = above.filter((directory) => directory.prefix.startsWith(prefix)).slice(0, 2);
      for (const directory of this.#known(bucket, inner)) yield { directory, range };
      yield* this.#within(page, { from, to: earlier(range.to, prefixEnd(prefix)) });
    }
  }

  /** Yields the candidates whose prefixes are in a part of the page's range. */
  *#within({ bucket, query, range, prefixes }: PageOutline, part: KeyRange): Generator<Candidate> {
    for (const entry of foldDirectories(this.#read, bucket, query, part)) {
      if (entry.kind === "row") yield { directory: entry.row.row, range };
      else if (!prefixes.has(entry.prefix)) {
        for (const directory of foldersBelow(this.#read, bucket, entry.prefix)) {
          yield { directory, range, commonPrefix: entry.prefix };
        }
      }
    }
  }

  *#known(bucket: string, directories: readonly KeyDirectory[]): Generator<DirectoryRow> {
    for (const { prefix } of directories) {
      const row = this.#read.findDirectory(bucket, prefix);
      if (row !== undefined) yield row;
    }
  }
}

/** Returns the directories that may contain the key's file. Those of its plain path come last. */
function directoriesAbove(key: string): KeyDirectory[] {
  return [...directoriesOf(keyToPortablePath(key)).slice(1), ...directoriesOf(keyToPath(key))];
}

/** Yields the directories in the range, folded as the query folds keys. */
function* foldDirectories(
  read: CatalogSession,
  bucket: string,
  query: Pick<ListQuery, "prefix" | "delimiter">,
  { from, to }: KeyRange,
): Generator<FoldedEntry<DirectoryPlace>> {
  const fold = findFold(query);
  const within = (range: ScanRange<KeyPlace>) => textRange({ ...range, to: earlier(range.to, to) });
  const placed = (row: DirectoryRow) => ({ key: row.prefix, row });
  const source: RowSource<KeyPlace, DirectoryPlace> = {
    scan: (range, limit) => read.scanDirectories(bucket, within(range), limit).map(placed),
    skipScan: fold &&
      ((range, limit) => read.skipScanDirectories(bucket, within(range), fold, limit).map(placed)),
  };
  for (const page of foldPages(source, { ...query, limit: RESCAN_BATCH }, from)) {
    yield* page.entries;
  }
}

function* foldersBelow(
  read: CatalogSession,
  bucket: string,
  prefix: string,
): Generator<DirectoryRow> {
  const range = { from: prefix, to: undefined };
  for (const entry of foldDirectories(read, bucket, { prefix, delimiter: "" }, range)) {
    if (entry.kind === "row") yield entry.row.row;
  }
}
