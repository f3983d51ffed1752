/**
 * Imitates S3 providers with a proxy in front of an in-process zs3. Each switch in
 * provider_quirks.ts adds one documented behavior. Without switches, the mock is a plain S3 server
 * that cannot be recognized as zs3.
 */

import { Buffer } from "node:buffer";
import { createHmac, hash } from "node:crypto";
import { once } from "node:events";
import http from "node:http";
import type { AddressInfo } from "node:net";
import { AwsV4Signer } from "aws4fetch";
import {
  encodeComponent,
  encodeQuery,
  RequestSigner,
} from "../../../src/copies/remote/sign_request.ts";
import type { OtherServer } from "../services/other_servers.ts";
import {
  errorReply,
  type MockReply,
  type MockRequest,
  type Quirk,
  type QuirkName,
  QUIRKS,
  type Send,
  SESSION_TOKEN,
} from "./provider_quirks.ts";
import { startZs3 } from "./remote_targets.ts";

export interface ProviderMock extends OtherServer {
  /** The server behind the proxy, which has no quirks. */
  readonly direct: OtherServer;
  /** The active switches, which a test may change. */
  readonly quirks: Set<QuirkName>;
  /** Further behaviors that a test adds, which no provider documents. */
  readonly faults: Set<Quirk>;
  /** The requests that the mock has received, without their bodies. */
  readonly requests: Omit<MockRequest, "body">[];
}

/** Takes ownership of `behind`, which replaces the in-process zs3. */
export async function startProviderMock(
  names: readonly QuirkName[] = [],
  behind?: OtherServer,
): Promise<ProviderMock> {
  const direct = behind ?? await startZs3();
  const quirks = new Set(names);
  const faults = new Set<Quirk>();
  const requests: ProviderMock["requests"] = [];
  const agent = new http.Agent({ keepAlive: true });
  const signer = new RequestSigner({ accessKeyId: direct.accessKey, secretKey: direct.secretKey });
  const running = new Set<Promise<unknown>>();
  const memory = new Map<string, number>();
  const answer = async (incoming: http.IncomingMessage): Promise<MockReply> => {
    const request = await readRequest(incoming);
    const { body: _, ...logged } = request;
    requests.push(logged);
    if (!await isSigned(incoming, direct)) return errorReply(403, "SignatureDoesNotMatch");
    const send = [...faults, ...[...quirks].map((name) => QUIRKS[name])].reduceRight<Send>(
      (next, quirk) => (request) => quirk(request, next, memory),
      (request) => forward(direct, agent, signer, request),
    );
    return await send(request);
  };
  const server = http.createServer((incoming, outgoing) => {
    const work = answer(incoming).catch((error) => errorReply(500, "InternalError", String(error)))
      .then(({ status, headers, body }) => {
        const isSized = incoming.method === "HEAD" || !("content-length" in headers);
        const length = isSized ? {} : { "content-length": body.length };
        // The runtime's own header ignores a simulated clock, and would dispute the client's time.
        const date = new Date().toUTCString();
        outgoing.writeHead(status, { ...headers, ...length, date }).end(body);
      }).finally(() => running.delete(work));
    running.add(work);
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  // The client resolves every name below localhost to the loopback address.
  const hasName = quirks.has("virtualHostOnly") || quirks.has("otherRegion");
  const { port } = server.address() as AddressInfo;
  const { region, accessKey, secretKey } = direct;
  return {
    url: `http://${hasName ? "s3.localhost" : "127.0.0.1"}:${port}`,
    region,
    accessKey,
    secretKey,
    direct,
    quirks,
    faults,
    requests,
    ...(quirks.has("temporaryCredentials") && { sessionToken: SESSION_TOKEN }),
    async [Symbol.asyncDispose]() {
      const closed = once(server.close(), "close");
      server.closeAllConnections();
      await Promise.all([closed, ...running]);
      agent.destroy();
      await direct[Symbol.asyncDispose]();
    },
  };
}

async function readRequest(incoming: http.IncomingMessage): Promise<MockRequest> {
  const [path = "", search] = (incoming.url ?? "").split("?");
  const headers = { ...incoming.headers } as Record<string, string>;
  const hosted = /^(.+?)\.s3\.(?:[\w-]+\.)?localhost:/.exec(headers.host ?? "")?.[1];
  const full = decodeURIComponent(hosted === undefined ? path : `/${hosted}${path}`);
  const [, bucket = "", key = ""] = /^\/([^/]*)\/?(.*)$/s.exec(full) ?? [];
  const query = Object.fromEntries(new URLSearchParams(search));
  const body = Buffer.concat(await Array.fromAsync<Uint8Array>(incoming));
  return { method: incoming.method ?? "", bucket, key, query, headers, body };
}

async function isSigned(
  { method, url = "", headers }: http.IncomingMessage,
  { accessKey, secretKey }: OtherServer,
): Promise<boolean> {
  const [, region, names = "", signature] =
    /\/\d{8}\/([^/]+)\/.*SignedHeaders=([^,]+), ?Signature=(\w+)/
      .exec(headers.authorization ?? "") ?? [];
  const [path = "", search = ""] = url.split("?");
  const signed = names.split(";");
  const isOmitted = (name: string) => name.startsWith("x-amz-") && !signed.includes(name);
  if (signature === undefined || Object.keys(headers).some(isOmitted)) return false;
  const signer = new AwsV4Signer({
    method,
    region,
    service: "s3",
    accessKeyId: accessKey,
    secretAccessKey: secretKey,
    url: `http://${headers.host}/?${search}`,
    headers: signed.filter((name) => name !== "host").map((name) => [name, `${headers[name]}`]),
    datetime: `${headers["x-amz-date"]}`,
    allHeaders: true,
  });
  signer.encodedPath = path;
  // The signer's own `signature` uses WebCrypto, which costs more than the rest of the proxy.
  const { credentialString: scope, datetime } = signer;
  const digest = hash("sha256", await signer.canonicalString());
  const texts = [...scope.split("/"), `AWS4-HMAC-SHA256\n${datetime}\n${scope}\n${digest}`];
  const hmac = (key: Buffer, text: string) => createHmac("sha256", key).update(text).digest();
  return texts.reduce(hmac, Buffer.from(`AWS4${secretKey}`)).toString("hex") === signature;
}

async function forward(
  { url: origin, region }: OtherServer,
  agent: http.Agent,
  signer: RequestSigner,
  { method, bucket, key, query, headers: received, body }: MockRequest,
): Promise<MockReply> {
  const path = `/${bucket}${key && `/${key}`}`.split("/").map(encodeComponent).join("/");
  const search = `?${encodeQuery(query)}`.replace(/\?$/, "");
  const own = /^(?:host|authorization|connection|expect|x-zs3-.*|x-amz-(?:date|content-sha256))$/;
  const headers = await signer
    .sign({ method, origin, path, search, headers: without(received, own) }, region);
  const request = http.request(origin, { method, path: path + search, headers, agent });
  const [response] = await once(request.end(body), "response");
  return {
    status: response.statusCode,
    headers: {
      ...(method !== "HEAD" && { "content-length": "0" }),
      ...without(response.headers, /^(?:server|connection|keep-alive|transfer-encoding|x-zs3-.*)$/),
    },
    body: Buffer.concat(await Array.fromAsync<Uint8Array>(response)),
  };
}

function without(headers: Record<string, string>, names: RegExp): Record<string, string> {
  return Object.fromEntries(Object.entries(headers).filter(([name]) => !names.test(name)));
}
