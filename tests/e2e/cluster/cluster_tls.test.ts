/** Tests HTTPS between nodes, with certificates from a private CA. */

import { assertEquals, assertMatch, assertRejects } from "@std/assert";
import { makeCertificate } from "../../support/services/certificate.ts";
import { LocalCluster } from "../../support/cluster/local_cluster.ts";
import { killChild } from "../../support/programs/child.ts";
import { Program, spawnProgram } from "../../support/programs/program.ts";
import { TempDir } from "../../support/temp_dir.ts";
import { openFetch } from "../../support/clients/trusting_fetch.ts";
import { findTool, runTool } from "../../support/clients/tools.ts";
import { NodeGroup } from "../../support/cluster/node_group.ts";
import { openTestDatabase } from "../../support/cluster/postgres.ts";
import { readManual } from "../../support/manual_text.ts";
import { until } from "../../support/until.ts";

const url = await openTestDatabase();
const openssl = findTool("openssl", ["version"]);

/** Writes the certificates. Returns the TLS flags and the path of the CA file. */
async function writeCertificates({ path }: TempDir) {
  const { authority, certificate, privateKey } = makeCertificate();
  const authorityFile = `${path}/authority.pem`;
  await Deno.writeTextFile(authorityFile, authority);
  await Deno.writeTextFile(`${path}/cert.pem`, certificate);
  await Deno.writeTextFile(`${path}/key.pem`, privateKey);
  return { authorityFile, flags: [`--tls-cert=${path}/cert.pem`, `--tls-key=${path}/key.pem`] };
}

Deno.test("nodes that trust the same CA join over HTTPS", async () => {
  await using temp = await TempDir.make();
  const { authorityFile, flags } = await writeCertificates(temp);
  await using cluster = await LocalCluster.start({
    nodes: 2,
    flags: [...flags, `--tls-ca=${authorityFile}`],
  });
  using client = openFetch({ authorityFile });
  const statesOf = async () => {
    const { text } = await client.text(`${cluster.node(2).url}/_zs3/peers`);
    return JSON.parse(text).map(({ state }: { state: string }) => state);
  };
  // Nodes serve requests shortly before each learns that the other has settled.
  await until(async () => !(await statesOf()).includes("synced"), "both to settle");
  assertEquals(await statesOf(), ["settled", "settled"]);
});

Deno.test("nodes join with the certificate of the manual's command", {
  ignore: openssl === undefined,
}, async () => {
  await using temp = await TempDir.make();
  const [command] = /^openssl req [^`]+/m.exec(readManual("configuration"));
  const words = command.replace(/[\\"]/g, "").replace(/\w+\.pem/g, `${temp.path}/$&`);
  await runTool(openssl, words.trim().split(/\s+/).slice(1));
  const authorityFile = `${temp.path}/cert.pem`;
  const flags = [`--tls-cert=${authorityFile}`, `--tls-key=${temp.path}/key.pem`];
  await using cluster = await LocalCluster.start({ nodes: 2, flags });
  using client = openFetch({ authorityFile });
  const { text } = await client.text(`${cluster.node(2).url}/_zs3/peers`);
  assertEquals(JSON.parse(text).length, 2);
});

for (const kind of ["peers", "PostgreSQL"]) {
  Deno.test(`status says that a node rejects another's certificate: ${kind}`, {
    ignore: kind === "PostgreSQL" && url === undefined,
  }, async () => {
    await using temp = await TempDir.make();
    const { authorityFile, flags } = await writeCertificates(temp);
    const flagsOf = (index: number, port: number): string[] => [
      ...flags,
      `--tls-ca=${authorityFile}`,
      "--gossip-interval-ms=500",
      ...(kind === "PostgreSQL" ? [`--index=${url}`] : []),
      ...(kind === "peers" && index > 0 ? [`--bootstrap=127.0.0.1:${port}`] : []),
    ];
    await using group = await NodeGroup.start(2, flagsOf);
    using client = openFetch({ authorityFile });
    // The second node's certificate is replaced by one of another CA.
    await group.stop(1);
    await writeCertificates(temp);
    await using stack = new AsyncDisposableStack();
    stack.adopt(spawnProgram(group.listFlags(1), group.environment), async (child) => {
      killChild(child);
      await child.output();
    });
    const expected = `this node rejects the TLS certificate of 127.0.0.1:${group.port + 1}, ` +
      "because no trusted CA has signed it";
    let text;
    await until(async () => {
      ({ text } = await client.text(`https://127.0.0.1:${group.port}/_zs3/status`));
      return text.includes(expected);
    }, () => text);
  });
}

Deno.test("an unreadable CA file fails the startup and is named", async () => {
  await using temp = await TempDir.make();
  const { flags } = await writeCertificates(temp);
  const missing = `${temp.path}/missing.pem`;
  const error = await assertRejects(
    () => Program.start({ flags: ["-d", "--discovery=off", ...flags, `--tls-ca=${missing}`] }),
    Error,
  );
  assertMatch(error.message, /the TLS authority \S+missing\.pem can't be read/);
});
