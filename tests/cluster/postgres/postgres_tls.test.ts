/** TLS and authentication follow libpq: each URL gives the same result as with `psql`. */

import { assertEquals, assertMatch } from "@std/assert";
import { LocalPostgres } from "../../../scripts/local_postgres.ts";
import { parsePostgresUrl } from "../../../src/cluster/postgres/index/address.ts";
import { Connector } from "../../../src/cluster/postgres/index/connector.ts";
import { bindQuery, statement } from "../../../src/cluster/postgres/index/statement.ts";
import { makeCertificate } from "../../support/services/certificate.ts";
import { hasPostgres, sql } from "../../support/cluster/postgres.ts";
import { TempDir } from "../../support/temp_dir.ts";
import { findTool, runTool, tryTool } from "../../support/clients/tools.ts";

type Variables = Record<string, string>;

const TRANSPORT = `SELECT CASE WHEN ssl THEN 'tls' ELSE 'plain' END AS transport
  FROM pg_stat_ssl WHERE pid = pg_backend_pid()`;

const HBA = `
hostssl all tls_only 127.0.0.1/32 trust
hostnossl all plain_only 127.0.0.1/32 trust
hostssl all certified 127.0.0.1/32 cert
host all scram 127.0.0.1/32 scram-sha-256
host all cleartext 127.0.0.1/32 password
host all postgres 127.0.0.1/32 trust
`;

/** Returns "tls", "plain", or the reason of the refusal. */
async function connect(url: string, variables: Variables = {}): Promise<string> {
  try {
    const address = parsePostgresUrl(url, new Map(Object.entries(variables)));
    const session = await new Connector(address).connect();
    const { rows } = await session.query(bindQuery(statement(TRANSPORT)));
    session.close();
    await session.closed;
    return String(rows[0]?.["transport"]);
  } catch (error) {
    return `refused: ${(error as Error).message}`;
  }
}

const openssl = findTool("openssl", ["version"]);
const psql = findTool("psql");

Deno.test({
  name: "connections to the database are encrypted and verified as psql's are",
  ignore: !hasPostgres() || openssl === undefined || psql === undefined,
}, async (t) => {
  if (openssl === undefined || psql === undefined) return;
  await using postgres = await LocalPostgres.startTemporary(false);
  await using temp = await TempDir.make();
  const dir = temp.path;
  const urlOf = (login: string, query: string, host = "127.0.0.1") =>
    `postgres://${login}@${host}:${postgres.port}/postgres?${query}`;
  const expect = async (expected: string, url: string, variables: Variables = {}) => {
    const environment = { HOME: dir, ...variables };
    const [ours, theirs] = await Promise.all([
      connect(url, environment),
      tryTool(psql, ["-XAtw", "-c", TRANSPORT, url], { environment }),
    ]);
    assertEquals(
      { zs3: ours.replace(/:.*/s, ""), psql: theirs.stdout.trim() || "refused" },
      { zs3: expected, psql: expected },
      `${url} ${JSON.stringify(variables)}: ${ours} ${theirs.stderr}`,
    );
  };
  /** Creates a self-signed certificate with only a common name, as PostgreSQL's manual does. */
  const selfSign = async (name: string) => {
    const cert = `${dir}/${name}.crt`;
    const key = `${dir}/${name}.key`;
    const words = ["req", "-new", "-x509", "-nodes", "-text", "-subj", `/CN=${name}`];
    await runTool(openssl, [...words, "-out", cert, "-keyout", key]);
    return { cert: await Deno.readTextFile(cert), key: await Deno.readTextFile(key) };
  };

  const { authority, certificate, privateKey } = makeCertificate();
  const right = `${dir}/right.pem`;
  const wrong = `${dir}/wrong.pem`;
  await Deno.writeTextFile(right, authority);
  await Deno.writeTextFile(wrong, makeCertificate().authority);
  await sql(
    postgres.url(),
    ...["tls_only", "plain_only", "certified", "scram", "cleartext"]
      .map((role) => `CREATE ROLE ${role} LOGIN PASSWORD 'p%#/?@'`),
  );
  const password = "p%25%23%2F%3F%40";

  await t.step("a server without TLS", async () => {
    await expect("plain", urlOf("postgres", ""));
    await expect("refused", urlOf("postgres", "sslmode=require"));
    await expect("refused", urlOf("postgres", ""), { PGSSLMODE: "require" });
    await expect("refused", urlOf("postgres", ""), { PGREQUIRESSL: "1" });
  });

  await postgres.restartWith({
    "server.crt": certificate,
    "server.key": privateKey,
    "clients.crt": (await selfSign("certified")).cert,
    "pg_hba.conf": HBA,
    "postgresql.auto.conf": "ssl = on\nssl_ca_file = 'clients.crt'\n",
  });

  await t.step("every sslmode with no, the right and a wrong root certificate", async () => {
    const results = {
      "disable": ["plain", "plain", "plain"],
      "allow": ["plain", "plain", "plain"],
      "prefer": ["tls", "tls", "plain"],
      "require": ["tls", "tls", "refused"],
      "verify-ca": ["refused", "tls", "refused"],
      "verify-full": ["refused", "tls", "refused"],
    };
    for (const [mode, expected] of Object.entries(results)) {
      for (const [at, root] of ["", `&sslrootcert=${right}`, `&sslrootcert=${wrong}`].entries()) {
        await expect(expected[at] ?? "", urlOf("postgres", `sslmode=${mode}${root}`));
      }
    }
  });

  await t.step("defaults, variables and default files", async () => {
    const bare = urlOf("postgres", "");
    await expect("tls", bare);
    await expect("tls", urlOf("postgres", `sslrootcert=${right}`));
    await expect("refused", bare, { PGSSLMODE: "verify-full" });
    await expect("tls", bare, { PGSSLMODE: "verify-full", PGSSLROOTCERT: right });
    await expect("plain", urlOf("postgres", "sslmode=disable"), { PGSSLMODE: "require" });
    await Deno.mkdir(`${dir}/home/.postgresql`, { recursive: true });
    await Deno.copyFile(wrong, `${dir}/home/.postgresql/root.crt`);
    await expect("refused", urlOf("postgres", "sslmode=require"), { HOME: `${dir}/home` });
  });

  await t.step(
    "allow and prefer fall back when pg_hba.conf rejects the first attempt",
    async () => {
      await expect("tls", urlOf("tls_only", "sslmode=allow"));
      await expect("plain", urlOf("plain_only", "sslmode=prefer"));
      await expect("refused", urlOf("plain_only", "sslmode=require"));
    },
  );

  await t.step("passwords, client certificates and channel binding", async () => {
    await expect("tls", urlOf(`scram:${password}`, ""));
    await expect("tls", urlOf("scram", ""), { PGPASSWORD: "p%#/?@" });
    await expect("refused", urlOf("scram:wrong", ""));
    const files = `sslcert=${dir}/certified.crt&sslkey=${dir}/certified.key`;
    await expect("tls", urlOf("certified", files));
    await expect("refused", urlOf("certified", ""));
    const bound = "channel_binding=require";
    await expect("tls", urlOf(`scram:${password}`, bound));
    await expect("refused", urlOf(`scram:${password}`, `${bound}&sslmode=disable`));
    await expect("refused", urlOf(`cleartext:${password}`, bound));
    await expect("refused", urlOf("postgres", bound));
  });

  await t.step(
    "a named root certificate that is missing is an error, unlike in libpq",
    async () => {
      const url = urlOf("postgres", `sslmode=require&sslrootcert=${dir}/missing.pem`);
      assertMatch(await connect(url), /^refused: .*missing\.pem can't be read/);
    },
  );

  const { cert, key } = await selfSign("localhost");
  await postgres.restartWith({
    "server.crt": cert,
    "server.key": key,
    "postgresql.auto.conf": "ssl = on\nssl_max_protocol_version = 'TLSv1.2'\n",
  });

  await t.step("a self-signed certificate, whose name only verify-full checks", async () => {
    const root = `sslrootcert=${dir}/localhost.crt`;
    await expect("tls", urlOf("postgres", "sslmode=require"));
    await expect("tls", urlOf("postgres", `sslmode=verify-ca&${root}`));
    await expect("refused", urlOf("postgres", `sslmode=verify-ca&sslrootcert=${wrong}`));
    await expect("refused", urlOf("postgres", `sslmode=verify-full&${root}`));
    await expect("tls", urlOf("postgres", `sslmode=verify-full&${root}`, "localhost"));
    await expect("refused", urlOf("postgres", "sslmode=require&ssl_min_protocol_version=TLSv1.3"));
  });

  /** Issues a certificate for localhost's key. The issuer's key is `ISSUER.key`. */
  const issue = async (name: string, issuer: string, subject: string, ...options: string[]) => {
    const request = ["req", "-new", "-key", `${dir}/localhost.key`, "-subj", `/CN=${subject}`];
    await runTool(openssl, [...request, "-out", `${dir}/request.csr`]);
    await runTool(openssl, [
      ...["x509", "-req", "-in", `${dir}/request.csr`, "-out", `${dir}/${name}.crt`],
      ...["-CA", `${dir}/${issuer}.crt`, "-CAkey", `${dir}/${issuer}.key`, "-set_serial", "2"],
      ...options,
    ]);
    await Deno.writeTextFile(`${dir}/${name}.key`, key);
    return await Deno.readTextFile(`${dir}/${name}.crt`);
  };
  const serve = (chain: string) =>
    postgres.restartWith({ "server.crt": chain, "postgresql.auto.conf": "ssl = on\n" });
  const verifying = (mode: string, root: string) =>
    urlOf("postgres", `sslmode=${mode}&sslrootcert=${dir}/${root}.crt`, "localhost");
  const leaf = ["-extfile", `${dir}/leaf.cnf`];
  const ca = ["-extfile", `${dir}/ca.cnf`];
  await Deno.writeTextFile(`${dir}/leaf.cnf`, "basicConstraints = CA:FALSE\n");
  await Deno.writeTextFile(`${dir}/ca.cnf`, "basicConstraints = CA:TRUE\n");
  // "namesake.crt" has the name of "root.crt", but another key.
  await Deno.writeTextFile(`${dir}/namesake.crt`, (await selfSign("root")).cert);
  await selfSign("root");

  await t.step("a chain with an intermediate CA and an RSA-PSS signature", async () => {
    const pss = ["-sigopt", "rsa_padding_mode:pss", "-sigopt", "rsa_pss_saltlen:digest"];
    const middle = await issue("middle", "root", "middle", ...ca, ...pss);
    await serve(await issue("leaf", "middle", "localhost", ...leaf) + middle);
    await expect("tls", verifying("verify-full", "root"));
    await expect("refused", verifying("verify-full", "namesake"));
  });

  // Without extensions, OpenSSL before 3.2 issues X.509 version 1 certificates.
  await t.step("a version 1 certificate needs more than the name of the root", async () => {
    const middle = await issue("middle", "root", "middle");
    const chains = [
      await issue("leaf", "root", "localhost"),
      await issue("leaf", "middle", "localhost", ...leaf) + middle,
    ];
    for (const chain of chains) {
      await serve(chain);
      await expect("refused", verifying("verify-ca", "namesake"));
      await expect("refused", verifying("verify-full", "namesake"));
      await expect("tls", urlOf("postgres", "sslmode=require"));
    }
    await serve(chains[0]);
    await expect("tls", verifying("verify-ca", "root"));
  });
});
