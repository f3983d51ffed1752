/** Starts native browser downloads of single objects and of ZIP files. */

import { client } from "./client.ts";
import { contentRequest, type VersionId, WITH_FILE_DATE } from "./objects.ts";
import { SERVER } from "./server.ts";

export interface ZipContents {
  /** The file name of the download. */
  readonly name: string;
  readonly bucket: string;
  /** The prefix of all keys, which the entry names omit. */
  readonly prefix: string;
  readonly objects: readonly VersionId[];
}

/** The longest lifetime of a presigned URL. The last object is read only at the end. */
const ZIP_SECONDS = 7 * 86_400;
/** The query parameters that differ between the URLs of a ZIP file. */
const OWN_PARAMETERS = /^(?:versionId|bucket|key|stateId|X-Amz-Signature)=/;

let frameCount = 0;

/** Saves the content under the last segment of its key. */
export async function startDownload(bucket: string, version: VersionId): Promise<void> {
  const name = encodeURIComponent(version.key.replace(/^.*\/(?=.)/, ""));
  const disposition = `attachment; filename*=UTF-8''${name}`;
  const request = contentRequest(bucket, version, { "response-content-disposition": disposition });
  // The hidden frame would not show that a copy is damaged or unreachable.
  if (version.stateId !== undefined) await (await client.send(request)).body?.cancel();
  addFrame().src = await client.link(request);
}

/**
 * Presigns a URL for each object and submits them to the server, which streams the ZIP file. Calls
 * `onSigned` after each URL, and `onRefused` if the server returns an error instead of the file.
 */
export async function startZipDownload(
  { objects, ...contents }: ZipContents,
  onSigned: () => void,
  onRefused: () => void,
): Promise<void> {
  const signedAt = new Date();
  const signed: (readonly [string, string])[] = [];
  let query = "";
  for (const { key, ...version } of objects) {
    // The server reports a key with a "." segment as missing, so its signature does not matter.
    const signable = key.replace(/(?<=^|\/)\.(?=\/|$)/g, "_");
    const request = contentRequest(contents.bucket, { ...version, key: signable }, WITH_FILE_DATE);
    const link = await client.link({ ...request, signedAt }, ZIP_SECONDS);
    const parameters = new URL(link).search.slice(1).split("&");
    signed.push([key, parameters.filter((text) => OWN_PARAMETERS.test(text)).join("&")]);
    query ||= parameters.filter((text) => !OWN_PARAMETERS.test(text)).join("&");
    onSigned();
  }
  const { timeZone } = new Intl.DateTimeFormat().resolvedOptions();
  const manifest = JSON.stringify({ ...contents, query, timeZone, objects: signed });
  if (new Blob([`manifest=${manifest}\r\n`]).size > SERVER.limits.zipManifestBytesMax) {
    throw new Error("The names are too long for one ZIP file. Select fewer objects.");
  }
  const action = await client.link({ method: "POST", path: "/_zs3/zip" });
  const frame = addFrame();
  frame.onload = onRefused; // A download does not load a document into the frame.
  submitForm({ action, target: frame.name }, manifest);
}

function submitForm(attributes: { action: string; target: string }, value: string): void {
  const form = document.createElement("form");
  Object.assign(form, attributes, { method: "post", enctype: "text/plain", hidden: true });
  const field = document.createElement("input");
  form.append(Object.assign(field, { type: "hidden", name: "manifest", value }));
  document.body.append(form);
  form.submit();
  form.remove();
}

/** Adds a hidden iframe for one download. Navigations of the same frame would cancel each other. */
function addFrame(): HTMLIFrameElement {
  const frame = document.createElement("iframe");
  frame.name = `download-${frameCount++}`;
  frame.hidden = true;
  return document.body.appendChild(frame);
}
