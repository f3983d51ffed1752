/**
 * Reloads the credentials and the TLS files on SIGHUP. If any of them is invalid, nothing changes.
 */

import type { KeyPair, ReplaceableKeyring } from "../api/auth/keyring.ts";
import type { Config } from "./config/config.ts";
import { FLAG_NAMES, type FlagName, isFileFlag } from "./config/flags/flags.ts";
import type { Loaded } from "./config/load.ts";
import type { Log } from "../base/log.ts";
import type { Workers } from "./workers/workers.ts";
import type { OpenPort } from "./ports/listen.ts";
import { StartError, systemReason } from "../base/start_error.ts";
import { advise, type Problem } from "../base/problem.ts";
import { readTls, type TlsPem } from "./ports/tls_files.ts";
import { count } from "../base/quantities.ts";

const RELOADED_IDS_LOGGED_MAX = 20; // access keys named in the log line of a reload

/** The parts of a running server that accept new credentials or a new certificate. */
export type Reloadable = Pick<ReloadOptions, "keyring" | "threads" | "ports">;

export interface ReloadOptions {
  /** The configuration that the server started with. */
  readonly loaded: Loaded;
  /** Loads the configuration again. Throws UsageError. */
  readonly load: () => Promise<Loaded>;
  readonly keyring: ReplaceableKeyring;
  readonly threads: Pick<Workers, "replaceKeys">;
  /** The open ports, which all use the same certificate. */
  readonly ports: readonly Pick<OpenPort, "isNewTls" | "renewTls">[];
  readonly log: Log;
}

/** Connects the admin endpoints and SIGHUP to the reloader of a server that is still starting. */
export interface Reloads extends Pick<Reloader, "request" | "findProblem" | "ended">, Disposable {
  /** Starts the reloading, including any that was requested in the meantime. */
  attach(parts: Reloadable): void;
}

export function openReloads(options: Omit<ReloadOptions, keyof Reloadable>): Reloads {
  const attached = Promise.withResolvers<Reloader>();
  let reloader: Reloader | undefined;
  let hangup: Disposable | undefined;
  const request = async (): Promise<string | undefined> => (await attached.promise).request();
  return {
    request,
    findProblem: () => reloader?.findProblem(),
    ended: async () => await reloader?.ended(),
    attach(parts) {
      reloader = new Reloader({ ...options, ...parts });
      attached.resolve(reloader);
      // If there is nothing to reload, closing the terminal ends the server, as SIGHUP usually
      // does.
      if (canReload(options.loaded) || !Deno.stdin.isTerminal()) hangup = onHangup(request);
    },
    [Symbol.dispose]: () => hangup?.[Symbol.dispose](),
  };
}

/** Runs one reload at a time. */
export class Reloader {
  readonly #options: ReloadOptions;
  #loaded: Loaded;
  #running: Promise<string | undefined> | undefined;
  #isPending = false;
  #hasFailed = false;

  constructor(options: ReloadOptions) {
    this.#options = options;
    this.#loaded = options.loaded;
  }

  /**
   * Requests a reload, and resolves when it has been applied or its failure has been logged. The
   * result says why some of the configuration is not in effect, if so. Calls during a reload are
   * coalesced into one more reload. Never rejects.
   */
  request(): Promise<string | undefined> {
    this.#isPending = true;
    this.#running ??= this.#run().finally(() => this.#running = undefined);
    return this.#running;
  }

  /** Returns a problem from a failed reload until the next successful one. */
  findProblem(): Problem | undefined {
    if (!this.#hasFailed) return undefined;
    return {
      kind: "reload-failed",
      subject: "",
      message:
        "the last reload failed, so the previous credentials and certificate are still in use",
      actions: advise("Correct the error that the log names, and send SIGHUP again"),
    };
  }

  /** Resolves when no reload is running or pending. */
  async ended(): Promise<void> {
    await this.#running;
  }

  async #run(): Promise<string | undefined> {
    let problem: string | undefined;
    while (this.#isPending) {
      this.#isPending = false;
      try {
        problem = await this.#reload();
        this.#hasFailed = false;
      } catch (error) {
        this.#hasFailed = true;
        const message = `SIGHUP: reload failed, nothing changed: ${systemReason(error)}`;
        this.#options.log.fault("-", message);
        problem = "the reload failed, and nothing changed. The server's log has the reason";
      }
    }
    return problem;
  }

  async #reload(): Promise<string | undefined> {
    const { load, keyring, threads, log } = this.#options;
    const before = this.#loaded;
    const next = await load();
    validateReload(before.config, next.config);
    const tls = next.config.tls === undefined ? undefined : readTls(next.config.tls);
    keyring.replace(next.config.keyPairs);
    await threads.replaceKeys(next.config.keyPairs);
    this.#loaded = next;
    log.notice(`SIGHUP: ${describeKeys(before.config.keyPairs, next.config.keyPairs)}`);
    if (tls !== undefined) this.#renew(tls);
    const remaining: string[] = [];
    if (this.#options.loaded.config.usesDefaultKeys && !next.config.usesDefaultKeys) {
      remaining.push("accept requests from other machines and their web pages");
    }
    // Compares with the startup configuration, not with the result of an earlier SIGHUP.
    const ignored = findIgnored(this.#options.loaded, next);
    if (ignored.length > 0) remaining.push(`apply the changes to ${ignored.join(", ")}`);
    for (const purpose of remaining) log.notice(`SIGHUP: restart the server to ${purpose}`);
    if (remaining.length === 0) return undefined;
    return `restart the server to ${remaining.join(", and to ")}`;
  }

  /**
   * Replaces the certificate in the background. Uploads in flight can delay the replacement for a
   * long time, and must not block the next change of credentials.
   */
  #renew(tls: TlsPem): void {
    const { ports, log } = this.#options;
    if (!ports.some((port) => port.isNewTls(tls))) return;
    const { cluster } = this.#loaded.config;
    Promise.all(ports.map((port) => port.renewTls(tls))).then(() => {
      log.notice("SIGHUP: the new certificate is in use for new connections");
      if (cluster !== undefined && cluster.tlsCaFile === undefined) {
        log.notice(
          "SIGHUP: nodes without --tls-ca trust only the certificate that they started with, until they restart",
        );
      }
    }, (error) => log.fault("-", error));
  }
}

/** Throws StartError for a change that is not allowed while the server runs. */
export function validateReload(before: Config, next: Config): void {
  if (next.usesDefaultKeys && !before.usesDefaultKeys) {
    throw new StartError(
      "no credentials are configured, and reverting to the default credentials requires a restart",
    );
  }
  if (before.cluster === undefined || before.cluster.clusterSecret !== undefined) return;
  const [old, root] = [before, next].map(({ keyPairs }) =>
    keyPairs.find(({ role }) => role === "admin")
  );
  if (old?.accessKeyId === root?.accessKeyId && old?.secretKey === root?.secretKey) return;
  throw new StartError(
    "the cluster secret is derived from the administrator's credentials, so they cannot change: " +
      "restart all nodes with a --cluster-secret first",
  );
}

/** Summarizes a change of credentials for the log. It lists access keys, which are not secret. */
export function describeKeys(before: readonly KeyPair[], next: readonly KeyPair[]): string {
  const findIn = (pairs: readonly KeyPair[], id: string) =>
    pairs.find(({ accessKeyId }) => accessKeyId === id);
  const changes = {
    added: next.filter(({ accessKeyId }) => findIn(before, accessKeyId) === undefined),
    changed: next.filter(({ accessKeyId, secretKey, role }) => {
      const old = findIn(before, accessKeyId);
      return old !== undefined && (old.secretKey !== secretKey || old.role !== role);
    }),
    removed: before.filter(({ accessKeyId }) => findIn(next, accessKeyId) === undefined),
  };
  const summaries = Object.entries(changes).flatMap(([what, pairs]) =>
    pairs.length === 0 ? [] : [`${what} ${idsOf(pairs)}`]
  );
  return `${count(next.length, "access key")} loaded: ${summaries.join(", ") || "no changes"}`;
}

function idsOf(pairs: readonly KeyPair[]): string {
  const ids = pairs.slice(0, RELOADED_IDS_LOGGED_MAX).map(({ accessKeyId }) => accessKeyId);
  const more = pairs.length - ids.length;
  return ids.join(" ") + (more === 0 ? "" : ` and ${more} more`);
}

/**
 * The settings that a reload applies. Their values matter, regardless of their source or file name.
 */
const RELOADABLE: readonly FlagName[] = ["access-key", "secret-key", "acl", "tls-cert", "tls-key"];

/** Lists the changed settings that require a restart. */
function findIgnored(before: Loaded, next: Loaded): FlagName[] {
  const isTlsSwitched = (before.config.tls === undefined) !== (next.config.tls === undefined);
  return FLAG_NAMES.filter((name) => {
    if (!isFileFlag(name)) return false;
    if (RELOADABLE.includes(name) && !(isTlsSwitched && name.startsWith("tls-"))) return false;
    return before.settings.find(name)?.text !== next.settings.find(name)?.text;
  });
}

/**
 * Returns whether there are files to reload. The environment and the command line of a process
 * never change.
 */
export function canReload({ config, settings }: Loaded): boolean {
  return config.tls !== undefined || settings.value("config") !== undefined;
}

/**
 * Calls `listener` on SIGHUP until the result is disposed. Does nothing on Windows, which has no
 * SIGHUP.
 */
export function onHangup(listener: () => void): Disposable {
  if (Deno.build.os === "windows") return { [Symbol.dispose]: () => {} };
  Deno.addSignalListener("SIGHUP", listener);
  return { [Symbol.dispose]: () => Deno.removeSignalListener("SIGHUP", listener) };
}
