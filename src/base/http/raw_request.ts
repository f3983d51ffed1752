/** A request that did not come from `Deno.serve`. `new Request` would normalize ".." in the URL. */

type ByteStream = ReadableStream<Uint8Array<ArrayBuffer>>;

/** The two ways to read a body. Only one of them may be used, and only once. */
export interface BodySource {
  /** Creates a stream, which reads nothing until it is read itself. */
  stream(): ByteStream;
  bytes(): Promise<Uint8Array<ArrayBuffer>>;
  /** Whether reading has begun. */
  readonly isUsed: boolean;
}

/** Returns the part of `Request` that handlers use, with the URL exactly as given. */
export function rawRequest(
  method: string,
  url: string,
  headers: Headers,
  source: BodySource | undefined,
  openSignal?: () => AbortSignal,
): Request {
  return new RawRequest(method, url, headers, source, openSignal) as unknown as Request;
}

/** Returns the source of a body that is already a stream. */
export function streamSource(stream: ByteStream): BodySource {
  // A response provides the Fetch API's rules for consuming a body.
  const content = new Response(stream);
  return {
    stream: () => stream,
    bytes: () => content.bytes(),
    get isUsed() {
      return content.bodyUsed;
    },
  };
}

class RawRequest {
  readonly #source: BodySource | undefined;
  readonly #openSignal: (() => AbortSignal) | undefined;
  #stream: ByteStream | undefined;
  #signal: AbortSignal | undefined;

  constructor(
    readonly method: string,
    readonly url: string,
    readonly headers: Headers,
    source: BodySource | undefined,
    openSignal: (() => AbortSignal) | undefined,
  ) {
    this.#source = source;
    this.#openSignal = openSignal;
  }

  /** The signal of the client's disconnect, if the request came from a listener on this thread. */
  get signal(): AbortSignal | undefined {
    return this.#signal ??= this.#openSignal?.();
  }

  get body(): ByteStream | null {
    return (this.#stream ??= this.#source?.stream()) ?? null;
  }

  get bodyUsed(): boolean {
    return this.#source?.isUsed ?? false;
  }

  bytes(): Promise<Uint8Array<ArrayBuffer>> {
    return this.#source?.bytes() ?? Promise.resolve(new Uint8Array());
  }
}
