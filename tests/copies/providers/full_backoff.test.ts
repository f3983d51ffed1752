import { assertThrows } from "@std/assert";
import { MiB } from "../../../src/base/limits.ts";
import { FullBackoff } from "../../../src/copies/remote/full_backoff.ts";
import { RemoteError } from "../../../src/copies/remote/remote_error.ts";

Deno.test("the pause after a late refusal grows with the wasted bytes, and spares smaller files", () => {
  let nowMs = 0;
  const backoff = new FullBackoff({ elapsed: () => nowMs, now: () => nowMs });
  const size = 40 * MiB;
  const assertPause = (sentBytes: number, seconds: number) => {
    backoff.noteFailure(new RemoteError("QuotaExceeded", "full"), size, sentBytes);
    backoff.requireRoom(size - 1);
    backoff.noteStored(size - 1);
    nowMs += 1000 * seconds - 1;
    const until = `wait until ${new Date(nowMs + 1).toISOString()}`;
    assertThrows(() => backoff.requireRoom(size), RemoteError, until);
    nowMs++;
    backoff.requireRoom(size);
  };
  assertPause(size, 40);
  assertPause(size / 2, 60);
  assertPause(1000 * size, 6 * 3600);
  backoff.noteStored(size);
  backoff.noteFailure(new RemoteError("Unreachable", "down"), size, size);
  assertPause(size, 40);
});
