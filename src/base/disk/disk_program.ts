/**
 * The program of a disk's thread. The thread runs the text of these functions, which may therefore
 * refer only to globals.
 */

// deno-lint-ignore-file no-process-global -- the thread cannot use imports

import type { SystemCalls } from "./system_calls.ts";

/** A call of a method. Handle 0 stands for `SystemCalls`, and the others for what they opened. */
export type Call = readonly [handle: number, method: string, ...values: unknown[]];

export interface Reply {
  readonly value?: unknown;
  readonly error?: { readonly name: string; readonly message: string };
}

export type Mailbox = ReturnType<typeof openMailbox>;

/** The states of a mailbox. A call is abandoned when its caller no longer blocks for the reply. */
export const MAILBOX = { starting: 0, idle: 1, called: 2, abandoned: 3 } as const;

/** Opens the growable shared memory that holds one synchronous call, and then its reply. */
export function openMailbox(memory: SharedArrayBuffer) {
  const { Buffer } = process.getBuiltinModule("node:buffer");
  const v8 = process.getBuiltinModule("node:v8");
  /** The state, the message's length, and whether it is JSON, which is faster but has no bytes. */
  const header = new Int32Array(memory, 0, 3);
  const body = new Uint8Array(memory, header.byteLength);
  return {
    header,
    write(message: Call | Reply, isJson: boolean): void {
      const bytes = isJson ? Buffer.from(JSON.stringify(message)) : v8.serialize(message);
      if (bytes.length > body.length) memory.grow(header.byteLength + bytes.length);
      body.set(bytes);
      header[1] = bytes.length;
      header[2] = Number(isJson);
    },
    read(): unknown {
      const bytes = Buffer.from(body.subarray(0, header[1]));
      return header[2] ? JSON.parse(bytes.toString()) : v8.deserialize(bytes);
    },
  };
}

/** Returns a function that executes calls. A call that opens something returns its handle. */
export function createExecutor(system: SystemCalls): (call: Call) => unknown {
  const handles = new Map<number, object>();
  let nextHandle = 0;
  const add = (opened: object): number => (handles.set(nextHandle, opened), nextHandle++);
  const addFile = (file: ReturnType<SystemCalls["openSync"]>): number =>
    add(Object.assign(file, {
      takeSync(size: number) {
        const bytes = new Uint8Array(size);
        return bytes.subarray(0, file.readSync(bytes) ?? 0);
      },
      async take(size: number) {
        const bytes = new Uint8Array(size);
        return bytes.subarray(0, await file.read(bytes) ?? 0);
      },
    }));
  add({
    ...system,
    openSync: (path: string, how: Deno.OpenOptions) => addFile(system.openSync(path, how)),
    open: (path: string, how: Deno.OpenOptions) => system.open(path, how).then(addFile),
    // The time limit of a later fsync would be too short for a large copy.
    copyFile: (from: string, to: string) => system.copyFile(from, to).then(() => system.fsync(to)),
    openDirectory(path: string) {
      const entries = system.readDir(path);
      const take = async (count: number): Promise<unknown[]> => {
        const batch = [];
        for (let next; batch.length < count && !(next = await entries.next()).done;) {
          batch.push(next.value);
        }
        return batch;
      };
      return add({ take, close: () => void entries.return().catch(() => {}) });
    },
    openDatabase(path: string, readOnly: boolean) {
      const sqlite = process.getBuiltinModule("node:sqlite");
      const database = new sqlite.DatabaseSync(path, { readOnly });
      const statements = new Map<string, ReturnType<typeof database.prepare>>();
      return add(Object.assign(database, {
        query(sql: string, method: "get" | "all" | "run", isTuples: boolean, values: null[]) {
          const statement = statements.getOrInsertComputed(sql, () => database.prepare(sql));
          Reflect.get(statement, "setReturnArrays").call(statement, isTuples);
          return statement[method](...values);
        },
        copyFile: (to: string, rate: number) => sqlite.backup(database, to, { rate }),
      }));
    },
  });
  // A disk changes threads, and a closed handle of one thread must not be valid in the next.
  nextHandle = Math.ceil(Math.random() * 2 ** 52);
  return ([handle, method, ...values]) => {
    const target = handles.get(handle);
    if (target === undefined) throw new Deno.errors.BadResource("the file has been closed");
    if (method === "close") handles.delete(handle);
    return Reflect.get(target, method).apply(target, values);
  };
}

/** Returns the thread's message handler. A message without a call announces one in the mailbox. */
export function serveCalls(
  { header, read, write }: Mailbox,
  states: typeof MAILBOX,
  execute: (call: Call) => unknown,
  post: (message: [id: number, reply: Reply], transfer: ArrayBufferLike[]) => void,
): (message: { data: [id: number, call: Call] | null }) => Promise<void> {
  // Calls come in bursts, and waking a thread that waits here is much cheaper than a message.
  const [LINGER_MS, BURST_MS_MAX] = [0.3, 5];
  const failure = (error: Error): Reply => ({
    error: { ...error, name: error.name, message: error.message },
  });
  const finish = (): void => {
    const isAbandoned = Atomics.exchange(header, 0, states.idle) === states.abandoned;
    if (isAbandoned) post([0, read() as Reply], []);
    else Atomics.notify(header, 0);
  };
  finish();
  return async ({ data }) => {
    if (data !== null) {
      const reply: Reply = await Promise.try(execute, data[1])
        .then((value) => ({ value }), failure);
      // Frees written bytes without waiting for the garbage collector.
      if (data[1][2] instanceof Uint8Array) (data[1][2].buffer as ArrayBuffer).transfer(0);
      return post([data[0], reply], reply.value instanceof Uint8Array ? [reply.value.buffer] : []);
    }
    const endMs = performance.now() + BURST_MS_MAX;
    while (Atomics.load(header, 0) !== states.idle) {
      try {
        const call = read() as Call;
        const value = execute(call);
        write({ value }, call[0] === 0 || typeof value !== "object");
      } catch (error) {
        write(failure(error as Error), true);
      }
      finish();
      if (performance.now() > endMs) return;
      Atomics.wait(header, 0, states.idle, LINGER_MS);
    }
  };
}
