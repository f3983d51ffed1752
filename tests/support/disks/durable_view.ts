/**
 * Models what a power failure would leave of a temporary directory, by the rules of POSIX: a file
 * has the content of its last fsync, and a directory has the entries of its last fsync. The model
 * observes Deno's calls on this thread, so it does not see the fsyncs of SQLite or of a worker.
 */

import { assert, assertEquals } from "@std/assert";
import { hash } from "node:crypto";
import { lstatSync, readdirSync } from "node:fs";
import { basename, dirname } from "node:path";
import { TempDir } from "../temp_dir.ts";

export class DurableView implements AsyncDisposable {
  /** The new paths of the files that were renamed before their content was durable. */
  readonly torn: string[] = [];
  /** The paths of the completed fsyncs. */
  readonly synced: string[] = [];
  /** The result of `readState` at the start of each inode's last fsync. */
  readonly #states = new Map<number, readonly string[]>();
  readonly #cleanup = new AsyncDisposableStack();

  static async make(...folders: string[]): Promise<DurableView> {
    const temp = await TempDir.make();
    for (const folder of folders) Deno.mkdirSync(`${temp.path}/${folder}`, { recursive: true });
    const view = new DurableView(temp.path);
    view.#cleanup.use(temp);
    view.syncAll();
    return view;
  }

  private constructor(readonly path: string) {
    const { open, openSync, renameSync } = Deno;
    this.#cleanup.defer(() => void Object.assign(Deno, { open, openSync, renameSync }));
    Deno.open = async (path, how) => this.#observe(await open(path, how), path);
    Deno.openSync = (path, how) => this.#observe(openSync(path, how), path);
    Deno.renameSync = (from, to) => {
      renameSync(from, to);
      if (lstatSync(to).isFile() && !this.#isSynced(to)) this.torn.push(to);
    };
  }

  /** Makes the present state durable, as sync(1) does. */
  syncAll(): void {
    this.#states.clear(); // A new entry may get the inode of a removed one.
    for (const path of listTree(this.path)) this.#states.set(lstatSync(path).ino, readState(path));
    this.torn.length = 0;
  }

  /** Returns whether the path, or its absence, would survive. */
  hasDurableName(path: string): boolean {
    if (path === this.path) return true;
    const parent = dirname(path);
    const start = `${basename(path)}/`;
    const find = (entries = []) => entries.find((entry) => entry.startsWith(start));
    return find(this.#states.get(lstatSync(parent).ino)) === find(readState(parent)) &&
      this.hasDurableName(parent);
  }

  /** Asserts that a power failure would leave the path and everything below it as it is. */
  assertDurable(path = this.path): void {
    assert(this.hasDurableName(path), `a power failure could lose the name ${path}`);
    const lost = listTree(path).filter((each) => !this.#isSynced(each));
    assertEquals(lost, [], "a power failure could change these paths");
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#cleanup.disposeAsync();
  }

  #isSynced(path: string): boolean {
    return readState(path).join() === (this.#states.get(lstatSync(path).ino) ?? []).join();
  }

  #observe(file: Deno.FsFile, path: string): Deno.FsFile {
    for (const name of ["sync", "syncData", "syncSync", "syncDataSync"]) {
      const sync = file[name].bind(file);
      file[name] = () => {
        const { ino } = file.statSync();
        const state = readState(path);
        const record = () => {
          this.#states.set(ino, state);
          this.synced.push(path);
        };
        return sync()?.then(record) ?? record();
      };
    }
    return file;
  }
}

/** Returns a directory's entries as NAME/INODE, or the hash of a file that has content. */
function readState(path: string): string[] {
  const find = (each: string) => lstatSync(each, { throwIfNoEntry: false });
  const stat = find(path);
  if (stat?.isDirectory()) {
    return readdirSync(path).sort().map((name) => `${name}/${find(`${path}/${name}`)?.ino}`);
  }
  return stat?.isFile() && stat.size > 0 ? [hash("md5", Deno.readFileSync(path))] : [];
}

function listTree(path: string): string[] {
  const names = lstatSync(path).isDirectory() ? readdirSync(path) : [];
  return [path, ...names.flatMap((name) => listTree(`${path}/${name}`))];
}
