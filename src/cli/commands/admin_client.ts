/** Sends administrator requests to a running server, which may be local or remote. */

import { hash } from "node:crypto";
import type { IncomingMessage } from "node:http";
import { COMMAND_HEADER } from "../../api/admin/admin_request.ts";
import type { Status } from "../../api/admin/status.ts";
import { parseXml } from "../../api/protocol/xml_reader.ts";
import { type Config, DEFAULT_REGION } from "../../server/config/config.ts";
import { S3Error, unlessThrown } from "../../base/errors.ts";
import type { JsonObject } from "../../base/json.ts";
import { toHeaderText } from "../../base/http/header_text.ts";
import { openRequest } from "../../base/http/open_request.ts";
import { isThisMachine } from "../../base/http/this_machine.ts";
import { oneLine } from "../../base/one_line.ts";
import { baseUrl } from "../../server/log/banner.ts";
import { StartError, systemReason } from "../../base/start_error.ts";
import type { KeyPair } from "../../api/auth/keyring.ts";
import { isServiceStarting } from "../service_settings.ts";

interface ServerRequest {
  readonly url: URL;
  readonly method: string;
  readonly headers: Record<string, string>;
  readonly body?: string | undefined;
  readonly timeoutMs?: number | undefined;
  /** Whether the body of a successful response is left unread, in `ServerResponse.stream`. */
  readonly isStreamed?: boolean;
}

export interface StatusAnswer {
  readonly url: string;
  readonly status: Partial<Status>;
}

interface ServerResponse {
  /** The scheme, host and port that answered. */
  readonly url: string;
  readonly status: number;
  readonly headers?: IncomingMessage["headers"];
  readonly text: string;
  readonly stream?: AsyncIterable<string>;
}

const IDLE_TIMEOUT_MS = 60_000;
const START_POLL_MS = 250;

/**
 * Returns the JSON response of an admin endpoint. Throws StartError if the server is unreachable or
 * rejects the request. The `cause` of a rejection is its HTTP status.
 */
export async function callAdminEndpoint<Answer = JsonObject>(
  config: Config,
  method: "GET" | "POST",
  path: string,
  body?: string,
  timeoutMs?: number,
): Promise<Answer> {
  return JSON.parse((await ask(config, path, { method, body, timeoutMs })).text);
}

/** Returns the server's status, and the URL at which it answered. Throws StartError. */
export async function readStatus(config: Config): Promise<StatusAnswer> {
  const { text, url } = await ask(config, "/_zs3/status", { method: "GET" });
  return { url, status: JSON.parse(text) };
}

/** Posts `fields` as JSON to an endpoint below `/_zs3/`, as `callAdminEndpoint` does. */
export function postCommand<T = JsonObject>(
  config: Config,
  name: string,
  fields?: object,
  timeoutMs?: number,
): Promise<T> {
  return callAdminEndpoint<T>(config, "POST", `/_zs3/${name}`, JSON.stringify(fields), timeoutMs);
}

/** Yields the JSON lines of a response as they arrive. Throws StartError. */
export async function* streamAdminEndpoint<Line>(
  config: Config,
  path: string,
  body: string,
): AsyncGenerator<Line> {
  const { stream = [] } = await ask(config, path, { method: "POST", body, isStreamed: true });
  let rest = "";
  try {
    for await (const piece of stream) {
      const lines = (rest + piece).split("\n");
      rest = lines.pop() ?? "";
      for (const line of lines) if (line !== "") yield JSON.parse(line);
    }
  } catch (cause) {
    const reason = `the connection to the server was lost (${systemReason(cause)})`;
    throw new StartError(`${reason}: run the command again to resume`, { cause });
  }
}

/**
 * Calls an IAM action and returns its XML response. Throws StartError as `callAdminEndpoint` does.
 */
export async function callIamAction(
  config: Config,
  action: string,
  parameters: Readonly<Record<string, string>>,
): Promise<string> {
  const body = new URLSearchParams({ Action: action, Version: "2010-05-08", ...parameters });
  return (await ask(config, "/", { method: "POST", body: body.toString() })).text;
}

/** Returns the XML response of an S3 GET request. Throws StartError as `callAdminEndpoint` does. */
export async function readFromS3(config: Config, path: string): Promise<string> {
  return (await ask(config, path, { method: "GET" })).text;
}

async function ask(
  config: Config,
  path: string,
  request: Omit<ServerRequest, "url" | "headers">,
): Promise<ServerResponse> {
  const { method, body } = request;
  const administrator = config.keyPairs.find(({ role }) => role === "admin");
  const response = await sendToServer(config, path, async (url) => {
    const headers = {
      [COMMAND_HEADER]: "1",
      ...(administrator && await signHeaders(administrator, config, method, url, body)),
    };
    return { ...request, url, headers };
  });
  const base = config.endpoint ?? baseUrl(config, config.port);
  const { status, text } = response;
  if (status === 200) return response;
  const error = readError(text);
  const message = config.usesDefaultKeys && config.endpoint === undefined &&
      error.code === "InvalidAccessKeyId"
    ? "it has its own credentials, and this command has none (for the systemd service, use sudo)."
    : oneLine(error.message || `status ${status}`);
  // Any credentials may share, and a link must not get more permissions than it needs.
  const advice = status === 403 && config.endpoint === undefined && config.command !== "share"
    ? " Set the administrator's credentials in ZS3_ACCESS_KEY and ZS3_SECRET_KEY"
    : "";
  const rejection = `the server at ${base} rejected the request: ${message}${advice}`;
  throw new StartError(rejection, { cause: status });
}

/** Parses an error in the format of S3, of IAM or of an admin endpoint. */
function readError(text: string): Record<"code" | "message", string | undefined> {
  const root = unlessThrown(S3Error, () => parseXml(new TextEncoder().encode(text), "Error"));
  if (root !== undefined) {
    const error = root.all("Error")[0] ?? root;
    return { code: error.all("Code")[0]?.text, message: error.all("Message")[0]?.text };
  }
  const { code, error } = unlessThrown(SyntaxError, () => JSON.parse(text)) ?? {};
  return { code, message: typeof error === "string" ? error : undefined };
}

/**
 * Sends the request that `sign` builds for the URL of `path`, and returns the response, whatever
 * its status. Waits for a local service that is starting. Throws StartError if the server is
 * unreachable.
 */
export async function sendToServer(
  config: Config,
  path: string,
  sign: (url: URL) => Promise<ServerRequest>,
): Promise<ServerResponse> {
  const { host, port } = config;
  const base = config.endpoint ?? baseUrl(config, port);
  // Falls back to HTTPS, so that client commands do not need the server's TLS flags.
  const bases = config.tls === undefined ? [base, base.replace("http:", "https:")] : [base];
  const isLocal = isThisMachine(host) || host === "0.0.0.0";
  let failure: unknown;
  for (const url of bases.map((origin) => new URL(path, origin))) {
    const request = await sign(url);
    try {
      return { ...await send({ ...request, isLocal }), url: url.origin };
    } catch (cause) {
      if (isCertificateError(cause)) {
        throw new StartError(
          `the certificate of ${url.origin} is not trusted (${systemReason(cause)}): ` +
            "use a --host that it names, and set NODE_EXTRA_CA_CERTS to its CA's PEM file",
          { cause },
        );
      }
      failure ??= cause;
    }
  }
  // A refused connection has sent nothing, so every request can be repeated.
  const isRefused = failure instanceof Error && "code" in failure &&
    failure.code === "ECONNREFUSED";
  if (isLocal && isRefused && isServiceStarting()) {
    await new Promise((resolve) => setTimeout(resolve, START_POLL_MS));
    return await sendToServer(config, path, sign);
  }
  const advice = config.endpoint
    ? "check AWS_ENDPOINT_URL"
    : "pass the --host and --port that it was started with";
  const message = `no server answers at ${base} (${systemReason(failure)}): ${advice}`;
  throw new StartError(message, { cause: failure });
}

/** Signs an IAM action, which is sent to the root path, or an admin request. */
async function signHeaders(
  { accessKeyId, secretKey }: KeyPair,
  { region, sessionToken }: Config,
  method: string,
  url: URL,
  body = "",
): Promise<Record<string, string>> {
  const { AwsV4Signer } = await import("aws4fetch");
  const { headers } = await new AwsV4Signer({
    accessKeyId: toHeaderText(accessKeyId),
    secretAccessKey: secretKey,
    ...(sessionToken !== undefined && { sessionToken }),
    region: region ?? DEFAULT_REGION,
    service: url.pathname === "/" ? "iam" : "s3",
    method,
    url: url.href,
    // Without this header, aws4fetch leaves the payload of an S3 request unsigned.
    headers: { "x-amz-content-sha256": hash("sha256", body) },
    body,
  }).sign();
  return Object.fromEntries(headers);
}

/**
 * Sends one request. A local server's certificate is not verified, because it is issued for the
 * public host name and not for the loopback address.
 */
export async function send(
  options: ServerRequest & { readonly isLocal: boolean },
): Promise<Omit<ServerResponse, "url">> {
  const { url, method, headers, isLocal, body, timeoutMs = IDLE_TIMEOUT_MS } = options;
  const response = await new Promise<IncomingMessage>((resolve, reject) => {
    const sent = openRequest(url, { method, headers, rejectUnauthorized: !isLocal });
    sent.on("response", resolve).on("error", reject);
    sent.setTimeout(timeoutMs, () => sent.destroy(new Error("the request timed out")));
    sent.end(body);
  });
  const stream = response.setEncoding("utf8");
  if (options.isStreamed && response.statusCode === 200) return { status: 200, text: "", stream };
  let text = "";
  for await (const piece of stream) text += piece;
  return { status: response.statusCode ?? 0, headers: response.headers, text };
}

/** Recognizes Node's codes for a failed verification, such as DEPTH_ZERO_SELF_SIGNED_CERT. */
function isCertificateError(error: unknown): boolean {
  return error instanceof Error && "code" in error && /CERT|LEAF_SIGNATURE/.test(`${error.code}`);
}
