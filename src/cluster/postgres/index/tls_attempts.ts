/** Turns libpq's TLS settings into the options of `node:tls`. */

import { existsSync } from "node:fs";
import { checkServerIdentity, type ConnectionOptions } from "node:tls";
import { listPublicRoots } from "../../../base/http/public_roots.ts";
import { readTextFile } from "../../../base/text.ts";
import type { TlsSettings } from "./address.ts";

/** The options of one connection attempt, or false for plain text. */
export type TlsAttempt = ConnectionOptions | false;

/**
 * Returns the attempts to make, in order. The files are read for every connection, so renewed
 * certificates take effect without a restart.
 */
export function listTlsAttempts(settings: TlsSettings, host: string): TlsAttempt[] {
  const { mode } = settings;
  const isUnixSocket = host.startsWith("/");
  if (mode === "disable" || isUnixSocket) return [false];
  const tls = { minVersion: settings.minVersion, ...verification(settings), ...identity(settings) };
  return mode === "allow" ? [false, tls] : mode === "prefer" ? [tls, false] : [tls];
}

/** Verifies the chain whenever there is a root certificate, and the name only for verify-full. */
function verification(settings: TlsSettings): ConnectionOptions {
  const { mode, rootCertFile } = settings;
  const ca = rootCertFile === "system" ? undefined : readPem(settings, rootCertFile, "root.crt");
  if (ca === undefined && mode !== "verify-full") {
    if (mode === "verify-ca") throw new Error("sslmode=verify-ca needs sslrootcert=FILE");
    return { rejectUnauthorized: false };
  }
  return {
    rejectUnauthorized: true,
    ca: ca ?? listPublicRoots(),
    checkServerIdentity: mode === "verify-full" ? checkServerIdentity : () => undefined,
  };
}

/** Returns the client certificate and its key, if there is one. */
function identity(settings: TlsSettings): ConnectionOptions {
  const cert = readPem(settings, settings.certFile, "postgresql.crt");
  if (cert === undefined) return {};
  const key = readPem(settings, settings.keyFile, "postgresql.key");
  if (key === undefined) throw new Error("the client certificate needs sslkey=FILE");
  return { cert, key };
}

/** Reads the named file, which must exist, or else the default file, which may be absent. */
function readPem(
  { defaultDir }: TlsSettings,
  named: string | undefined,
  defaultName: string,
): string | undefined {
  const path = named ?? (defaultDir && `${defaultDir}/${defaultName}`);
  // An inaccessible home directory counts as an empty one, as it does in libpq for root.crt.
  if (path === undefined || (named === undefined && !existsSync(path))) return undefined;
  const text = readTextFile(path);
  if (!text.includes("-----BEGIN ")) throw new Error(`${path} is not a PEM file`);
  return text;
}
