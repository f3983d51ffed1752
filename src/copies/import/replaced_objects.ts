/** Preserves the content that an import or a restore replaces, which may exist nowhere else. */

import { dirname } from "node:path";
import { PRIVATE_FOLDER } from "../../base/disk/file_access.ts";
import { diskFiles } from "../../base/disk/files.ts";
import { S3Error } from "../../base/errors.ts";
import { systemReason } from "../../base/start_error.ts";
import { identify } from "../../store/damaged_objects.ts";
import type { StoredObject } from "../../store/model.ts";
import type { ObjectInfo, VersionAddress } from "../../store/object_store.ts";
import { digested } from "../../store/rules/copy_plan.ts";
import type { Store } from "../../store/store.ts";
import { NULL_VERSION } from "../../store/version_id.ts";
import type { Integrity } from "../../jobs/maintenance/integrity.ts";
import type { Successor } from "../../jobs/import_contract.ts";
import { ObjectProblem } from "./source_content.ts";

/** The part of a key that names its file. File names are limited to 255 bytes. */
const NAME_LENGTH_MAX = 200;

export class ReplacedObjects {
  readonly #store: Store<unknown>;
  readonly #files: Pick<Integrity, "keepAside"> | undefined;
  readonly #folder: string;
  #count = 0;

  /** `files` gives access to the files of a single server, even to those that are damaged. */
  constructor(store: Store<unknown>, dataDir: string, files?: Pick<Integrity, "keepAside">) {
    this.#store = store;
    this.#files = files;
    this.#folder = `${dataDir}/.replaced/${stampOf(Date.now())}-${crypto.randomUUID().slice(0, 8)}`;
  }

  /** Implements `Preserve`. */
  async preserve(target: VersionAddress, successor?: Successor): Promise<string | undefined> {
    const old = await this.#findReplaced(target);
    if (old === undefined) return undefined;
    const path = await successor?.hasContentOf(old.info)
      ? undefined
      : await this.#save(old).catch((cause) => {
        if (successor && isRepair(old.info, successor.info, cause)) return undefined;
        const reason =
          `it was left unchanged, because its content cannot be saved in ${this.#folder}`;
        throw new ObjectProblem(`${reason}: ${systemReason(cause)}`, { cause });
      });
    const now = await this.#findReplaced(target);
    if (now === undefined || identify(now.info) === identify(old.info)) return path;
    throw new ObjectProblem("it was left unchanged, because it is being written");
  }

  /** Returns the object that a version with the target's id would overwrite. */
  async #findReplaced(target: VersionAddress): Promise<StoredObject<unknown> | undefined> {
    const { bucket, key, versionId = NULL_VERSION } = target;
    const current = await this.#store.index.find({ bucket, key });
    const found = current?.info.versionId === undefined
      ? current
      : await this.#store.index.find({ bucket, key, versionId });
    return found?.kind === "object" ? found : undefined;
  }

  /** Durably saves the stored bytes, and the record with the key and the metadata next to them. */
  async #save(object: StoredObject<unknown>): Promise<string> {
    const { info } = object;
    const path = `${this.#folder}/${++this.#count}-${fileNameOf(`${info.bucket}/${info.key}`)}`;
    await Deno.mkdir(this.#folder, { recursive: true, mode: PRIVATE_FOLDER });
    try {
      await (this.#files?.keepAside(object, () => path) ?? this.#download(info, path));
    } catch (error) {
      diskFiles.remove(path);
      throw error;
    }
    const parts = await this.#store.findParts(info);
    await Deno.writeTextFile(`${path}.json`, JSON.stringify({ ...info, meta: info.meta, parts }));
    const root = dirname(this.#folder);
    await Promise.all(
      [path, `${path}.json`, this.#folder, root, dirname(root)].map(diskFiles.sync),
    );
    return path;
  }

  async #download(info: ObjectInfo, path: string): Promise<void> {
    using object = await this.#store.openStored({ ...info, isBackground: true });
    using file = diskFiles.create(path);
    for await (const chunk of digested(object.body(), undefined)) await file.write(chunk);
  }
}

/** Returns a lookup of the first content that was saved for a `BUCKET/KEY` after that time. */
export function indexReplaced(dataDir: string, atMs: number): (name: string) => string | undefined {
  const list = (path: string) => diskFiles.readDirectorySync(path).map(({ name }) => name).sort();
  const root = `${dataDir}/.replaced`;
  const paths = new Map<string, string>();
  for (const run of list(root).filter((it) => /^\d.*Z-\w{8}$/.test(it) && it > stampOf(atMs))) {
    for (const file of list(`${root}/${run}`)) {
      paths.getOrInsert(file.replace(/^\d+-/, ""), `${root}/${run}/${file}`);
    }
  }
  return (name) => paths.get(fileNameOf(name));
}

/** Yields every file in `.replaced` with the key that its record names, including the journal's. */
export async function* listReplaced(
  dataDir: string,
): AsyncGenerator<{ readonly path: string; readonly bucket: string; readonly key: string }> {
  const root = `${dataDir}/.replaced`;
  for (const { name: run } of diskFiles.readDirectorySync(root)) {
    const names = new Set(diskFiles.readDirectorySync(`${root}/${run}`).map(({ name }) => name));
    for (const name of names.values().filter((it) => names.has(`${it}.json`))) {
      const path = `${root}/${run}/${name}`;
      // A crash can leave a record incomplete.
      const { bucket, key } = await Deno.readTextFile(`${path}.json`).then(JSON.parse)
        .catch((error) => error instanceof SyntaxError ? {} : Promise.reject(error));
      if (typeof key === "string") yield { path, bucket, key };
    }
  }
}

function fileNameOf(name: string): string {
  return name.replace(/[^\w.-]/g, "_").slice(-NAME_LENGTH_MAX);
}

function stampOf(ms: number): string {
  return new Date(ms).toISOString().replaceAll(":", "");
}

/**
 * Returns whether the old bytes are unreadable, and the successor is what they should have been.
 */
function isRepair(old: ObjectInfo, successor: ObjectInfo, error: unknown): boolean {
  const isLost = error instanceof S3Error
    ? error.code !== "StorageFull"
    : (error as NodeJS.ErrnoException).code === "EIO";
  return isLost && old.etag === successor.etag && old.size === successor.size;
}
