/**
 * A fault-injecting disk. It counts file operations and SQL statements, and fails the n-th one or
 * all from the n-th on.
 */

import { DatabaseSync } from "node:sqlite";
import type { Database, Statement } from "../../src/base/disk/database.ts";
import { diskFiles, type Files, type OpenFile } from "../../src/base/disk/files.ts";
import { loseData } from "./lossy_disk.ts";

/**
 * With "once", only the n-th operation fails. With "onwards", all later ones fail too, as in a
 * crash.
 */
export type FaultMode = "once" | "onwards";

/** The error that a failing operation throws. */
export class InjectedFault extends Error {
  constructor(operation: string, n: number) {
    super(`operation ${n} failed on purpose: ${operation}`);
  }
}

export class FaultyDisk {
  readonly files: Files;
  /** The files that have not been closed, with their paths. */
  readonly openFiles = new Map<OpenFile, string>();
  readonly #n: number;
  readonly #mode: FaultMode;
  /** The inodes of new files that have not been synced. A failed sync loses their data. */
  readonly #unsynced = new Set<unknown>();
  #count = 0;
  #isArmed = false;

  constructor(n: number, mode: FaultMode, files = diskFiles) {
    this.files = this.#wrapFiles(files);
    this.#n = n;
    this.#mode = mode;
  }

  /** Starts counting operations. Earlier ones, such as those that open the store, succeed. */
  arm(): void {
    this.#isArmed = true;
  }

  /** Stops injecting faults. */
  disarm(): void {
    this.#isArmed = false;
  }

  /** Whether a fault has been injected. */
  get hasFailed(): boolean {
    return this.#count >= this.#n;
  }

  readonly openDatabase = (path: string): Database => {
    const database = new DatabaseSync(path);
    return {
      exec: (sql) => {
        this.#step(`exec ${sql}`);
        database.exec(sql);
      },
      prepare: (sql) => this.#wrapStatement(sql, database.prepare(sql) as unknown as Statement),
      close: () => database.close(),
    };
  };

  #step(operation: string): void {
    if (!this.#isArmed) return;
    this.#count++;
    const fails = this.#mode === "once" ? this.#count === this.#n : this.#count >= this.#n;
    if (fails) throw new InjectedFault(operation, this.#count);
  }

  #stepSync(path: string): void {
    try {
      this.#step(`sync ${path}`);
    } catch (error) {
      if (this.#unsynced.has(diskFiles.stat(path)?.ino)) loseData(path);
      throw error;
    }
  }

  #wrapStatement(sql: string, statement: Statement): Statement {
    return {
      setReturnArrays: (isWanted) => statement.setReturnArrays(isWanted),
      get: (...values) => (this.#step(sql), statement.get(...values)),
      all: (...values) => (this.#step(sql), statement.all(...values)),
      run: (...values) => (this.#step(sql), statement.run(...values)),
    };
  }

  #wrapFiles(files: Files): Files {
    return {
      lock: (path) => files.lock(path),
      stat: (path) => (this.#step(`stat ${path}`), files.stat(path)),
      statExpected: (path) => (this.#step(`stat ${path}`), files.statExpected(path)),
      realPath: (path) => (this.#step(`realPath ${path}`), files.realPath(path)),
      open: (path, toSync) => {
        this.#step(`open ${path}`);
        const file = files.open(path, toSync);
        return file === undefined ? undefined : this.#wrapFile(file, path);
      },
      create: (path, mode) => {
        this.#step(`create ${path}`);
        const file = files.create(path, mode);
        this.#unsynced.add(diskFiles.stat(path)?.ino);
        return this.#wrapFile(file, path);
      },
      openWritable: async (path) => {
        this.#step(`open ${path}`);
        return this.#wrapFile(await files.openWritable(path), path);
      },
      link: (path, name) => (this.#step(`link ${path} ${name}`), files.link(path, name)),
      rename: (from, to) => (this.#step(`rename ${from} ${to}`), files.rename(from, to)),
      remove: (path) => (this.#step(`remove ${path}`), files.remove(path)),
      discard: async (path) => {
        this.#step(`discard ${path}`);
        await files.discard(path);
      },
      removeDirectory: (path) => (this.#step(`rmdir ${path}`), files.removeDirectory(path)),
      makeDirectory: (path, mode) => (this.#step(`mkdir ${path}`), files.makeDirectory(path, mode)),
      findAccess: (path) => (this.#step(`stat ${path}`), files.findAccess(path)),
      setMode: (path, mode) => (this.#step(`chmod ${path}`), files.setMode(path, mode)),
      findDetails: (path) => files.findDetails(path),
      symlink: (target, path) => (this.#step(`symlink ${path}`), files.symlink(target, path)),
      setAcl: (path, ...acl) => (this.#step(`setfacl ${path}`), files.setAcl(path, ...acl)),
      copyForeignAcls: (from, to) => files.copyForeignAcls(from, to),
      setOwner: (path, ...ids) => (this.#step(`chown ${path}`), files.setOwner(path, ...ids)),
      setMtime: (path, mtime) => (this.#step(`utime ${path}`), files.setMtime(path, mtime)),
      readDirectory: (path) => (this.#step(`readdir ${path}`), files.readDirectory(path)),
      readDirectorySync: (path) => (this.#step(`readdir ${path}`), files.readDirectorySync(path)),
      copy: async (from, to) => {
        this.#step(`copy ${from} ${to}`);
        await files.copy(from, to);
        this.#unsynced.add(diskFiles.stat(to)?.ino);
      },
      copySync: (from, to) => (this.#step(`copy ${from} ${to}`), files.copySync(from, to)),
      sync: async (path) => {
        this.#stepSync(path);
        await files.sync(path);
        this.#unsynced.delete(diskFiles.stat(path)?.ino);
      },
      space: (path) => (this.#step(`statfs ${path}`), files.space(path)),
    };
  }

  #wrapFile(file: OpenFile, path: string): OpenFile {
    this.openFiles.set(file, path);
    const close = () => (this.openFiles.delete(file), file.close());
    return {
      readSync: (buffer) => (this.#step(`read ${path}`), file.readSync(buffer)),
      read: async (buffer) => {
        this.#step(`read ${path}`);
        return await file.read(buffer);
      },
      write: async (bytes) => {
        this.#step(`write ${path}`);
        await file.write(bytes);
      },
      writeSync: (bytes) => (this.#step(`write ${path}`), file.writeSync(bytes)),
      seekSync: (offset) => (this.#step(`seek ${path}`), file.seekSync(offset)),
      setMtime: (mtime) => (this.#step(`futime ${path}`), file.setMtime(mtime)),
      backdate: async (mtime) => {
        this.#step(`futime ${path}`);
        await file.backdate(mtime);
      },
      sync: async () => {
        this.#stepSync(path);
        await file.sync();
        this.#unsynced.delete(diskFiles.stat(path)?.ino);
      },
      close,
      [Symbol.dispose]: close,
    };
  }
}
