/** The call of `mc admin info`, which presents the server's status in MinIO's format. */

import { S3Error } from "../../base/errors.ts";
import { LIMITS } from "../../base/limits.ts";
import type { AdminCall } from "./call.ts";

export async function getServerInfo({ operator, request, services }: AdminCall): Promise<unknown> {
  if (operator === undefined) throw new S3Error("NotImplemented");
  const status = await operator.status();
  const { objects = 0, olderVersions = 0, bytes = 0, olderBytes = 0 } = status;
  const own = { address: request.headers.get("host"), silentSeconds: 0 };
  const servers = (status.nodes ?? [own]).map(({ address, silentSeconds }) => ({
    endpoint: address,
    state: silentSeconds * 1000 < LIMITS.nodeUnreachableMs ? "online" : "offline",
    // Nodes do not report their uptime or version, so every node shows those of this one.
    uptime: Math.floor(performance.now() / 1000),
    version: `zs3 ${status.version}`,
  }));
  return {
    mode: "online",
    region: services.region,
    buckets: { count: status.buckets ?? (await services.store.listBuckets()).length },
    objects: { count: objects },
    versions: { count: olderVersions === 0 ? 0 : objects + olderVersions },
    usage: { size: bytes + olderBytes },
    // With this type, clients do not expect erasure sets and drives.
    backend: { backendType: "FS" },
    servers,
  };
}
