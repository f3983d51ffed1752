/** Wraps the Trusted Types API: https://developer.mozilla.org/docs/Web/API/Trusted_Types_API */

declare const trustedTypes: undefined | { createPolicy: typeof createPolicy };

/** Returns the rules themselves in a browser that lacks the API. */
export function createPolicy<Rules>(name: string, rules: Rules): Rules {
  return typeof trustedTypes === "undefined" ? rules : trustedTypes.createPolicy(name, rules);
}
