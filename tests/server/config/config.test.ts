import { assertEquals, assertMatch, assertThrows } from "@std/assert";
import { type Config, parseConfig } from "../../../src/server/config/config.ts";
import { DEFAULT_KEY_PAIR } from "../../../src/api/auth/keyring.ts";
import type { ClusterConfig } from "../../../src/server/config/cluster.ts";
import { FLAG_NAMES, flagOf, FLAGS, variablesOf } from "../../../src/server/config/flags/flags.ts";
import { helpText } from "../../../src/server/config/help.ts";
import { UsageError } from "../../../src/server/config/usage_error.ts";
import { parsePostgresUrl } from "../../../src/cluster/postgres/index/address.ts";
import { COMMANDS } from "../../../src/server/config/arguments.ts";

const DEFAULTS: Config = {
  command: "serve",
  dataDirUse: "creates",
  minio: undefined,
  localstack: undefined,
  runAs: undefined,
  host: "127.0.0.1",
  port: 9000,
  tls: undefined,
  http: { listener: "deno" },
  console: { port: 9001, isPortChosen: false, url: undefined, serverUrl: undefined },
  dataDir: "data",
  requiresDataDir: false,
  dataDirMarker: undefined,
  keyPairs: [DEFAULT_KEY_PAIR],
  usesDefaultKeys: true,
  previousSecret: undefined,
  buckets: [],
  webhooks: [],
  sqs: undefined,
  durability: "strict",
  region: undefined,
  domains: [],
  websiteDomains: [],
  logLevel: "access",
  log: "text",
  threads: undefined,
  requestsMax: 2048,
  bodyMemoryBytesMax: 128 * 1024 * 1024,
  bodyIdleMsMax: 60_000,
  metrics: "private",
  metricsToken: undefined,
  trustedProxies: [],
  uploadAgeMsMax: 7 * 86_400_000,
  lifecycleDayMs: 86_400_000,
  drill: { intervalMs: 7 * 86_400_000, bytesMax: 256 * 1024 ** 2 },
  scrub: { intervalMs: 30 * 86_400_000, bytesPerSecondMax: 50_000_000 },
  diskAlertPercent: 90,
  alertUrl: undefined,
  heartbeatUrl: undefined,
  maintenanceWindow: { startMinute: 180, endMinute: undefined },
  verifiesReads: true,
  isTesting: false,
  encryptionKeys: [],
  allowsKeysOverHttp: false,
  autoEncrypts: false,
  acceptsIncompleteImport: false,
  declared: undefined,
  caches: [],
  cacheRequest: undefined,
  cacheTool: undefined,
  linkLifetimeMs: 86_400_000,
  waitTimeoutMs: undefined,
  memberFolders: [],
  serverUrl: undefined,
  openId: undefined,
  replicationTarget: undefined,
  wholeServer: undefined,
  restore: undefined,
  readsCopies: false,
  acceptsLosses: false,
  isDryRun: false,
  deletesExtra: false,
  isConfirmed: false,
  replicate: [],
  remote: undefined,
  corsOrigins: undefined,
  cluster: undefined,
  importFrom: undefined,
  handOverFrom: [],
  importDeletes: false,
  check: {
    isRepair: false,
    acceptsDamaged: false,
    bytesPerSecondMax: Infinity,
    isRestart: false,
    stateFile: undefined,
    reportFile: undefined,
    isJson: false,
  },
  operands: [],
  isForced: false,
  mayLoseData: false,
  ignoresUnknownNode: false,
  backupTo: undefined,
  acceptedRemovals: [],
  backupKeepMs: undefined,
  backupMayLink: false,
  backupFlags: [],
  withoutEffect: [],
  warnings: [],
  help: undefined,
};

Deno.test("the default configuration", () => {
  assertEquals(parseConfig([], {}), DEFAULTS);
});

const MINIO_SERVER = {
  minio: { isQuiet: false, isAnonymous: false, harmlessFlags: [] },
  http: parseConfig(["--http=node"], {}).http,
};
const CLUSTER_DEFAULTS: ClusterConfig = {
  index: undefined,
  zone: "",
  bootstrap: [],
  expectNodes: undefined,
  gossipIntervalMs: 30_000,
  clusterSecret: undefined,
  isSecretKnown: true,
  tlsCaFile: undefined,
  advertise: undefined,
  replicas: 3,
  writeQuorum: 2,
  readQuorum: 2,
  discovery: "off",
  gcGraceMs: 600_000,
  goneAfterMs: 900_000,
  blockDirs: undefined,
};

Deno.test("the default configuration of a cluster", () => {
  assertEquals(CLUSTER, CLUSTER_DEFAULTS);
});

const CLUSTER = parseConfig(["--distributed"], {}).cluster;
const SECRET_CLUSTER: ClusterConfig = {
  ...CLUSTER,
  clusterSecret: "hush",
  isSecretKnown: false,
  discovery: "lan",
};
const DAY_MS = 86_400_000;
const root = { accessKeyId: "root", secretKey: "longsecret", role: "admin" } as const;
const keys = ["--access-key=root", "--secret-key=longsecret"];

interface Accepted {
  readonly words?: readonly string[];
  readonly environment?: Readonly<Record<string, string>>;
  readonly differs: Partial<Config>;
}

const ACCEPTED: Readonly<Record<string, Accepted>> = {
  "nothing": { differs: {} },
  "a flag with =": { words: ["--port=80"], differs: { port: 80 } },
  "a flag and a value": { words: ["--port", "80"], differs: { port: 80 } },
  "port 0": { words: ["--port", "0"], differs: { port: 0, console: undefined } },
  "a command": { words: ["check"], differs: { command: "check", dataDirUse: "opens" } },
  "a command after flags": {
    words: ["--port", "80", "index"],
    differs: { command: "index", dataDirUse: "opens", port: 80 },
  },
  "a lone -- from a package runner": { words: ["--", "--port=80"], differs: { port: 80 } },
  "--help despite an invalid value": {
    words: ["--port=x", "--help"],
    differs: {
      command: "help",
      dataDirUse: undefined,
      help: { kind: "flags", command: undefined },
    },
  },
  "-h": {
    words: ["-h"],
    differs: {
      command: "help",
      dataDirUse: undefined,
      help: { kind: "flags", command: undefined },
    },
  },
  "--version": { words: ["--version"], differs: { command: "version", dataDirUse: undefined } },
  "-v": { words: ["-v"], differs: { command: "version", dataDirUse: undefined } },
  "a value that holds =": { words: ["--data-dir=a=b"], differs: { dataDir: "a=b" } },
  "a value that begins with -": { words: ["--data-dir=-x"], differs: { dataDir: "-x" } },
  "an IPv6 host": { words: ["--host=[::1]"], differs: { host: "::1" } },
  "durability": { words: ["--durability=relaxed"], differs: { durability: "relaxed" } },
  "domains": {
    words: ["--domain=S3.example.com, local"],
    differs: { domains: ["s3.example.com", "local"] },
  },
  "websites": {
    words: ["--domain=s3.test", "--website-domain=Web.s3.test"],
    differs: { domains: ["s3.test"], websiteDomains: ["web.s3.test"] },
  },
  "TLS": {
    words: ["--tls-cert=c", "--tls-key=k"],
    differs: { tls: { certFile: "c", keyFile: "k" } },
  },
  "buckets": {
    words: ["--buckets=ci-cache,public-assets:public"],
    differs: {
      buckets: [{ name: "ci-cache", isPublic: false }, {
        name: "public-assets",
        isPublic: true,
      }],
    },
  },
  "webhooks": {
    words: ["--webhooks=a=http://x/?b=c,d=https://y", "--webhook-tokens=d:e:f"],
    differs: {
      webhooks: [
        { name: "a", url: "http://x/?b=c", token: undefined },
        { name: "d", url: "https://y", token: "e:f" },
      ],
    },
  },
  "SQS": {
    words: ["--sqs-endpoint=http://x:9324/", "--sqs-credentials=a:b:c"],
    differs: { sqs: { endpoint: "http://x:9324", accessKeyId: "a", secretKey: "b:c" } },
  },
  "MinIO's webhooks": {
    environment: {
      MINIO_NOTIFY_WEBHOOK_ENABLE: "on",
      MINIO_NOTIFY_WEBHOOK_ENDPOINT: "http://x",
      MINIO_NOTIFY_WEBHOOK_ENABLE_PRIMARY: "on",
      MINIO_NOTIFY_WEBHOOK_ENDPOINT_PRIMARY: "http://y",
      MINIO_NOTIFY_WEBHOOK_AUTH_TOKEN_PRIMARY: "Bearer z",
      MINIO_NOTIFY_WEBHOOK_ENABLE_OTHER: "off",
    },
    differs: {
      webhooks: [
        { name: "_", url: "http://x", token: undefined, isMinio: true },
        { name: "PRIMARY", url: "http://y", token: "Bearer z", isMinio: true },
      ],
    },
  },
  "buckets of limited size": {
    words: ["--buckets=a:size=1G,b:size=10GiB:evict:public"],
    differs: {
      buckets: [
        { name: "a", isPublic: false, quota: { bytes: 1024 ** 3, whenFull: "refuse" } },
        { name: "b", isPublic: true, quota: { bytes: 10 * 1024 ** 3, whenFull: "evict" } },
      ],
    },
  },
  "a cache whose entries expire": {
    words: ["--buckets=ci:size=1G:evict:unused=2h"],
    differs: {
      buckets: [{
        name: "ci",
        isPublic: false,
        quota: { bytes: 1024 ** 3, whenFull: "evict", unusedMs: 7_200_000 },
      }],
    },
  },
  "a maximum upload age": {
    words: ["--upload-max-age=90m"],
    differs: { uploadAgeMsMax: 90 * 60_000 },
  },
  "an administrator": {
    words: keys,
    differs: { keyPairs: [root], usesDefaultKeys: false, host: "0.0.0.0" },
  },
  "the default credentials, set explicitly": {
    words: ["--access-key=minioadmin", "--secret-key=minioadmin"],
    differs: { usesDefaultKeys: false, host: "0.0.0.0" },
  },
  "an administrator and others": {
    words: [...keys, "--acl=reader:r-1:a:b:c:d:e,user:u@x:12345678"],
    differs: {
      keyPairs: [
        root,
        { accessKeyId: "r-1", secretKey: "a:b:c:d:e", role: "reader" },
        { accessKeyId: "u@x", secretKey: "12345678", role: "user" },
      ],
      usesDefaultKeys: false,
      host: "0.0.0.0",
    },
  },
  "encryption keys in MinIO's form or one per line": {
    words: ["--customer-keys-over-http"],
    environment: {
      MINIO_KMS_SECRET_KEY: `new:${btoa("n".repeat(32))}\nold:${btoa("o".repeat(32))}`,
    },
    differs: {
      allowsKeysOverHttp: true,
      encryptionKeys: ["new", "old"].map((name) => ({
        name,
        bytes: new TextEncoder().encode(name.charAt(0).repeat(32)),
      })),
    },
  },
  "--acl alone, which disables the default credentials": {
    words: ["--acl=writer:w-1:12345678"],
    differs: {
      keyPairs: [{ accessKeyId: "w-1", secretKey: "12345678", role: "writer" }],
      usesDefaultKeys: false,
      host: "0.0.0.0",
    },
  },
  "a variable": { environment: { ZS3_PORT: "80" }, differs: { port: 80 } },
  "a flag that overrides its variable": {
    words: ["--port=81"],
    environment: { ZS3_PORT: "80" },
    differs: { port: 81 },
  },
  "ZS3_PORT as Kubernetes sets it for a service named zs3": {
    environment: { ZS3_PORT: "tcp://10.0.0.1:9000" },
    differs: {},
  },
  "an empty variable": { environment: { ZS3_PORT: "", ZS3_ACL: "" }, differs: {} },
  "MinIO's variables": {
    environment: { MINIO_ROOT_USER: "root", MINIO_ROOT_PASSWORD: "longsecret" },
    differs: { keyPairs: [root], usesDefaultKeys: false, host: "0.0.0.0" },
  },
  "a ZS3_ variable that overrides MinIO's": {
    environment: {
      ZS3_ACCESS_KEY: "root",
      MINIO_ROOT_USER: "other",
      MINIO_ROOT_PASSWORD: "longsecret",
    },
    differs: { keyPairs: [root], usesDefaultKeys: false, host: "0.0.0.0" },
  },
  "MinIO's older variables": {
    environment: { MINIO_ACCESS_KEY: "root", MINIO_SECRET_KEY: "longsecret" },
    differs: { keyPairs: [root], usesDefaultKeys: false, host: "0.0.0.0" },
  },
  "MINIO_SITE_REGION": {
    environment: { MINIO_SITE_REGION: "eu-west-1" },
    differs: { region: "eu-west-1" },
  },
  "MINIO_REGION": { environment: { MINIO_REGION: "eu-west-1" }, differs: { region: "eu-west-1" } },
  "AWS region variables, which the server ignores": {
    environment: { AWS_REGION: "eu-west-1", AWS_DEFAULT_REGION: "not/a/region" },
    differs: {},
  },
  "AWS credential variables, which the server ignores": {
    environment: { AWS_ACCESS_KEY_ID: "real", AWS_SECRET_ACCESS_KEY: "realsecret" },
    differs: {},
  },
  "a misspelled variable": {
    environment: { ZS3_DATADIR: "/data", ZS3_PID: "1", ZS3_SERVICE_HOST: "10.0.0.7" },
    differs: { withoutEffect: ["ZS3_DATADIR (did you mean ZS3_DATA_DIR?)"] },
  },
  "MinIO's variables for its service": {
    environment: { MINIO_VOLUMES: "/mnt/data", MINIO_OPTS: "--console-address :9001" },
    differs: { dataDir: "/mnt/data", withoutEffect: ["MINIO_OPTS"] },
  },
  "MinIO variables without an equivalent": {
    environment: {
      MINIO_UPDATE: "off",
      MINIO_BUCKET_OF_THE_APP: "photos",
      MINIO_ROOT_USER_FILE: "",
      MINIO_PORT_9000_TCP: "tcp://10.0.0.7:9000",
      MINIO_SERVICE_HOST: "10.0.0.7",
    },
    differs: { withoutEffect: ["MINIO_UPDATE", "MINIO_BUCKET_OF_THE_APP"] },
  },
  "MinIO's command": {
    words: ["server", "/data", "--console-address", ":9001"],
    differs: {
      ...MINIO_SERVER,
      dataDir: "/data",
      console: { port: 9001, isPortChosen: true, url: undefined, serverUrl: undefined },
    },
  },
  "no console": { words: ["--console-port=off"], differs: { console: undefined } },
  "MinIO's variables for its console": {
    environment: {
      MINIO_CONSOLE_ADDRESS: ":9090",
      MINIO_BROWSER_REDIRECT_URL: "https://console.example.com/",
      MINIO_SERVER_URL: "https://s3.example.com",
    },
    differs: {
      serverUrl: "https://s3.example.com",
      console: {
        port: 9090,
        isPortChosen: true,
        url: "https://console.example.com",
        serverUrl: "https://s3.example.com",
      },
    },
  },
  "MinIO's command with an address": {
    words: ["server", "--address", "127.0.0.1:9009", "/data"],
    differs: { ...MINIO_SERVER, dataDir: "/data", port: 9009 },
  },
  "MinIO's command with a port": {
    words: ["server", "--address=:9009", "/data", ...keys],
    differs: {
      ...MINIO_SERVER,
      dataDir: "/data",
      port: 9009,
      keyPairs: [root],
      usesDefaultKeys: false,
      host: "0.0.0.0",
    },
  },
  "a cluster switched off": { environment: { ZS3_DISTRIBUTED: "false" }, differs: {} },
  "a node": { words: ["--distributed"], differs: { cluster: CLUSTER } },
  "a host without credentials": { words: ["--host=0.0.0.0"], differs: { host: "0.0.0.0" } },
  "a host by its variable": { environment: { ZS3_HOST: "::" }, differs: { host: "::" } },
  "credentials and a host": {
    words: [...keys, "--host=127.0.0.1"],
    differs: { keyPairs: [root], usesDefaultKeys: false },
  },
  "all cluster settings": {
    words: [
      "-d",
      "--bootstrap=a:1, b.example:65535,[::1]:9000",
      "--expect-nodes=5",
      "--gossip-interval-ms=100",
      "--cluster-secret=hush",
      "--tls-ca=ca.pem",
      "--advertise=[fe80::1]:9001",
      "--replicas=5",
      "--write-quorum=4",
      "--read-quorum=3",
      "--discovery=off",
      "--gc-grace=1s",
      "--gone-after=2h",
      "--block-dirs=/mnt/a, /mnt/b",
    ],
    differs: {
      cluster: {
        index: undefined,
        zone: "",
        bootstrap: ["a:1", "b.example:65535", "[::1]:9000"],
        expectNodes: 5,
        gossipIntervalMs: 100,
        clusterSecret: "hush",
        isSecretKnown: false,
        tlsCaFile: "ca.pem",
        advertise: "[fe80::1]:9001",
        replicas: 5,
        writeQuorum: 4,
        readQuorum: 3,
        discovery: "off",
        gcGraceMs: 1000,
        goneAfterMs: 7_200_000,
        blockDirs: ["/mnt/a", "/mnt/b"],
      },
    },
  },
  "a node with a database": {
    words: ["-d", "--zone=rack 1"],
    environment: { ZS3_INDEX: "postgres://zs3:hush@db/zs3" },
    differs: {
      cluster: {
        ...CLUSTER,
        index: parsePostgresUrl("postgres://zs3:hush@db/zs3"),
        zone: "rack 1",
      },
    },
  },
  "a node with configured credentials": {
    words: ["-d", ...keys],
    differs: {
      keyPairs: [root],
      usesDefaultKeys: false,
      host: "0.0.0.0",
      cluster: { ...CLUSTER, isSecretKnown: false, discovery: "lan" },
    },
  },
  "a node with the default credentials, set explicitly": {
    words: ["-d", "--access-key=minioadmin", "--secret-key=minioadmin", "--discovery=lan"],
    differs: { usesDefaultKeys: false, host: "0.0.0.0", cluster: CLUSTER },
  },
  "cluster settings in variables": {
    environment: { ZS3_DISTRIBUTED: "1", ZS3_CLUSTER_SECRET: "hush", ZS3_BOOTSTRAP: "a:1" },
    differs: { cluster: { ...SECRET_CLUSTER, bootstrap: ["a:1"] } },
  },
  "a cluster secret without administrator credentials": {
    words: ["-d", "--cluster-secret=hush", "--acl=writer:w-1:12345678"],
    differs: {
      keyPairs: [{ accessKeyId: "w-1", secretKey: "12345678", role: "writer" }],
      usesDefaultKeys: false,
      host: "0.0.0.0",
      cluster: { ...SECRET_CLUSTER },
    },
  },
  "an import": {
    words: ["import", "--from=old", "--data-dir=new", "--delete"],
    differs: { command: "import", importFrom: "old", dataDir: "new", importDeletes: true },
  },
  "a check": {
    words: [
      "check",
      "--repair",
      "--accept-damaged",
      "--check-rate=20",
      "--restart",
      "--check-state=s",
      "--report=r",
      "--json",
    ],
    differs: {
      command: "check",
      dataDirUse: "opens",
      check: {
        isRepair: true,
        acceptsDamaged: true,
        bytesPerSecondMax: 20_000_000,
        isRestart: true,
        stateFile: "s",
        reportFile: "r",
        isJson: true,
      },
    },
  },
  "a backup": {
    words: ["backup", "--to=copy"],
    differs: { command: "backup", dataDirUse: "opens", backupTo: "copy" },
  },
};

for (const [name, { words = [], environment = {}, differs }] of Object.entries(ACCEPTED)) {
  Deno.test(`config accepts ${name}`, () => {
    assertEquals(parseConfig(words, environment), { ...parseConfig([], {}), ...differs });
  });
}

const CLUSTER_WORDS = [
  "--expect-nodes=3",
  "--bootstrap=a:1",
  "--gossip-interval-ms=30000",
  "--cluster-secret=hush",
  "--advertise=a:1",
  "--replicas=3",
  "--write-quorum=2",
  "--read-quorum=2",
  "--discovery=off",
  "--gc-grace=10m",
  "--gone-after=15m",
  "--block-dirs=/mnt/a",
  "--index=postgres://db",
  "--zone=a",
  "--tls-ca=ca.pem",
];

const REFUSED: readonly (readonly [words: readonly string[], message: string])[] = [
  [["--prot=1"], "unknown flag --prot: did you mean --port?"],
  [["--data_dir=x"], "unknown flag --data_dir: did you mean --data-dir?"],
  [["--bucket=x"], "unknown flag --bucket: did you mean --buckets?"],
  [["-p", "1"], "unknown flag -p: did you mean --port?"],
  [["--frobnicate"], "unknown flag --frobnicate: see zs3 --help"],
  [["-"], "unknown flag -: see zs3 --help"],
  [["start"], 'unknown command "start": did you mean serve?'],
  [["sevre"], 'unknown command "sevre": did you mean serve?'],
  [
    ["/data"],
    'unknown command "/data": the commands are serve, config, nodes, cache, artifacts, status, doctor, health, alert, replication, restore, backup, check, scrub, rekey, repair, index, import, rm-minio, user, key, policy, share, help, version',
  ],
  [["nodes"], "usage: zs3 nodes remove ADDRESS | safe-to-stop ADDRESS | confirm | hand-over URL"],
  [["server", "/data1", "/data2"], "server takes one directory: zs3 uses one data directory"],
  [["server", "/data{1...4}"], "server takes one directory: zs3 uses one data directory"],
  [["server", "http://node1/data"], "server takes one directory: zs3 uses one data directory"],
  [["server", "/data", "--data-dir=/other"], "--data-dir is given twice"],
  [
    ["server", "/data", "--address=:http"],
    '--port must be a whole number from 0 to 65535, not "http"',
  ],
  [["server", "/data", "--address=:1", "--port=2"], "--port is given twice"],
  [["sevre", "/data"], 'unknown command "sevre": did you mean serve?'],
  [["check", "--index=postgres://db"], "--index needs --distributed"],
  [["serve", "/data"], 'unexpected argument "/data" after serve'],
  [["--port"], "--port needs a value"],
  [["--port="], "--port needs a value"],
  [["--port", ""], "--port needs a value"],
  [["--data-dir", "--port=1"], "--data-dir needs a value"],
  [["--port=1", "--port=2"], "--port is given twice"],
  [["--help", "-h"], "--help is given twice"],
  [["--port=65536"], '--port must be a whole number from 0 to 65535, not "65536"'],
  [["--port=-1"], '--port must be a whole number from 0 to 65535, not "-1"'],
  [["--port=1e3"], '--port must be a whole number from 0 to 65535, not "1e3"'],
  [["--port=90 00"], '--port must be a whole number from 0 to 65535, not "90 00"'],
  [
    ["--host=http://x"],
    '--host must be an IP address or a host name, without scheme and port, not "http://x"',
  ],
  [["--durability=fast"], '--durability must be strict or relaxed, not "fast"'],
  [["--log=yes"], '--log must be text, json or off, not "yes"'],
  [
    ["--upload-max-age=7"],
    '--upload-max-age must be a duration from 1s to 3650d, such as 90s, 1h30m or 7d, not "7"',
  ],
  [
    ["--upload-max-age=0d"],
    '--upload-max-age must be a duration from 1s to 3650d, such as 90s, 1h30m or 7d, not "0d"',
  ],
  [["--tls-cert=x"], "--tls-cert and --tls-key must be given together"],
  [["--access-key=root"], "only the access key is set: also set ZS3_SECRET_KEY"],
  [["--secret-key=longsecret"], "only the secret key is set: also set ZS3_ACCESS_KEY"],
  [
    ["--buckets=A,b"],
    "--buckets must be a list of NAME[:public][:size=10G[:evict[:unused=14d|:drop-unsent]]][:dir=PATH[:readonly][:unverified]], with names",
  ],
  [
    ["--buckets=abc:private"],
    "--buckets must be a list of NAME[:public][:size=10G[:evict[:unused=14d|:drop-unsent]]][:dir=PATH[:readonly][:unverified]], with names",
  ],
  [["--buckets=abc,abc:public"], '--buckets must name each bucket once, not "abc,abc:public"'],
  [["--buckets=abc:size=1G:unused=1d"], "--buckets must be a list of NAME"],
  [["--buckets=abc:size=1G:evict:unused=0"], "--buckets must have durations from 1s to 3650d"],
  [["--buckets=abc:size=1K"], "--buckets must have bucket sizes of at least 1M, such as size=64M"],
  [
    ["--buckets=abc:evict"],
    "--buckets must be a list of NAME[:public][:size=10G[:evict[:unused=14d|:drop-unsent]]][:dir=PATH[:readonly][:unverified]],",
  ],
  [["--region=eu west"], '--region must be a region name such as us-east-1, not "eu west"'],
  [["--domain=s3.test", "--website-domain=s3.test"], "--website-domain must not be the same as"],
  [["--domain=s3.test", "--website-domain=test"], "--website-domain must not be the same as"],
  [["--domain=http://x"], "--domain must be host names such as s3.example.com, separated by"],
  ...CLUSTER_WORDS.map((word) =>
    [[word], `${word.replace(/=.*/, "")} needs --distributed`] as const
  ),
  [["--distributed=off", "--bootstrap=a:1"], "--bootstrap needs --distributed"],
  [["-d", "--index=postgres://db", "--bootstrap=a:1"], "--bootstrap cannot be used with --index"],
  [
    ["-d", "--index=postgres://db", "--expect-nodes=3"],
    "--expect-nodes cannot be used with --index",
  ],
  [
    ["-d", "--index=mysql://hush@db"],
    "--index must be postgres://USER:PASSWORD@HOST:PORT/DATABASE",
  ],
  [["--bootstrap=a"], "--bootstrap must be host:port or [IPv6]:port,…, with ports from 1 to 65535"],
  ...["a", "a:0", "a:65536", ":1", "a:x", "::1:9000", "[a]:1", "http://a:1", "a:1,b", "a b:1"].map((
    text,
  ) =>
    [
      ["-d", `--bootstrap=${text}`],
      "--bootstrap must be host:port or [IPv6]:port,…, with ports",
    ] as const
  ),
  ...["a:1,b:1", "a:0", "a"].map((text) =>
    [
      ["-d", `--advertise=${text}`],
      "--advertise must be one host:port or [IPv6]:port, with a",
    ] as const
  ),
  [["-d", "--write-quorum=4"], "--write-quorum 4 must not be more than --replicas 3"],
  [["-d", "--read-quorum=4"], "--read-quorum 4 must not be more than --replicas 3"],
  [
    ["-d", "--write-quorum=1", "--read-quorum=2"],
    "--write-quorum 1 plus --read-quorum 2 must exceed --replicas 3, or a read could miss",
  ],
  [
    ["-d", "--replicas=4", "--read-quorum=1"],
    "--write-quorum 3 plus --read-quorum 1 must exceed --replicas 4, or a read could miss",
  ],
  [
    ["-d", "--gc-grace=10"],
    '--gc-grace must be a duration from 1s to 3650d, such as 90s, 1h30m or 7d, not "10"',
  ],
  [
    ["-d", "--gone-after=0s"],
    "--gone-after must be a duration from 1s to 3650d, such as 90s, 1h30m or 7d",
  ],
  [
    ["-d", "--acl=writer:w-1:12345678"],
    "--distributed needs --cluster-secret or administrator credentials to derive it from",
  ],
  [["import"], "import needs --from: a data directory of MinIO or zs3"],
  [["import", "--from=data"], "--from and --data-dir must be different directories"],
  [["--repair"], "--repair is a flag of check, not of serve"],
  [["check", "--accept-damaged"], "--accept-damaged needs --repair"],
  [["check", "--check-rate=0"], '--check-rate must be a whole number from 1 to 1000000, not "0"'],
  [["check", "--to=x"], "--to is a flag of replication, restore, and backup, not of check"],
  [["backup"], "backup needs --to: the directory for the backup"],
  [["backup", "--to=data"], "--to and --data-dir must be different directories"],
  [["--from=x"], "--from is a flag of nodes, replication, restore, and import, not of serve"],
  [["--delete"], "--delete is a flag of restore and import, not of serve"],
  [
    ["check", "--from=x"],
    "--from is a flag of nodes, replication, restore, and import, not of check",
  ],
  [["--replicas=x"], '--replicas must be a whole number from 1 to 20, not "x"'],
  [["--distributed=maybe"], '--distributed must be true or false, not "maybe"'],
];

for (const command of ["check", "nodes", "user", "key", "policy"]) {
  Deno.test(`zs3 ${command} --help works without the command's required arguments`, () => {
    assertEquals(parseConfig([command, "--help"], {}).command, "help");
  });
}

Deno.test("zs3 user and zs3 policy default to the list action", () => {
  assertEquals(parseConfig(["user"], {}).operands, ["list"]);
  assertEquals(parseConfig(["policy"], {}).operands, ["list"]);
});

for (const [words, message] of REFUSED) {
  Deno.test(`config refuses ${words.join(" ")}`, () => {
    const error = assertThrows(() => parseConfig(words, {}), UsageError);
    assertEquals(error.message.slice(0, message.length), message);
    assertEquals(error.message.includes("\n"), false);
  });
}

const SECRET = "hush-hush-hush";
const SECRET_MISTAKES: readonly (readonly string[])[] = [
  ["--secret-key=\t" + SECRET],
  ["--access-key=root", `--secret-key=${SECRET}`, `--secret-key=${SECRET}`],
  [`--acl=root:k-1:${SECRET}`],
  [`--encryption-keys=${SECRET}`],
  [`--encryption-keys=name:${SECRET}`],
  [`--encryption-keys=a:${btoa(SECRET.padEnd(32))},a:${btoa(SECRET.padEnd(32))}`],
  [`--acl=admin:${SECRET}`],
  [`--acl=${SECRET}:admin:k-1`],
  [`--acl=admin:${SECRET},,`],
  [`--acl=admin:k-1:${SECRET},reader:k-1:${SECRET}`],
  [`--acl=admin:k 1:${SECRET}`],
  [`--acl=admin:k-1:${SECRET}\u0001`],
  [...keys, `--acl=admin:root:${SECRET}`],
  [`--secretkey=${SECRET}`],
  [`--cluster-secret=${SECRET}`],
  ["--distributed", `--cluster-secret=\t${SECRET}`],
  ["--distributed", "--replicas=1", "--write-quorum=2", `--cluster-secret=${SECRET}`],
];

for (const [index, words] of SECRET_MISTAKES.entries()) {
  Deno.test(`config errors do not reveal a secret, ${index}`, () => {
    for (const name of ["flags", "variables"]) {
      const environment = name === "flags" ? {} : Object.fromEntries(words.map(toVariable));
      const given = name === "flags" ? words : ["--prot"];
      const error = assertThrows(() => parseConfig(given, environment), UsageError);
      assertEquals(error.message.includes("hush"), false, error.message);
    }
  });
}

function toVariable(word: string): [string, string] {
  const [flag = "", ...value] = word.split("=");
  return [`ZS3_${flag.slice(2).toUpperCase().replaceAll("-", "_")}`, value.join("=")];
}

Deno.test("the error for an invalid variable names the variable", () => {
  for (const variable of ["MINIO_REGION", "ZS3_REGION"]) {
    const error = assertThrows(() => parseConfig([], { [variable]: "a/b" }), UsageError);
    assertEquals(error.message, `${variable} must be a region name such as us-east-1, not "a/b"`);
  }
});

Deno.test("help shows every flag with its description and default", () => {
  const text = [undefined, ...COMMANDS].map(helpText).join(" ").replace(/\s+/g, " ");
  for (const name of FLAG_NAMES) {
    const { help, fallback, placeholder } = flagOf(name);
    const written = `--${name}${placeholder === undefined ? "" : `=${placeholder}`} ${help}`;
    const expected = fallback === undefined ? written : `${written} Default: ${fallback}.`;
    assertEquals(text.includes(expected), true, expected);
  }
});

Deno.test("the default quorums follow the number of replicas", () => {
  const quorums = (...words: string[]) => {
    const { cluster } = parseConfig(["-d", ...words], {});
    return [cluster?.writeQuorum, cluster?.readQuorum];
  };
  const table: readonly (readonly [words: string[], quorums: number[]])[] = [
    [["--replicas=1"], [1, 1]],
    [["--replicas=2"], [2, 1]],
    [["--replicas=4"], [3, 2]],
    [["--replicas=5"], [3, 3]],
    [["--write-quorum=3"], [3, 1]],
    [["--write-quorum=1"], [1, 3]],
    [["--read-quorum=3"], [2, 3]],
  ];
  for (const [words, expected] of table) assertEquals(quorums(...words), expected, words.join(" "));
});

Deno.test("check, backup and index accept a node's variables without --distributed", () => {
  const variables = { ZS3_CLUSTER_SECRET: "a-cluster-secret", ZS3_BOOTSTRAP: "a:1" };
  for (const words of [["check"], ["backup", "--to=copy"], ["index"]]) {
    assertEquals(parseConfig(words, variables).cluster, undefined);
  }
});

Deno.test("every cluster flag is rejected without --distributed, and the test covers all of them", () => {
  const names = FLAG_NAMES.filter((name) => flagOf(name).group === "Cluster");
  const tried = CLUSTER_WORDS.map((word) => word.slice(2).replace(/=.*/, ""));
  assertEquals(["distributed", ...tried].sort(), [...names].sort());
});

Deno.test("every flag has its own variable, except command-line-only flags", () => {
  const variables = FLAG_NAMES.flatMap(variablesOf);
  assertEquals(new Set(variables).size, variables.length);
  assertEquals(FLAG_NAMES.filter((name) => variablesOf(name).length === 0), [
    "check-rate",
    "restart",
    "check-state",
    "report",
    "json",
    "repair",
    "accept-damaged",
    "keep",
    "link",
    "accept-removals",
    "to",
    "from",
    "delete",
    "all",
    "exclude",
    "include",
    "take-over",
    "encrypt",
    "detached",
    "at",
    "list",
    "cancel",
    "dry-run",
    "yes",
    "lose-data",
    "ignore-unknown",
    "prefix",
    "deletions",
    "read",
    "accept-losses",
    "only",
    "delete-extra",
    "bandwidth",
    "remote-region",
    "size",
    "unused",
    "days",
    "tool",
    "rotate",
    "can-write",
    "can-read",
    "timeout",
    "expires",
    "force",
    "help",
    "version",
  ]);
});

Deno.test("MINIO_VOLUMES with several disks is not treated as one directory name", () => {
  for (const MINIO_VOLUMES of ["/disk1 /disk2", "/disk{1...4}", "https://node{1...4}/data"]) {
    const error = assertThrows(() => parseConfig([], { MINIO_VOLUMES }), UsageError);
    assertMatch(error.message, /^MINIO_VOLUMES must name one directory: .* RAID/);
  }
  assertEquals(parseConfig([], { ZS3_DATA_DIR: "/my disk" }).dataDir, "/my disk");
});

Deno.test("every default value parses", () => {
  for (const name of FLAG_NAMES) {
    const { fallback } = flagOf(name);
    if (fallback !== undefined) FLAGS[name].parse(fallback);
  }
});

Deno.test("durations have units", () => {
  for (const [text, ms] of [["1s", 1000], ["2h", 7_200_000], ["3d", 3 * DAY_MS]] as const) {
    assertEquals(parseConfig([`--upload-max-age=${text}`], {}).uploadAgeMsMax, ms);
  }
});
