/** Starts the servers that the benchmark of build caches compares. */

import { concat } from "@std/bytes/concat";
import { findFreePorts } from "../../tests/support/programs/free_ports.ts";
import { CREDENTIALS } from "../../tests/support/clients/raw_request.ts";
import { commandOf, runCommand } from "../harness/client.ts";
import { listen, type Peer, requireProgram } from "../harness/peers.ts";
import type { Run } from "../harness/run.ts";
import { BUCKET, Subject } from "../harness/subject.ts";
import { cpuMsOf } from "../harness/usage.ts";

export interface CacheServer extends AsyncDisposable {
  readonly subject: Subject;
  readonly token: string;
  /** Returns the CPU time of all the server's processes. */
  cpuMs(): number;
}

/** Starts zs3 with a cache that the benchmark does not fill. */
export async function startZs3Cache(run: Run, server: Peer, dir: string): Promise<CacheServer> {
  await using started = new AsyncDisposableStack();
  const subject = started.use(await server.start(dir));
  const token = await createCache(run, subject, BUCKET);
  started.move();
  return {
    subject,
    token,
    cpuMs: () => subject.cpuMs(),
    [Symbol.asyncDispose]: () => subject[Symbol.asyncDispose](),
  };
}

/** Creates a cache with the server's own build, and returns a token that may read and write. */
export async function createCache(
  run: Run,
  subject: Subject,
  name: string,
): Promise<string> {
  const command = commandOf(run, subject);
  return JSON.parse(
    await runCommand(command, subject, "cache", "create", name, "--size=10G", "--json"),
  ).writeToken;
}

/** Serializes a PUT of `body`, or a GET if there is none. */
export function tokenRequest(
  { port, token }: { readonly port: number; readonly token: string },
  path: string,
  body?: Uint8Array,
): Uint8Array {
  const lines = [
    `${body === undefined ? "GET" : "PUT"} ${path} HTTP/1.1`,
    `Host: 127.0.0.1:${port}`,
    `Authorization: Bearer ${token}`,
    ...body === undefined ? [] : [`Content-Length: ${body.length}`],
  ];
  return concat([
    new TextEncoder().encode(`${lines.join("\r\n")}\r\n\r\n`),
    body ?? new Uint8Array(),
  ]);
}

/** Starts nginx with its WebDAV module, one worker per core, an access log and a fixed token. */
export async function startNginx(dir: string): Promise<CacheServer> {
  const { path: program } = await requireProgram("nginx");
  const port = findFreePorts(1);
  const token = crypto.randomUUID();
  await Deno.mkdir(`${dir}/data`);
  await Deno.writeTextFile(`${dir}/nginx.conf`, nginxConfig(port, token));
  const words = [program, "-p", dir, "-c", "nginx.conf", "-e", "stderr"];
  const child = await listen(port, { words, dir });
  const workers = () =>
    Deno.readTextFileSync(`/proc/${child.pid}/task/${child.pid}/children`).match(/\d+/g) ?? [];
  return {
    subject: new Subject("nginx", port, CREDENTIALS, [child]),
    token,
    cpuMs: () => [...workers()].reduce((sum, pid) => sum + cpuMsOf({ pid: Number(pid) }), 0),
    // Killing the master process would leave its workers running.
    [Symbol.asyncDispose]: () => child.stop(),
  };
}

function nginxConfig(port: number, token: string): string {
  const temporaryPaths = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"]
    .map((kind) => `${kind}_temp_path temp;`);
  return `daemon off; user root; worker_processes auto; pid nginx.pid; events {}
http {
  ${temporaryPaths.join(" ")}
  access_log access.log; sendfile on; keepalive_requests 1000000;
  server {
    listen 127.0.0.1:${port} reuseport; root data;
    if ($http_authorization != "Bearer ${token}") { return 401; }
    dav_methods PUT; create_full_put_path on; client_max_body_size 0;
  }
}
`;
}
