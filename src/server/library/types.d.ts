/**
 * The library's public types. The implementation imports this file and the npm package ships it as
 * its declarations, so it must not import anything.
 */

/// <reference lib="esnext.disposable" />

/** Starts a server for tests. Rejects with the server's own message if it cannot start. */
export function startServer(options?: ServerOptions): Promise<TestServer>;

export interface ServerOptions {
  /** The buckets that exist at the start and after `reset`, such as "uploads" or "site:public". */
  readonly buckets?: readonly string[] | undefined;
  /** The port on 127.0.0.1. The default is a free one. */
  readonly port?: number | undefined;
  /** A data directory that is retained on close. The default is a temporary directory. */
  readonly dataDir?: string | undefined;
  /** The region that signatures must use. By default every region is accepted. */
  readonly region?: string | undefined;
  /** The administrator's access key. The default is "minioadmin". */
  readonly accessKeyId?: string | undefined;
  /** The administrator's secret key. The default is "minioadmin". */
  readonly secretAccessKey?: string | undefined;
  /** Further flags of the `zs3` command, such as "--log=text". */
  readonly flags?: readonly string[] | undefined;
}

export interface TestServer extends TestingClient, AsyncDisposable {
  /** The address of the S3 API, such as `http://127.0.0.1:40123`. */
  readonly url: string;
  /** The absolute path of the data directory. */
  readonly dataDir: string;
  /** The argument for `new S3Client()` of the AWS SDK for JavaScript. */
  readonly clientConfig: {
    readonly endpoint: string;
    readonly region: string;
    readonly forcePathStyle: true;
    readonly credentials: { readonly accessKeyId: string; readonly secretAccessKey: string };
  };
  /** The environment variables that direct the AWS CLI and SDKs to this server. */
  readonly env: {
    readonly AWS_ENDPOINT_URL: string;
    readonly AWS_ENDPOINT_URL_S3: string;
    readonly AWS_REGION: string;
    readonly AWS_DEFAULT_REGION: string;
    readonly AWS_ACCESS_KEY_ID: string;
    readonly AWS_SECRET_ACCESS_KEY: string;
    /** An empty string, which overrides an inherited token. */
    readonly AWS_SESSION_TOKEN: string;
  };
  /**
   * Adds `env` to `variables`, usually `process.env`, and hides all other AWS credentials, profiles
   * and endpoints. Call it before the application is imported.
   */
  applyEnv(variables: Record<string, string | undefined>): void;
  /** Stops the server and removes its temporary directory. Idempotent. */
  close(): Promise<void>;
}

/** The fault for a request that a rule selects. A string is the code of an `error` fault. */
export type Fault =
  | string
  /** Fails the request without executing it. `status` is required for a code that zs3 lacks. */
  | { readonly kind: "error"; readonly code: string; readonly status?: number }
  /** Executes the request and then reports an error, by default InternalError. */
  | { readonly kind: "errorAfterWrite"; readonly code?: string; readonly status?: number }
  /** Fails a copy or a completion with status 200 and an error, by default InternalError. */
  | { readonly kind: "errorIn200"; readonly code?: string }
  /** Waits before executing the request. */
  | { readonly kind: "delay"; readonly ms: number }
  /** Limits the rate of the request body and of the response body. */
  | { readonly kind: "bandwidth"; readonly bytesPerSecond: number }
  /**
   * Closes the connection in the body of an upload, or else in the body of the response. The
   * default position is the middle of the body.
   */
  | { readonly kind: "cut"; readonly afterBytes?: number };

/** Selects requests for a fault. A request must match all of the filters that are given. */
export interface FaultRule {
  /** The name of an S3 operation, such as "PutObject". */
  readonly operation?: string;
  readonly bucket?: string;
  readonly keyPrefix?: string;
  /** The number of requests to affect. By default the rule applies until `reset`. */
  readonly times?: number;
  /** The chance, from 0 to 1, that a matching request is affected. The default is 1. */
  readonly probability?: number;
  /** The seed for `probability`, by default 0. Equal seeds produce equal sequences of faults. */
  readonly seed?: number;
  readonly fault: Fault;
}

/** A request that the server received. Fields that do not apply are absent. */
export interface RecordedRequest {
  /** The name of the operation, such as "PutObject". Absent if the request was not understood. */
  readonly operation?: string;
  readonly bucket?: string;
  readonly key?: string;
  /** The HTTP status. Absent while the request is running, and if its upload was cut. */
  readonly status?: number;
  /** The S3 error code, such as "NoSuchKey". */
  readonly error?: string;
  /** The kind of the fault that was injected. */
  readonly fault?: Exclude<Fault, string>["kind"];
  readonly method: string;
  /** The `x-amz-request-id` of the response. */
  readonly requestId: string;
}

/** Each method rejects with the server's message if the server refuses the call. */
export interface TestingClient {
  /**
   * Restores the initial, empty buckets. Removes all other data, including locked objects and IAM
   * users, as well as the faults, the clock offset and the recorded requests.
   */
  reset(): Promise<void>;
  /** Adds a fault rule. If several rules select a request, the oldest applies. */
  inject(rule: FaultRule): Promise<void>;
  /**
   * Moves the server's clock forward by a duration such as "31d", or by a number of milliseconds.
   * Resolves with the server's new time when the work that became due is finished.
   */
  advanceClock(duration: string | number): Promise<Date>;
  /** Lists the requests since the start or the last `reset`, in the order of their arrival. */
  requests(): Promise<RecordedRequest[]>;
}
