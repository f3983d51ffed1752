/**
 * Checks everything except the disk: versions, port, certificate, open file limit, memory,
 * credentials, config file, access to ACLs and the cipher, and the versions of the Linux kernel and
 * glibc.
 */

import { devNull } from "node:os";
import { cipherProvider } from "../../base/aead.ts";
import { describeUnreadAcls } from "../../base/disk/file_access.ts";
import { MiB } from "../../base/limits.ts";
import { count, formatDuration } from "../../base/quantities.ts";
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
import { findRuntimeWarning } from "../runtime.ts";
import { readSystemFile } from "./file_system.ts";
import { about, type Finding } from "./finding.ts";
import { findCgroupLimit, memoryLimit } from "../../base/memory.ts";

/** The recommended limit, which covers connections, open objects and the catalog. */
const OPEN_FILES_ENOUGH = 4096;
const MEMORY_BYTES_ENOUGH = 256 * MiB;
/** The first kernel with getrandom(2), without which the TLS library aborts the process. */
const KERNEL_MIN = "3.17";
/** The newest symbol version that Deno links to, as `objdump -T` shows. */
const GLIBC_MIN = "2.27";

/** `isInUse` says that a server is running on the data directory, so a busy port is expected. */
export async function examineMachine(
  config: Config,
  configFile: string | undefined,
  isInUse: boolean,
): Promise<Finding[]> {
  return [
    examinePort(config, isInUse),
    ...examineTls(config),
    describeCredentials(config),
    ...config.warnings.map(about("settings").note),
    ...(configFile === undefined ? [] : [await examineConfigFile(configFile)]),
    await examineOpenFiles(),
    examineMemory(),
    examineAcls(),
    describeCipher(),
  ];
}

export function describeVersions(): Finding {
  const system = `${Deno.build.os} ${Deno.osRelease()} ${Deno.build.arch}`;
  const versions = `${VERSION}, Deno ${Deno.version.deno} (V8 ${Deno.version.v8}), ${system}`;
  const { ok, note } = about("zs3");
  const warning = findRuntimeWarning();
  return warning === undefined ? ok(versions) : note(`${versions}: ${warning}`);
}

function examineAcls(): Finding {
  const { ok, note } = about("ACLs");
  const unread = describeUnreadAcls();
  return unread ? note(unread) : ok("the POSIX ACLs of files are read and preserved");
}

/** Deno's ciphers are slower, but no reason for attention. */
function describeCipher(): Finding {
  const { name, obstacle } = cipherProvider();
  return about("cipher").ok(obstacle ? `${name}, which is slower than OpenSSL: ${obstacle}` : name);
}

/** Checks the port by binding it briefly. */
function examinePort({ host, port }: Config, isInUse: boolean): Finding {
  const { ok, bad } = about("port");
  if (port === 0) return ok("0: any free port");
  const place = `${port} on ${host}`;
  try {
    Deno.listen({ hostname: host, port }).close();
    return ok(`${place} is free`);
  } catch (error) {
    const isBusy = error instanceof Deno.errors.AddrInUse;
    if (!isBusy) return bad(`${place} can't be opened: ${systemReason(error)}`);
    if (isInUse) return ok(`${place} is in use, probably by the running zs3`);
    return bad(`${place} is in use by another program`);
  }
}

/** Checks the certificate chain and its expiry. Returns no findings if TLS is not configured. */
function examineTls({ tls }: Config): Finding[] {
  if (tls === undefined) return [];
  try {
    return [judgeChain(readValidities(readTls(tls).cert), Date.now())];
  } catch (error) {
    return [about("certificate").bad(systemReason(error))];
  }
}

export function judgeChain(chain: readonly Validity[], nowMs: number): Finding {
  const { ok, note, bad } = about("certificate");
  const problems = listCertificateProblems(chain, nowMs);
  if (problems.length > 0) {
    const isValid = chain.every(({ fromMs, untilMs }) => fromMs <= nowMs && nowMs <= untilMs);
    return (isValid ? note : bad)(problems);
  }
  const expiryMs = findExpiryMs(chain) ?? NaN;
  const date = new Date(expiryMs).toISOString().slice(0, 10);
  return ok(`valid until ${date}, ${formatDuration(expiryMs - nowMs)}`);
}

/** Checks the open file limit. If /proc is unavailable, measures the limit by opening files. */
async function examineOpenFiles(): Promise<Finding> {
  const limits = await readSystemFile("/proc/self/limits");
  const [, soft] = /^Max open files\s+(\d+)/m.exec(limits ?? "") ?? [];
  if (soft !== undefined) return judgeOpenFiles(Number(soft), soft);
  const count = countOpenable(OPEN_FILES_ENOUGH);
  return judgeOpenFiles(count, count < OPEN_FILES_ENOUGH ? String(count) : `at least ${count}`);
}

export function judgeOpenFiles(count: number, text: string): Finding {
  const { ok, note, bad } = about("open files");
  if (count >= OPEN_FILES_ENOUGH) return ok(text);
  return (count < 256 ? bad : note)(`${text}: connections count too: raise the limit (ulimit -n)`);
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

function examineMemory(): Finding {
  const total = memoryLimit();
  const system = Deno.systemMemoryInfo();
  // On Windows, Deno reports the available memory as free, and 0 as available.
  const available = Math.min(total, system.available || system.free);
  const text = `${mib(available)} of ${mib(total)} available`;
  const { ok, note } = about("memory");
  if (Deno.build.os === "linux" && findCgroupLimit() === undefined) {
    return note(`${text}, cgroup limit absent or unknown`);
  }
  return available < MEMORY_BYTES_ENOUGH ? note(text) : ok(text);
}

function mib(bytes: number): string {
  return `${Math.round(bytes / MiB)} MiB`;
}

/** Describes the credentials and the URL scheme, and flags the default credentials. */
function describeCredentials({ keyPairs, tls }: Config): Finding {
  const { ok, note } = about("credentials");
  const scheme = tls === undefined ? "http" : "https";
  return keyPairs.some(isWellKnown)
    ? note(`the default credentials minioadmin/minioadmin, ${scheme}`)
    : ok(`${count(keyPairs.length, "access key")}, ${scheme}`);
}

/** Flags a world-readable config file, because the file may contain secrets. */
async function examineConfigFile(path: string): Promise<Finding> {
  const { ok, note } = about("config file");
  const { mode } = await Deno.stat(path);
  const isOpen = mode !== null && Deno.build.os !== "windows" && (mode & 0o004) !== 0;
  return isOpen ? note(`${path} is world-readable: run chmod 640`) : ok(path);
}

/** Checks that Linux's kernel and C library are recent enough for Deno's runtime. */
export async function examineLinux(): Promise<Finding[]> {
  if (Deno.build.os !== "linux") return [];
  const kernel = judgeKernel(Deno.osRelease());
  return Deno.build.env === "musl" ? [kernel] : [kernel, judgeGlibc(await findGlibcVersion())];
}

export function judgeKernel(release: string): Finding {
  const advice = "a TLS connection can abort zs3, so upgrade the kernel";
  return judgeVersion("kernel", /^\d+\.\d+/.exec(release)?.[0], KERNEL_MIN, advice);
}

export function judgeGlibc(version: string | undefined): Finding {
  return judgeVersion("glibc", version, GLIBC_MIN, "upgrade the system, or use the image");
}

function judgeVersion(
  subject: string,
  version: string | undefined,
  minimum: string,
  advice: string,
): Finding {
  const { ok, note, bad } = about(subject);
  if (version === undefined) return note(`unknown version: zs3 needs ${minimum} or later`);
  const isOlder = version.localeCompare(minimum, "en", { numeric: true }) < 0;
  return isOlder ? bad(`${version} is older than ${minimum}: ${advice}`) : ok(version);
}

/** Reads the library's own banner, because Deno's `process.report` has a fixed version. */
async function findGlibcVersion(): Promise<string | undefined> {
  for (const dir of [`/lib/${Deno.build.arch}-linux-gnu`, "/lib64", "/lib"]) {
    const library = await readSystemFile(`${dir}/libc.so.6`) ?? "";
    const [, version] = /GNU C Library .{0,100}release version (\d+\.\d+)/.exec(library) ?? [];
    if (version !== undefined) return version;
  }
  return undefined;
}
