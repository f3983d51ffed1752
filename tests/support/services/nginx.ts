/** Runs nginx as a reverse proxy, with the settings in the manual. */

import { findTool } from "../clients/tools.ts";
import { TempDir } from "../temp_dir.ts";
import { until } from "../until.ts";

export const nginx = findTool("nginx", ["-v"]);

const MANUAL = Deno.readTextFileSync(
  new URL("../../../src/manual/configuration.md", import.meta.url),
);
const [, SETTINGS] = /For\snginx[^:]*:\n\n((?: {4}.*\n)+)/.exec(MANUAL);

/** Returns the manual's settings for a zs3 at this URL. */
export function nginxSettings(url: string): string {
  return SETTINGS.replace("http://127.0.0.1:9000", url);
}

/** Starts a `server` block for each port. Resolves when the first one reaches zs3. */
export async function startNginx(servers: Record<number, string>): Promise<AsyncDisposable> {
  await using started = new AsyncDisposableStack();
  const temp = started.use(await TempDir.make());
  const folders = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"];
  const blocks = Object.entries(servers)
    .map(([port, settings]) => `server { listen 127.0.0.1:${port}; ${settings} }`);
  await Deno.writeTextFile(
    `${temp.path}/nginx.conf`,
    `daemon off; master_process off; pid nginx.pid; events {}
    http {
      access_log off; ${folders.map((name) => `${name}_temp_path ${name};`).join(" ")}
      ${blocks.join("\n")}
    }`,
  );
  const args = ["-p", temp.path, "-c", "nginx.conf", "-e", "stderr"];
  started.use(new Deno.Command(nginx.path, { args }).spawn());
  const health = `http://127.0.0.1:${Object.keys(servers)[0]}/_zs3/health`;
  const isUp = () => fetch(health, { method: "HEAD" }).then(({ ok }) => ok, () => false);
  await until(isUp, "nginx to start");
  return started.move();
}
