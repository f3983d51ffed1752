/** Reads the validity of a TLS certificate chain, for the status, the metrics and `zs3 doctor`. */

import { X509Certificate } from "node:crypto";
import { LIMITS } from "../../base/limits.ts";
import { compose, markTime, type Phrase } from "../../base/marks.ts";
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
    const problem = (kind: Problem["kind"], state: Phrase, remedy = renew): Problem => ({
      kind,
      subject: name,
      ...compose(`${name} `, state),
      actions: advise(remedy),
    });
    if (Number.isNaN(fromMs + untilMs)) {
      return problem("certificate-malformed", "is malformed, so its expiry is unknown");
    }
    const until = markTime(untilMs);
    if (nowMs < fromMs) {
      const remedy = "Check this machine's clock";
      return problem(
        "certificate-early",
        compose("is not valid before ", markTime(fromMs)),
        remedy,
      );
    }
    if (nowMs > untilMs) return problem("certificate-expired", compose("expired at ", until));
    if (untilMs - nowMs > LIMITS.certificateAlertMs) return [];
    const left = formatDuration(untilMs - nowMs);
    return problem("certificate-expiring", compose(`expires in ${left}, at `, until));
  });
}
