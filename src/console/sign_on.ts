/**
 * The server's half of the authorization code flow with PKCE. It holds the client secret, and keeps
 * no state: the browser stores the values of its attempt and sends them back, so any node of a
 * cluster can finish what another began. The browser then exchanges the ID token at the STS API.
 */

import * as oauth from "oauth4webapi";
import { CALLBACK_PATH, type OpenIdConfig } from "../api/iam/openid_config.ts";
import {
  fetchFromProvider,
  type ProviderDocuments,
  requireEndpoint,
} from "../api/iam/provider_documents.ts";
import { KiB, LIMITS } from "../base/limits.ts";

/** The longest form. It holds a redirect's query, whose authorization code may be a long token. */
const SIGN_ON_FORM_CHARS_MAX = 32 * KiB;

export interface SignOn {
  readonly config: OpenIdConfig;
  /** The configured URL of the console, if any. */
  readonly consoleUrl: string | undefined;
  readonly findDocuments: () => Promise<ProviderDocuments>;
}

/** A failure whose message is meant for the user. */
class Refusal extends Error {}

/** Answers a POST to `openid/start` or `openid/finish` with JSON. Never rejects. */
export async function answerSignOn(
  request: Request,
  step: "start" | "finish",
  { config, consoleUrl, findDocuments }: SignOn,
): Promise<Response> {
  const documents = await findDocuments();
  try {
    const form = await readForm(request);
    const redirectUri = config.redirectUri ??
      (consoleUrl ?? requireField(form, "origin")) + CALLBACK_PATH;
    const { metadata } = await documents.at(config.discoveryUrl);
    for (const field of ["authorization_endpoint", "token_endpoint"]) {
      requireEndpoint(metadata, field, config.discoveryUrl);
    }
    const flow = { config, redirectUri, server: metadata as oauth.AuthorizationServer };
    return jsonReply(200, step === "start" ? await start(flow) : await finish(flow, form));
  } catch (error) {
    if (error instanceof Refusal) return jsonReply(400, { message: error.message });
    documents.logFailure(`single sign-on with ${config.discoveryUrl} failed`, error);
    const message = "The server could not complete its request to the identity provider. " +
      "An administrator can find the cause in the server's log.";
    return jsonReply(502, { message });
  }
}

interface Flow {
  readonly config: OpenIdConfig;
  readonly server: oauth.AuthorizationServer;
  readonly redirectUri: string;
}

async function start({ config, server, redirectUri }: Flow) {
  const state = oauth.generateRandomState();
  const verifier = oauth.generateRandomCodeVerifier();
  const url = withQuery(server.authorization_endpoint, {
    response_type: "code",
    client_id: config.clientId,
    redirect_uri: redirectUri,
    scope: scopesOf(config, server).join(" "),
    state,
    nonce: await nonceOf(verifier),
    code_challenge: await oauth.calculatePKCECodeChallenge(verifier),
    code_challenge_method: "S256",
  });
  return { url, state, verifier };
}

async function finish(flow: Flow, form: URLSearchParams) {
  const { config, server } = flow;
  const client = { client_id: config.clientId, [oauth.clockTolerance]: LIMITS.tokenSkewSecondsMax };
  const verifier = requireField(form, "verifier");
  const callback = parseCallback(flow, form);
  const response = await redeemCode(flow, callback, verifier);
  if (!response.ok) {
    const { error } = await response.json().catch(() => null) ?? {};
    if (error === "invalid_grant") throw new Refusal("The sign-in has expired. Try again.");
    const code = typeof error === "string" ? ` (${JSON.stringify(error.slice(0, 100))})` : "";
    throw new Error(`the token endpoint returned status ${response.status}${code}`);
  }
  const tokens = await oauth.processAuthorizationCodeResponse(server, client, response, {
    expectedNonce: await nonceOf(verifier),
    requireIdToken: true,
  }).catch((error) => {
    // The library's causes may quote the response, which contains tokens.
    throw new Error(error.message);
  });
  const claims = oauth.getValidatedIdTokenClaims(tokens);
  const { end_session_endpoint: endUrl } = server;
  return {
    parameters: {
      WebIdentityToken: tokens.id_token,
      WebIdentityAccessToken: config.usesUserInfo ? tokens.access_token : undefined,
      RoleArn: config.grant.kind === "role" ? config.grant.arn : undefined,
    },
    user: String(claims?.["preferred_username"] ?? claims?.["email"] ?? claims?.sub),
    signOutUrl: /^https?:\/\//.test(endUrl ?? "")
      ? withQuery(endUrl, { client_id: config.clientId })
      : undefined,
  };
}

/** Validates the query of the provider's redirect, including its `state` and `iss`. */
function parseCallback({ config, server }: Flow, form: URLSearchParams): URLSearchParams {
  const query = new URLSearchParams(requireField(form, "query"));
  const state = requireField(form, "state");
  try {
    return oauth.validateAuthResponse(server, { client_id: config.clientId }, query, state);
  } catch (error) {
    if (!(error instanceof oauth.AuthorizationResponseError)) {
      throw new Refusal("The response does not belong to the sign-in that you started. Try again.");
    }
    const reason = error.error_description ?? error.error;
    throw new Refusal(`The identity provider refused the sign-in: ${reason}`);
  }
}

/**
 * Requests the tokens. A provider may accept only the authentication method that was registered for
 * the client, which discovery does not reveal, so the second method is tried if the first fails.
 */
async function redeemCode(
  { config: { clientId, clientSecret, discoveryUrl }, server, redirectUri }: Flow,
  callback: URLSearchParams,
  verifier: string,
): Promise<Response> {
  const send = (authenticate: oauth.ClientAuth) =>
    oauth.authorizationCodeGrantRequest(
      server,
      { client_id: clientId },
      authenticate,
      callback,
      redirectUri,
      verifier,
      {
        [oauth.customFetch]: fetchFromProvider,
        [oauth.allowInsecureRequests]: discoveryUrl.startsWith("http:"),
      },
    );
  if (clientSecret === undefined) return await send(oauth.None());
  const response = await send(oauth.ClientSecretBasic(clientSecret));
  const isRejected = !response.ok && !(await response.clone().text()).includes("invalid_grant");
  return isRejected ? await send(oauth.ClientSecretPost(clientSecret)) : response;
}

function scopesOf({ scopes, grant }: OpenIdConfig, server: oauth.AuthorizationServer): string[] {
  const usual = ["profile", "email"];
  const advertised = Array.isArray(server.scopes_supported) ? server.scopes_supported : usual;
  const isWanted = (scope: string) =>
    scopes === "all"
      ? scope !== "offline_access" // The console uses no refresh token.
      : usual.includes(scope) || (grant.kind === "claim" && scope === grant.claim);
  const chosen = typeof scopes === "string" ? advertised.filter(isWanted) : scopes;
  return [...new Set(["openid", ...chosen])];
}

/**
 * Derives the nonce from the verifier. A stolen code is therefore useless without the verifier,
 * even if the provider ignores PKCE.
 */
function nonceOf(verifier: string): Promise<string> {
  return oauth.calculatePKCECodeChallenge(`nonce:${verifier}`);
}

function withQuery(endpoint: string | undefined, query: Readonly<Record<string, string>>): string {
  const url = new URL(endpoint ?? "");
  for (const [name, value] of Object.entries(query)) url.searchParams.set(name, value);
  return url.href;
}

async function readForm({ body }: Request): Promise<URLSearchParams> {
  const signal = AbortSignal.timeout(LIMITS.identityFetchMsMax);
  let text = "";
  const collect = new WritableStream<string>({
    write(chunk) {
      text += chunk;
      if (text.length > SIGN_ON_FORM_CHARS_MAX) throw new RangeError();
    },
  });
  await body?.pipeThrough(new TextDecoderStream()).pipeTo(collect, { signal }).catch(() => {
    throw new Refusal("The request is too large or incomplete.");
  });
  return new URLSearchParams(text);
}

function requireField(form: URLSearchParams, name: string): string {
  const value = form.get(name);
  if (value) return value;
  throw new Refusal(`The request lacks the field ${name}.`);
}

function jsonReply(status: number, value: object): Response {
  const headers = { "cache-control": "no-store", "x-content-type-options": "nosniff" };
  return Response.json(value, { status, headers });
}
