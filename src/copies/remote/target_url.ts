import { RemoteError } from "./remote_error.ts";

export interface TargetParts {
  readonly origin: string;
  readonly bucket: string;
  /** The prefix of all keys on the server, which is empty or ends with a slash. */
  readonly prefix: string;
}

/** The endpoints that are known to take a bucket's name in front of them. */
const ENDPOINTS = [
  /s3(?:[.-][\w-]+){0,2}\.amazonaws\.com(?:\.cn)?/,
  /s3(?:\.[\w-]+)?\.(?:backblazeb2\.com|wasabisys\.com|scw\.cloud)/,
  /[0-9a-f]{32}(?:\.\w+)?\.r2\.cloudflarestorage\.com/,
  /storage\.googleapis\.com|\w+\.digitaloceanspaces\.com/,
  /oss-[\w-]+\.aliyuncs\.com|cos\.[\w-]+\.myqcloud\.com/,
].map(({ source }) => source).join("|");
/** The bucket's name is as long as possible, because it may itself contain ".s3". */
const VIRTUAL_HOST = new RegExp(`^(?!s3\\.oss-)([a-z0-9.-]+)\\.(${ENDPOINTS})$`);

/** Splits a target's URL. Throws RemoteError. */
export function parseTargetUrl(text: string): TargetParts {
  const parts = findTargetParts(text);
  if (parts !== undefined) return parts;
  throw new RemoteError(
    "InvalidUrl",
    "the URL must have the form https://host/bucket or https://host/bucket/prefix, " +
      "without credentials",
  );
}

/**
 * Splits `https://host/bucket[/prefix]`, or `https://bucket.host[/prefix]` of a known provider.
 * Returns undefined for any other URL.
 */
export function findTargetParts(text: string): TargetParts | undefined {
  const url = URL.parse(text);
  if (url === null || !/^https?:$/.test(url.protocol)) return undefined;
  if (url.username + url.password + url.search + url.hash !== "") return undefined;
  const [, hosted, endpoint = ""] = VIRTUAL_HOST.exec(url.hostname) ?? [];
  if (hosted !== undefined) {
    url.hostname = endpoint;
    url.pathname = hosted + url.pathname;
  }
  const [, bucket, rest = ""] = /^\/([\w.-]+)(?:\/(.*?)\/*)?$/.exec(url.pathname) ?? [];
  if (bucket === undefined) return undefined;
  try {
    return { origin: url.origin, bucket, prefix: rest && `${decodeURIComponent(rest)}/` };
  } catch {
    return undefined;
  }
}

/** Returns whether another server's region name is safe in the credential scope of a signature. */
export function isRemoteRegion(text: string): boolean {
  return /^[\w.-]{1,64}$/.test(text);
}
