/**
 * Measures list pages. For zs3, buckets are created as empty files in the data directory before the
 * server starts.
 */

import { printLine } from "../../src/cli/print.ts";
import { Connection } from "../harness/connection.ts";
import { pathOf, putObjects } from "../harness/objects.ts";
import type { Draft } from "../harness/requests.ts";
import { BUCKET, type Subject } from "../harness/subject.ts";
import type { Bench, Measure } from "./bench.ts";
import { rateOf, runTimed } from "./request_loads.ts";

export interface Shape {
  readonly bucket: string;
  readonly keys: (largeKeys: number) => number;
  readonly folders: number;
  readonly delimiter: "" | "/";
}

export const SMALL: Shape = { bucket: "small", keys: () => 10_000, folders: 1, delimiter: "" };
export const FLAT: Shape = { bucket: "flat", keys: (large) => large, folders: 1, delimiter: "" };
export const DEEP: Shape = { bucket: "deep", keys: (large) => large, folders: 1000, delimiter: "" };
export const FOLDERS: Shape = { ...DEEP, delimiter: "/" };

const PAGE = 1000;
/** The prefix of the keys that are uploaded to other servers. */
const LISTED = "listed";

/**
 * Measures pages per second while cycling through all pages. Servers other than zs3 receive the
 * keys through PUT requests.
 */
export function listPages(shape: Shape, connections: number): Measure {
  return async (bench, name) => {
    const isFiles = name.startsWith("zs3");
    const subject = isFiles
      ? await bench.use(name, await listedFolder(bench, name))
      : await useWithKeys(bench, name, shape);
    const bucket = isFiles ? shape.bucket : BUCKET;
    const drafts = pageDrafts(shape, shape.keys(bench.options.keys), bucket);
    return rateOf(await runTimed(bench, drafts, connections, subject));
  };
}

/**
 * Returns a directory whose data directory holds buckets that zs3 has fully indexed. The large
 * buckets are included only if the run uses them.
 */
export async function listedFolder(bench: Bench, name: string): Promise<string> {
  const dir = `${bench.dir}/lists-of-${name}`;
  const { isLarge, keys } = bench.options;
  await bench.once(dir, async () => {
    await Deno.mkdir(dir);
    const shapes = isLarge ? [SMALL, FLAT, DEEP] : [SMALL];
    for (const shape of shapes) createFiles(`${dir}/data/${shape.bucket}`, shape, keys);
    const subject = await bench.use(name, dir);
    const start = performance.now();
    for (const shape of shapes) await listAll(subject, shape, keys);
    const seconds = ((performance.now() - start) / 1000).toFixed(1);
    printLine(Deno.stderr, `${name} indexed all files in ${seconds} s`);
  });
  return dir;
}

async function useWithKeys(bench: Bench, name: string, shape: Shape): Promise<Subject> {
  const subject = await bench.use(name);
  const objects = { folder: LISTED, count: shape.keys(bench.options.keys), sizeBytes: 0 };
  await bench.once(`objects ${LISTED} in ${name}`, () => putObjects(objects, subject));
  return subject;
}

function createFiles(path: string, shape: Shape, largeKeys: number): void {
  const count = shape.keys(largeKeys);
  const perFolder = Math.ceil(count / shape.folders);
  for (let n = 0; n < count; n++) {
    const file = `${path}/${keyOf(shape, n, count)}`;
    if (n % perFolder === 0) Deno.mkdirSync(file.replace(/[^/]*$/, ""), { recursive: true });
    Deno.openSync(file, { write: true, createNew: true }).close();
  }
}

async function listAll(subject: Subject, shape: Shape, largeKeys: number): Promise<void> {
  using connection = await Connection.open(subject);
  const drafts = pageDrafts({ ...shape, delimiter: "" }, shape.keys(largeKeys), shape.bucket);
  for (const draft of drafts) await connection.ask(draft);
}

/**
 * Returns a request for each full page, using `start-after`. With a delimiter there is a single
 * page of common prefixes.
 */
function pageDrafts(shape: Shape, count: number, bucket: string): Draft[] {
  const pages = shape.delimiter === "" ? Math.max(1, Math.floor(count / PAGE)) : 1;
  const delimiter = shape.delimiter === "" ? [] : [["delimiter", shape.delimiter] as const];
  const prefix = bucket === BUCKET ? `${LISTED}/` : "";
  const keyBefore = (n: number) =>
    bucket === BUCKET
      ? pathOf({ folder: LISTED }, n).slice(BUCKET.length + 2)
      : keyOf(shape, n, count);
  return Array.from({ length: pages }, (_, page) => ({
    method: "GET",
    path: `/${bucket}`,
    query: [
      ["list-type", "2"],
      ["prefix", prefix],
      ...delimiter,
      ...(page === 0 ? [] : [["start-after", keyBefore(page * PAGE - 1)] as const]),
    ],
  }));
}

/** Returns the n-th key in list order. */
function keyOf({ folders }: Shape, n: number, count: number): string {
  const name = String(n).padStart(8, "0");
  const perFolder = Math.ceil(count / folders);
  return folders === 1 ? name : `${String(Math.floor(n / perFolder)).padStart(4, "0")}/${name}`;
}
