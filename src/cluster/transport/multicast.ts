/**
 * Sends and receives IPv4 multicast datagrams. A TTL of 1 confines them to the local network.
 *
 * IPv6 is not supported, because `node:dgram` in Deno 2.9.6 does not accept the scope id that a
 * link-local group needs.
 */

import { createSocket, type Socket } from "node:dgram";

export interface MulticastGroup {
  readonly address: string;
  readonly port: number;
}

export interface MulticastListener {
  readonly onMessage: (bytes: Uint8Array, source: string) => void;
  /** Receives socket errors, such as an unusable interface or a failed send. */
  readonly failed: (cause: unknown) => void;
}

/**
 * A membership in a multicast group on several interfaces. Any number of processes on one machine
 * can join, and they receive each other's datagrams.
 */
export interface Multicast extends AsyncDisposable {
  /** Sends the datagram that `write` returns for each interface. Delivery is not guaranteed. */
  send(write: (interfaceAddress: string) => Uint8Array): void;
}

/** Joins the group on each interface that allows it. Rejects if the port cannot be bound. */
export async function joinMulticast(
  group: MulticastGroup,
  interfaceAddresses: readonly string[],
  listener: MulticastListener,
): Promise<Multicast> {
  const receiver = await openReceiver(group, listener);
  // Each interface has its own socket, because a socket's interface must not change during a send.
  const senders = new Map<string, Socket>();
  for (const address of interfaceAddresses) {
    try {
      receiver.addMembership(group.address, address);
      senders.set(address, await openSender(address, listener));
    } catch (error) {
      listener.failed(error);
    }
  }
  return {
    send(write) {
      for (const [from, sender] of senders) sender.send(write(from), group.port, group.address);
    },
    async [Symbol.asyncDispose]() {
      await Promise.all([receiver, ...senders.values()].map(close));
    },
  };
}

async function openReceiver(
  group: MulticastGroup,
  { onMessage, failed }: MulticastListener,
): Promise<Socket> {
  const socket = createSocket({ type: "udp4", reuseAddr: true });
  // Binding to the group address filters out other traffic to the port. Windows does not allow it.
  await bind(socket, group.port, Deno.build.os === "windows" ? "0.0.0.0" : group.address);
  socket.on("message", (bytes, { address }) => onMessage(bytes, address));
  socket.on("error", failed);
  return socket;
}

async function openSender(
  interfaceAddress: string,
  { failed }: MulticastListener,
): Promise<Socket> {
  const socket = createSocket({ type: "udp4" });
  await bind(socket, 0, interfaceAddress);
  try {
    socket.setMulticastInterface(interfaceAddress);
    socket.setMulticastTTL(1);
    socket.setMulticastLoopback(true); // Reaches other nodes on this machine.
  } catch (error) {
    await close(socket);
    throw error;
  }
  socket.on("error", failed); // Also receives send errors.
  return socket;
}

async function bind(socket: Socket, port: number, address: string): Promise<void> {
  const { promise, resolve, reject } = Promise.withResolvers<void>();
  socket.once("error", reject);
  socket.bind(port, address, resolve);
  try {
    await promise;
    socket.off("error", reject);
  } catch (error) {
    await close(socket);
    throw error;
  }
}

function close(socket: Socket): Promise<void> {
  return new Promise((resolve) => socket.close(() => resolve()));
}
