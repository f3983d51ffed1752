/**
 * Compares the cost of a 1000-entry list page in large and small buckets: flat, nested, and with a
 * delimiter. The buckets are created as plain files in the data directory, so this also measures
 * how long indexing them takes.
 *
 *     deno run -A bench/list.ts [--keys=1000000] [--pages=200]
 */

import { parseArgs } from "@std/cli/parse-args";
import { type FileStore, openFileStore } from "../src/standalone/file_store.ts";
import type { ListPosition } from "../src/store/object_store.ts";
import { median } from "./speed/median.ts";
import { FILE_RECHECK_MS } from "../src/standalone/files/folder_names.ts";

interface Shape {
  readonly bucket: string;
  readonly keys: number;
  readonly folders: number;
  readonly delimiter: string;
}

interface Row {
  readonly bucket: string;
  readonly keys: number;
  readonly folders: number;
  readonly delimiter: string;
  /** The time from creating the files to the first page. `takeInMs` extends to the last page. */
  readonly firstPageMs: number;
  readonly takeInMs: number;
  /**
   * The time for a page whose files are due to be checked against the catalog. `hotPageMs` is the
   * time for a recently checked page.
   */
  readonly coldPageMs: number;
  readonly hotPageMs: number;
  /** The ratio of `coldPageMs` to its value in the small flat bucket. */
  readonly coldRatio: number;
  readonly hotRatio: number;
}

const options = parseArgs(Deno.args, { default: { keys: 1_000_000, pages: 200 } });
const SHAPES: readonly Shape[] = [
  { bucket: "small-flat", keys: 10_000, folders: 1, delimiter: "" },
  { bucket: "large-flat", keys: options.keys, folders: 1, delimiter: "" },
  { bucket: "large-deep", keys: options.keys, folders: 1000, delimiter: "" },
  { bucket: "large-deep", keys: options.keys, folders: 1000, delimiter: "/" },
];

/** The store's clock. Advancing it makes recently checked files due for another check. */
let clockMs = Date.now();
const clock = { now: () => clockMs };

const dataDir = await Deno.makeTempDir({ prefix: "zs3-bench-" });
try {
  const rows = await measureAll();
  // deno-lint-ignore no-console -- a benchmark prints its result
  console.table(rows);
  // deno-lint-ignore no-console -- as above
  console.log(JSON.stringify({ bench: "list", pages: options.pages, rows }));
} finally {
  await Deno.remove(dataDir, { recursive: true });
}

async function measureAll(): Promise<Row[]> {
  const rows: Row[] = [];
  await using store = await openFileStore({ dataDir, durability: "strict", clock });
  for (const shape of SHAPES) {
    await createFiles(shape);
    const started = performance.now();
    await listPages(store, shape, 1);
    const firstPageMs = performance.now() - started;
    await listPages(store, shape, Infinity);
    const takeInMs = performance.now() - started;
    const coldPageMs = median(await listPages(store, shape, options.pages, FILE_RECHECK_MS));
    const hotPageMs = median(await listPages(store, { ...shape, keys: 5000 }, options.pages));
    const first = rows[0] ?? { coldPageMs, hotPageMs };
    const ratios = {
      coldRatio: coldPageMs / first.coldPageMs,
      hotRatio: hotPageMs / first.hotPageMs,
    };
    rows.push({ ...shape, firstPageMs, takeInMs, coldPageMs, hotPageMs, ...ratios });
  }
  return rows;
}

async function createFiles({ bucket, keys, folders }: Shape): Promise<void> {
  const path = `${dataDir}/${bucket}`;
  try {
    await Deno.mkdir(path);
  } catch (error) {
    if (error instanceof Deno.errors.AlreadyExists) return;
    throw error;
  }
  for (let folder = 0; folder < folders; folder++) {
    const name = folders === 1 ? path : `${path}/${String(folder).padStart(4, "0")}`;
    Deno.mkdirSync(name, { recursive: true });
    for (let n = folder; n < keys; n += folders) {
      Deno.openSync(`${name}/${String(n).padStart(8, "0")}`, { write: true, createNew: true })
        .close();
    }
  }
}

/**
 * Returns the milliseconds that each page took, restarting at the end of the bucket unless
 * `pagesMax` is infinite. Advances the store's clock by `passMs` before each page.
 */
async function listPages(
  store: FileStore,
  { bucket, delimiter, keys }: Shape,
  pagesMax: number,
  passMs = 0,
): Promise<number[]> {
  const times: number[] = [];
  let after: ListPosition | undefined = { kind: "start" };
  for (let listed = 0; times.length < pagesMax; listed += 1000) {
    clockMs += passMs;
    const started = performance.now();
    const page = await store.list(bucket, { prefix: "", delimiter, after, limit: 1000 });
    times.push(performance.now() - started);
    after = page.next;
    if (after === undefined && pagesMax === Infinity) break;
    if (after === undefined || listed >= keys) [after, listed] = [{ kind: "start" }, 0];
  }
  return times;
}
