/** Caches derived signing keys, because each derivation takes four HMACs. */

import { LRUCache } from "lru-cache";
import { deriveSigningKey } from "./signature.ts";

export const SIGNING_KEYS_CACHED_MAX = 1000;

export class SigningKeys {
  readonly #keys = new LRUCache<string, { readonly secretKey: string; readonly key: Uint8Array }>({
    max: SIGNING_KEYS_CACHED_MAX,
  });

  get(
    { accessKeyId, secretKey }: { readonly accessKeyId: string; readonly secretKey: string },
    date: string,
    region: string,
    service: string,
  ): Uint8Array {
    const name = `${accessKeyId}/${date}/${region}/${service}`;
    const cached = this.#keys.get(name);
    // An access key can be given a new secret key.
    if (cached?.secretKey === secretKey) return cached.key;
    const key = deriveSigningKey(secretKey, date, region, service);
    this.#keys.set(name, { secretKey, key });
    return key;
  }
}
