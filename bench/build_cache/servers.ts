/** Starts the servers that the benchmark of build caches compares. */

import { findFreePort } from "../../scripts/free_port.ts";
import { UsageError } from "../../src/server/config/usage_error.ts";
import { CREDENTIALS } from "../../tests/support/raw_request.ts";
import { runInProcess } from "../../tests/support/run_in_process.ts";
import { findProgram, listen } from "../speed/peers.ts";
import { BUCKET, cpuMsOf, startZs3, Subject } from "../speed/subject.ts";

export interface CacheServer extends AsyncDisposable {
  readonly subject: Subject;
  readonly token: string;
  /** Returns the CPU time of all the server's processes. */
  cpuMs(): number;
}

/** Starts zs3 with a cache that the benchmark does not fill. */
export async function startZs3Cache(words: readonly string[], dir: string): Promise<CacheServer> {
  await using started = new AsyncDisposableStack();
  const subject = started.use(await startZs3("zs3", words, dir));
  const create = ["cache", "create", BUCKET, "--size=10G", "--json", `--port=${subject.port}`];
  const { writeToken: token } = JSON.parse((await runInProcess(create)).output);
  started.move();
  return {
    subject,
    token,
    cpuMs: () => subject.cpuMs(),
    [Symbol.asyncDispose]: () => subject[Symbol.asyncDispose](),
  };
}

/** Starts nginx with its WebDAV module, one worker per core, an access log and a fixed token. */
export async function startNginx(dir: string): Promise<CacheServer> {
  const program = await findProgram("nginx");
  if (program === undefined) throw new UsageError("nginx is not installed: apt-get install nginx");
  const port = findFreePort();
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
