/**
 * The library's side of a server that runs in a Deno child process. The two exchange lines of JSON:
 * the child answers the options with a `Report`, and then each `Call` with an `Answer`, in order.
 * The child stops when its stdin closes, which also happens when the parent is killed.
 *
 * This module runs inside test suites, which replace globals, built-in modules and environment
 * variables. It therefore uses as few of those as possible.
 */

import * as childProcess from "node:child_process";
import process from "node:process";
import * as timers from "node:timers";
import { createTestServer, type Endpoint } from "./test_server.ts";
import type { ServerOptions, TestServer } from "./types.d.ts";

export type Report = { readonly endpoint: Endpoint } | Failure;
export type Answer = { readonly result: object } | Failure;

export interface Call {
  readonly name: string;
  readonly input: object;
}

interface Failure {
  readonly error: string;
}

interface Child {
  /** Sends a line and resolves with the reply, or with a failure if the child ends first. */
  ask<Reply>(line: string): Promise<Reply | Failure>;
  /** Closes the child's stdin, and waits until the child has ended. */
  stop(): Promise<void>;
  /** Kills the child, and fails the pending questions with `reason` once it has ended. */
  kill(reason: string): void;
}

// `getBuiltinModule` bypasses the module mocks of Jest. Node.js has it since version 20.16.
const { spawn } = process.getBuiltinModule?.("node:child_process") ?? childProcess;
const { clearTimeout, setTimeout } = process.getBuiltinModule?.("node:timers") ?? timers;

/** A start takes a fraction of a second, but far longer on an overloaded or emulated machine. */
const START_MS_MAX = 120_000;

/**
 * The variables that the child inherits. Others, such as NODE_OPTIONS and DENO_V8_FLAGS, are meant
 * for the test's own process.
 */
const INHERITED = [
  /^(?:PATH|SYSTEMROOT|TZ|LD_LIBRARY_PATH|NIX_LD\w*|QEMU_LD_PREFIX)$/i,
  /^(?:TMPDIR|TEMP|TMP|USERPROFILE|LOCALAPPDATA|XDG_CACHE_HOME|DENO_DIR)$/i,
  // Webhooks and replication need the proxy and the certificate authorities.
  /^(?:\w+_PROXY|DENO_CERT|DENO_TLS_CA_STORE|NODE_EXTRA_CA_CERTS|SSL_CERT_(?:DIR|FILE))$/i,
];

/**
 * Starts a server in a child. `deno` and `args` must run `serveParent`. If it rejects, the child
 * has ended.
 */
export async function startChildServer(
  deno: string,
  args: readonly string[],
  options: ServerOptions,
  startMsMax = START_MS_MAX,
): Promise<TestServer> {
  const request = JSON.stringify(options);
  const child = spawnChild(deno, args);
  let timer: ReturnType<typeof setTimeout> | undefined;
  try {
    timer = setTimeout(() => child.kill(`zs3 was not ready after ${startMsMax} ms`), startMsMax);
    const report = await child.ask<Report>(request);
    if ("error" in report) throw new Error(report.error);
    return createTestServer({
      endpoint: report.endpoint,
      async call(name, input) {
        const answer = await child.ask<Answer>(JSON.stringify({ name, input } satisfies Call));
        if ("error" in answer) throw new Error(answer.error);
        return answer.result;
      },
      close: child.stop,
    });
  } catch (error) {
    child.kill("zs3 did not start");
    await child.stop();
    throw error;
  } finally {
    clearTimeout(timer);
  }
}

function spawnChild(deno: string, args: readonly string[]): Child {
  const child = spawn(deno, args, {
    stdio: ["pipe", "pipe", "inherit"],
    env: childEnvironment(deno),
    detached: true, // Ctrl-C must not kill the child before it has cleaned up.
    windowsHide: true,
  });
  const waiting: ((reply: unknown) => void)[] = [];
  /** The reason why the child takes no further questions. */
  let error: string | undefined;
  const ended = new Promise<void>((resolve) => {
    const end = (reason: string): void => {
      error ??= `the server's process ended: ${reason}`;
      for (const reply of waiting.splice(0)) reply({ error });
      resolve();
    };
    child.on("error", ({ message }) => end(message));
    child.on("close", (code, signal) => end(signal ?? `exit code ${code}`));
  });
  const kill = (reason: string): void => {
    error ??= reason;
    child.kill("SIGKILL");
  };
  // The streams are missing if the process has no free file descriptors.
  child.stdin?.on("error", () => {}); // A broken pipe means that the child ended; see `ended`.
  onLines(child.stdout, (line) => {
    try {
      const reply = JSON.parse(line);
      waiting.shift()?.(reply);
    } catch {
      kill(`the server's process printed an unexpected line: ${line.slice(0, 200)}`);
    }
  });
  return {
    ask<Reply>(line: string) {
      if (error !== undefined) return Promise.resolve({ error });
      child.stdin?.write(`${line}\n`);
      return new Promise<Reply>((resolve) => waiting.push((reply) => resolve(reply as Reply)));
    },
    stop() {
      error ??= "the server is closed";
      child.stdin?.end();
      return ended;
    },
    kill,
  };
}

function childEnvironment(deno: string): Record<string, string | undefined> {
  const inherited = Object.entries(process.env)
    .filter(([name]) => INHERITED.some((pattern) => pattern.test(name)));
  // Deno stops if `~/.npmrc` is unreadable, or takes a registry's URL from a variable that is not
  // inherited. Without HOME it would use the user database, so HOME names a missing directory.
  // Deno also needs a path for its cache, although not a writable one.
  const caches = process.platform === "darwin" ? "Library/Caches" : ".cache";
  const home = process.platform === "win32" ? {} : {
    HOME: `${deno}.no-home`,
    XDG_CACHE_HOME: `${process.env["HOME"] ?? "/dev/null"}/${caches}`,
  };
  return { ...home, ...Object.fromEntries(inherited), DENO_NO_UPDATE_CHECK: "1" };
}

function onLines(stream: childProcess.ChildProcess["stdout"], take: (line: string) => void): void {
  let partial = "";
  stream?.setEncoding("utf8").on("data", (text: string) => {
    const lines = text.split("\n");
    lines[0] = partial + lines[0];
    partial = lines.pop() ?? "";
    for (const line of lines) take(line);
  });
}
