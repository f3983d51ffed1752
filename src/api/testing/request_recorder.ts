/** Records the S3, IAM and STS requests that a server receives, in the order of their arrival. */

import { LIMITS } from "../../base/limits.ts";
import type { Exchange, Progress } from "../s3/request_log.ts";
import type { Fault } from "./fault_rules.ts";

/** An element of the response of `requests`. Undefined fields are omitted from the JSON. */
export interface RecordedRequest {
  readonly operation: string | undefined;
  readonly bucket: string | undefined;
  readonly key: string | undefined;
  readonly status: number | undefined;
  readonly error: string | undefined;
  readonly fault: Fault["kind"] | undefined;
  readonly method: string;
  readonly requestId: string;
}

/** A request without a response yet. Its progress still changes. */
interface RunningRequest {
  readonly progress: Progress;
  readonly method: string;
  readonly requestId: string;
  fault?: Fault["kind"];
}

export class RequestRecorder {
  readonly #byId = new Map<string, RunningRequest | RecordedRequest>();
  #dropped = 0;

  begin({ requestId, raw: { method }, progress }: Exchange): void {
    this.#byId.set(requestId, { requestId, method, progress });
    if (this.#byId.size <= LIMITS.testingRequestsMax) return;
    const [oldest = ""] = this.#byId.keys();
    this.#byId.delete(oldest);
    this.#dropped++;
  }

  noteFault(requestId: string, { kind }: Fault): void {
    const request = this.#findRunning(requestId);
    if (request !== undefined) request.fault = kind;
  }

  /** Ignores a request that did not begin after the last `clear`. */
  finish(requestId: string, status: number): void {
    const request = this.#findRunning(requestId);
    if (request === undefined) return;
    const recorded = describe(request);
    const isUploadCut = recorded.fault === "cut" && recorded.error === "IncompleteBody";
    this.#byId.set(requestId, {
      ...recorded,
      ...(isUploadCut ? { error: undefined } : { status }),
    });
  }

  /** `dropped` counts the oldest requests, which were forgotten because of the limit. */
  list(): { readonly requests: readonly RecordedRequest[]; readonly dropped: number } {
    const requests = Array.from(
      this.#byId.values(),
      (one) => "progress" in one ? describe(one) : one,
    );
    return { requests, dropped: this.#dropped };
  }

  clear(): void {
    this.#byId.clear();
    this.#dropped = 0;
  }

  #findRunning(requestId: string): RunningRequest | undefined {
    const request = this.#byId.get(requestId);
    return request !== undefined && "progress" in request ? request : undefined;
  }
}

function describe({ progress, method, requestId, fault }: RunningRequest): RecordedRequest {
  const { operation, address, error } = progress;
  return {
    operation: operation ?? error?.details["Operation"],
    bucket: address === undefined || address.kind === "service" ? undefined : address.bucket,
    key: address?.kind === "object" ? address.key : undefined,
    status: undefined,
    error: error?.code,
    fault,
    method,
    requestId,
  };
}
