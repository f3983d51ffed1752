/**
 * A keep-alive HTTP connection that sends prepared bodies without copying them, so that large
 * uploads cost the client little CPU time.
 */

import type { Draft, Endpoint } from "./requests.ts";
import { NO_PAYLOAD, signHead, signWhole } from "./requests.ts";

const READ_BYTES = 64 * 1024;
const JOINED_BYTES_MAX = 64 * 1024;

export class Connection implements Disposable {
  readonly #conn: Deno.Conn;
  readonly #addressee: Endpoint;
  readonly #buffer = new Uint8Array(READ_BYTES);

  static async open(addressee: Endpoint): Promise<Connection> {
    const { port, caCertificate } = addressee;
    const address = { hostname: "127.0.0.1", port };
    const conn = caCertificate === undefined
      ? await Deno.connect(address)
      : await Deno.connectTls({ ...address, caCerts: [caCertificate] });
    return new Connection(conn, addressee);
  }

  private constructor(conn: Deno.Conn, addressee: Endpoint) {
    this.#conn = conn;
    this.#addressee = addressee;
  }

  /**
   * Sends a request and returns the response's head and body as one Latin-1 string. Throws unless
   * the status is 2xx.
   */
  async ask(draft: Draft): Promise<string> {
    const { bytes } = draft.payload ?? NO_PAYLOAD;
    // Nagle's algorithm would hold back a small second write until the delayed ACK, for 40 ms.
    if (bytes.length <= JOINED_BYTES_MAX) await this.#write(signWhole(draft, this.#addressee));
    else {
      await this.#write(signHead(draft, this.#addressee));
      await this.#write(bytes);
    }
    const reply = await this.#read();
    if (/^HTTP\/1\.1 2/.test(reply)) return reply;
    throw new Error(`${draft.method} ${draft.path} failed: ${reply.slice(0, 1000)}`);
  }

  [Symbol.dispose](): void {
    this.#conn.close();
  }

  async #write(bytes: Uint8Array): Promise<void> {
    for (let done = 0; done < bytes.length;) done += await this.#conn.write(bytes.subarray(done));
  }

  async #read(): Promise<string> {
    const decoder = new TextDecoder("latin1");
    let text = "";
    while (!isComplete(text)) {
      const count = await this.#conn.read(this.#buffer);
      if (count === null) throw new Error(`the server closed the connection after: ${text}`);
      text += decoder.decode(this.#buffer.subarray(0, count), { stream: true });
    }
    return text;
  }
}

/**
 * Returns whether the response is complete. Supports Content-Length and chunked encoding without
 * trailers.
 */
function isComplete(text: string): boolean {
  const headEnd = text.indexOf("\r\n\r\n") + 4;
  if (headEnd < 4) return false;
  const head = text.slice(0, headEnd);
  if (/^transfer-encoding: *chunked/im.test(head)) return text.endsWith("\r\n0\r\n\r\n");
  return text.length - headEnd >= Number(/^content-length: *(\d+)/im.exec(head)?.[1] ?? 0);
}
