/** Loads the peer node of an earlier release into this process. */

import { S3Error } from "../../src/base/errors.ts";
import { PeerError, PeerFault } from "../../src/cluster/transport/transport.ts";

/** Loads the release's node, and makes its error classes interchangeable with the current ones. */
export async function loadReleasedNode(main: string) {
  const load = (path: string) => import(new URL(`src/${path}.ts`, new URL(main, "file:")).href);
  const released = { ...await load("base/errors"), ...await load("cluster/transport/transport") };
  for (const current of [S3Error, PeerError, PeerFault]) {
    const old = released[current.name];
    if (Object.hasOwn(old, Symbol.hasInstance)) continue;
    Object.setPrototypeOf(old.prototype, current.prototype);
    Object.defineProperty(old, Symbol.hasInstance, {
      value(error) {
        return Function.prototype[Symbol.hasInstance].call(this === old ? current : this, error);
      },
    });
  }
  const { ClusterNode } = await load("cluster/peers/cluster_node");
  const { VERSION: version } = await load("base/version");
  // A server adds its version to the node's report, and a node without one is refused.
  const open = (options) =>
    ClusterNode.open({ ...options, describe: () => ({ ...options.describe?.(), version }) });
  return { open };
}
