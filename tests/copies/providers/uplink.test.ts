/** Tests the concurrency of uploads on a simulated line, which its connections share equally. */

import { assert } from "@std/assert";
import { KiB, MiB } from "../../../src/base/limits.ts";
import { Uplink } from "../../../src/copies/remote/uplink.ts";

const STEP_MS = 50;
const RESPONSE_MS = 200;
const IDLE_MS = 60_000;
const BUFFER_BYTES = 4 * MiB;

/** Runs 32 senders for five minutes. A write returns as soon as the rest fits in the buffer. */
async function simulate(bitsPerSecond: number, size: number) {
  let nowMs = 0;
  let sentBytes = 0;
  let timeouts = 0;
  let uploadsMax = 0;
  const uplink = new Uplink({ elapsed: () => nowMs });
  const uploads = new Set();
  const { signal } = new AbortController();
  const start = async () => {
    uploads.add({ turn: await uplink.admit(size, signal), left: size, progressMs: nowMs });
  };
  for (let n = 0; n < 32; n++) start();
  const stepBytes = bitsPerSecond / 8 * STEP_MS / 1000;
  for (; nowMs < 300_000; nowMs += STEP_MS) {
    for (let n = 0; n < 4; n++) await Promise.resolve();
    uploadsMax = Math.max(uploadsMax, uploads.size);
    const sending = [...uploads].filter(({ left }) => left > 0);
    for (const upload of sending) {
      const bytes = Math.min(upload.left, stepBytes / sending.length);
      sentBytes += bytes;
      if (upload.left > BUFFER_BYTES) upload.progressMs = nowMs;
      if ((upload.left -= bytes) === 0) upload.answerMs = nowMs + RESPONSE_MS;
    }
    for (const upload of uploads) {
      const isLate = nowMs - upload.progressMs > IDLE_MS + upload.turn.drainMs;
      if (isLate) timeouts++;
      else if (nowMs >= upload.answerMs) upload.turn.noteArrived();
      else continue;
      uploads.delete(upload);
      upload.turn[Symbol.dispose]();
      start();
    }
  }
  return { usage: sentBytes / (stepBytes * nowMs / STEP_MS), timeouts, uploadsMax };
}

Deno.test("uploads use 80% of any line from 1 Mbit/s, and none times out", async () => {
  for (const bitsPerSecond of [1e6, 10e6, 100e6]) {
    for (const size of [30 * KiB, 1_000_000, 16 * MiB]) {
      // 32 small files for each response time cannot fill a fast line.
      if (32 * size * 8 < bitsPerSecond) continue;
      const result = await simulate(bitsPerSecond, size);
      const what = JSON.stringify({ bitsPerSecond, size, ...result });
      assert(result.usage >= 0.8 && result.timeouts === 0, what);
      if (bitsPerSecond === 1e6 && size >= 1_000_000) assert(result.uploadsMax <= 3, what);
    }
  }
});
