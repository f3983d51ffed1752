/** Opens the S3 clients of one site, which share its bandwidth limit and its probe results. */

import { LRUCache } from "lru-cache";
import { type Bandwidth, bandwidthOf } from "../../../base/bandwidth.ts";
import { S3Error } from "../../../base/errors.ts";
import type { ReplicationTarget } from "../../../store/rules/replication_targets.ts";
import { RemoteBucket, type RemoteTarget } from "../../remote/remote_bucket.ts";
import {
  type CredentialCipher,
  parseCredentials,
  type TargetSpec,
} from "../targets/target_store.ts";

type TargetAccess =
  & Pick<
    ReplicationTarget,
    "url" | "region" | keyof Bandwidth | "sealed" | "capabilities"
  >
  & Pick<RemoteTarget, "outageRetries">;

const UNREADABLE = "the target's credentials are encrypted with an earlier secret key of the " +
  "administrator, or an earlier cluster secret: restart with that value in ZS3_PREVIOUS_SECRET, " +
  "or add the target again";

/** The number of different credentials and limits that are remembered for one URL. */
const SETTINGS_MAX = 16;

export class SiteClients {
  readonly #url: string;
  readonly #cipher: CredentialCipher;
  /** The holders of the shared state, by the settings of their clients. They send no request. */
  readonly #shared = new LRUCache<string, RemoteBucket>({ max: SETTINGS_MAX });

  constructor(url: string, cipher: CredentialCipher) {
    this.#url = url;
    this.#cipher = cipher;
  }

  /** Opens a client that the caller must dispose of. Throws if the credentials are unreadable. */
  async open(target: TargetAccess, signal?: AbortSignal): Promise<RemoteBucket> {
    const { url, region, sealed, capabilities } = target;
    const bandwidth = bandwidthOf(target);
    const opened = await this.#cipher.decrypt(sealed);
    if (opened === undefined) throw new S3Error("InvalidRequest", { message: UNREADABLE });
    const access = { ...parseCredentials(opened.text), url, region, capabilities };
    const settings = JSON.stringify([opened.text, region, bandwidth, capabilities]);
    const sharesWith = this.#shared.get(settings) ??
      new RemoteBucket({ ...access, url: this.#url }, bandwidth);
    this.#shared.set(settings, sharesWith);
    return new RemoteBucket({ ...access, outageRetries: target.outageRetries }, {
      signal,
      sharesWith,
    });
  }
}

/** Opens a client for a target that is being added. Throws InvalidArgument without credentials. */
export function openNewTarget(spec: TargetSpec): RemoteBucket {
  const { accessKeyId, secretKey } = spec;
  if (/^[!-~]{1,256}$/.test(accessKeyId) && secretKey !== "" && secretKey.length <= 256) {
    return new RemoteBucket(spec);
  }
  const message = "The target needs an access key and a secret key of up to 256 characters each.";
  throw new S3Error("InvalidArgument", { message });
}
