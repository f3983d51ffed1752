/**
 * Checks the systemd unit with `systemd-analyze`, by running its command directly, and by booting a
 * private systemd in namespaces.
 */

import { runDirectly } from "./run_directly.ts";
import { expectService } from "./expect.ts";
import { INSTALLED, type StandIn } from "./stand_in.ts";
import { runTool } from "./tool.ts";
import { makeCertificate, writeCertificate } from "../../tests/support/services/certificate.ts";
import { Manager, readOr, requireNamespaces, START_MS_MAX, UNIT } from "./private_systemd.ts";

const TLS_DROP_IN = new URL("zs3-tls.conf", import.meta.url);
/**
 * The highest accepted `systemd-analyze security` score, on a scale from 0 (fully sandboxed) to
 * 100.
 */
const EXPOSURE_MAX = 15;

/**
 * Runs `systemd-analyze` on a copy of the unit that points to the stand-in, because the executable
 * must exist.
 */
export async function verifyUnit(standIn: StandIn): Promise<string> {
  const unit = `${standIn.dir}/zs3.service`;
  const text = await Deno.readTextFile(UNIT);
  await Deno.writeTextFile(unit, text.replaceAll(INSTALLED, standIn.program));
  const output = await runTool("systemd-analyze", ["verify", "--man=no", unit]);
  if (output !== "") throw new Error(output);
  const security = await runTool("systemd-analyze", [
    "security",
    "--no-pager",
    "--offline=true",
    `--threshold=${EXPOSURE_MAX}`,
    unit,
  ]);
  return /Overall exposure level for \S+: \S+/.exec(security)?.[0] ?? "";
}

export async function runUnitCommand(standIn: StandIn): Promise<void> {
  const text = await Deno.readTextFile(UNIT);
  const dir = await Deno.makeTempDir();
  const environment = Object.fromEntries(
    valuesOf(text, "Environment").map((pair) => pair.replace("%S", dir).split("=", 2)),
  );
  const [command = ""] = valuesOf(text, "ExecStart");
  try {
    const [states = ""] = valuesOf(text, "StateDirectory");
    for (const name of states.split(" ")) await Deno.mkdir(`${dir}/${name}`);
    await runDirectly({
      command: command.replace(INSTALLED, standIn.program).split(" "),
      environment: environment,
    });
  } finally {
    await Deno.remove(dir, { recursive: true });
  }
}

function valuesOf(unit: string, name: string): string[] {
  return unit.split("\n").filter((line) => line.startsWith(`${name}=`))
    .map((line) => line.slice(name.length + 1));
}

/**
 * Runs the unmodified unit under a private systemd and checks its user, sandbox, reload and stop.
 * The network namespace is shared with the host. Throws Skipped if systemd cannot be started.
 */
export async function bootUnit(standIn: StandIn): Promise<string> {
  const dir = await Deno.makeTempDir({ prefix: "zs3-systemd-" });
  try {
    await requireNamespaces();
    await using manager = new Manager(standIn, dir);
    const url = await manager.ready();
    await expectService(url);
    await manager.control("reload");
    await expectService(url);
    const pid = await manager.show("MainPID");
    const status = await manager.command("cat", `/proc/${pid}/status`);
    await manager.expectReadOnly(pid, "/usr/local/probe");
    await manager.control("stop");
    const result = [await manager.show("Result"), await manager.show("ExecMainStatus")];
    if (result.join() !== "success,0") throw new Error(`the service ended with ${result}`);
    await expectRefusalWithoutData(manager, dir);
    return describe(status);
  } finally {
    await Deno.remove(dir, { recursive: true });
  }
}

/** Hides the data of the stopped service, as an unmounted disk would, and starts the service. */
async function expectRefusalWithoutData(manager: Manager, dir: string): Promise<void> {
  await manager.command("mv", "/var/lib/private/zs3", "/var/lib/private/away");
  await manager.command("mkdir", "/var/lib/private/zs3");
  await manager.control("start");
  const end = Date.now() + START_MS_MAX;
  while (!(await readOr(`${dir}/err`)).includes("an existing one is required")) {
    if (Date.now() > end) throw new Error("the service started without its data directory");
    await new Promise((resolve) => setTimeout(resolve, 50));
  }
}

/** Checks that `systemctl reload` activates a renewed certificate without a restart. */
export async function renewCertificate(standIn: StandIn): Promise<void> {
  const dir = await Deno.makeTempDir({ prefix: "zs3-systemd-" });
  try {
    await requireNamespaces();
    const first = makeCertificate();
    const renewed = makeCertificate();
    await Deno.copyFile(TLS_DROP_IN, `${dir}/tls.conf`);
    await writeCertificate(dir, first);
    await using manager = new Manager(standIn, dir);
    const url = await manager.ready();
    await expectCertificate(url, first.authority);
    const pid = await manager.show("MainPID");

    await writeCertificate(dir, renewed);
    const files = [`${dir}/cert.pem`, `${dir}/key.pem`];
    await manager.command("install", "-m", "0640", "-g", "zs3-tls", ...files, "/etc/zs3/tls/");
    await manager.control("reload");
    await expectCertificate(url, renewed.authority);
    if (await manager.show("MainPID") !== pid) throw new Error("the service was restarted");
  } finally {
    await Deno.remove(dir, { recursive: true });
  }
}

/** Waits until the server presents a certificate that `authority` has signed. */
async function expectCertificate(url: string, authority: string): Promise<void> {
  const deadline = Date.now() + START_MS_MAX;
  while (true) {
    try {
      using client = Deno.createHttpClient({ caCerts: [authority] });
      await (await fetch(`${url}/_zs3/health`, { client })).body?.cancel();
      return;
    } catch (error) {
      if (Date.now() > deadline) throw error;
      await new Promise((resolve) => setTimeout(resolve, 50));
    }
  }
}

/**
 * Summarizes the sandbox from `/proc/PID/status`. Throws unless the process is confined as the unit
 * specifies.
 */
function describe(status: string): string {
  const value = (name: string) => new RegExp(`^${name}:\\s+(\\S+)`, "m").exec(status)?.[1] ?? "";
  const seen = {
    NoNewPrivs: value("NoNewPrivs"),
    Seccomp: value("Seccomp"),
    CapBnd: value("CapBnd"),
  };
  if (
    seen.NoNewPrivs !== "1" || seen.Seccomp !== "2" || /[^0]/.test(seen.CapBnd) ||
    value("Uid") === "0"
  ) {
    throw new Error(`the process isn't confined: ${JSON.stringify(seen)}`);
  }
  return `user ${value("Uid")}, no capabilities, system calls filtered`;
}
