/**
 * A man-in-the-middle proxy between two test peers. It records requests and responses, and can
 * modify both.
 */

import { SIGNATURE_HEADER } from "../../../src/cluster/transport/signature.ts";

export interface Passed {
  /** The path and query string. */
  readonly path: string;
  readonly method: string;
  /** The value of the signature header. */
  readonly signature: string | null;
  readonly body: Uint8Array<ArrayBuffer>;
}

export interface Answer extends Pick<Passed, "signature"> {
  readonly status: number;
  readonly body: BodyInit;
  readonly location?: string;
}

export interface Meddling {
  readonly request?: (request: Passed) => Passed;
  readonly answer?: (answer: Answer & Pick<Passed, "body">, request: Passed) => Answer;
}

export class TamperingProxy implements AsyncDisposable {
  /** The requests as received, before any modification. */
  readonly requests: Passed[] = [];
  readonly answers: (Answer & Pick<Passed, "body">)[] = [];
  readonly #server: Deno.HttpServer<Deno.NetAddr>;

  /** Starts a proxy in front of `address`. */
  constructor(address: string, meddling: Meddling = {}) {
    const { request: change = (request) => request, answer: swap = (answer) => answer } = meddling;
    const options = { hostname: "127.0.0.1", port: 0, onListen: () => {} };
    this.#server = Deno.serve(options, async (incoming) => {
      const request = await readRequest(incoming);
      this.requests.push(request);
      const answer = await send(address, change(request));
      this.answers.push(answer);
      return toResponse(swap(answer, request));
    });
  }

  get address(): string {
    return `127.0.0.1:${this.#server.addr.port}`;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#server.shutdown();
  }
}

/** Replays a captured request to a peer. */
export async function send(
  address: string,
  { path, method, signature, body }: Passed,
): Promise<Answer & Pick<Passed, "body">> {
  const response = await fetch(`http://${address}${path}`, {
    method,
    headers: signature === null ? {} : { [SIGNATURE_HEADER]: signature },
    ...(method === "GET" ? {} : { body }),
    redirect: "manual",
  });
  return {
    status: response.status,
    signature: response.headers.get(SIGNATURE_HEADER),
    body: await response.bytes(),
  };
}

async function readRequest(request: Request): Promise<Passed> {
  const { pathname, search } = new URL(request.url);
  return {
    path: pathname + search,
    method: request.method,
    signature: request.headers.get(SIGNATURE_HEADER),
    body: await request.bytes(),
  };
}

function toResponse({ status, signature, body, location }: Answer): Response {
  const headers = {
    ...(signature === null ? {} : { [SIGNATURE_HEADER]: signature }),
    ...(location === undefined ? {} : { location }),
  };
  return new Response(body, { status, headers });
}
