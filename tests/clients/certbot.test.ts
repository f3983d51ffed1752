// Tags: soak-only
// Tools from .ci/install_soak_clients. Instead, CI runs api/cache, e2e/packaging/appliance and
// e2e/console/console_sign_on.

/** Runs the manual's HTTPS section with the real certbot, the ACME server Pebble, and systemd. */

import { assertEquals, assertNotEquals } from "@std/assert";
import { makeCertificate, writeCertificate } from "../support/services/certificate.ts";
import { findFreePorts } from "../support/programs/free_ports.ts";
import { readManual } from "../support/manual_text.ts";
import { mayMount } from "../support/disks/mount.ts";
import { startService } from "../support/services/service.ts";
import { bootMachine } from "../support/programs/systemd_machine.ts";
import { findTool } from "../support/clients/tools.ts";
import { until } from "../support/until.ts";

const certbot = findTool("certbot");
const pebble = findTool("pebble", ["-help"]);
const ignore = !certbot || !pebble || !findTool("systemctl") || !await mayMount();
const NAME = "nas.example.com";
/** The name does not belong to this machine, so Pebble must not look it up or connect to it. */
const PEBBLE = { PEBBLE_VA_ALWAYS_VALID: "1", PEBBLE_VA_NOSLEEP: "1", PEBBLE_WFE_NONCEREJECT: "0" };

Deno.test(
  "certbot obtains a certificate, and renews it without a restart",
  { ignore },
  async () => {
    await using machine = await bootMachine();
    const { dir, port, shell } = machine;
    const first = findFreePorts(3);
    const [listenAddress, managementListenAddress] = [first, first + 1].map((n) =>
      `127.0.0.1:${n}`
    );
    await writeCertificate(dir, makeCertificate());
    const config = {
      listenAddress,
      managementListenAddress,
      certificate: "cert.pem",
      privateKey: "key.pem",
    };
    await Deno.writeTextFile(`${dir}/pebble.json`, JSON.stringify({ pebble: config }));
    const options = { cwd: dir, environment: PEBBLE };
    await using _acme = await startService(
      pebble,
      ["-config=pebble.json"],
      /ACME directory/,
      options,
    );
    const wrapper = `certbot() {
    REQUESTS_CA_BUNDLE=${dir}/authority.pem ${certbot.path} "$@" --server=https://${listenAddress}/dir \\
      --non-interactive --agree-tos --register-unsafely-without-email \\
      --config-dir=/run/certbot --logs-dir=/run/certbot/logs \\
      --http-01-address=127.0.0.1 --http-01-port=${first + 2}
  }`;
    const blocks = Array.from(
      readManual("appliance").matchAll(/^```sh\n(.*?)^```$/gms),
      ([, text]) => text,
    );
    await shell(`${wrapper}
    sh scripts/appliance/install.sh --from=${machine.program} --systemd --user=alice
    ${blocks.find((text) => text.includes("certbot certonly"))}`);

    await shell(
      `curl -sSf --cacert ${dir}/authority.pem https://${managementListenAddress}/roots/0 >root.pem`,
    );
    const served = () =>
      shell(`openssl s_client -connect 127.0.0.1:${port} -CAfile root.pem -verify_return_error \\
      -verify_hostname ${NAME} </dev/null >handshake 2>&1; openssl x509 -in handshake -noout -serial`);
    const issued = () => shell(`openssl x509 -in certbot/live/${NAME}/cert.pem -noout -serial`);
    const processId = () => shell("systemctl show --property=MainPID zs3");
    const serial = await issued();
    const id = await processId();
    // The restart returns before the server listens.
    await until(async () => await served().catch(() => "") === serial, "the first certificate");

    await shell(`${wrapper}\ncertbot renew --force-renewal --no-random-sleep-on-renew`);
    const renewed = await issued();
    assertNotEquals(renewed, serial);
    await until(async () => await served().catch(() => "") === renewed, "the renewed certificate");
    assertEquals(await processId(), id);
  },
);
