/**
 * Answers the console's request for a ZIP file. The server builds the file, because a page that was
 * loaded over plain HTTP cannot stream to disk. The browser submits a form with a presigned URL for
 * each object.
 */

import type { Handler } from "../../base/http/http_port.ts";
import { openIncomingRequest } from "../../base/http/incoming_request.ts";
import { LIMITS } from "../../base/limits.ts";
import type { Authentication } from "../auth/authenticate.ts";
import { openPayload, readSmallBody } from "../auth/body/payload.ts";
import type { Reply } from "../protocol/reply.ts";
import type { Exchange } from "../s3/request_log.ts";
import { encodeKey, type ZipContents, zipReply } from "../s3/zip/zip_reply.ts";
import type { ServerState } from "../server_state.ts";
import { type Manifest, parseManifest } from "./manifest.ts";

/** Answers a signed POST with a manifest. `handle` is the server's own request handler. */
export async function answerZip(
  { services: { log }, memory, users }: ServerState,
  exchange: Exchange,
  authentication: Authentication,
  handle: Handler,
): Promise<Reply> {
  const { raw, info, requestId, progress } = exchange;
  const request = openIncomingRequest(raw, requestId, progress.sender);
  const { caller } = authentication;
  users.admit(caller, info.completed);

  const payload = openPayload(request, authentication);
  using reservation = await memory.take(payload.length, caller, LIMITS.zipManifestBytesMax);
  const form = await readSmallBody(payload, LIMITS.zipManifestBytesMax);
  const contents = contentsOf(await parseManifest(new TextDecoder().decode(form)));
  return zipReply(contents, { exchange, handle, log, reservation: reservation.move() });
}

function contentsOf({ name, bucket, prefix, query, objects, timeZone }: Manifest): ZipContents {
  const targetOf = (key: string, index: number): string => {
    const ownQuery = objects[index]?.[1] ?? "";
    const isInCopy = new URLSearchParams(ownQuery).has("stateId");
    const path = isInCopy ? "_zs3/restore/content" : `${bucket}/${encodeKey(key)}`;
    return `/${path}?${query}&${ownQuery}`;
  };
  return { name, prefix, keys: objects.map(([key]) => key), targetOf, timeZone };
}
