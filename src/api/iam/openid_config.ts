/** The OpenID Connect provider of the server's configuration, which is used for single sign-on. */

/** The path under the console's URL to which the provider redirects. MinIO uses the same path. */
export const CALLBACK_PATH = "/oauth_callback";

export const DISCOVERY_PATH = "/.well-known/openid-configuration";

export interface OpenIdConfig {
  /** The URL of the provider's discovery document, which names the issuer. */
  readonly discoveryUrl: string;
  readonly clientId: string;
  /** The secret of a confidential client. It must never be printed or sent to a browser. */
  readonly clientSecret: string | undefined;
  /** The provider's name on the sign-in button. */
  readonly name: string;
  /** The scopes to request. "all" and "usual" select among those that the provider advertises. */
  readonly scopes: readonly string[] | "all" | "usual";
  /** The redirect URI, or undefined to use the address at which the browser opened the console. */
  readonly redirectUri: string | undefined;
  /** Whether the claims of the UserInfo endpoint supplement those of the token. */
  readonly usesUserInfo: boolean;
  /** The duration of a console session, and the longest that an STS client may request. */
  readonly sessionSeconds: number;
  readonly grant: Grant;
}

/** The source of a signed-in user's permissions. */
export type Grant =
  /** The policies that a claim of the user's token names. */
  | { readonly kind: "claim"; readonly claim: string }
  /** A fixed list of policies, which every user gets. */
  | { readonly kind: "policies"; readonly names: readonly string[] }
  /** An IAM role, whose trust policy decides who may sign in. */
  | { readonly kind: "role"; readonly arn: string };
