/** Settings as people type them, and as shells, env files and editors pass them on. */

import { assertEquals, assertRejects, assertStringIncludes, assertThrows } from "@std/assert";
import { Buffer } from "node:buffer";
import { fileURLToPath } from "node:url";
import { configLines } from "../../../src/cli/commands/config_command.ts";
import { bannerLines } from "../../../src/server/log/banner.ts";
import { parseConfig } from "../../../src/server/config/config.ts";
import { parseBytes, parseDurationMs } from "../../../src/server/config/flags/values.ts";
import { loadConfig } from "../../../src/server/config/load.ts";
import { UsageError, ValueError } from "../../../src/server/config/usage_error.ts";
import { samplePath, SAVED_FORMS } from "../../support/encodings.ts";
import { POSIX_ONLY } from "../../support/platform.ts";
import { TempDir } from "../../support/temp_dir.ts";

const GiB = 1024 ** 3;
const MAIN = fileURLToPath(new URL("../../../main.ts", import.meta.url));

/** Runs `zs3 config` in another directory, and returns what it prints. */
async function configIn(cwd: string, assignments: string): Promise<string> {
  // Without --quiet, Deno reports any package metadata that it downloads.
  const script = `env ${assignments} "$0" run --quiet -A --no-check "$1" config 2>&1`;
  const args = ["-c", script, Deno.execPath(), MAIN];
  return new TextDecoder().decode((await new Deno.Command("sh", { args, cwd }).output()).stdout);
}

Deno.test("sizes are accepted in their usual spellings", () => {
  for (const text of ["10G", "10GB", "10g", "10gb", "10Gi", "10 GiB", "10240M", `${10 * GiB}`]) {
    assertEquals(parseBytes(text), 10 * GiB, text);
  }
  assertEquals([parseBytes("1.5G"), parseBytes("1T")], [1.5 * GiB, 1024 * GiB]);
  for (const text of ["64", "1K", "1,5G", "-1G", "G", "1e3M", "1X", "99999P"]) {
    assertThrows(() => parseBytes(text), ValueError);
  }
});

Deno.test("durations are accepted in their usual spellings", () => {
  for (const text of ["90m", "1h30m", "1h 30m", "1.5h", "1.5H", "90 min", "1h30m0s", "5400000ms"]) {
    assertEquals(parseDurationMs(text), 5_400_000, text);
  }
  assertEquals(parseDurationMs("2 weeks"), parseDurationMs("14d"));
  for (const text of ["7", "1h30", "1M", "0s", "500ms", "-1h", "1y", "h", "x1h", "3651d"]) {
    assertThrows(() => parseDurationMs(text), ValueError);
  }
});

Deno.test("an ordinary variant of a value gives the same configuration as the clean form", () => {
  const clean = {
    ZS3_PORT: "9100",
    ZS3_LOG: "json",
    ZS3_DISTRIBUTED: "true",
    ZS3_ACCESS_KEY: "root",
    ZS3_BUCKETS: "aaa:size=1G,bbb",
    ZS3_DOMAIN: "a.test,b.test",
    ZS3_BOOTSTRAP: "a:1,b:2",
    ZS3_TRUSTED_PROXY: "127.0.0.2,127.0.0.3",
    ZS3_WEBHOOKS: "a=http://a.test,b=http://b.test",
    ZS3_ACL: "reader:r:secret-one,writer:w:secret-two",
  };
  const secret = { ZS3_SECRET_KEY: "longsecret" };
  const variants = [
    (text: string) => `${text}\r`,
    (text: string) => `"${text}"`,
    (text: string) => `'${text}'`,
    (text: string) => ` ${text}`,
    (text: string) => text.replaceAll(",", ", "),
    (text: string) => text.replaceAll(",", " \r\n\r\n"),
    (text: string) => text.includes(",") ? `${text},` : text,
    (text: string) => text.replace("json", "JSON").replace("1G", "1 gb"),
  ];
  for (const vary of variants) {
    const varied = Object.fromEntries(Object.entries(clean).map(([k, v]) => [k, vary(v)]));
    assertEquals(
      parseConfig([], { ...varied, ...secret }),
      parseConfig([], { ...clean, ...secret }),
      String(vary),
    );
  }
});

Deno.test("a list of credentials without an entry does not enable the default credentials", () => {
  assertThrows(() => parseConfig([], { ZS3_ACL: " , " }), UsageError, "at least one entry");
});

Deno.test("a host with a port is refused", () => {
  assertThrows(() => parseConfig(["--host=127.0.0.1:9000"], {}), UsageError, "without scheme");
});

Deno.test("a secret loses its line ending; quotes and blanks are retained with a warning", () => {
  const cases = [
    ["hush-hush\r", "hush-hush", undefined],
    ["hush-hush\n", "hush-hush", undefined],
    ["hush-hush ", "hush-hush ", "starts or ends with a blank"],
    ['"hush-hush"', '"hush-hush"', "is enclosed in quotes"],
    ["hush-hush\uFFFD", "hush-hush\uFFFD", "is not valid UTF-8"],
  ] as const;
  for (const [given, secret, warning] of cases) {
    const config = parseConfig([`--acl=reader:r:${given}`], {
      MINIO_ROOT_USER: "root\r",
      MINIO_ROOT_PASSWORD: given,
    });
    assertEquals(config.keyPairs.map(({ secretKey }) => secretKey), [secret, secret]);
    const banner = bannerLines(config, "http://127.0.0.1:9000").join("\n");
    assertEquals([banner.includes("hush"), banner.includes("warning")], [false, !!warning]);
    if (warning === undefined) continue;
    assertStringIncludes(banner, `MINIO_ROOT_PASSWORD ${warning}`);
    assertStringIncludes(banner, `the secret key of r in --acl ${warning}`);
  }
});

Deno.test("~ is the home directory in every path", async () => {
  await using temp = await TempDir.make();
  const HOME = temp.path;
  Deno.writeTextFileSync(`${HOME}/zs3.json`, '{"data-dir": "~/s3", "tls-cert": "~/c"}');
  const words = ["import", "--config=~/zs3.json", "--tls-key=~/k", "--from=~/a, ~/b"];
  const { dataDir, tls, importFrom } = (await loadConfig(words, { HOME })).config;
  assertEquals([dataDir, importFrom], [`${HOME}/s3`, `${HOME}/a,${HOME}/b`]);
  assertEquals(tls, { certFile: `${HOME}/c`, keyFile: `${HOME}/k` });
  assertThrows(() => parseConfig(["--data-dir=~/s3"], {}), UsageError, "HOME is not set");
});

Deno.test("a data directory with an odd name is refused unless it exists", POSIX_ONLY, async () => {
  await using temp = await TempDir.make();
  const cases = [
    ["a,b,c,d", "must be one directory, not the list"],
    ['data"', "without quotes"],
    ["data ", "must not start or end with a blank"],
    ["data # big disk", "must not end with a comment"],
    ["data #4TB disk", "must not end with a comment"],
    ["data #big", "must not end with a comment"],
    ["$HOME", "does not expand variables"],
    ["caf\uFFFD", "must be valid UTF-8"],
  ];
  for (const [name, message] of cases) {
    const ZS3_DATA_DIR = `${temp.path}/${name}`;
    assertThrows(() => parseConfig([], { ZS3_DATA_DIR }), UsageError, message);
    Deno.mkdirSync(ZS3_DATA_DIR);
    for (const path of [ZS3_DATA_DIR, `${ZS3_DATA_DIR}/new`]) {
      assertEquals(parseConfig([], { ZS3_DATA_DIR: path }).dataDir, path);
    }
  }
  assertThrows(() => parseConfig([], { ZS3_DATA_DIR: '"/srv/s3"' }), UsageError, "without quotes");
  for (const path of ["/srv/disk #2", "/srv/disk #12/s3"]) {
    assertEquals(parseConfig([`--data-dir=${path}`], {}).dataDir, path);
  }
  assertThrows(() => parseConfig(["--data-dir=~ann/s3"], {}), UsageError, "not ~USER");
});

Deno.test("a directory named ~ that holds data is still found", async () => {
  await using temp = await TempDir.make();
  const script = `
    import { parseConfig } from "${import.meta.resolve("../../../src/server/config/config.ts")}";
    Deno.chdir(Deno.args[0]);
    const results = ["~/s3", "~/s3/bucket"].map((made) => {
      Deno.mkdirSync(made, { recursive: true });
      const { dataDir, warnings } = parseConfig(["--data-dir=~/s3"], { HOME: "/home/ann" });
      return [dataDir, warnings.length];
    });
    console.log(JSON.stringify(results));`;
  const args = ["eval", script, temp.path];
  const { stdout } = await new Deno.Command(Deno.execPath(), { args, stderr: "inherit" }).output();
  assertEquals(JSON.parse(new TextDecoder().decode(stdout)), [["/home/ann/s3", 0], ["~/s3", 1]]);
});

Deno.test("every secret has a _FILE form that reads any saved form", async () => {
  await using temp = await TempDir.make();
  const secrets = {
    ZS3_ACCESS_KEY: "root",
    ZS3_SECRET_KEY: "hush-café",
    ZS3_ACL: "reader:r:hush-one,writer:w:hush-two",
    ZS3_CLUSTER_SECRET: "hush-cluster",
    ZS3_METRICS_TOKEN: "hush-metrics",
    ZS3_WEBHOOKS: "a=http://a.test/hush,b=http://b.test",
    ZS3_WEBHOOK_TOKENS: "a:hush-a,b:hush-b",
    ZS3_ENCRYPTION_KEYS: `a:${btoa("a".repeat(32))},b:${btoa("b".repeat(32))}`,
    ZS3_INDEX: "postgres://zs3:hush@db.test/zs3",
  };
  for (const [form, save] of Object.entries(SAVED_FORMS)) {
    const environment: Record<string, string> = {};
    for (const [variable, value] of Object.entries(secrets)) {
      const path = environment[`${variable}_FILE`] = `${temp.path}/${variable}`;
      Deno.writeFileSync(path, save(`${value.replaceAll(",", "\n")}\n`));
    }
    const loaded = await loadConfig(["-d"], environment);
    assertEquals(loaded.config, parseConfig(["-d"], secrets), form);
    assertEquals(configLines(loaded).join().includes("hush"), false);
  }
  const path = `${temp.path}/latin1`;
  Deno.writeFileSync(path, Buffer.from("hush-café", "latin1"));
  const load = () => loadConfig([], { ZS3_SECRET_KEY_FILE: path });
  await assertRejects(load, UsageError, `ZS3_SECRET_KEY_FILE: ${path} is not UTF-8: line 1`);
});

Deno.test("the sample files from PowerShell are read", async () => {
  const { config } = await loadConfig([`--config=${samplePath("config_utf16.json")}`], {
    ZS3_ACCESS_KEY: "root",
    ZS3_SECRET_KEY_FILE: samplePath("secret_utf16.txt"),
  });
  assertEquals(
    [config.port, config.buckets[0].name, config.buckets[0].quota?.bytes],
    [9100, "cache", GiB],
  );
  assertEquals(config.keyPairs[0].secretKey, "an-example-secret");
});

Deno.test(
  "a bare name in a _FILE variable is found in the working directory",
  POSIX_ONLY,
  async () => {
    await using temp = await TempDir.make();
    Deno.writeTextFileSync(`${temp.path}/zs3-test-user.txt`, "from-file\n");
    const output = await configIn(
      temp.path,
      "ZS3_ACCESS_KEY_FILE=zs3-test-user.txt ZS3_SECRET_KEY=x",
    );
    assertStringIncludes(output, "from-file");
  },
);

Deno.test("a variable that is not UTF-8 is refused instead of ignored", POSIX_ONLY, async () => {
  assertEquals(
    await configIn(".", `ZS3_ACL="admin:root:$(printf 'caf\\351')"`),
    "zs3: ZS3_ACL is not UTF-8: save the file that sets it as UTF-8\n",
  );
});

Deno.test("a _FILE form that does not exist is reported", () => {
  assertEquals(parseConfig([], { ZS3_TLS_KEY_FILE: "k" }).withoutEffect, [
    "ZS3_TLS_KEY_FILE (did you mean ZS3_TLS_KEY?)",
  ]);
});

Deno.test("a certificate from LoadCredential causes a warning", () => {
  const environment = { CREDENTIALS_DIRECTORY: "/run/credentials/zs3.service" };
  const warnings = (dir: string) =>
    parseConfig([`--tls-cert=${dir}/c`, `--tls-key=${dir}/k`], environment).warnings;
  assertStringIncludes(warnings(environment.CREDENTIALS_DIRECTORY).join(), "LoadCredential");
  assertEquals(warnings("/etc/zs3"), []);
});

Deno.test("an invalid server URL is ignored with a warning if the console is off", () => {
  const environment = { MINIO_SERVER_URL: "https://example.com/s3" };
  const { serverUrl, warnings } = parseConfig(["--console-port=off"], environment);
  assertEquals(serverUrl, undefined);
  assertStringIncludes(warnings.join(), "MINIO_SERVER_URL is ignored");
  for (const words of [[], ["share", "photos/a", "--port=0"]]) {
    assertThrows(() => parseConfig(words, environment), UsageError, "MINIO_SERVER_URL must be");
  }
});

Deno.test("--trusted-proxy takes addresses and ranges, and nothing else", () => {
  const parse = (text: string) => parseConfig([`--trusted-proxy=${text}`], {}).trustedProxies;
  assertEquals(parse("172.18.0.0/16,fd00::/8,fe80::1%eth0"), [
    "172.18.0.0/16",
    "fd00::/8",
    "fe80::1",
  ]);
  for (const text of ["172.18.0.0/33", "172.18.0.0/", "172.18/16", "nginx", "10.0.0.1:80"]) {
    assertThrows(() => parse(text), Error, "ranges such as 172.18.0.0/16");
  }
});
