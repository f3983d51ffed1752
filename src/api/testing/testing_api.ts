/**
 * The endpoints under `/_zs3/testing/` and the state behind them. The request path imports only the
 * type, so this folder is not loaded without `--testing`.
 */

import { nameOf } from "../../base/disk/paths.ts";
import { KeyedQueue } from "../../base/async/keyed_queue.ts";
import { sleep, systemTimers } from "../../base/async/timers.ts";
import { invalidArgument, invalidRequest, S3Error } from "../../base/errors.ts";
import { openIncomingRequest } from "../../base/http/incoming_request.ts";
import { LIMITS } from "../../base/limits.ts";
import type { Authentication } from "../auth/authenticate.ts";
import type { AdminRequest } from "../admin/admin_request.ts";
import { openPayload, readSmallBody } from "../auth/body/payload.ts";
import type { Reply } from "../protocol/reply.ts";
import type { AdjustableClock } from "./adjustable_clock.ts";
import { applyFault, type PendingCall } from "./apply_fault.ts";
import { FaultRules, parseFaultRule } from "./fault_rules.ts";
import { Fields } from "../protocol/json_fields.ts";
import { RequestRecorder } from "./request_recorder.ts";

export interface TestingOptions {
  readonly clock: AdjustableClock;
  /** Whether the listener can close a single connection. */
  readonly canDisconnect: boolean;
  /** Parses a duration such as "31d" into milliseconds, or returns undefined. */
  findDurationMs(text: string): number | undefined;
  /** Deletes all data and creates the initial buckets. */
  resetStore(): Promise<void>;
  /** Runs the background jobs that depend on the time. */
  finishDueWork(): Promise<void>;
}

type Endpoint = (input: unknown) => object | Promise<object>;

export class TestingApi {
  readonly recorder = new RequestRecorder();
  readonly #options: TestingOptions;
  readonly #rules = new FaultRules();
  /** Serializes the changes, so that a reset does not undo half of a concurrent call. */
  readonly #changes = new KeyedQueue();
  /** The latest reset. It never rejects. */
  #resetting: Promise<void> = Promise.resolve();
  #interruption = new AbortController();
  readonly #endpoints: ReadonlyMap<string, Endpoint> = new Map<string, Endpoint>([
    ["reset", (input) => this.#reset(input)],
    ["inject", (input) => this.#inject(input)],
    ["advance-clock", (input) => this.#advanceClock(input)],
    ["requests", () => this.recorder.list()],
  ]);

  constructor(options: TestingOptions) {
    this.#options = options;
  }

  /** Runs the endpoint that ends the path of an authorized request. */
  async answer(
    { raw, rawPath, requestId }: AdminRequest,
    authentication: Authentication,
  ): Promise<object> {
    const payload = openPayload(openIncomingRequest(raw, requestId), authentication);
    const input = parseJson(await readSmallBody(payload, LIMITS.testingInputBytesMax));
    return await this.call(nameOf(rawPath), input);
  }

  /** Runs the endpoint `name` for a caller that is already authorized. Throws S3Error. */
  call(name: string, input: unknown): Promise<object> {
    return this.#changes.run("", async () => await this.#endpointOf(name)(input));
  }

  /** Runs the handler of an authorized request, under a fault if a rule selects the request. */
  async handle(pending: PendingCall): Promise<Reply> {
    // A reset could not empty a bucket that clients keep writing to.
    await this.#resetting;
    const { exchange, recognized, call } = pending;
    const fault = this.#rules.take(recognized.operation);
    if (fault === undefined) return await recognized.handle(call);
    this.recorder.noteFault(exchange.requestId, fault);
    return await applyFault(fault, pending, this.#interruption.signal);
  }

  /** Removes the rules, and fails the requests that a fault is delaying or throttling. */
  endFaults(): void {
    this.#rules.clear();
    // Clients do not retry this error, so a request of one test cannot write into the next test.
    const message = "The server was reset or stopped during an injected fault.";
    this.#interruption.abort(invalidRequest(message));
    this.#interruption = new AbortController();
  }

  #endpointOf(name: string): Endpoint {
    const endpoint = this.#endpoints.get(name);
    if (endpoint !== undefined) return endpoint;
    const message = `The testing endpoints are ${[...this.#endpoints.keys()].join(", ")}.`;
    throw new S3Error("NoSuchKey", { message });
  }

  async #reset(input: unknown): Promise<object> {
    new Fields(input, "the body").refuseOthers();
    this.endFaults();
    this.#options.clock.reset();
    this.recorder.clear();
    const resetting = this.#options.resetStore();
    this.#resetting = resetting.catch(() => {});
    await resetting;
    return {};
  }

  #inject(input: unknown): object {
    const rule = parseFaultRule(input);
    if (rule.fault.kind === "cut" && !this.#options.canDisconnect) {
      throw invalidArgument("The fault cut does not work with --http=deno. Remove that setting.");
    }
    this.#rules.add(rule);
    return {};
  }

  async #advanceClock(input: unknown): Promise<object> {
    const { clock, findDurationMs, finishDueWork } = this.#options;
    const fields = new Fields(input, "the body");
    const duration = fields.take("duration");
    fields.refuseOthers();
    const ms = typeof duration === "string" ? findDurationMs(duration) : duration;
    if (typeof ms !== "number" || !Number.isSafeInteger(ms) || ms < 0) {
      throw invalidArgument(
        'duration must be from "1s" to "3650d", or a non-negative whole number of milliseconds.',
      );
    }
    if (clock.offsetMs + ms > LIMITS.testingClockOffsetMsMax) {
      throw invalidArgument("The clock cannot be advanced any further. Call reset first.");
    }
    const distinctFromMs = clock.advance(ms);
    await finishDueWork();
    while (Date.now() < distinctFromMs) await sleep(systemTimers, distinctFromMs - Date.now());
    return { now: new Date(clock.now()).toISOString() };
  }
}

/** Treats an empty body as an empty object. */
function parseJson(bytes: Uint8Array): unknown {
  try {
    return bytes.length === 0 ? {} : JSON.parse(new TextDecoder().decode(bytes));
  } catch {
    throw invalidArgument("The body is not valid JSON.");
  }
}
