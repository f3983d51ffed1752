/** Sends calls to the service at `--sqs-endpoint`, which is the only address that it contacts. */

import { Semaphore } from "../../../base/async/semaphore.ts";
import { sleep, systemTimers, type Timers } from "../../../base/async/timers.ts";
import { S3Error } from "../../../base/errors.ts";
import { readBytes } from "../../../base/http/read_bytes.ts";
import { LIMITS } from "../../../base/limits.ts";
import type { Log } from "../../../base/log.ts";
import { memoryFor } from "../../../base/memory.ts";
import type { EventSender } from "../../../jobs/events/sender.ts";
import { signSqsCall } from "../../../jobs/events/sqs_client.ts";
import type { SqsService } from "../../../jobs/events/sqs_queue.ts";
import { JSON_TYPE, type SqsCall } from "./calls.ts";

export interface UpstreamOptions {
  readonly service: SqsService;
  readonly region: string;
  readonly sender: Pick<EventSender, "post">;
  readonly log: Log;
  /** The signal that aborts when the server begins to shut down. */
  readonly closing: AbortSignal;
  /** The server's start, as a reading of `timers.elapsed`. */
  readonly startMs: number;
  readonly timers?: Timers;
}

export interface SqsResponse {
  readonly status: number;
  readonly headers: Headers;
  readonly body: string;
}

/** The header that marks this server's own calls, in case the endpoint leads back to it. */
const RELAY_HEADER = "x-zs3-relayed-by";
/** The timeout of a probe, which is below the usual timeouts of health checks. */
const PROBE_MS = 800;
const PROBE_INTERVAL_MS = 200;
/** Matches an empty body, a JSON object, and a response or an error of the query protocol. */
const SQS_BODY = /^\s*(?:$|\{|(?:<\?xml[^>]*>\s*)?<\w+Response\b)/;

export class SqsUpstream {
  readonly #options: UpstreamOptions;
  readonly #timers: Timers;
  readonly #id = crypto.randomUUID();
  readonly #receiving = new Semaphore(memoryFor("sqs"));
  #isLoop = false;
  #probe: Promise<boolean> | undefined;
  #started: Promise<void> | undefined;

  constructor(options: UpstreamOptions) {
    this.#options = options;
    this.#timers = options.timers ?? systemTimers;
  }

  get endpoint(): string {
    return this.#options.service.endpoint;
  }

  /** Throws InvalidRequest if this server itself sent the request. */
  refuseOwnCall(headers: Headers): void {
    if (headers.get(RELAY_HEADER) !== this.#id) return;
    this.#isLoop = true;
    const message = "--sqs-endpoint leads back to zs3. Set it to the address of a queue service.";
    throw new S3Error("InvalidRequest", { message });
  }

  /** Returns whether the service answers now. Concurrent callers share one probe. */
  isAnswering(): Promise<boolean> {
    const probe = {
      action: "ListQueues",
      region: this.#options.region,
      headers: { "content-type": JSON_TYPE, "x-amz-target": "AmazonSQS.ListQueues" },
      body: JSON.stringify({ MaxResults: 1 }),
    };
    // A refusal also counts, because the credentials may lack the permission to list queues.
    return this.#probe ??= this.#exchange(probe, PROBE_MS, new AbortController())
      .then(({ status }) => status < 500 && !this.#isLoop, () => false)
      .then((isAnswering) => {
        this.#probe = undefined;
        if (isAnswering) this.#started ??= Promise.resolve();
        return isAnswering;
      });
  }

  /**
   * Waits for a service that starts together with this server. It polls with a probe, because a
   * retry of the client's call could send a message twice.
   */
  awaitStart(): Promise<void> {
    return this.#started ??= this.#pollUntilStarted();
  }

  /**
   * Sends a call once. When `abandoned` resolves, the call is canceled, so that a long poll takes
   * no message that its client cannot receive. Throws ServiceUnavailable.
   */
  async send(call: SqsCall, abandoned: Promise<void>): Promise<SqsResponse> {
    const { closing } = this.#options;
    const cancel = new AbortController();
    void abandoned.then(() => cancel.abort(unavailable("The client has disconnected.")));
    await this.awaitStart();
    const interrupt = (): void => cancel.abort(unavailable("The server is shutting down."));
    if (closing.aborted) interrupt();
    // A long poll would outlast the shutdown's timeout. Other calls finish as any request does.
    if (call.action === "ReceiveMessage") closing.addEventListener("abort", interrupt);
    try {
      return await this.#exchange(call, LIMITS.sqsCallMsMax, cancel);
    } finally {
      closing.removeEventListener("abort", interrupt);
    }
  }

  async #pollUntilStarted(): Promise<void> {
    const { closing, log, startMs } = this.#options;
    const isWaiting = (): boolean =>
      !closing.aborted && !this.#isLoop && this.#timers.elapsed() - startMs < LIMITS.sqsStartMsMax;
    for (let attempt = 0; isWaiting() && !await this.isAnswering(); attempt++) {
      if (attempt === 0) log.notice(`Waiting for the SQS service at ${this.endpoint} to start.`);
      await sleep(this.#timers, PROBE_INTERVAL_MS, closing);
    }
  }

  async #exchange(call: SqsCall, timeoutMs: number, cancel: AbortController): Promise<SqsResponse> {
    const { service, sender } = this.#options;
    const fail = (problem: string): S3Error =>
      unavailable(`The SQS service at ${this.endpoint} (--sqs-endpoint) ${problem}.`);
    const stopTimer = this.#timers.after(
      timeoutMs,
      () => cancel.abort(fail(`did not answer within ${timeoutMs / 1000} seconds`)),
    );
    try {
      const { url, headers: sent } = await signSqsCall(service, call);
      sent.set(RELAY_HEADER, this.#id);
      const response = await sender.post(url, sent, call.body, cancel.signal);
      const { status, headers } = response;
      const length = Number(headers.get("content-length")) || Infinity;
      using _memory = await this.#receiving.acquireUpTo(length, cancel.signal);
      const bytes = await readBytes(response.body ?? [], LIMITS.sqsResponseBytesMax);
      if (bytes === undefined) throw fail("sent a response that is too large");
      const body = new TextDecoder().decode(bytes);
      if (status >= 300 && status < 400) throw fail("sent a redirect, which zs3 does not follow");
      if (!SQS_BODY.test(body)) throw fail(`answered ${status}, but not as SQS does`);
      return { status, headers, body };
    } catch (error) {
      if (error instanceof S3Error) throw error;
      if (cancel.signal.aborted) throw cancel.signal.reason;
      throw fail("cannot be reached. Check that it is running");
    } finally {
      stopTimer();
    }
  }
}

function unavailable(message: string): S3Error {
  return new S3Error("ServiceUnavailable", { message });
}
