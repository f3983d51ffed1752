/**
 * Starts a real Ceph on 127.0.0.1: a monitor, a storage daemon that keeps its data in memory, and
 * the S3 gateway. `.ci/install_ceph` unpacks the programs.
 */

import { existsSync } from "node:fs";
import { CI_CACHE, runTool, skipUnlessRequired } from "../clients/tools.ts";
import { findFreePorts } from "../programs/free_ports.ts";
import { TempDir } from "../temp_dir.ts";
import { until } from "../until.ts";
import { type OtherServer, serverOf, spawn } from "./other_servers.ts";

const ROOT = `${CI_CACHE}/ceph`;
const ARCHITECTURE = `${Deno.build.arch}-linux-gnu`;
const LIBRARIES = `${ROOT}/usr/lib/${ARCHITECTURE}`;

/** Returns whether Ceph is installed. If not, its tests are skipped as with `findTool`. */
export function hasCeph(): boolean {
  return existsSync(`${ROOT}/complete`) ||
    Boolean(skipUnlessRequired("Ceph, because .ci/install_ceph has not run"));
}

export async function startCeph(): Promise<OtherServer> {
  await using stack = new AsyncDisposableStack();
  const { path } = stack.use(await TempDir.make());
  const port = findFreePorts(2);
  const id = crypto.randomUUID();
  const monitor = `[v2:127.0.0.1:${port + 1}]`;
  const environment = {
    HOME: path,
    CEPH_CONF: `${path}/ceph.conf`,
    LD_LIBRARY_PATH: `${LIBRARIES}:${LIBRARIES}/ceph:${ROOT}/lib/${ARCHITECTURE}`,
    PYTHONPATH: `${ROOT}/usr/lib/python3/dist-packages`,
  };
  const settings = {
    fsid: id,
    mon_host: monitor,
    public_addr: "127.0.0.1",
    cluster_addr: "127.0.0.1",
    auth_cluster_required: "none",
    auth_service_required: "none",
    auth_client_required: "none",
    // The gateway would otherwise insist on encryption, which needs authentication.
    ms_mon_client_mode: "crc",
    // These would otherwise be paths of the machine.
    admin_socket: '""',
    log_file: '""',
    mon_cluster_log_file: '""',
    keyring: `${path}/none`,
    run_dir: path,
    crash_dir: path,
    mon_data: `${path}/mon`,
    osd_data: `${path}/osd`,
    rgw_data: path,
    plugin_dir: `${LIBRARIES}/ceph`,
    erasure_code_dir: `${LIBRARIES}/ceph/erasure-code`,
    osd_class_dir: `${LIBRARIES}/rados-classes`,
    mon_data_avail_crit: 0,
    osd_objectstore: "memstore",
    osd_crush_chooseleaf_type: 0,
    osd_pool_default_size: 1,
    osd_pool_default_pg_num: 4,
    osd_pool_default_pgp_num: 4,
    rgw_frontends: `beast endpoint=127.0.0.1:${port}`,
  };
  const lines = Object.entries(settings).map(([name, value]) => `${name} = ${value}\n`);
  await Deno.writeTextFile(environment.CEPH_CONF, `[global]\n${lines.join("")}`);
  await Deno.mkdir(settings.osd_data);
  const toolOf = (name: string) => ({ path: `${ROOT}/usr/bin/${name}`, version: "" });
  const run = (name: string, ...words: string[]) => runTool(toolOf(name), words, { environment });
  const start = (name: string, words: string[], readyLine: RegExp) =>
    spawn(stack, toolOf(name), ["-d", ...words], environment, readyLine);

  await run("monmaptool", "--create", "--addv", "a", monitor, "--fsid", id, `${path}/monmap`);
  await run("ceph-mon", "--mkfs", "--id=a", `--monmap=${path}/monmap`);
  await start("ceph-mon", ["--id=a"], /is new leader/);
  await run("ceph", "osd", "new", id);
  await run("ceph-osd", "--mkfs", "--id=0", `--osd-uuid=${id}`);
  await start("ceph-osd", ["--id=0"], /done with init/);
  await start("radosgw", [], /starting handler: beast/);
  const accessKey = "ceph-access";
  const secretKey = "ceph-secret";
  const keys = [`--access-key=${accessKey}`, `--secret-key=${secretKey}`];
  await run("radosgw-admin", "user", "create", "--uid=test", "--display-name=test", ...keys);
  const url = `http://127.0.0.1:${port}`;
  const answers = () => fetch(url).then((response) => response.text()).then(Boolean, () => false);
  await until(answers, "Ceph's gateway to listen");
  return serverOf(stack, { url, region: "us-east-1", accessKey, secretKey });
}
