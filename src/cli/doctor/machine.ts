/**
 * Checks everything except the disk: versions, port, certificate, open file limit, memory,
 * credentials and config file.
 */

import { devNull } from "node:os";
import { formatDuration } from "../../base/quantities.ts";
import { systemReason } from "../../base/start_error.ts";
import {
  findExpiryMs,
  listCertificateProblems,
  readValidities,
  type Validity,
} from "../../server/ports/certificate_expiry.ts";
import { readTls } from "../../server/ports/tls_files.ts";
import type { Config } from "../../server/config/config.ts";
import { isWellKnown } from "../../api/auth/keyring.ts";
import { VERSION } from "../../base/version.ts";
import { readSystemFile } from "./file_system.ts";
import type { Finding } from "./finding.ts";
import { findCgroupLimit, memoryLimit } from "../../base/memory.ts";
import { describeProblem } from "../../base/problem.ts";

const MiB = 1024 ** 2;
/** The recommended limit, which covers connections, open objects and the catalog. */
const OPEN_FILES_ENOUGH = 4096;
const MEMORY_BYTES_ENOUGH = 256 * MiB;

export function describeVersions(): Finding {
  const { os, arch } = Deno.build;
  const text =
    `${VERSION}, Deno ${Deno.version.deno} (V8 ${Deno.version.v8}), ${os} ${Deno.osRelease()} ${arch}`;
  return { subject: "zs3", state: "ok", text };
}

/**
 * Checks the port by binding it briefly. If `isInUse`, a server is running on the data directory,
 * so a busy port is expected.
 */
export function examinePort({ host, port }: Config, isInUse: boolean): Finding {
  const subject = "port";
  if (port === 0) return { subject, state: "ok", text: "0: any free port" };
  const place = `${port} on ${host}`;
  try {
    Deno.listen({ hostname: host, port }).close();
    return { subject, state: "ok", text: `${place} is free` };
  } catch (error) {
    if (error instanceof Deno.errors.AddrInUse) {
      return isInUse
        ? { subject, state: "ok", text: `${place} is in use, probably by the running zs3` }
        : { subject, state: "bad", text: `${place} is in use by another program` };
    }
    return { subject, state: "bad", text: `${place} can't be opened: ${systemReason(error)}` };
  }
}

/** Checks the certificate chain and its expiry. Returns no findings if TLS is not configured. */
export function examineTls({ tls }: Config): Finding[] {
  if (tls === undefined) return [];
  try {
    return [judgeChain(readValidities(readTls(tls).cert), Date.now())];
  } catch (error) {
    return [{ subject: "certificate", state: "bad", text: systemReason(error) }];
  }
}

export function judgeChain(chain: readonly Validity[], nowMs: number): Finding {
  const subject = "certificate";
  const problems = listCertificateProblems(chain, nowMs).map(describeProblem);
  if (problems.length > 0) {
    const isValid = chain.every(({ fromMs, untilMs }) => fromMs <= nowMs && nowMs <= untilMs);
    return { subject, state: isValid ? "note" : "bad", text: problems.join("; ") };
  }
  const expiryMs = findExpiryMs(chain) ?? NaN;
  const date = new Date(expiryMs).toISOString().slice(0, 10);
  return { subject, state: "ok", text: `valid until ${date}, ${formatDuration(expiryMs - nowMs)}` };
}

/** Checks the open file limit. If /proc is unavailable, measures the limit by opening files. */
export async function examineOpenFiles(): Promise<Finding> {
  const limits = await readSystemFile("/proc/self/limits");
  const [, soft] = /^Max open files\s+(\d+)/m.exec(limits ?? "") ?? [];
  if (soft !== undefined) return judgeOpenFiles(Number(soft), soft);
  const count = countOpenable(OPEN_FILES_ENOUGH);
  return judgeOpenFiles(count, count < OPEN_FILES_ENOUGH ? String(count) : `at least ${count}`);
}

export function judgeOpenFiles(count: number, text: string): Finding {
  const subject = "open files";
  if (count >= OPEN_FILES_ENOUGH) return { subject, state: "ok", text };
  const advice = "connections count too: raise the limit (ulimit -n)";
  return { subject, state: count < 256 ? "bad" : "note", text: `${text}: ${advice}` };
}

/** Opens the null device, because a read-only container may have no temporary directory. */
function countOpenable(enough: number): number {
  const files: Deno.FsFile[] = [];
  try {
    while (files.length < enough) files.push(Deno.openSync(devNull));
  } catch {
    // The limit is reached.
  } finally {
    for (const file of files) file.close();
  }
  return files.length;
}

export function examineMemory(): Finding {
  const total = memoryLimit();
  const system = Deno.systemMemoryInfo();
  // On Windows, Deno reports the available memory as free, and 0 as available.
  const available = Math.min(total, system.available || system.free);
  const text = `${mib(available)} of ${mib(total)} available`;
  if (Deno.build.os === "linux" && findCgroupLimit() === undefined) {
    return { subject: "memory", state: "note", text: `${text}, cgroup limit absent or unknown` };
  }
  return {
    subject: "memory",
    state: available < MEMORY_BYTES_ENOUGH ? "note" : "ok",
    text,
  };
}

function mib(bytes: number): string {
  return `${Math.round(bytes / MiB)} MiB`;
}

/** Describes the credentials and the URL scheme, and flags the default credentials. */
export function describeCredentials({ keyPairs, tls }: Config): Finding {
  const subject = "credentials";
  const count = `${keyPairs.length} access ${keyPairs.length === 1 ? "key" : "keys"}`;
  const scheme = tls === undefined ? "http" : "https";
  return keyPairs.some(isWellKnown)
    ? { subject, state: "note", text: `the default credentials minioadmin/minioadmin, ${scheme}` }
    : { subject, state: "ok", text: `${count}, ${scheme}` };
}

/** Flags a world-readable config file, because the file may contain secrets. */
export async function examineConfigFile(path: string | undefined): Promise<Finding[]> {
  if (path === undefined) return [];
  const { mode } = await Deno.stat(path);
  const isOpen = mode !== null && Deno.build.os !== "windows" && (mode & 0o004) !== 0;
  const text = isOpen ? `${path} is world-readable: run chmod 640` : path;
  return [{ subject: "config file", state: isOpen ? "note" : "ok", text }];
}
