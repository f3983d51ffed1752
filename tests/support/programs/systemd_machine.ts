/** Boots a private systemd as a machine that has the user alice, and zs3's files to install. */

import { existsSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { Manager } from "../../../scripts/appliance/private_systemd.ts";
import { StandIn } from "../../../scripts/appliance/stand_in.ts";
import { findFreePorts } from "./free_ports.ts";

const SCRIPTS = fileURLToPath(new URL("../../../scripts", import.meta.url));

export type Machine = Awaited<ReturnType<typeof bootMachine>>;

/** Several machines may share the program `shared`, which then is built only once. */
export async function bootMachine(shared: StandIn | undefined = undefined) {
  await using stack = new AsyncDisposableStack();
  const standIn = shared ?? stack.use(await StandIn.make());
  // The machine mounts over /mnt, where the usual temporary directory may be.
  const dir = await Deno.makeTempDir({ dir: "/tmp", prefix: "zs3-appliance-" });
  stack.defer(() => Deno.remove(dir, { recursive: true }));
  const manager = stack.use(new Manager(standIn, dir));
  await manager.ready();
  const shell = (script: string, ...words: readonly string[]) => {
    const start =
      "PATH=/usr/local/bin:/run/bin:/usr/sbin:/usr/bin:/sbin:/bin; cd /run; unset TMPDIR";
    return manager.command("timeout", "400", "sh", "-ec", `${start}\n${script}`, "sh", ...words);
  };
  const port = findFreePorts(1);
  // The settings file stays, because it keeps the service on a free loopback port.
  await shell(
    `
    systemctl stop zs3
    rm -r /etc/systemd/system/zs3.service /var/lib/zs3* /var/lib/private
    mkdir bin dist && cp -r "$1" scripts && mount --bind /usr/local/bin dist
    touch bin/deno && mount --bind "$2" bin/deno
    for path in /mnt /home /usr/local; do mount -t tmpfs -o mode=755 tmpfs $path; done
    mount --make-rshared /
    useradd --no-log-init alice
    printf 'ZS3_PORT=${port}\\nZS3_CONSOLE_PORT=0\\nZS3_DISK_ALERT=100\\n' >>/etc/zs3/zs3.env
    sed -i /ZS3_BUCKETS/d /etc/zs3/zs3.env
    sed -i s/=file:/=truncate:/ /etc/systemd/system/zs3.service.d/check.conf
    printf '[Unit]\\nStartLimitIntervalSec=0\\n' >>/etc/systemd/system/zs3.service.d/check.conf
  `,
    SCRIPTS,
    Deno.execPath(),
  );
  const resources = stack.move();
  return {
    /** A directory that both sides see. The files `out` and `err` hold the last start's output. */
    dir,
    port,
    /** The bundle or executable under test, inside the machine. */
    program: existsSync(`${standIn.dir}/zs3.js`) ? "/run/dist/zs3.js" : "/run/dist/zs3",
    /** Runs a script as root and returns its output. Throws if it fails. */
    shell,
    [Symbol.asyncDispose]: () => resources.disposeAsync(),
  };
}
