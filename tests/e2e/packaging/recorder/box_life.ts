/** Takes one box through every kind of trouble, and checks its promises after each recording. */

import { hash } from "node:crypto";
import { assert, assertEquals } from "@std/assert";
import { patternBytes } from "../../../support/bytes.ts";
import { watchLogLine } from "../../../support/internal_errors.ts";
import type { SeededRandom } from "../../../support/seed.ts";
import { until } from "../../../support/until.ts";
import { type Box, CLOCK_FILE, DISK, type Endpoint, QUOTA_BYTES } from "./fleet.ts";

const KiB = 1024;
const HOUR_MS = 3_600_000;
/** The bytes that a box may have in flight, unless it sends one file alone. */
const WINDOW_BYTES = QUOTA_BYTES / 16;
/** The space that a write on a full disk needs apart from its body. */
const MARGIN_BYTES = 256 * KiB;

const APPENDS = 3; // the requests for one recording

interface Recording {
  readonly key: string;
  readonly size: number;
  readonly md5: string;
  /** The hashes of the shorter states of a recording that was appended to. */
  readonly earlier: readonly string[];
  /** The error of the clock that dated a recording which was written as a file. */
  readonly clockOffsetMs?: number;
}

/** The way in which a box's application stores a recording. */
export type Camera = "uploads" | "writes files" | "appends";

export class BoxLife {
  /** The events so far, which a failure prints. */
  readonly story: string[] = [];
  /** The acknowledged recordings, in the order of their arrival. */
  readonly recordings: Recording[] = [];
  refused = 0;
  dropped = 0;
  /** The keys that are neither on the box nor complete at the center. */
  lost = new Set<string>();
  readonly #box: Box;
  readonly #center: Endpoint;
  readonly #random: SeededRandom;
  readonly #camera: Camera;
  #uploads = 0;
  #isDiskFull = false;

  constructor(box: Box, center: Endpoint, random: SeededRandom, camera: Camera) {
    this.#camera = camera;
    this.#box = box;
    this.#center = center;
    this.#random = random;
  }

  async run(): Promise<void> {
    await this.#reset();
    await using log = this.#camera === "writes files" ? await this.#openLog() : undefined;
    await this.#recordSome();
    for (const event of this.#planEvents()) {
      await event();
      await this.#recordSome();
    }
    await this.#finish();
    if (log) assert((await this.#box.api.list("rec")).has("app.log"), "an open log was removed");
  }

  /** Starts a program of another user that keeps an old log open, and never writes to it again. */
  async #openLog(): Promise<AsyncDisposable> {
    const { shell } = this.#box.machine;
    const pid = await shell(
      `exec 3>"$1"; echo started >&3; chmod 644 "$1"; touch -d '2 years ago' "$1"
      setsid sleep 3600 </dev/null >/dev/null 2>&1 & echo $!`,
      `${DISK}/zs3/rec/app.log`,
    );
    return { [Symbol.asyncDispose]: () => shell('kill "$1"', pid) };
  }

  /** Merges the troubles at random. Each has a beginning and an end, in that order. */
  #planEvents(): (() => unknown)[] {
    const random = this.#random;
    const lateMs = -random.pick([HOUR_MS, 400 * 24 * HOUR_MS]);
    const troubles = [
      [() => this.#setLine("down"), () => this.#setLine("slow"), () => this.#setLine("down")],
      [() => this.#fillDisk(), () => this.#fillDisk(), () => this.#clearDisk()],
      [() => this.#kill(0)],
      // libfaketime would shift only QEMU's own calls.
      this.#box.isArm ? [] : [() => this.#kill(lateMs), () => this.#setClock(0)],
    ];
    const events = [];
    while (troubles.some((steps) => steps.length > 0)) {
      events.push(random.pick(troubles.filter((steps) => steps.length > 0)).shift());
    }
    return events;
  }

  /** Gives the box an empty disk and a correct clock, and empties its prefix at the center. */
  async #reset(): Promise<void> {
    const { name, machine, api } = this.#box;
    api.clockOffsetMs = 0; // A failed seed may have ended with a late clock.
    const empty = `rm -rf ${DISK}/*; echo +0 >${CLOCK_FILE}; : >"$1/log"`;
    await machine.shell(`systemctl stop zs3; ${empty}`, machine.dir);
    for (const key of (await this.#listCopies()).keys()) {
      await this.#center.send("DELETE", `/fleet/${name}/${key}`);
    }
    this.#setLine("up");
    await machine.shell("systemctl start zs3");
    await this.#untilServing();
  }

  #setLine(state: "up" | "slow" | "down"): void {
    const { line } = this.#box;
    this.story.push(`line ${state}`);
    line.conditions.isDown = state === "down";
    line.conditions.bytesPerSecond = state === "slow" ? 200 * KiB : Infinity;
    if (state === "down") line.disconnect();
  }

  async #fillDisk(): Promise<void> {
    this.story.push("a log fills the disk");
    this.#isDiskFull = true;
    await this.#box.machine.shell(`cat /dev/zero >>${DISK}/log || true`);
  }

  async #clearDisk(): Promise<void> {
    this.story.push("the log is removed");
    this.#isDiskFull = false;
    await this.#box.machine.shell(`rm -f ${DISK}/log`);
  }

  /** Kills the server during an upload. systemd starts it again, with the given clock. */
  async #kill(clockOffsetMs: number): Promise<void> {
    const { machine, api } = this.#box;
    this.story.push(`kill -9, and a clock that is off by ${clockOffsetMs} ms`);
    const killing = machine.shell(
      `kill -9 $(systemctl show --value -p MainPID zs3); echo "$1" >${CLOCK_FILE}`,
      formatOffset(clockOffsetMs),
    );
    const last = this.#camera === "writes files" ? undefined : await this.#uploadUntilKilled();
    await killing;
    api.clockOffsetMs = clockOffsetMs;
    await this.#untilServing();
    // The server may have stored the last recording without acknowledging it.
    if (last && (await api.list("rec")).get(last.key) === last.md5) this.#keep(last);
    await this.#checkLosses(false);
  }

  /** Returns the recording whose request got no response. */
  async #uploadUntilKilled(): Promise<Recording> {
    for (;;) {
      const { recording, status, text } = await this.#upload();
      if (status === undefined) return recording;
      const isRefused = status === 507 && this.#isDiskFull;
      assert(status === 200 || status === 404 || isRefused, `${recording.key}: ${status} ${text}`);
    }
  }

  #keep(recording: Recording): void {
    if (this.recordings.at(-1)?.key === recording.key) this.recordings.pop();
    this.recordings.push(recording);
  }

  /** Sets the clock of the running server, as NTP does. */
  async #setClock(offsetMs: number): Promise<void> {
    this.story.push("the clock is set");
    await this.#box.machine.shell(`echo "$1" >${CLOCK_FILE}`, formatOffset(offsetMs));
    this.#box.api.clockOffsetMs = offsetMs;
    await this.#untilServing();
  }

  #untilServing(): Promise<void> {
    return until(() => this.#box.api.list("rec").then(() => true, () => false), "the box");
  }

  async #recordSome(): Promise<void> {
    const count = 3 + this.#random.below(4);
    if (this.#camera === "writes files") return await this.#writeFiles(count);
    for (let left = count; left > 0; left--) {
      const { recording, status, text } = await this.#upload();
      if (status !== 200 && status !== 404) await this.#checkRefusal(recording, status, text);
      await this.#checkLosses(true);
    }
  }

  #drawBody(): Uint8Array {
    const size = (this.#random.oneIn(6) ? 10 : 150 + this.#random.below(250)) * KiB;
    return patternBytes(size, ++this.#uploads);
  }

  /**
   * Returns the result of the last request, with the state that it asked for. The names count down,
   * so that the order of the keys differs from that of their arrival.
   */
  async #upload() {
    const key = `${9999 - this.#uploads}.mp4`;
    const body = this.#drawBody();
    const appends = this.#camera === "appends";
    const step = appends ? Math.ceil(body.length / APPENDS) : body.length;
    let earlier: readonly string[] = [];
    for (let offset = 0;; offset += step) {
      const recording = recordingOf(key, body.subarray(0, offset + step), earlier);
      const headers = appends ? { "x-amz-write-offset-bytes": String(offset) } : {};
      const { status, text } = await this.#box.api
        .send("PUT", `/rec/${key}`, body.subarray(offset, offset + step), headers)
        .catch((error) => ({ status: undefined, text: String(error) }));
      this.story.push(`${key} of ${recording.size} bytes: ${status}`);
      // A full disk may leave only the recording's own beginning to be removed.
      assert(status !== 404 || (offset > 0 && this.#isDiskFull), `${key}: ${status} ${text}`);
      if (status === 200) this.#keep(recording);
      if (status !== 200 || recording.size === body.length) return { recording, status, text };
      earlier = [...earlier, recording.md5];
    }
  }

  /** Moves finished clips into the bucket's directory, and waits until the bucket fits. */
  async #writeFiles(count: number): Promise<void> {
    const { machine, api } = this.#box;
    for (let left = count; left > 0; left--) {
      const key = `${9999 - this.#uploads}.mp4`;
      const body = this.#drawBody();
      await Deno.writeFile(`${machine.dir}/clip`, body);
      const result = await machine.shell(
        `if install -m 644 "$1" ${DISK}/clip 2>/dev/null; then
          touch -d "$2" ${DISK}/clip && mv ${DISK}/clip "${DISK}/zs3/rec/$3" && echo written
        else rm -f ${DISK}/clip; echo refused; fi`,
        `${machine.dir}/clip`,
        new Date(Date.now() + api.clockOffsetMs).toISOString(),
        key,
      );
      this.story.push(`${key} of ${body.length / KiB} KiB: ${result}`);
      assert(result === "written" || this.#isDiskFull, `${key} was ${result}`);
      const { clockOffsetMs } = api;
      if (result === "written") this.#keep({ ...recordingOf(key, body), clockOffsetMs });
      else this.refused++;
    }
    await until(async () => sum(await this.#listSizes()) <= QUOTA_BYTES, "a bucket that fits");
    await this.#checkLosses(true);
  }

  /** Returns the sizes of the recordings on the box. */
  async #listSizes(): Promise<number[]> {
    const onBox = await this.#box.api.list("rec");
    return this.recordings.filter(({ key }) => onBox.has(key)).map(({ size }) => size);
  }

  /** A recording may be refused only on a full disk, and only if no drop would admit it. */
  async #checkRefusal({ key, size }: Recording, status: number, text: string): Promise<void> {
    assert(status === 507 && this.#isDiskFull, `${key} was refused: ${status} ${text}`);
    const sizes = await this.#listSizes();
    const droppable = sum(sizes) - Math.max(WINDOW_BYTES, ...sizes);
    assert(droppable < size + MARGIN_BYTES, `${key} was refused, but ${droppable} bytes could go`);
    this.refused++;
  }

  /** Each new loss must be counted, and only the files in flight may be older and still unsent. */
  async #checkLosses(isAfterOneWrite: boolean): Promise<void> {
    const { api } = this.#box;
    const onBox = await api.list("rec");
    const copies = await this.#listCopies();
    const { text } = await api.send("GET", "/_zs3/metrics");
    const dropped = Number(/^zs3_dropped_unsent_total{bucket="rec"} (.*)$/m.exec(text)?.[1]);
    for (const { key, md5, earlier } of this.recordings) {
      assertEquals(onBox.get(key) ?? md5, md5, key);
      assert([md5, ...earlier].includes(copies.get(key) ?? md5), `the copy of ${key} differs`);
    }
    const unsent = this.recordings.filter(({ key, md5 }) => copies.get(key) !== md5);
    const lost = unsent.filter(({ key }) => !onBox.has(key));
    const fresh = lost.filter(({ key }) => !this.lost.has(key));
    if (dropped !== this.dropped || fresh.length > 0) {
      this.story.push(`  lost ${fresh.map(({ key }) => key)}, counted ${dropped - this.dropped}`);
    }
    assert(fresh.length <= dropped - this.dropped, "a loss was not counted");
    // The files of the last two minutes are dropped last. A file that another clock has dated does
    // not look recent, so it may go before an earlier file that the present clock has dated.
    const hasPresentClock = (it?: Recording) => it?.clockOffsetMs === api.clockOffsetMs;
    const lastLost = fresh.at(-1);
    const mayWait = (it: Recording) => hasPresentClock(it) && !hasPresentClock(lastLost);
    const older = unsent.slice(0, Math.max(0, unsent.indexOf(lastLost)))
      .filter((it) => onBox.has(it.key) && !mayWait(it));
    assert(
      !isAfterOneWrite || older.length <= 1 || sum(older.map(({ size }) => size)) <= WINDOW_BYTES,
      `a recording was dropped while ${older.map(({ key }) => key)} waited`,
    );
    this.lost = new Set(lost.map(({ key }) => key));
    this.dropped = dropped;
  }

  /** With the line back, the center gets every file, and the status names the loss. */
  async #finish(): Promise<void> {
    const { api, machine } = this.#box;
    this.#setLine("up");
    await until(async () => {
      const copies = await this.#listCopies();
      return (await api.list("rec")).entries().every(([key, md5]) => copies.get(key) === md5);
    }, "the last copies");
    await this.#checkLosses(false);
    const { recorders, problemDetails } = JSON.parse((await api.send("GET", "/_zs3/status")).text);
    assertEquals(recorders[0].droppedObjects, this.dropped);
    assertEquals(problemDetails.some(({ kind }) => kind === "unsent-dropped"), this.dropped > 0);
    (await Deno.readTextFile(`${machine.dir}/log`)).split("\n").forEach(watchLogLine);
  }

  #listCopies(): Promise<Map<string, string>> {
    return this.#center.list("fleet", `${this.#box.name}/`);
  }
}

function recordingOf(key: string, body: Uint8Array, earlier: readonly string[] = []): Recording {
  return { key, size: body.length, md5: hash("md5", body), earlier };
}

function formatOffset(offsetMs: number): string {
  return `${offsetMs < 0 ? "" : "+"}${offsetMs / 1000}`;
}

function sum(numbers: readonly number[]): number {
  return numbers.reduce((total, each) => total + each, 0);
}
