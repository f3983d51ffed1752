export interface TargetParts {
  readonly origin: string;
  readonly bucket: string;
  /** The prefix of all keys on the server, which is empty or ends with a slash. */
  readonly prefix: string;
}

/** Splits `https://host/bucket[/prefix]`. Returns undefined for any other URL. */
export function findTargetParts(text: string): TargetParts | undefined {
  const url = URL.parse(text);
  if (url === null || !/^https?:$/.test(url.protocol)) return undefined;
  if (url.username + url.password + url.search + url.hash !== "") return undefined;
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
