// Tags: slow

/** Every flag, variable, configuration key and command of the last release still takes effect. */

import { assert, assertEquals, assertNotEquals } from "@std/assert";
import { parseConfig } from "../../../src/server/config/config.ts";
import { flagOf, parserOf } from "../../../src/server/config/flags/flags.ts";
import { loadConfig } from "../../../src/server/config/load.ts";
import { samplePath } from "../../support/encodings.ts";
import { COMMITS } from "../../support/releases/last_release.ts";
import { RELEASED } from "../../support/releases/released.ts";
import { TempDir } from "../../support/temp_dir.ts";

const NODE = "--distributed --cluster-secret=longsecret";
const DISCOVERY = "https://id.test/.well-known/openid-configuration";
/** The scopes are explicit, because MinIO's variables select MinIO's default scopes. */
const OPENID = `--openid-url=${DISCOVERY} --openid-client-id=zs3 --openid-scopes=openid`;
const IMPORT = "import --from=https://s3.test";
const REMOTE = "--remote-access-key=key --remote-secret-key=longsecret";
const REPLICATE = `replication add photos --to=https://s3.test/copy ${REMOTE}`;
const ADD_ALL = `replication add --all --to=https://s3.test/copy ${REMOTE}`;
const RESTORE_ALL = `restore --all --from=https://s3.test/copy ${REMOTE}`;

/** A non-default value for each setting, and the other arguments that the setting requires. */
const SAMPLES: Record<string, readonly [value: string | number | true, context?: string]> = {
  "host": ["::1"],
  "port": [9100],
  "console-port": [9101],
  "console-url": ["https://console.test"],
  "server-url": ["https://s3.test"],
  "domain": ["s3.test"],
  "website-domain": ["web.test"],
  "region": ["eu-west-1"],
  "tls-cert": ["other.pem", "--tls-key=key.pem"],
  "tls-key": ["other.pem", "--tls-cert=cert.pem"],
  "threads": [3],
  "max-connections": [500],
  "header-timeout": ["5s"],
  "idle-timeout": ["5s"],
  "reply-timeout": ["5s"],
  "max-requests": [5],
  "max-body-memory": ["64MiB"],
  "body-timeout": ["5s"],
  "log": ["json"],
  "log-level": ["error"],
  "metrics": ["public"],
  "metrics-token": ["longsecret"],
  "trusted-proxy": ["127.0.0.2"],
  "access-key": ["root", "--secret-key=longsecret"],
  "secret-key": ["longsecret", "--access-key=root"],
  "acl": ["reader:r:longsecret"],
  "data-dir": ["elsewhere"],
  "buckets": ["photos:public"],
  "webhooks": ["a=http://a.test"],
  "webhook-tokens": ["a:token", "--webhooks=a=http://a.test"],
  "sqs-endpoint": ["http://sqs.test"],
  "sqs-credentials": ["key:longsecret", "--sqs-endpoint=http://sqs.test"],
  "durability": ["relaxed"],
  "upload-max-age": ["3650d"],
  "encryption-keys": [`a:${btoa("a".repeat(32))}`],
  "customer-keys-over-http": [true],
  "lifecycle-day": ["1s"],
  "distributed": [true],
  "index": ["postgres://zs3:secret@db.test/zs3", NODE],
  "zone": ["rack1", `${NODE} --index=postgres://db.test/zs3`],
  "bootstrap": ["a:1,b:2", NODE],
  "gossip-interval-ms": [100, NODE],
  "cluster-secret": ["longsecret", "--distributed"],
  "tls-ca": ["ca.pem", NODE],
  "advertise": ["a:1", NODE],
  "replicas": [5, NODE],
  "write-quorum": [3, NODE],
  "read-quorum": [3, NODE],
  "discovery": ["off", NODE],
  "gc-grace": ["1m", NODE],
  "gone-after": ["1h", NODE],
  "expect-nodes": [3, NODE],
  "can-write": ["photos/ann", "user add ann"],
  "can-read": ["photos/trip", "user add ann"],
  "check-rate": [5, "check"],
  "restart": [true, "check"],
  "check-state": ["state.json", "check"],
  "report": ["report.json", "check"],
  "json": [true, "check"],
  "repair": [true, "check"],
  "accept-damaged": [true, "check --repair"],
  "to": ["copy", "backup"],
  "from": ["old", "import"],
  "delete": [true, "import --from=old"],
  "config": [samplePath("config_utf16.json")],
  "force": [true, "nodes remove a:1"],
  "help": [true],
  "version": [true],
  "console-address": [":9101", "server"],
  "address": [":9100", "server"],
  "http": ["node"],
  "run-as": ["1000:1000"],
  "cors-origins": ["https://app.test"],
  "users": ['{"ann":{"secretKey":"longsecret"}}'],
  "policies": ['{"p":{"Statement":[{"Effect":"Allow","Action":"s3:*","Resource":"*"}]}}'],
  "openid-url": [DISCOVERY, "--openid-client-id=zs3 --openid-scopes=openid"],
  "openid-client-id": ["zs3", `--openid-url=${DISCOVERY} --openid-scopes=openid`],
  "openid-client-secret": ["longsecret", OPENID],
  "openid-name": ["Company", OPENID],
  "openid-scopes": ["openid,groups", `--openid-url=${DISCOVERY} --openid-client-id=zs3`],
  "openid-claim": ["groups", OPENID],
  "openid-policies": ["readonly", OPENID],
  "openid-role": ["arn:aws:iam::000000000000:role/staff", OPENID],
  "openid-userinfo": [true, OPENID],
  "openid-redirect-uri": ["https://console.test/oauth_callback", OPENID],
  "openid-session": ["1h", OPENID],
  "replicate": ["photos=https://key:longsecret@s3.test/copy"],
  "auto-encryption": [true, `--encryption-keys=a:${btoa("a".repeat(32))}`],
  "scrub-interval": ["7d"],
  "scrub-rate": [5],
  "verify-reads": [true],
  "accept-incomplete-import": [true],
  "testing": [true],
  "remote-access-key": ["key", `${IMPORT} --remote-secret-key=longsecret`],
  "remote-secret-key": ["longsecret", `${IMPORT} --remote-access-key=key`],
  "prefix": ["logs/", REPLICATE],
  "deletions": [true, REPLICATE],
  "bandwidth": ["1M", REPLICATE],
  "remote-region": ["eu-west-1", REPLICATE],
  "require-data-dir": [true],
  "data-dir-marker": ["marker"],
  "caches": ['{"builds":{"size":"1G"}}'],
  "drill-interval": ["1d"],
  "drill-size": ["1G"],
  "maintenance-window": ["01:00-06:00"],
  "alert-url": ["https://alerts.test/topic"],
  "heartbeat-url": ["https://alerts.test/ping"],
  "disk-alert": [80],
  "block-dirs": ["/disk1,/disk2", NODE],
  "all": [true, "replication verify"],
  "exclude": ["photos", ADD_ALL],
  "include": ["builds", ADD_ALL],
  "take-over": [true, ADD_ALL],
  "detached": [true, RESTORE_ALL],
  "read": [true, "replication verify photos"],
  "remote-session-token": ["token", REPLICATE],
  "size": ["1G", "cache create builds"],
  "unused": ["14d", "cache create builds"],
  "rotate": [true, "cache create builds"],
  "expires": ["7d", "share photos/a"],
  "keep": ["7d", ADD_ALL],
  "accept-removals": ["dist", "backup --to=backup"],
  "at": ["2026-05-01T12:00Z", "restore photos"],
  "dry-run": [true, "restore photos"],
  "yes": [true, "restore photos"],
  "delete-extra": [true, "replication verify photos"],
  "days": [7, "artifacts create builds"],
  "list": [true, "restore photos"],
  "tool": ["gradle", "cache create builds"],
  "cancel": [true, "restore photos"],
  "previous-secret": ["formersecret"],
  "encrypt": [true, ADD_ALL],
  "recovery-key": ["GCBPY-PGNTP-X31WB-4GVS0-5AFNE-NKXJM-9WZV2-E13JW", RESTORE_ALL],
  "accept-losses": [true, "replication verify photos"],
  "lose-data": [true, "nodes remove a:1"],
  "ignore-unknown": [true, "nodes remove a:1"],
  "timeout": ["2h", "replication wait"],
};

/** The released flags that no longer exist. The manual's page on upgrades has their replacements. */
const REMOVED = ["before"];

const OPERANDS: Record<string, readonly string[]> = {
  alert: ["test"],
  artifacts: ["create builds --days=7"],
  rekey: ["old"],
  repair: ["photos/a"],
  restore: ["photos", "photos/a --to=files", "--all --from=/mnt/mirror"],
  share: ["photos/a"],
  cache: [
    "",
    "list",
    "stats",
    "stats ci",
    "create ci",
    "clear ci",
    "remove ci",
    "remove ci --force",
  ],
  backup: ["--to=copy"],
  health: ["http://127.0.0.1:9000/_zs3/health"],
  import: ["--from=old"],
  nodes: ["remove a:1", "safe-to-stop a:1", "confirm"],
  server: ["/data"],
  user: ["", "list", "add ann", "remove ann"],
  key: [
    "list ann",
    "add ann",
    "add ann K",
    "add ann K S",
    "disable ann K",
    "enable ann K",
    "remove ann K",
  ],
  policy: ["", "list", "show p", "put p p.json", "remove p", "attach p ann", "detach p ann"],
  replication: [
    ...["", "list", "list photos", "status", "status photos", "verify photos", "remove photos"],
    `add photos --to=https://s3.test/copy ${REMOTE}`,
    `restore photos --from=https://s3.test/copy ${REMOTE}`,
  ],
};

const split = (text: string) => text.split(" ").filter((word) => word !== "");

async function configWith(dir: string, name: string, spelling: string) {
  const [value, context = ""] = SAMPLES[name];
  const load = async (words: string[], environment = {}) =>
    (await loadConfig([...split(context), ...words], environment)).config;
  const file = `${dir}/value`;
  if (spelling.startsWith("-")) {
    return await load(value === true ? [spelling] : [spelling, String(value)]);
  }
  if (spelling.startsWith('"')) {
    Deno.writeTextFileSync(file, `{${spelling}: ${JSON.stringify(value)}}`);
    return await load([`--config=${file}`]);
  }
  Deno.writeTextFileSync(file, `${value}\n`);
  return await load([], { [spelling]: spelling.endsWith("_FILE") ? file : String(value) });
}

const { spellings, defaults, commands } = RELEASED;

Deno.test("every released setting takes effect in each of its spellings", async () => {
  await using temp = await TempDir.make();
  for (const [name, all] of Object.entries(spellings)) {
    if (REMOVED.includes(name)) continue;
    assert(name in SAMPLES, `add a sample value for ${name}`);
    const expected = await configWith(temp.path, name, `--${name}`);
    assertEquals(expected.withoutEffect, [], name);
    // The context alone is invalid where the setting is a required part of it.
    const without = await loadConfig(split(SAMPLES[name][1] ?? ""), {}).catch(() => undefined);
    // This switch asks for what has become the default.
    if (name === "verify-reads") assertEquals(expected.verifiesReads, true);
    else assertNotEquals(expected, without?.config, name);
    for (const spelling of split(all)) {
      assertEquals(await configWith(temp.path, name, spelling), expected, spelling);
    }
  }
});

Deno.test("the released defaults are unchanged", () => {
  const { host = "0.0.0.0", ...others } = defaults;
  // With the default credentials, later releases listen only on loopback.
  assertEquals(parseConfig(["--acl=admin:root:longsecret"], {}).host, host);
  for (const [name, text] of Object.entries(others)) {
    const { fallback = "" } = flagOf(name);
    const parse = parserOf(name);
    assertEquals(parse(fallback), parse(text), name);
  }
});

Deno.test("every released command is recognized", () => {
  for (const command of commands) {
    for (const operands of OPERANDS[command] ?? [""]) {
      const config = parseConfig([command, ...split(operands)], {});
      assertEquals(config.command, command === "server" ? "serve" : command);
    }
  }
});

Deno.test("a configuration file of 0.1.0 applies both connection limits", async () => {
  const path = samplePath(`config_${COMMITS["0.1.0"]}.json`);
  const { http } = (await loadConfig([`--config=${path}`], {})).config;
  assertEquals([http.listener, http.connectionsMax, http.idleMsMax], ["node", 500, 30_000]);
});
