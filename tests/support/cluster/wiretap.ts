/** A TCP forwarder on this machine that records everything it carries, as a packet capture does. */

import { Buffer } from "node:buffer";
import { once } from "node:events";
import { connect, createServer, type Socket } from "node:net";

export class Wiretap implements AsyncDisposable {
  readonly #server = createServer({ noDelay: true });
  readonly #sockets = new Set<Socket>();
  /** The chunks of each direction of each connection. */
  readonly #streams: Buffer[][] = [];

  /** Listens on `port`, and forwards to `targetPort`. */
  constructor(port: number, targetPort: number) {
    this.#server.listen(port, "127.0.0.1").on("connection", (client) => {
      const target = connect({ host: "127.0.0.1", port: targetPort, noDelay: true });
      this.#forward(client, target);
      this.#forward(target, client);
    });
  }

  /** The recorded traffic, with one character for each byte. */
  get text(): string {
    return Buffer.concat(this.#streams.flat()).toString("latin1");
  }

  async [Symbol.asyncDispose](): Promise<void> {
    const closed = [this.#server, ...this.#sockets].map((each) => once(each, "close"));
    this.#server.close();
    for (const socket of this.#sockets) socket.destroy();
    await Promise.allSettled(closed);
  }

  #forward(from: Socket, to: Socket): void {
    const chunks: Buffer[] = [];
    this.#streams.push(chunks);
    this.#sockets.add(from);
    from.on("data", (chunk) => chunks.push(Buffer.from(chunk))).pipe(to);
    from.on("error", () => to.destroy()).on("close", () => this.#sockets.delete(from));
  }
}
