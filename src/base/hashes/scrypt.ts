/** Derives keys from secrets with scrypt (RFC 7914). One derivation needs 16 MiB of memory. */

import { scrypt } from "node:crypto";
import { scrypt as wasmScrypt, type ScryptOptions } from "hash-wasm";
import { nextTurn } from "../async/concurrency.ts";
import { KeyedQueue } from "../async/keyed_queue.ts";
import { collectGarbage, HAS_FAST_COLLECTION } from "../collect_garbage.ts";
import { isMemoryTight } from "../memory.ts";
import { startWorker } from "../start_worker.ts";

/** The cost parameters. Stored data and the peer protocol depend on them. */
export const SCRYPT_COST = { N: 2 ** 14, r: 8, p: 1 } as const;

const derivations = new KeyedQueue();
let mayPause = true;

/**
 * Keeps later derivations from pausing this thread, for a node whose peers give up on it after two
 * seconds. The worker doubles a derivation's CPU time, and leaves about 8 MB behind once.
 */
export function keepScryptOffThread(): void {
  mayPause = false;
}

/**
 * Derives a key of `length` bytes, which may pause the calling thread for about 80 ms. The native
 * version serves a process in which a forced collection is not worth its cost, such as a test run.
 */
export function deriveScryptKey(secret: string, salt: string, length: number): Promise<Uint8Array> {
  if (HAS_FAST_COLLECTION || isMemoryTight()) {
    return derivations.run("", () => deriveInWasm(secret, salt, length));
  }
  return new Promise((resolve, reject) =>
    scrypt(
      secret,
      salt,
      length,
      SCRYPT_COST,
      (error, key) => error === null ? resolve(key) : reject(error),
    )
  );
}

/**
 * Derives the key in WebAssembly memory, which does not come from `malloc`. Once glibc has freed a
 * block of 16 MiB, it retains up to twice as much free memory in every arena (see M_MMAP_THRESHOLD
 * in mallopt(3)). The native scrypt therefore leaves 17 MB in each thread that has run it.
 */
async function deriveInWasm(
  password: string,
  saltText: string,
  hashLength: number,
): Promise<Uint8Array> {
  // Given a string with non-ASCII characters as the salt, hash-wasm derives a wrong key.
  const salt = new TextEncoder().encode(saltText);
  const cost = { costFactor: SCRYPT_COST.N, blockSize: SCRYPT_COST.r, parallelism: SCRYPT_COST.p };
  const options = { password, salt, hashLength, ...cost };
  if (!mayPause) return await deriveInWorker(options);
  const key = await wasmScrypt({ ...options, outputType: "binary" });
  // Each call has a memory of its own, which must be released before the next one starts.
  await nextTurn();
  collectGarbage();
  return key;
}

function deriveInWorker(options: ScryptOptions): Promise<Uint8Array> {
  const worker = startWorker(import.meta.resolve("./scrypt_program.ts"), "zs3 scrypt");
  return new Promise<Uint8Array>((resolve, reject) => {
    worker.onmessage = ({ data }) => resolve(data);
    worker.onerror = (event) => {
      event.preventDefault();
      reject(new Error(`scrypt failed: ${event.message}`));
    };
    worker.postMessage(options);
  }).finally(() => worker.terminate());
}
