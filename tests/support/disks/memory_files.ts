/** An in-memory file system for tests that do not depend on disk behavior. */

import type { Clock } from "../../../src/base/async/clock.ts";
import type { DirectoryEntry, Files, FileStat, OpenFile } from "../../../src/base/disk/files.ts";

interface FileNode {
  readonly kind: "file";
  readonly ino: number;
  bytes: Uint8Array<ArrayBuffer>;
  mtimeMs: number;
}

interface FolderNode {
  readonly kind: "directory";
  readonly ino: number;
  readonly entries: Map<string, Node>;
  mtimeMs: number;
}

type Node = FileNode | FolderNode;

export class MemoryFiles implements Files {
  readonly #clock: Clock;
  #lastIno = 1;
  readonly #root: FolderNode = { kind: "directory", ino: 1, entries: new Map(), mtimeMs: 0 };

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  stat(path: string): FileStat | undefined {
    const node = this.#find(path);
    if (node === undefined) return undefined;
    const { kind, ino, mtimeMs } = node;
    return { kind, size: kind === "file" ? node.bytes.length : 0, mtimeMs, dev: 1, ino };
  }

  statExpected(path: string): FileStat | undefined {
    return this.stat(path);
  }

  realPath(path: string): string | undefined {
    return this.#find(path) && path;
  }

  open(path: string): OpenFile | undefined {
    const node = this.#find(path);
    return node?.kind === "file" ? new MemoryFile(node) : undefined;
  }

  create(path: string): OpenFile {
    if (this.#find(path) !== undefined) throw new Deno.errors.AlreadyExists(path);
    const node: FileNode = {
      kind: "file",
      ino: ++this.#lastIno,
      bytes: new Uint8Array(),
      mtimeMs: this.#clock.now(),
    };
    this.#put(path, node);
    return new MemoryFile(node);
  }

  openWritable(path: string): Promise<OpenFile> {
    return Promise.resolve(this.open(path) ?? this.create(path));
  }

  link(path: string, name: string): boolean {
    const node = this.#find(path);
    if (node?.kind !== "file" || this.#find(name) !== undefined) return false;
    this.#put(name, node);
    return true;
  }

  rename(from: string, to: string): void {
    const node = this.#find(from);
    if (node === undefined) throw new Deno.errors.NotFound(from);
    this.#take(from);
    this.#put(to, node);
  }

  remove(path: string): boolean {
    if (this.#find(path)?.kind !== "file") return false;
    this.#take(path);
    return true;
  }

  discard(path: string): Promise<void> {
    this.remove(path);
    return Promise.resolve();
  }

  removeDirectory(path: string): boolean {
    const node = this.#find(path);
    if (node?.kind !== "directory" || node.entries.size > 0) return false;
    this.#take(path);
    return true;
  }

  makeDirectory(path: string): boolean {
    const node = this.#find(path);
    if (node?.kind === "directory") return false;
    if (node !== undefined) throw new Deno.errors.AlreadyExists(path);
    const mtimeMs = this.#clock.now();
    this.#put(path, { kind: "directory", ino: ++this.#lastIno, entries: new Map(), mtimeMs });
    return true;
  }

  /** Has no permissions, like Windows. */
  findAccess(): undefined {}
  setMode(): void {}
  setAcl(): void {}

  copyForeignAcls() {
    return [];
  }
  setOwner(): void {}

  findDetails(): undefined {}

  symlink(): never {
    throw new Deno.errors.NotSupported("this file system has no symbolic links");
  }

  setMtime(path: string, mtimeMs: number): void {
    const node = this.#find(path);
    if (node === undefined) throw new Deno.errors.NotFound(path);
    node.mtimeMs = mtimeMs;
  }

  async *readDirectory(path: string): AsyncGenerator<DirectoryEntry> {
    yield* await Promise.resolve(this.readDirectorySync(path));
  }

  readDirectorySync(path: string): DirectoryEntry[] {
    const node = this.#find(path);
    if (node?.kind !== "directory") return [];
    return Array.from(node.entries, ([name, { kind }]) => ({ name, kind }));
  }

  copy(from: string, to: string): Promise<void> {
    this.copySync(from, to);
    return Promise.resolve();
  }

  copySync(from: string, to: string): void {
    const node = this.#find(from);
    if (node?.kind !== "file") throw new Deno.errors.NotFound(from);
    using file = this.open(to) ?? this.create(to);
    file.writeSync(node.bytes);
  }

  sync(): Promise<void> {
    return Promise.resolve();
  }

  space() {
    const totalBytes = 2 ** 40;
    const freeBytes = 2 ** 39;
    return { totalBytes, freeBytes, totalFiles: Infinity, freeFiles: Infinity };
  }

  lock(): Disposable {
    return { [Symbol.dispose]: () => {} };
  }

  #find(path: string): Node | undefined {
    let node: Node | undefined = this.#root;
    for (const name of path.split("/").slice(1)) {
      if (node?.kind !== "directory") return undefined;
      node = node.entries.get(name);
    }
    return node;
  }

  #folder(path: string): { folder: FolderNode; name: string } {
    const slash = path.lastIndexOf("/");
    const folder = slash <= 0 ? this.#root : this.#find(path.slice(0, slash));
    if (folder === undefined) throw new Deno.errors.NotFound(path);
    if (folder.kind !== "directory") throw new Deno.errors.NotADirectory(path);
    return { folder, name: path.slice(slash + 1) };
  }

  #put(path: string, node: Node): void {
    const { folder, name } = this.#folder(path);
    folder.entries.set(name, node);
    folder.mtimeMs = this.#clock.now();
  }

  #take(path: string): void {
    const { folder, name } = this.#folder(path);
    folder.entries.delete(name);
    folder.mtimeMs = this.#clock.now();
  }
}

class MemoryFile implements OpenFile {
  readonly #node: FileNode;
  #at = 0;

  constructor(node: FileNode) {
    this.#node = node;
  }

  readSync(buffer: Uint8Array): number {
    const bytes = this.#node.bytes.subarray(this.#at, this.#at + buffer.length);
    buffer.set(bytes);
    this.#at += bytes.length;
    return bytes.length;
  }

  read(buffer: Uint8Array): Promise<number> {
    return Promise.resolve(this.readSync(buffer));
  }

  write(bytes: Uint8Array): Promise<void> {
    this.writeSync(bytes);
    return Promise.resolve();
  }

  writeSync(bytes: Uint8Array): void {
    const end = this.#at + bytes.length;
    const grown = new Uint8Array(Math.max(end, this.#node.bytes.length));
    grown.set(this.#node.bytes);
    grown.set(bytes, this.#at);
    this.#node.bytes = grown;
    this.#at = end;
  }

  seekSync(offset: number): void {
    this.#at = offset;
  }

  setMtime(mtimeMs: number): void {
    this.#node.mtimeMs = mtimeMs;
  }

  backdate(mtimeMs: number): Promise<void> {
    return Promise.resolve(this.setMtime(mtimeMs));
  }

  sync(): Promise<void> {
    return Promise.resolve();
  }

  close(): void {}

  [Symbol.dispose](): void {}
}
