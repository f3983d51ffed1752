/**
 * Reads and rewrites the URLs of queues. The forms are those of LocalStack's `parse_queue_url`:
 * https://github.com/localstack/localstack/blob/main/localstack-core/localstack/services/sqs/utils.py
 */

import { ACCOUNT } from "../../auth/keyring.ts";

/** Matches `/ACCOUNT/NAME`, and LocalStack's `/queue/NAME` and `/queue/REGION/ACCOUNT/NAME`. */
const QUEUE_PATH = /^\/(?:\d{12}|queue|queue\/[a-z0-9-]+\/\d{12})\/[\w-]+(?:\.fifo)?\/?$/;
/** Matches the end of a queue's URL or a bare name, and captures the account and the name. */
const QUEUE = /(?:^|\/)(?:(\d{12})\/)?([\w-]{1,80}(?:\.fifo)?)\/?$/;
const PATH_REGION = /^\/queue\/([a-z0-9-]{1,64})\/\d{12}\//;
/** Matches the host names `sqs.REGION.NAME` and `REGION.queue.NAME`. */
const HOST_REGION = /^(?:sqs\.|(?=[^.]+\.queue\.))([a-z]{2,4}(?:-[a-z]+){1,3}-\d)\./;
/** Matches the form of `REGION.queue.NAME` for us-east-1, but not a host of the user's own. */
const FIRST_REGION_HOST = /^queue\.(?:localhost\b|amazonaws\.com$)/;

export function isQueuePath(path: string): boolean {
  return QUEUE_PATH.test(path);
}

/** Returns the region that the path or the host of a queue's URL names. */
export function findUrlRegion(url: string | undefined): string | undefined {
  const { hostname = "", pathname = "" } = URL.parse(url ?? "") ?? {};
  return PATH_REGION.exec(pathname)?.[1] ?? HOST_REGION.exec(hostname)?.[1] ??
    (FIRST_REGION_HOST.test(hostname) ? "us-east-1" : undefined);
}

/** Returns the queue's URL below `base`. A malformed URL is left for the service to reject. */
export function moveQueueUrl(url: string, base: string): string {
  const [, account = ACCOUNT, name] = QUEUE.exec(URL.parse(url)?.pathname ?? url) ?? [];
  return name === undefined ? url : `${base}/${account}/${name}`;
}

/** Returns the URL at `origin`. Its path names the region if the host name implies another one. */
export function toClientUrl(url: string, origin: string, region: string): string {
  const isMisleading = (findUrlRegion(origin) ?? region) !== region;
  return moveQueueUrl(url, isMisleading ? `${origin}/queue/${region}` : origin);
}
