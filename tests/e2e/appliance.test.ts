/**
 * Follows the manual's page on appliances under a private systemd, and then unplugs the disks. An
 * alert takes two minutes to come and go, so only the soak tier waits for alerts.
 */

import { assert, assertEquals, assertMatch } from "@std/assert";
import { VARIABLES } from "../../scripts/appliance/expect.ts";
import { Manager } from "../../scripts/appliance/private_systemd.ts";
import { StandIn } from "../../scripts/appliance/stand_in.ts";
import { findFreePort } from "../../scripts/free_port.ts";
import { AlertReceiver } from "../support/alert_receiver.ts";
import { makeCertificate, writeCertificate } from "../support/certificate.ts";
import { IS_EXHAUSTIVE } from "../support/exhaustive.ts";
import { LocalCluster } from "../support/local_cluster.ts";
import { mayMount } from "../support/mount.ts";
import { ObjectClient } from "../support/object_client.ts";
import { startZs3 } from "../support/remote_targets.ts";
import { findTool } from "../support/tools.ts";
import { until } from "../support/until.ts";

const PAGE = Deno.readTextFileSync(new URL("../../src/manual/appliance.md", import.meta.url));
const ignore = !findTool("systemctl") || !await mayMount();

/**
 * Creates the machine of the page's first paragraph, and a certbot that has a certificate ready.
 */
const machine = (dir: string, port: number) => `
  mount --make-rshared /
  mkdir /run/disks /run/bin /run/lineage && mount -t tmpfs tmpfs /mnt
  useradd --no-log-init alice
  for disk in 1 2 3; do
    mkdir /run/disks/$disk /mnt/disk$disk
    mount -t tmpfs tmpfs /run/disks/$disk && mount --bind /run/disks/$disk /mnt/disk$disk
  done
  mkdir -p /mnt/disk1/Photos/2019 /mnt/disk2/Music
  echo beach >/mnt/disk1/Photos/2019/beach.jpg && echo song >/mnt/disk2/Music/song.mp3
  touch -d 2019-07-01 /mnt/disk1/Photos/2019/beach.jpg
  chown -R alice: /mnt/disk1/Photos /mnt/disk2/Music
  printf 'ZS3_PORT=${port}\\nZS3_CONSOLE_PORT=0\\nZS3_DISK_ALERT=100\\n' >>/etc/zs3/zs3.env
  sed -i /ZS3_BUCKETS/d /etc/zs3/zs3.env
  sed -i s/=file:/=append:/ /etc/systemd/system/zs3.service.d/check.conf
  printf '[Unit]\\nStartLimitIntervalSec=0\\n' >>/etc/systemd/system/zs3.service.d/check.conf
  cp ${dir}/cert.pem /run/lineage/fullchain.pem && cp ${dir}/key.pem /run/lineage/privkey.pem
  echo 'shift 5; RENEWED_LINEAGE=/run/lineage "$1"' >/run/bin/certbot && chmod +x /run/bin/certbot
`;

Deno.test("the manual sets up an appliance that survives unplugged disks", { ignore }, async () => {
  await using standIn = await StandIn.make();
  // The private systemd mounts over /mnt, where the usual temporary directory may be.
  const dir = await Deno.makeTempDir({ dir: "/tmp", prefix: "zs3-appliance-" });
  await using cleanup = new AsyncDisposableStack();
  cleanup.defer(() => Deno.remove(dir, { recursive: true }));
  await using offSite = await startZs3({ buckets: ["my-backup"] });
  await using receiver = new AlertReceiver();
  await writeCertificate(dir, makeCertificate());
  await using manager = new Manager(standIn, dir);
  await manager.ready();
  const shell = (script: string) =>
    manager.command("timeout", "300", "sh", "-ec", `PATH=/run/bin:/usr/local/bin:$PATH; ${script}`);
  const zs3 = (words: string) => shell(`set -a; . /etc/zs3/zs3.env; zs3 ${words}`);
  const succeeds = (words: string) => zs3(words).then(() => true, () => false);
  const port = findFreePort();
  await shell(machine(dir, port));
  const blocks = Array.from(PAGE.matchAll(/^```sh\n(.*?)^```$/gms), ([, block]) => block);
  await shell(
    blocks.join("\n")
      .replace("TARGET_ACCESS_KEY", offSite.accessKey)
      .replace("TARGET_SECRET_KEY", offSite.secretKey)
      .replace("https://s3.example.com", offSite.url)
      .replace(/https:\/\/(ntfy\.sh|hc-ping\.com)/g, receiver.url),
  );
  assertMatch(receiver.messages.splice(0).join(), /test/);

  const credentials = {
    accessKeyId: VARIABLES.MINIO_ROOT_USER,
    secretAccessKey: VARIABLES.MINIO_ROOT_PASSWORD,
  };
  const url = `https://127.0.0.1:${port}`;
  using client = new ObjectClient({ url, authorityFile: `${dir}/authority.pem` }, { credentials });
  assertEquals(await client.put("photos", "2020/new.jpg", "new"), "ok");
  assertEquals(await shell("stat -c '%U %a' /mnt/disk1/Photos/2020/new.jpg"), "alice 644");
  const read = async () => [
    await client.get("photos", "2019/beach.jpg"),
    await client.get("music", "song.mp3"),
  ];
  const alert = async (pattern: RegExp) => {
    if (!IS_EXHAUSTIVE) return;
    await until(
      () => receiver.messages.some((text) => pattern.test(text)),
      () => `${pattern} in ${receiver.messages}`,
    );
  };

  for (const [index, bucket] of ["photos", "music"].entries()) {
    const disk = index + 1;
    await until(() => succeeds("status"), "a good status");
    await shell(`umount --lazy /mnt/disk${disk}`);
    assertEquals(await read(), ["beach\n", "song\n"].with(index, "ServiceUnavailable"));
    assert(!await succeeds("status"));
    await alert(new RegExp(`needs attention.*bucket ${bucket} is missing`, "s"));
    await shell(`mount --bind /run/disks/${disk} /mnt/disk${disk}`);
    assertEquals(await read(), ["beach\n", "song\n"]);
    await alert(new RegExp(`resolved.*bucket ${bucket} is missing`, "s"));
  }

  // The first disk dies, and the page's last commands fill its replacement from the mirror.
  await until(() => succeeds("replication verify --all"), "complete copies");
  const [steps] = /^ {4}systemctl stop zs3\n(.+\n)+/m.exec(PAGE);
  await shell("umount --lazy /mnt/disk1 && mount -t tmpfs tmpfs /mnt/disk1");
  await shell(`set -a; . /etc/zs3/zs3.env\n${steps.replace(/.*%~versions\n/, "")}`);
  assertEquals(await shell("date -r /mnt/disk1/Photos/2019/beach.jpg +%F"), "2019-07-01");
  await until(() => succeeds("status"), "a good status");
  assertEquals([...await read(), await client.get("photos", "2020/new.jpg")], [
    "beach\n",
    "song\n",
    "new",
  ]);
  assertEquals(await client.put("photos", "later.jpg", "later"), "ok");
  await until(() => succeeds("replication verify --all --read"), "complete copies");
  await until(() => succeeds("status"), "a good status");
  if (IS_EXHAUSTIVE) await until(() => receiver.heartbeats > 0, "a heartbeat");
});

if (IS_EXHAUSTIVE) Deno.test("a cluster sends one alert for a lost node", alertsOnce);

async function alertsOnce(): Promise<void> {
  await using receiver = new AlertReceiver();
  await using cluster = await LocalCluster.start({
    nodes: 3,
    flags: [`--alert-url=${receiver.url}`],
  });
  await cluster.node(1).stop("SIGKILL");
  const about = () => receiver.messages.filter((text) => text.includes("has been unreachable"));
  await until(() => about().length > 0, "the alert");
  await new Promise((resolve) => setTimeout(resolve, 65_000)); // Every node checks twice more.
  assertEquals(about().length, 1);
}
