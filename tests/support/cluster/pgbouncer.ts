/** A PgBouncer in front of a test database. */

import { existsSync } from "node:fs";
import { findFreePorts } from "../programs/free_ports.ts";
import { OWNER } from "../../../scripts/local_postgres.ts";
import { ChildOutput, killChild } from "../programs/child.ts";
import { TempDir } from "../temp_dir.ts";
import { skipUnlessRequired } from "../clients/tools.ts";

/** Returns PgBouncer's path. Debian installs it in /usr/sbin, which may not be on the PATH. */
export function findPgBouncer(): string | undefined {
  const folders = [...(Deno.env.get("PATH") ?? "").split(":"), "/usr/sbin"];
  return folders.map((folder) => `${folder}/pgbouncer`).find(existsSync) ??
    skipUnlessRequired("PgBouncer is not installed: apt-get install pgbouncer");
}

/** Starts a pooler for the PostgreSQL on `serverPort`. `settings` are lines of pgbouncer.ini. */
export async function startPgBouncer(serverPort: number, ...settings: string[]) {
  await using opened = new AsyncDisposableStack();
  const dir = opened.use(await TempDir.make());
  await Deno.chmod(dir.path, 0o755);
  const port = findFreePorts(1);
  const path = `${dir.path}/pgbouncer.ini`;
  const redirect = (target: number) =>
    Deno.writeTextFile(
      path,
      [
        "[databases]",
        `postgres = host=127.0.0.1 port=${target} user=postgres`,
        "[pgbouncer]",
        "listen_addr = 127.0.0.1",
        `listen_port = ${port}`,
        "unix_socket_dir =",
        "auth_type = any",
        ...settings,
        "",
      ].join("\n"),
    );
  await redirect(serverPort);
  const process = new Deno.Command(findPgBouncer() ?? "pgbouncer", {
    args: [path],
    cwd: "/", // OWNER may have no access to the checkout.
    stdout: "piped",
    stderr: "piped",
    ...(OWNER !== undefined && { uid: OWNER, gid: OWNER }),
  }).spawn();
  const output = new ChildOutput(process, /process up/);
  opened.defer(async () => {
    killChild(process);
    await Promise.all([process.status, output.ended]);
  });
  await output.ready;
  const kept = opened.move();
  return {
    url: `postgres://postgres@127.0.0.1:${port}/postgres`,
    /** Sends later transactions to another server. Clients stay connected. */
    async switchTo(target: number): Promise<void> {
      await redirect(target);
      process.kill("SIGHUP");
    },
    [Symbol.asyncDispose]: () => kept.disposeAsync(),
  };
}
