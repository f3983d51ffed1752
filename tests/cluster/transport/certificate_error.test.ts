/** Tests that a node says why it rejects a peer's certificate. */

import { assertEquals, assertRejects } from "@std/assert";
import { findRejection } from "../../../src/cluster/transport/rejection.ts";
import { PeerError } from "../../../src/cluster/transport/transport.ts";
import { LONG_TIMEOUT_MS, PeerNode } from "../../support/cluster/peer_node.ts";
import { makeCertificate } from "../../support/services/certificate.ts";

const sound = makeCertificate();
const expired = makeCertificate({ days: -1 });
const ofAuthority = { ...sound, certificate: sound.authority, privateKey: sound.authorityKey };

const CASES = [
  { because: "no trusted CA has signed it", ours: makeCertificate(), theirs: sound },
  { because: "it has expired", ours: expired, theirs: expired },
  { because: "it is the certificate of a CA", ours: sound, theirs: ofAuthority },
  { because: "it does not cover that address", ours: sound, theirs: sound, hostname: "127.0.0.2" },
];

for (const { because, ours, theirs, hostname = "127.0.0.1" } of CASES) {
  // Only Linux has further loopback addresses by default.
  const ignore = hostname !== "127.0.0.1" && Deno.build.os !== "linux";
  Deno.test(`a certificate is rejected because ${because}`, { ignore }, async () => {
    await using a = new PeerNode({ name: "a", tls: ours });
    await using b = new PeerNode({ name: "b", tls: theirs, hostname });
    const address = `${hostname}:${b.port}`;
    const error = await assertRejects(
      () => a.transport.identify(address, LONG_TIMEOUT_MS),
      PeerError,
      `this node rejects the TLS certificate of ${address}, because ${because}. `,
    );
    assertEquals(findRejection(error), error.message);
  });
}
