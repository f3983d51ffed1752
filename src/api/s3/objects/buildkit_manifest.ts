/**
 * The manifests of BuildKit's S3 cache (cache/remotecache/s3 in github.com/moby/buildkit). A build
 * fails if a manifest names a layer that was evicted, and so never replaces that manifest.
 */

import { TimeSlice } from "../../../base/async/concurrency.ts";
import { S3Error } from "../../../base/errors.ts";
import type { CustomerKey } from "../../../store/encryption/encryption.ts";
import { findObject } from "../../../store/find_object.ts";
import type { ObjectStore, Target } from "../../../store/object_store.ts";

/** The default `manifests_prefix`. The layers are in `blobs/`, next to it. */
export const MANIFESTS = /(?<=^|\/)manifests\//;

const START = '{"layers":[{"blob":"sha256:';
const LAYER = /"blob":"(sha256:[0-9a-f]{64})"/g;
const LAYER_CHARS = '"blob":"sha256:"'.length + 64;

/**
 * Throws NoSuchKey if the object is a manifest that names a missing layer. Looking up the layers
 * counts as a use, which makes them the last to be evicted.
 */
export async function requireLayers(
  store: ObjectStore,
  { bucket, key }: Target,
  customerKey: CustomerKey | undefined,
): Promise<void> {
  const prefix = `${key.slice(0, key.search(MANIFESTS))}blobs/`;
  const turn = new TimeSlice();
  using manifest = await store.open({ bucket, key }, customerKey);
  const body = manifest.body();
  for await (const digest of readDigests(body instanceof Uint8Array ? [body] : body)) {
    while (turn.isOver) await turn.rest();
    if (await findObject(store, { bucket, key: prefix + digest }) !== undefined) continue;
    throw new S3Error("NoSuchKey", {
      message: `The manifest needs the layer ${prefix}${digest}, which is not in the cache.`,
    });
  }
}

/** Scans for the layers' digests in constant memory. Yields nothing for any other kind of file. */
export async function* readDigests(
  chunks: Iterable<Uint8Array> | AsyncIterable<Uint8Array>,
): AsyncGenerator<string> {
  const decoder = new TextDecoder();
  let text = "";
  let isManifest = false;
  for await (const chunk of chunks) {
    text += decoder.decode(chunk);
    if (text.length < START.length) continue;
    isManifest ||= text.startsWith(START);
    if (!isManifest) return;
    for (const [, digest = ""] of text.matchAll(LAYER)) yield digest;
    // Retains the beginning of a field that the next chunk completes.
    text = text.slice(1 - LAYER_CHARS);
  }
}
