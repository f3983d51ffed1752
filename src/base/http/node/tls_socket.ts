/** Prepares TLS sockets, and corrects three differences between Deno 2.9.6 and Node.js. */

import { Buffer } from "node:buffer";
import type { Socket } from "node:net";
import type { TLSSocket } from "node:tls";

/** A server's TLS socket, with the internal members that the listener uses. */
export interface ServerTlsSocket extends TLSSocket {
  /** The TCP socket that was accepted. */
  readonly _parent: Socket;
  readonly _handle: ReadControl & { readonly _parent: ReadControl };
}

interface ReadControl {
  readStart(): number;
  readStop(): number;
}

/** The first byte of every TLS connection. */
const HANDSHAKE_RECORD = 22;
/** The first sentence is that of Go's server, from which MinIO's clients derive their advice. */
const USE_HTTPS = "Client sent an HTTP request to an HTTPS server. Use https:// instead.\n";

/** Calls `startTls` if the client begins a handshake, and otherwise answers in plain HTTP. */
export function refusePlainHttp(socket: Socket, startTls: () => void): void {
  socket.once("readable", () => {
    const first: Buffer | null = socket.read();
    if (first === null) {
      socket.destroy();
      return;
    }
    if (first[0] === HANDSHAKE_RECORD) {
      socket.unshift(first);
      return startTls();
    }
    // Unread input would turn the close into a reset, which can destroy the response.
    socket.resume().end(
      "HTTP/1.1 400 Bad Request\r\ncontent-type: text/plain\r\nconnection: close\r\n" +
        `content-length: ${USE_HTTPS.length}\r\n\r\n${USE_HTTPS}`,
    );
  });
}

/** Must be called before the socket is read or written. */
export function correctTlsSocket(socket: ServerTlsSocket): void {
  propagateBackpressure(socket);
  writeStringsAsLatin1(socket);
  skipEmptyWrites(socket);
}

/**
 * Makes pausing the socket stop the reads from TCP. Deno keeps reading and decrypting, so that an
 * upload of 200 MiB raised the peak memory by 740 MiB.
 */
function propagateBackpressure({ _handle: tls }: ServerTlsSocket): void {
  for (const name of ["readStart", "readStop"] as const) {
    const original = tls[name].bind(tls);
    tls[name] = () => {
      // TCP comes first, because `original` can deliver buffered data and thereby pause again.
      tls._parent[name]();
      return original();
    };
  }
}

/**
 * Sends strings as Latin-1. Deno encodes them as UTF-8, which corrupts non-ASCII header values.
 * Bodies are written as bytes, so every string is a header section or chunk framing.
 */
function writeStringsAsLatin1(socket: TLSSocket): void {
  const { write } = socket;
  socket.write = (data: Uint8Array | string, ...rest: unknown[]) => {
    const bytes = typeof data === "string" ? Buffer.from(data, "latin1") : data;
    return Reflect.apply(write, socket, [bytes, ...rest]);
  };
}

/**
 * Completes empty writes without the TLS layer, which sometimes never completes them. `node:http`
 * ends a streamed response with one, and the next request on the connection waits for it.
 */
function skipEmptyWrites(socket: TLSSocket): void {
  const { _write, _writev } = socket;
  socket._write = (chunk, encoding, done) =>
    chunk.length === 0 ? done() : _write.call(socket, chunk, encoding, done);
  socket._writev = (writes, done) =>
    writes.every(({ chunk }) => chunk.length === 0) ? done() : _writev?.call(socket, writes, done);
}
