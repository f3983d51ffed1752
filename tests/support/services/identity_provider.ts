/** A local OpenID Connect provider with its own signing key. */

import { exportJWK, generateKeyPair, SignJWT } from "jose";
import type { TestCertificate } from "./certificate.ts";

type Answer = (request: Request) => Response | Promise<Response>;

export interface TestProvider extends AsyncDisposable {
  readonly url: string;
  /** Responses that override the provider's documents, by path. */
  readonly instead: Map<string, Answer>;
  sign(claims: object, options?: { isForged?: boolean; algorithm?: string }): Promise<string>;
}

export const DISCOVERY = "/.well-known/openid-configuration";

export interface ProviderOptions {
  /** The path of the issuer's URL. */
  readonly path?: string;
  readonly keysPath?: string;
  readonly algorithm?: string;
  readonly tls?: TestCertificate;
}

export async function openProvider(
  nowMs: number,
  { path = "", keysPath = "/keys", algorithm: alg = "ES256", tls }: ProviderOptions = {},
): Promise<TestProvider> {
  const own = await generateKeyPair(alg);
  const keys = {
    keys: [{ ...await exportJWK(own.publicKey), kid: "k", alg, use: "sig" }],
  };
  const instead = new Map<string, Answer>();
  const options = {
    hostname: "127.0.0.1",
    port: 0,
    onListen: () => {},
    ...(tls && { cert: tls.certificate, key: tls.privateKey }),
  };
  const server = Deno.serve(options, (request) => {
    const { pathname, search, origin } = new URL(request.url);
    const other = instead.get(pathname);
    if (other !== undefined) return other(request);
    if (pathname === path.replace(/\/$/, "") + DISCOVERY) {
      return Response.json({ issuer: origin + path, jwks_uri: origin + keysPath });
    }
    return pathname + search === keysPath
      ? Response.json(keys)
      : new Response(null, { status: 404 });
  });
  const url = `${tls ? "https" : "http"}://127.0.0.1:${server.addr.port}${path}`;
  const seconds = nowMs / 1000;
  return {
    url,
    instead,
    sign: async (claims, { isForged = false } = {}) =>
      new SignJWT({
        iss: url,
        aud: "zs3",
        sub: "repo:a/b",
        iat: seconds,
        exp: seconds + 300,
        ...claims,
      })
        .setProtectedHeader({ alg, kid: "k" })
        .sign((isForged ? await generateKeyPair(alg) : own).privateKey),
    [Symbol.asyncDispose]: () => server.shutdown(),
  };
}
