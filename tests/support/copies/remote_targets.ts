/** Starts zs3, MinIO and Garage as targets for the client in src/copies/remote. */

import { startServer } from "../../../src/mod.ts";
import { RemoteBucket, type RemoteOptions } from "../../../src/copies/remote/remote_bucket.ts";
import {
  findGarage,
  findMinio,
  type OtherServer,
  startGarage,
  startMinio,
} from "../services/other_servers.ts";

export type TargetName = "zs3" | "MinIO" | "Garage";

/** Gives MinIO a key for SSE-S3. */
const MINIO_KMS = { MINIO_KMS_SECRET_KEY: `test:${new Uint8Array(32).fill(7).toBase64()}` };

/** Starts zs3 in this process, with the testing API. */
export async function startZs3(options: Parameters<typeof startServer>[0] = {}) {
  const accessKey = "target-access";
  const secretKey = "target-secret";
  const server = await startServer({
    accessKeyId: accessKey,
    secretAccessKey: secretKey,
    ...options,
  });
  return { ...server, region: "us-east-1", accessKey, secretKey };
}

/** Returns a function that starts the server, or undefined if it is not installed. */
export function findTarget(name: TargetName): (() => Promise<OtherServer>) | undefined {
  if (name === "zs3") return startZs3;
  const tool = name === "MinIO" ? findMinio() : findGarage();
  return tool &&
    (() => name === "MinIO" ? startMinio(tool, { environment: MINIO_KMS }) : startGarage(tool));
}

/** Opens `bucket` or `bucket/prefix` without a region, so that the client has to discover it. */
export function openRemote(server: OtherServer, path: string, options?: RemoteOptions) {
  const { url, accessKey: accessKeyId, secretKey, sessionToken } = server;
  return new RemoteBucket({ url: `${url}/${path}`, accessKeyId, secretKey, sessionToken }, options);
}

export async function createRemoteBucket(server: OtherServer, bucket: string, hasLock = false) {
  using remote = openRemote(server, bucket);
  const headers = hasLock ? { "x-amz-bucket-object-lock-enabled": "true" } : {};
  await remote.client.call({ method: "PUT", bucket, headers });
}

/** Returns the environment that gives a zs3 command the credentials of `server`. */
export function remoteCredentials({ accessKey, secretKey, sessionToken }: OtherServer) {
  return {
    ZS3_REMOTE_ACCESS_KEY: accessKey,
    ZS3_REMOTE_SECRET_KEY: secretKey,
    ...(sessionToken && { ZS3_REMOTE_SESSION_TOKEN: sessionToken }),
  };
}
