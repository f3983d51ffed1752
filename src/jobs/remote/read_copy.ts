/** Reads an object back from another server. */

import type { Body } from "../../store/object_store.ts";
import { DESCRIBE_HEADERS, type RemoteBucket } from "./remote_bucket.ts";
import { unlessStatus } from "./remote_error.ts";
import { parseRemoteObject } from "./remote_object.ts";

export interface OpenCopy extends Disposable {
  readonly size: number;
  /** The plaintext, which the caller must verify. It throws RemoteError if it is cut short. */
  readonly body: Body;
}

/** Opens an object, or returns undefined if it does not exist. Throws RemoteError. */
export async function openCopy(
  remote: RemoteBucket,
  key: string,
): Promise<OpenCopy | undefined> {
  await remote.features();
  const address = remote.locate(key);
  // Without this header, a proxy could compress or decompress the body.
  const headers = { ...DESCRIBE_HEADERS, "accept-encoding": "identity" };
  const request = remote.client.open({ method: "GET", ...address, headers });
  const response = await unlessStatus([404], request);
  if (response === undefined) return undefined;
  return { ...response, size: parseRemoteObject(address, response.headers).size };
}
