/** Reads the validity of a TLS certificate chain, for the status, the metrics and `zs3 doctor`. */

import { X509Certificate } from "node:crypto";
import { LIMITS } from "../../base/limits.ts";
import { formatDuration } from "../../base/quantities.ts";
import { advise, type Problem } from "../../base/problem.ts";

export interface Validity {
  /** The certificate's name in messages. */
  readonly name: string;
  readonly fromMs: number;
  readonly untilMs: number;
}

const CERTIFICATES = /-----BEGIN CERTIFICATE-----[^]*?-----END CERTIFICATE-----/g;

/** Returns the validity of each certificate in a PEM chain. A malformed one has NaN times. */
export function readValidities(chain: string = ""): Validity[] {
  return Array.from(chain.matchAll(CERTIFICATES), ([pem], index) => {
    const name = index === 0 ? "the TLS certificate" : `certificate ${index + 1} of the TLS chain`;
    try {
      const { validFrom, validTo } = new X509Certificate(pem);
      return { name, fromMs: Date.parse(validFrom), untilMs: Date.parse(validTo) };
    } catch {
      return { name, fromMs: NaN, untilMs: NaN }; // The listener parses only the first one.
    }
  });
}

/** Returns the time at which the first certificate of the chain expires, if all times are known. */
export function findExpiryMs(chain: readonly Validity[]): number | undefined {
  const expiryMs = Math.min(...chain.map(({ untilMs }) => untilMs));
  return Number.isFinite(expiryMs) ? expiryMs : undefined;
}

/** Returns a problem for each certificate that is not valid now, or will soon expire. */
export function listCertificateProblems(chain: readonly Validity[], nowMs: number): Problem[] {
  const renew = "Renew it, and then send SIGHUP or restart the server";
  return chain.flatMap(({ name, fromMs, untilMs }) => {
    const problem = (kind: Problem["kind"], state: string, remedy = renew): Problem => ({
      kind,
      subject: name,
      message: `${name} ${state}`,
      actions: advise(remedy),
    });
    if (Number.isNaN(fromMs + untilMs)) {
      return problem("certificate-malformed", "is malformed, so its expiry is unknown");
    }
    const [from, until] = [fromMs, untilMs].map((ms) => new Date(ms).toISOString());
    if (nowMs < fromMs) {
      const remedy = "Check this machine's clock";
      return problem("certificate-early", `is not valid before ${from}`, remedy);
    }
    if (nowMs > untilMs) return problem("certificate-expired", `expired at ${until}`);
    if (untilMs - nowMs > LIMITS.certificateAlertMs) return [];
    const left = formatDuration(untilMs - nowMs);
    return problem("certificate-expiring", `expires in ${left}, at ${until}`);
  });
}
