/**
 * Checks that nginx in front of zs3 opens nothing. The LAN is 127.0.0.0/24, and contains nginx. The
 * outsider connects from another loopback address.
 */

import { assertEquals, assertMatch, assertNotMatch, assertStringIncludes } from "@std/assert";
import {
  administrator,
  allow,
  endpointOf,
  makeUserAs,
  policy,
} from "../support/clients/actions.ts";
import { findTool, runTool } from "../support/clients/tools.ts";
import { findFreePorts } from "../support/programs/free_ports.ts";
import { Program, runProgram } from "../support/programs/program.ts";
import { nginx, nginxSettings, startNginx } from "../support/services/nginx.ts";
import { until } from "../support/until.ts";

const curl = findTool("curl");
const ignore = !nginx || !curl || Deno.build.os !== "linux";

const NEIGHBOR = "127.0.0.5";
const OUTSIDER = "127.0.9.9";
const LAN = { "aws:SourceIp": "127.0.0.0/24" };
const ADMIN = { accessKeyId: "admin", secretKey: "a-long-secret" };
const CREDENTIALS = { ZS3_ACCESS_KEY: ADMIN.accessKeyId, ZS3_SECRET_KEY: ADMIN.secretKey };
const TOKEN = "a-token-for-prometheus";

/** The ways in which a proxy reports its client. */
const REPORTS = {
  manual: "X-Forwarded-For $remote_addr",
  appended: "X-Forwarded-For $proxy_add_x_forwarded_for",
  withPort: "X-Forwarded-For $remote_addr:$remote_port",
  realIp: "X-Real-IP $remote_addr",
  forwarded: "Forwarded 'for=\"[::ffff:$remote_addr]:$remote_port\";proto=$scheme'",
};
const OTHER_REPORTS = { unreadable: "X-Forwarded-For unknown", silent: "Host nas.lan" };

/** Starts zs3 with two buckets that only the LAN may read, and nginx with a port for each report. */
async function openSite(flags: readonly string[]) {
  await using opened = new AsyncDisposableStack();
  const program = opened.use(
    await Program.start({
      flags: ["--buckets=allowed,denied", `--metrics-token=${TOKEN}`, ...flags],
      environment: CREDENTIALS,
    }),
  );
  const admin = administrator(endpointOf(program), ADMIN);
  const read = (bucket: string) => ({
    ...allow("s3:GetObject", `arn:aws:s3:::${bucket}/*`),
    Principal: "*",
  });
  const policies = {
    allowed: policy({ ...read("allowed"), Condition: { IpAddress: LAN } }),
    denied: policy(read("denied"), {
      ...read("denied"),
      Effect: "Deny",
      Condition: { NotIpAddress: LAN },
    }),
  };
  for (const [bucket, document] of Object.entries(policies)) {
    assertEquals((await admin.s3("PUT", `/${bucket}/a`, "private")).status, 200);
    assertEquals(
      (await admin.s3("PUT", `/${bucket}?policy`, JSON.stringify(document))).status,
      204,
    );
  }
  const reports = Object.entries({ ...REPORTS, ...OTHER_REPORTS });
  const first = findFreePorts(reports.length);
  const settingsOf = (name: string, header: string): string =>
    name === "manual"
      ? nginxSettings(program.url)
      : `location / { proxy_pass ${program.url}; } proxy_set_header ${header};`;
  const servers = reports.map(([name, header], at) => [first + at, settingsOf(name, header)]);
  opened.use(await startNginx(Object.fromEntries(servers)));
  const urls = Object.fromEntries(
    reports.map(([name], at) => [name, `http://127.0.0.1:${first + at}`]),
  );
  const kept = opened.move();
  return { program, admin, urls, [Symbol.asyncDispose]: () => kept.disposeAsync() };
}

async function get(from: string, url: string, ...options: string[]) {
  const words = ["-sS", "--noproxy", "*", "--interface", from, "-w", "%{http_code}", ...options];
  const { stdout: output } = await runTool(curl, [...words, url]);
  return { status: Number(output.slice(-3)), text: output.slice(0, -3) };
}

async function readBoth(from: string, url: string, ...options: string[]): Promise<number[]> {
  const reads = ["allowed", "denied"].map((bucket) => get(from, `${url}/${bucket}/a`, ...options));
  return (await Promise.all(reads)).map(({ status }) => status);
}

async function assertAdmitsOnlyLan(urls: Record<string, string>): Promise<void> {
  const forged = [`X-Forwarded-For: ${NEIGHBOR}`, `X-Real-IP: ${NEIGHBOR}`]
    .concat(`Forwarded: for=${NEIGHBOR}`).flatMap((header) => ["-H", header]);
  for (const name of Object.keys(REPORTS)) {
    assertEquals(await readBoth(NEIGHBOR, urls[name]), [200, 200], name);
    assertEquals(await readBoth(OUTSIDER, urls[name]), [403, 403], name);
    assertEquals(await readBoth(OUTSIDER, urls[name], ...forged), [403, 403], name);
  }
  assertEquals(await readBoth(OUTSIDER, urls.unreadable), [403, 403]);
}

Deno.test("nginx without --trusted-proxy", { ignore }, async ({ step }) => {
  await using site = await openSite([]);
  const { program, admin, urls } = site;

  await step("a policy for the LAN admits no outsider, and the log names the setting", async () => {
    await assertAdmitsOnlyLan(urls);
    for (const bucket of ["allowed", "denied"]) {
      const line = new RegExp(`${bucket}/a 403 .*If 127.0.0.1 is .* --trusted-proxy`);
      await until(() => line.test(program.stderr), () => program.stderr);
    }
    assertNotMatch(program.stderr, / 200 .*--trusted-proxy/);
  });

  await step("an outsider gains nothing by reporting an address of the LAN", async () => {
    const forged = ["-H", `X-Forwarded-For: ${NEIGHBOR}`];
    assertEquals(await readBoth(OUTSIDER, program.url, ...forged), [403, 403]);
    assertEquals(await readBoth(NEIGHBOR, program.url), [200, 200]);
  });

  await step("a user's policy for the LAN holds for a presigned URL too", async () => {
    await admin.s3("PUT", "/own");
    await admin.s3("PUT", "/own/a", "private");
    const statement = { ...allow("s3:GetObject"), Condition: { IpAddress: LAN } };
    const user = await makeUserAs(admin, endpointOf({ url: urls.manual }), "ann", statement);
    const url = urls.manual + await user.presign("/own/a");
    assertEquals([(await get(NEIGHBOR, url)).status, (await get(OUTSIDER, url)).status], [
      200,
      403,
    ]);
  });

  await step("the reports need credentials, even if nginx passes only Host", async () => {
    for (const url of [urls.silent, program.url]) {
      for (const name of ["status", "history", "metrics"]) {
        const { status, text } = await get("127.0.0.1", `${url}/_zs3/${name}`);
        assertEquals(status, 403, name);
        assertStringIncludes(text, name === "metrics" ? "ZS3_METRICS_TOKEN" : "ZS3_ACCESS_KEY");
      }
      const scrape = async (token: string) =>
        (await get(OUTSIDER, `${url}/_zs3/metrics`, "--oauth2-bearer", token)).status;
      assertEquals([await scrape(TOKEN), await scrape("wrong")], [200, 403]);
      for (const path of ["_zs3/health", "minio/health/live", "minio/health/ready"]) {
        assertEquals((await get(OUTSIDER, `${url}/${path}`)).status, 200, path);
      }
    }
  });

  await step("zs3 status works with the credentials, and otherwise names them", async () => {
    const words = ["status", `--port=${new URL(program.url).port}`];
    const [signed, unsigned] = await Promise.all([
      runProgram(words, CREDENTIALS),
      runProgram(words),
    ]);
    assertMatch(signed.stdout, /3 objects/);
    assertEquals([unsigned.code, unsigned.stdout], [1, ""]);
    assertMatch(unsigned.stderr, /has its own credentials.* ZS3_ACCESS_KEY and ZS3_SECRET_KEY/);
  });
});

Deno.test("nginx in a range of --trusted-proxy", { ignore }, async ({ step }) => {
  await using site = await openSite(["--trusted-proxy=127.0.0.0/30"]);
  const { program, admin, urls } = site;

  await step("a policy for the LAN admits no outsider, in any form of the report", async () => {
    await assertAdmitsOnlyLan(urls);
    const line = new RegExp(`denied/a 403 .*ms ${OUTSIDER} `);
    await until(() => line.test(program.stderr), () => program.stderr);
  });

  await step("a policy need not admit the proxy", async () => {
    const Condition = { IpAddress: { "aws:SourceIp": OUTSIDER } };
    const grant = { ...allow("s3:GetObject", "arn:aws:s3:::allowed/*"), Principal: "*", Condition };
    await admin.s3("PUT", "/allowed?policy", JSON.stringify(policy(grant)));
    for (const name of Object.keys(REPORTS)) {
      assertEquals((await get(OUTSIDER, `${urls[name]}/allowed/a`)).status, 200, name);
    }
  });
});
