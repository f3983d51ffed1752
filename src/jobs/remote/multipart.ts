/** Runs a multipart upload on another server. */

import type { KeyAddress } from "../../store/object_store.ts";
import type { RemoteRequest } from "./permissions.ts";
import { RemoteError } from "./remote_error.ts";
import { textElement, textOf, xmlDocument } from "./response_xml.ts";
import type { S3Client } from "./s3_client.ts";

/** Adds a part's content to the request and sends it. Returns the part's ETag and checksum. */
export type SendPart = (request: RemoteRequest) => Promise<Readonly<Record<string, string>>>;

/** Sends the parts in order and completes the upload, or else aborts it. */
export async function sendMultipart(
  client: S3Client,
  to: KeyAddress,
  parts: readonly SendPart[],
  headers: Readonly<Record<"create" | "complete", Record<string, string>>>,
): Promise<void> {
  const create = {
    method: "POST",
    ...to,
    query: { uploads: "" },
    headers: headers.create,
  } as const;
  const created = await client.callXml(create, "InitiateMultipartUploadResult");
  const uploadId = textOf(created, "UploadId");
  // Without an id, a server could take the requests below for those of the object itself.
  if (!uploadId) {
    throw new RemoteError("NotS3", `${client.origin} did not start a multipart upload`);
  }
  const upload = { ...to, query: { uploadId } };
  try {
    let list = "";
    for (const [index, send] of parts.entries()) {
      const partNumber = String(index + 1);
      const sent = await send({ method: "PUT", ...to, query: { partNumber, uploadId } });
      const fields = Object.entries({ PartNumber: partNumber, ...sent });
      list += `<Part>${fields.map(([name, text]) => textElement(name, text)).join("")}</Part>`;
    }
    const body = xmlDocument("CompleteMultipartUpload", list);
    const complete = { method: "POST", ...upload, headers: headers.complete, body } as const;
    await client.callXml(complete, "CompleteMultipartUploadResult");
  } catch (error) {
    // The first error is the one to report. The abort fails too if the target is down.
    await client.call({ method: "DELETE", ...upload }).catch(() => {});
    throw error;
  }
}
