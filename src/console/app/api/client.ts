/**
 * Signs requests with the user's credentials and sends them to the server. The console uses the
 * same public API as any other client.
 */

import { AwsV4Signer } from "aws4fetch";
import { checkHeaders, decodeHeader, encodeHeader } from "./header_text.ts";
import { SERVER } from "./server.ts";
import { errorOf, hasCode, toServerError } from "./server_error.ts";
import { endSession, type Session } from "./session.ts";
import { parseXml } from "./xml.ts";

type Query = Readonly<Record<string, string | number | undefined>>;

export type RequestHeaders = Readonly<Record<string, string>>;

export interface RequestOptions {
  /** The HTTP method. Defaults to GET. */
  readonly method?: string;
  /** The percent-encoded path, as returned by `pathOf`. Defaults to "/". */
  readonly path?: string;
  readonly query?: Query;
  readonly headers?: RequestHeaders;
  /** The length of the range that a GET without `headers` reads from the start of an object. */
  readonly firstBytes?: number;
  readonly body?: string | undefined;
  readonly service?: "s3" | "iam";
  readonly signal?: AbortSignal | undefined;
  /** The time at which a presigned URL is signed. Defaults to now. */
  readonly signedAt?: Date;
}

/** The default lifetime of a presigned URL, which is long enough to watch a video. */
const READ_SECONDS = 6 * 3600;

/** The errors that a session gets after it has expired or has been revoked. */
const ENDED = ["ExpiredToken", "InvalidToken", "InvalidAccessKeyId"];

export class Client {
  #session: Session | undefined;
  readonly #signingKeys = new Map<string, ArrayBuffer>();

  constructor(session?: Session) {
    this.#session = session;
  }

  get session(): Session {
    if (this.#session === undefined) throw new Error("no user is signed in");
    return this.#session;
  }

  signIn(session: Session): void {
    this.#session = session;
  }

  /** Signs and sends a request. Throws ServerError if it fails. */
  async send(options: RequestOptions): Promise<Response> {
    const { method = "GET", signal = null, body = null, firstBytes } = options;
    const { session } = this;
    const range = firstBytes === undefined ? {} : { range: `bytes=0-${firstBytes - 1}` };
    // A presigned URL needs no custom headers, which avoids a CORS preflight request.
    const isRead = method === "GET" || method === "HEAD";
    const { url, headers } = isRead && options.headers === undefined
      ? { url: await this.link(options), headers: range }
      : await this.#sign(options);
    // "no-store" adds `Cache-Control: no-cache`, which a write would store with the object.
    const cache = isRead ? "no-store" : "default";
    try {
      const response = await fetch(url, { method, headers, body, signal, cache });
      if (response.ok) return response;
      throw await toServerError(response);
    } catch (error) {
      // The admin endpoints report any credentials as unknown that are not in the configuration.
      const isEnded = hasCode(error, ...ENDED) && !options.path?.startsWith("/_zs3/");
      // A change of the password may have replaced the session in the meantime.
      const isTemporary = (session.signOn ?? session.signIn) !== undefined;
      if (isEnded && isTemporary && session === this.session) endSession(session, "expired");
      throw await toServerError(error);
    }
  }

  /** Sends a request and returns the root element of the XML response. */
  async read(options: RequestOptions): Promise<Element> {
    const text = await (await this.send(options)).text();
    const root = parseXml(text);
    // A slow copy or completion reports its error in the body of a 200 response.
    if (root.localName === "Error") throw errorOf(text, 200);
    return root;
  }

  /** Reads an endpoint below `/_zs3/`, and returns its JSON response. */
  async readAdmin<Result>(name: string, signal?: AbortSignal, query: Query = {}): Promise<Result> {
    return await (await this.send({ path: `/_zs3/${name}`, query, signal })).json();
  }

  /** Posts `fields` as JSON to an endpoint below `/_zs3/`. */
  command(name: string, fields?: object, options?: RequestOptions): Promise<Response> {
    const headers = { "x-zs3-command": "1", ...options?.headers };
    const body = JSON.stringify(fields) ?? "";
    return this.send({ ...options, method: "POST", path: `/_zs3/${name}`, headers, body });
  }

  /** Returns a presigned URL that is valid for `seconds`. */
  async link(options: RequestOptions, seconds: number = READ_SECONDS): Promise<string> {
    const { method = "GET", path = "/", signedAt = new Date() } = options;
    const query = { ...options.query, "X-Amz-Expires": seconds };
    const datetime = signedAt.toISOString().replace(/[:-]|\.\d+/g, "");
    return (await this.#sign({ method, path, query }, datetime)).url.href;
  }

  /** Signs a request in its headers, or with `datetime` in its query. */
  async #sign(options: RequestOptions, datetime?: string) {
    const { method = "GET", path, query, headers = {}, body = null, service = "s3" } = options;
    checkHeaders(headers);
    if (crypto.subtle === undefined) (await import("./web_crypto.ts")).provideSubtle();
    // An access key may have characters that a header can carry only as UTF-8 bytes.
    const place = datetime === undefined
      ? { accessKeyId: encodeHeader(this.session.accessKeyId) }
      : { datetime, signQuery: true };
    const request = { method, url: urlOf(path, query), headers, body };
    const scope = { service, region: SERVER.region, cache: this.#signingKeys };
    const signer = new AwsV4Signer({ ...request, ...scope, ...this.session, ...place });
    // The header values are already UTF-8 bytes, which the signer would encode a second time.
    signer.canonicalHeaders = decodeHeader(signer.canonicalHeaders);
    return await signer.sign();
  }
}

/** The signed-in user's client. A page needs only one, because the end of a session reloads it. */
export const client: Client = new Client();

/**
 * Returns `/bucket/key`, percent-encoded as Signature Version 4 requires. Throws for a "." or ".."
 * segment, which the browser would resolve to the path of another object or bucket.
 */
export function pathOf(bucket: string, key = ""): string {
  if (!/^[^/]+$/.test(bucket)) {
    throw new Error("A bucket name must not be empty or contain a slash.");
  }
  if (/\/\.\.?(?:\/|$)/.test(`/${bucket}/${key}`)) {
    throw new Error('A browser cannot address an object or folder that is named "." or "..".');
  }
  return `/${encode(bucket)}${key === "" ? "" : `/${key.split("/").map(encode).join("/")}`}`;
}

function encode(text: string): string {
  return encodeURIComponent(text).replace(
    /[!'()*]/g,
    (sign) => `%${sign.charCodeAt(0).toString(16).toUpperCase()}`,
  );
}

function urlOf(path = "/", query: Query = {}): string {
  const pairs = Object.entries(query).flatMap(([name, value]) =>
    value === undefined ? [] : [`${encode(name)}=${encode(String(value))}`]
  );
  return `${SERVER.url}${path}${pairs.length === 0 ? "" : `?${pairs.join("&")}`}`;
}
