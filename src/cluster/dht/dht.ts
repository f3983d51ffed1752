/**
 * The interface of the distributed hash table, which finds the providers of a key. It knows nothing
 * about objects. The implementation is Kademlia (Maymounkov and Mazières, 2002).
 */

import type { Contact, NodeId } from "../transport/transport.ts";
import type { DhtKey } from "./distance.ts";

export interface Dht {
  /** Records an authenticated request or response from the node. */
  seen(contact: Contact): void;
  /** Records that a node did not respond. */
  failed(id: NodeId): void;
  /**
   * Returns the other nodes that have an unexpired provider record for the key. The lookup ends
   * early once it has found `enough` providers. Providers that `isWanted` rejects are neither
   * returned nor counted. A returned contact is unverified until it responds to a call.
   */
  findProviders(
    key: DhtKey,
    enough?: number,
    isWanted?: (provider: Contact) => boolean,
  ): Promise<readonly Contact[]>;
  /**
   * Queues provider records for this node, which are sent in batches to the nodes closest to each
   * key. The caller must announce the keys again before the records expire.
   */
  announce(keys: readonly DhtKey[]): void;
}
