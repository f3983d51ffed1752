/** The worker that derives one key for scrypt.ts. */

import { scrypt, type ScryptOptions } from "hash-wasm";

const port = globalThis as unknown as MessagePort;
port.onmessage = async ({ data }: MessageEvent<ScryptOptions>): Promise<void> =>
  port.postMessage(await scrypt({ ...data, outputType: "binary" }));
