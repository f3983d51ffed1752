import { assert, assertEquals, assertRejects, assertThrows } from "@std/assert";
import { parseConfig } from "../../../src/server/config/config.ts";
import {
  FLAG_NAMES,
  SECRET_FILE_VARIABLES,
  variablesOf,
} from "../../../src/server/config/flags/flags.ts";
import { loadConfig } from "../../../src/server/config/load.ts";
import {
  findMinioFlag,
  findVariableRow,
  MINIO_SETTINGS,
} from "../../../src/server/config/minio/table.ts";
import { UsageError } from "../../../src/server/config/usage_error.ts";
import { TempDir } from "../../support/temp_dir.ts";

const KEY = `key:${btoa("k".repeat(32))}`;
const parse = (line: string, environment = {}) => parseConfig(line.split(" "), environment);
const namesWith = (treatment: string) =>
  MINIO_SETTINGS.filter((row) => row.treatment === treatment).flatMap(({ names }) =>
    names.split(" ")
  );

/** Gives the setting of this name in the table to `minio server`. */
function parseWith(name: string, value: string) {
  if (!name.startsWith("-")) {
    return parse("minio server /data", { [`MINIO_${name.replace("*", "X")}`]: value });
  }
  return parse(`minio server /data ${name.endsWith("=") ? name + value : name}`);
}

Deno.test("every variable and flag of MinIO has a row of its own or of its feature", () => {
  const text = Deno.readTextFileSync(
    new URL("../../fixtures/minio_variables.txt", import.meta.url),
  );
  const variables = text.match(/MINIO_\w+/g);
  assert(variables.length > 300);
  const unknown = MINIO_SETTINGS.at(-1);
  assertEquals(variables.filter((name) => (findVariableRow(name) ?? unknown) === unknown), []);
  const flags = `config address listeners console-address shutdown-timeout idle-timeout
    read-header-timeout conn-user-timeout interface dns-cache-ttl max-idle-conns-per-host ftp sftp
    crossdomain-xml memlimit send-buf-size recv-buf-size log-dir log-size log-compress log-prefix
    config-dir C certs-dir S quiet anonymous json compat no-compat help h`;
  assertEquals(flags.split(/\s+/).filter((name) => findMinioFlag(name) === undefined), []);
});

Deno.test("every variable that the flag table reads is classified as honored", () => {
  const aliases = [...FLAG_NAMES.flatMap(variablesOf), ...SECRET_FILE_VARIABLES].filter((name) =>
    name.startsWith("MINIO_")
  );
  assertEquals(aliases.filter((name) => findVariableRow(name)?.treatment !== "honored"), []);
});

Deno.test("every refused setting stops the server, and the error does not show its value", () => {
  for (const name of namesWith("refused")) {
    const error = assertThrows(() => parseWith(name, "hush.yaml"), UsageError, "is not supported");
    assert(error.message.includes(name.replace(/[=*]$/, "")), error.message);
    assert(!error.message.includes("hush"), error.message);
  }
});

Deno.test("every harmless setting changes nothing and is reported", () => {
  const plain = parse("minio server /data");
  for (const name of namesWith("harmless")) {
    const config = parseWith(name, "1");
    assertEquals(config.withoutEffect.length, 1, name);
    assertEquals({ ...config, withoutEffect: [], minio: plain.minio }, plain, name);
  }
});

Deno.test("a refused feature that is switched off does not stop the server", () => {
  const accepted = [
    { MINIO_API_ROOT_ACCESS: "on", MINIO_WORM: "off", MINIO_STORAGE_CLASS_STANDARD: "EC:0" },
    { MINIO_AUDIT_WEBHOOK_ENABLE: "off", MINIO_AUDIT_WEBHOOK_ENDPOINT: "http://x" },
    { MINIO_NOTIFY_KAFKA_ENABLE_A: "off", MINIO_NOTIFY_KAFKA_BROKERS_A: "x" },
    { MINIO_BROWSER: "off", MINIO_BROWSER_SESSION_DURATION: "1h" },
    { MINIO_KMS_KES_ENDPOINT: "", MINIO_DISTRIBUTED_MODE_ENABLED: "no" },
    { MINIO_API_SERVICE_HOST: "10.0.0.7", MINIO_API_PORT_9000_TCP_ADDR: "10.0.0.7" },
  ];
  for (const environment of accepted) assertEquals(parse("serve", environment).command, "serve");
  const refused = [
    { MINIO_API_ROOT_ACCESS: "off" },
    { MINIO_SSE_AUTO_ENCRYPTION: "on" },
    { MINIO_API_ROOT_ACCESS: "off", MINIO_ENABLE: "false" },
    { MINIO_AUDIT_WEBHOOK_ENABLE: "off", MINIO_AUDIT_WEBHOOK_ENABLE_A: "on" },
    { MINIO_NOTIFY_KAFKA_ENABLE_A: "off", MINIO_NOTIFY_KAFKA_BROKERS_B: "x" },
    { MINIO_NOTIFY_WEBHOOK_CLIENT_CERT: "client.crt" },
    { MINIO_ROOT_PASSWD: "a-misspelled-name" },
  ];
  for (const environment of refused) {
    assertThrows(() => parse("serve", environment), UsageError, "is not supported");
    assertEquals(parse("status", environment).command, "status");
  }
});

Deno.test("the honored settings equal the flags of zs3 that the table names", () => {
  const cases = [
    ["--address 127.0.0.2:1", {}, "--host=127.0.0.2 --port=1"],
    ["-address=[::1]:1", { MINIO_ADDRESS: "127.0.0.2:2" }, "--host=::1 --port=1"],
    [
      "--compat",
      { MINIO_ADDRESS: "127.0.0.2:1", ZS3_HOST: "0.0.0.0" },
      "--host=127.0.0.2 --port=1",
    ],
    ["--compat", { MINIO_ADDRESS: ":1" }, "--port=1"],
    [
      "--compat",
      { MINIO_API_PORT_NUMBER: "1", MINIO_CONSOLE_PORT_NUMBER: "2" },
      "--port=1 --console-port=2",
    ],
    ["--compat", { MINIO_PORT_NUMBER: "1", MINIO_SCHEME: "http" }, "--port=1"],
    [
      "--compat",
      { MINIO_SCHEME: "https" },
      "--tls-cert=/certs/public.crt --tls-key=/certs/private.key",
    ],
    ["/ignored", { MINIO_VOLUMES: "/v", ZS3_DATA_DIR: "/data" }, "--data-dir=/v"],
    ["/ignored", { MINIO_ARGS: "/a", MINIO_VOLUMES: "/v" }, "--data-dir=/a"],
    ["--compat", { MINIO_ENDPOINTS: "/e" }, "--data-dir=/e"],
    ["--compat", { MINIO_DATA_DIR: "/d", ZS3_DATA_DIR: "/data" }, "--data-dir=/d"],
    ["--console-address :9001", { MINIO_BROWSER: "Off" }, "--console-port=off"],
    ["--json --quiet", {}, "--log=json --log-level=error"],
    ["--json=false --json=false", {}, "--log=text"],
    ["--idle-timeout 5s --read-header-timeout 6s", {}, "--idle-timeout=5s --header-timeout=6s"],
    [
      "--compat",
      { MINIO_IDLE_TIMEOUT: "5s", MINIO_READ_HEADER_TIMEOUT: "6s" },
      "--idle-timeout=5s --header-timeout=6s",
    ],
    [
      "--compat",
      { MINIO_API_REQUESTS_MAX: "9", MINIO_REGION_NAME: "eu" },
      "--max-requests=9 --region=eu",
    ],
    [
      "--compat",
      { MINIO_API_REQUESTS_MAX: "0", MINIO_API_STALE_UPLOADS_EXPIRY: "24h" },
      "--upload-max-age=1d",
    ],
    ["--compat", { MINIO_PROMETHEUS_AUTH_TYPE: '"PUBLIC"' }, "--metrics=public"],
    ["--compat", { MINIO_PROMETHEUS_AUTH_TYPE: "jwt" }, "--metrics=private"],
    [
      "--compat",
      { MINIO_KMS_AUTO_ENCRYPTION: "enabled", MINIO_KMS_SECRET_KEY: KEY },
      `--auto-encryption --encryption-keys=${KEY}`,
    ],
  ] as const;
  for (const [words, environment, flags] of cases) {
    const config = {
      ...parse(`minio server ${words}`, environment),
      minio: undefined,
      withoutEffect: [],
    };
    assertEquals(config, parse(`--http=node ${flags}`), flags);
  }
});

Deno.test("MinIO's flags may precede the command, and belong to no other command", () => {
  assertEquals(parse("minio --quiet -S /none server /data"), parse("server /data --quiet"));
  assertEquals(parse("minio --version").command, "version");
  assertEquals(parse("--data-dir server").minio, undefined);
  assertThrows(() => parse("serve --quiet"), UsageError, "unknown flag --quiet");
});

Deno.test("invalid values of MinIO's settings are refused", () => {
  const cases = [
    ["minio", {}, "usage: zs3 minio server"],
    ["minio gateway s3", {}, 'unknown command "gateway"'],
    ["minio server /data -S", {}, "needs a value"],
    ["minio server /data --quiet=maybe", {}, "--quiet must be true or false"],
    ["minio server", { MINIO_VOLUMES: "/a /b" }, "one directory"],
    ["serve", { MINIO_BROWSER: "maybe" }, "MINIO_BROWSER must be on or off"],
    ["serve", { MINIO_ADDRESS: "9000x" }, "MINIO_ADDRESS must be"],
    ["serve", { MINIO_SCHEME: "tls" }, "MINIO_SCHEME must be"],
    ["serve", { MINIO_KMS_AUTO_ENCRYPTION: "on" }, "MINIO_KMS_AUTO_ENCRYPTION needs a master key"],
    ["serve", { MINIO_DEFAULT_BUCKETS: "a-bucket:policy" }, "MINIO_DEFAULT_BUCKETS must be"],
    ["serve", { MINIO_API_CORS_ALLOW_ORIGIN: "http://*.a.*" }, "at most one *"],
    ["serve", { MINIO_BROWSER_REDIRECT_URL: "http://a//b" }, "must be a URL"],
    ["serve", { MINIO_ROOT_USER: "a,b", MINIO_ROOT_PASSWORD: "longsecret" }, "no comma"],
  ] as const;
  for (const [line, environment, message] of cases) {
    assertThrows(() => parse(line, environment), UsageError, message);
  }
});

Deno.test("a certificate directory enables TLS only if it has a certificate or a key", async () => {
  await using temp = await TempDir.make();
  const certs = `${temp.path}/.minio/certs`;
  await Deno.mkdir(certs, { recursive: true });
  const lines = [`-S ${certs}`, `--certs-dir=${certs}`, `-C ${temp.path}/.minio`];
  const all = () => [
    ...lines.map((line) => parse(`server ${line}`).tls),
    parse("server", { HOME: temp.path }).tls,
  ];
  assertEquals(all(), Array(4).fill(undefined));
  await Deno.writeTextFile(`${certs}/public.crt`, "");
  assertEquals(
    all(),
    Array(4).fill({ certFile: `${certs}/public.crt`, keyFile: `${certs}/private.key` }),
  );
  assertEquals(parse("serve", { HOME: temp.path }).tls, undefined);
  assertEquals(parse("server --tls-cert=c --tls-key=k", { HOME: temp.path }).tls.certFile, "c");
});

Deno.test("MINIO_VOLUMES does not replace a directory in which zs3 has stored data", async () => {
  await using temp = await TempDir.make();
  await Deno.mkdir(`${temp.path}/.index`);
  await Deno.writeTextFile(`${temp.path}/.index/catalog.db`, "");
  assertEquals(parse(`server ${temp.path}`, { MINIO_VOLUMES: "/other" }).dataDir, temp.path);
});

Deno.test("MINIO_CONFIG_ENV_FILE overrides the environment, and must be valid", async () => {
  await using temp = await TempDir.make();
  const file = `${temp.path}/minio.env`;
  const load = () =>
    loadConfig(["minio", "server"], { MINIO_CONFIG_ENV_FILE: file, MINIO_ROOT_USER: "other" });
  await assertRejects(load, UsageError, `MINIO_CONFIG_ENV_FILE: ${file} can't be read`);
  const lines = [
    "# A comment",
    "",
    'export MINIO_ROOT_USER="root"',
    "MINIO_ROOT_PASSWORD='a=b #c $d'",
    "MINIO_VOLUMES=/v",
  ];
  await Deno.writeTextFile(file, lines.join("\r\n"));
  const { keyPairs, dataDir } = (await load()).config;
  assertEquals(keyPairs, [{ accessKeyId: "root", secretKey: "a=b #c $d", role: "admin" }]);
  assertEquals(dataDir, "/v");
  await Deno.writeTextFile(file, "MINIO_KMS_KES_ENDPOINT=https://kes");
  await assertRejects(load, UsageError, "MINIO_KMS_KES_ENDPOINT is not supported");
  await Deno.writeTextFile(file, "\nhush");
  const { message } = await assertRejects(load, UsageError);
  assertEquals(message, `MINIO_CONFIG_ENV_FILE: line 2 of ${file} is not NAME=VALUE`);
});

Deno.test("only the files that MinIO's image names by default may be missing", async () => {
  const image = {
    MINIO_ACCESS_KEY_FILE: "access_key",
    MINIO_SECRET_KEY_FILE: "secret_key",
    MINIO_ROOT_USER_FILE: "access_key",
    MINIO_ROOT_PASSWORD_FILE: "secret_key",
    MINIO_KMS_SECRET_KEY_FILE: "kms_master_key",
    MINIO_CONFIG_ENV_FILE: "config.env",
  };
  const root = { MINIO_ROOT_USER: "root", MINIO_ROOT_PASSWORD: "longsecret" };
  assertEquals((await loadConfig([], { ...image, ...root })).config, parseConfig([], root));
  for (const name of Object.keys(image)) {
    await assertRejects(() => loadConfig([], { [name]: "zs3-missing" }), UsageError, name);
  }
});
