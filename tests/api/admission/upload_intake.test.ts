import { assertEquals, assertRejects } from "@std/assert";
import { concat } from "@std/bytes/concat";
import {
  BODY_BYTES_IN_MEMORY,
  BodyMemory,
  TURNS_MAX,
} from "../../../src/api/admission/body_memory.ts";
import { createSharedLoad } from "../../../src/api/admission/shared_load.ts";
import { TURNOVER_MS } from "../../../src/api/admission/turnover.ts";
import { SLOW_UPLOAD_MS, UploadIntake } from "../../../src/api/admission/upload_intake.ts";
import type { Caller } from "../../../src/api/auth/keyring.ts";
import { SLOW_READ_BYTES } from "../../../src/base/http/read_pace.ts";
import { KiB, MiB } from "../../../src/base/limits.ts";
import { Staging } from "../../../src/store/staging.ts";
import { patternBytes } from "../../support/bytes.ts";
import { StepTimers } from "../../support/step_timers.ts";
import { TempDir } from "../../support/temp_dir.ts";
import { until } from "../../support/until.ts";

const ADMIN: Caller = { kind: "signed", accessKeyId: "KEY", role: "admin" };
const BODY = patternBytes(MiB);
const FULL_KIB = BODY_BYTES_IN_MEMORY / KiB;
let lastPort = 0;

interface Upload {
  /** The most that the client has sent at the time of each read. */
  readonly arrivingBytes: number;
  /** The KiB of 4 MiB that other uploads have reserved. */
  readonly othersKib?: number;
  readonly isForm?: true;
  readonly failsAt?: number;
  readonly port?: number;
  readonly stagedBytesMax?: number;
}

/** Receives BODY, and returns the read sizes with the KiB that were reserved during those reads. */
async function receive(
  { arrivingBytes, othersKib = KiB, isForm, failsAt, stagedBytesMax, port = ++lastPort }: Upload,
) {
  await using temp = await TempDir.make();
  const load = createSharedLoad();
  const memory = new BodyMemory(4 * MiB, load);
  using _others = await memory.take(othersKib * KiB, ADMIN, 4 * MiB);
  const client = { transport: "tcp", hostname: "192.0.2.1", port } as const;
  const reads = new Set<string>();
  const chunks: Uint8Array[] = [];
  try {
    using intake = new UploadIntake(memory, new Staging(temp.path), client);
    intake.limitStaging(stagedBytesMax ?? Infinity);
    if (!isForm) await intake.admit(ADMIN, BODY_BYTES_IN_MEMORY);
    let at = 0;
    await using reader = intake.wrap({
      read() {
        if (at >= (failsAt ?? Infinity)) return Promise.reject(new RangeError("disconnected"));
        if (at >= BODY.length) return Promise.resolve(undefined);
        reads.add(`${intake.readBytes} with ${load.bodies[0] - othersKib}`);
        return Promise.resolve(BODY.slice(at, at += Math.min(arrivingBytes, intake.readBytes)));
      },
      [Symbol.dispose]() {},
    });
    if (isForm) {
      chunks.push(await reader.read());
      await intake.admit(ADMIN, BODY_BYTES_IN_MEMORY);
    }
    for (let chunk; (chunk = await reader.read()) !== undefined;) {
      assertEquals(load.bodies[0] - othersKib, FULL_KIB, "the store's buffers are reserved");
      chunks.push(chunk);
    }
  } finally {
    assertEquals([load.bodies[0], [...Deno.readDirSync(temp.path)]], [othersKib, []]);
  }
  assertEquals(concat(chunks).toHex() === BODY.toHex(), true, "the bytes are unchanged");
  return [...reads];
}

const STAGED = `${SLOW_READ_BYTES} with 16`;
const DIRECT = `${256 * KiB} with ${FULL_KIB}`;

Deno.test("while memory is plentiful, an upload is not staged", async () => {
  assertEquals(await receive({ arrivingBytes: 10_000, othersKib: 0 }), [DIRECT]);
});

Deno.test("a slow upload reserves a small buffer until it is complete", async () => {
  assertEquals(await receive({ arrivingBytes: 10_000 }), [STAGED]);
});

Deno.test("a slow form is staged once it has been admitted", async () => {
  const reads = await receive({ arrivingBytes: 10_000, isForm: true });
  assertEquals(reads, [`${SLOW_READ_BYTES} with 0`, STAGED]);
});

Deno.test("a fast upload leaves staging, and reads on its connection stay large", async () => {
  const upload = { arrivingBytes: Infinity, port: ++lastPort };
  assertEquals(await receive(upload), [STAGED, DIRECT]);
  assertEquals(await receive(upload), [`${256 * KiB} with 16`, DIRECT]);
  const partlyFilled = await receive({ ...upload, arrivingBytes: 64 * KiB });
  assertEquals(partlyFilled, [`${256 * KiB} with 16`, DIRECT]);
});

Deno.test("staging ends at the handler's size limit", async () => {
  assertEquals(await receive({ arrivingBytes: 10_000, stagedBytesMax: 25_000 }), [STAGED, DIRECT]);
  assertEquals(await receive({ arrivingBytes: 10_000, stagedBytesMax: 0 }), [DIRECT]);
});

Deno.test("a fast upload remains staged while most of the memory is reserved", async () => {
  assertEquals(await receive({ arrivingBytes: Infinity, othersKib: 3 * KiB }), [STAGED]);
});

Deno.test("slow uploads that end together take turns, and a quick one overtakes them", async () => {
  await using temp = await TempDir.make();
  const memory = new BodyMemory(64 * MiB);
  using _others = await memory.take(16 * MiB, ADMIN, 16 * MiB);
  using uploads = new DisposableStack();
  const stored: UploadIntake[] = [];
  const upload = async (durationMs: number) => {
    const timers = new StepTimers();
    const client = { transport: "tcp", hostname: "192.0.2.1", port: ++lastPort } as const;
    const intake = uploads.use(new UploadIntake(memory, new Staging(temp.path), client, timers));
    await intake.admit(ADMIN, BODY_BYTES_IN_MEMORY);
    const chunks = [patternBytes(100)];
    await using reader = intake.wrap({
      read() {
        timers.pause(durationMs);
        return Promise.resolve(chunks.pop());
      },
      [Symbol.dispose]() {},
    });
    assertEquals(await reader.read(), patternBytes(100));
    stored.push(intake);
  };
  const slow = Array.from({ length: TURNS_MAX + 1 }, () => upload(SLOW_UPLOAD_MS));
  await until(() => stored.length >= TURNS_MAX, "the uploads that have a turn");
  await upload(0);
  assertEquals(stored.length, TURNS_MAX + 1, "one slow upload still waits");
  stored[0][Symbol.dispose]();
  await Promise.all(slow);
});

Deno.test("an upload that fails while it is staged leaves no file and no reservation", async () => {
  await assertRejects(() => receive({ arrivingBytes: 10_000, failsAt: 50_000 }), RangeError);
});

Deno.test("uploads wait for each other while they keep finishing, and are staged otherwise", async () => {
  const load = createSharedLoad();
  const memory = new BodyMemory(8 * BODY_BYTES_IN_MEMORY, load);
  const timers = new StepTimers();
  using uploads = new DisposableStack();
  const start = async () => {
    const client = { transport: "tcp", hostname: "192.0.2.1", port: ++lastPort } as const;
    const intake = uploads.use(new UploadIntake(memory, new Staging("unused"), client, timers));
    await intake.admit(ADMIN, BODY_BYTES_IN_MEMORY);
    return intake;
  };
  (await start())[Symbol.dispose]();
  const first = await start();
  for (let n = 0; n < 4; n++) await start();
  const sixth = start();
  const seventh = start();
  first[Symbol.dispose]();
  await sixth;
  assertEquals(load.bodies[0], 5 * FULL_KIB);
  await timers.pass(TURNOVER_MS);
  await seventh;
  assertEquals(load.bodies[0], 5 * FULL_KIB + 16);
});

Deno.test("an upload does not wait for the turnover of another user", async () => {
  const memory = new BodyMemory(16 * BODY_BYTES_IN_MEMORY);
  const timers = new StepTimers();
  const open = () => {
    const client = { transport: "tcp", hostname: "192.0.2.1", port: ++lastPort } as const;
    return new UploadIntake(memory, new Staging("unused"), client, timers);
  };
  const anonymous = { kind: "anonymous" } as const;
  {
    using finished = open();
    await finished.admit(ADMIN, BODY_BYTES_IN_MEMORY);
  }
  using _slow = await memory.take(3 * BODY_BYTES_IN_MEMORY, anonymous, Infinity);
  using intake = open();
  await intake.admit(anonymous, BODY_BYTES_IN_MEMORY);
  assertEquals(memory.usage(anonymous), (3 * FULL_KIB + 16) / (4 * FULL_KIB));
});
