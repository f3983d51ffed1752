/** The image's `mc`: the commands of MinIO's client with which Compose files prepare a server. */

import { setTimeout } from "node:timers/promises";
import { parseArgs } from "node:util";
import { systemReason } from "../../base/start_error.ts";
import { RemoteError } from "../../copies/remote/remote_error.ts";
import { S3Client } from "../../copies/remote/s3_client.ts";
import type { Environment } from "../../server/config/flags/flag.ts";
import { send } from "../commands/admin_client.ts";
import { printLine, printOut } from "../print.ts";
import { type Alias, findAlias, parseOrigin, requireAlias, saveAlias } from "./aliases.ts";
import { withAccess } from "./anonymous_policy.ts";
import { listBuckets, listObjects } from "./listing.ts";
import { makeLocalBucket } from "./local_bucket.ts";

interface Call {
  readonly flags: Readonly<Record<string, string | boolean | undefined>>;
  /** The directory of config.json. */
  readonly dir: string;
  readonly environment: Environment;
}

const FLAGS = {
  "config-dir": { type: "string", short: "C" },
  "quiet": { type: "boolean", short: "q" },
  "no-color": { type: "boolean" },
  "disable-pager": { type: "boolean" },
  "debug": { type: "boolean" },
  "recursive": { type: "boolean", short: "r" },
  "insecure": { type: "boolean" },
  "api": { type: "string" },
  "path": { type: "string" },
  "lookup": { type: "string" },
  "region": { type: "string" },
  "ignore-existing": { type: "boolean", short: "p" },
  "with-lock": { type: "boolean", short: "l" },
  "with-versioning": { type: "boolean" },
  "cluster-read": { type: "boolean" },
  "count": { type: "string", short: "c" },
  "error-count": { type: "string", short: "e" },
  "interval": { type: "string", short: "i" },
  "exit": { type: "boolean", short: "x" },
} as const;

const UNSUPPORTED =
  "mc: this stand-in supports only alias set, config host add, mb, ls, anonymous set, policy set, " +
  `ping and ready, with the flags --${Object.keys(FLAGS).join(", --")}. As a health check, ` +
  "use `mc ready local`. Use zs3 user and zs3 policy instead of mc admin, and the AWS CLI, " +
  "rclone or the real mc for anything else.";
const ACCESS = ["private", "download", "upload", "public"] as const;
const OPENED: ReadonlyMap<string, string> = new Map([
  ["download", "list and read"],
  ["upload", "write and delete in"],
  ["public", "list, read, write and delete in"],
]);
const READY_POLL_MS = 1000;
/** Compose files start `mc mb` together with the server, and rely on its retries. */
const CONNECT_MS_MAX = 5000;
const CONNECT_POLL_MS = 200;

/** Returns 1 for a failure, as mc does, and 2 for a command line that is not supported. */
export async function runMc(args: string[], environment: Environment): Promise<number> {
  const steps = planSteps(args, environment);
  if (steps === undefined) printLine(Deno.stderr, UNSUPPORTED);
  let code = steps === undefined ? 2 : 0;
  for (const step of steps ?? []) {
    await step().then((message) => message && printOut(message), (error) => {
      printLine(Deno.stderr, `mc: <ERROR> ${systemReason(error)}`);
      code = 1;
    });
  }
  return code;
}

/** Returns one step for each target, which resolves to the message of its success, if any. */
function planSteps(
  args: string[],
  environment: Environment,
): (() => Promise<string | void>)[] | undefined {
  let parsed: { values: Call["flags"]; positionals: string[] };
  try {
    parsed = parseArgs({ args, options: FLAGS, allowPositionals: true });
  } catch {
    return undefined; // The parser's message could quote a secret key.
  }
  const { values, positionals: words } = parsed;
  const flags = { insecure: /^(?:1|t|true)$/i.test(environment["MC_INSECURE"] ?? ""), ...values };
  const defaultDir = environment["MC_CONFIG_DIR"] ?? `${environment["HOME"] ?? "."}/.mc`;
  const dir = String(values["config-dir"] ?? defaultDir);
  const call = { flags, dir, environment };
  const after = (...command: string[]) =>
    command.every((word, index) => words[index] === word) ? words.slice(command.length) : undefined;
  const alias = after("alias", "set") ?? after("config", "host", "add");
  if (alias) return [() => setAlias(alias, call)];
  const access = after("anonymous", "set");
  if (access) return [() => setAccess(access, call)];
  const oldAccess = after("policy", "set");
  if (oldAccess) return [() => setAccessAndWarn(oldAccess, call)];
  if (words.length < 2) return undefined;
  return after("mb")?.map((target) => () => makeBucket(target, call)) ??
    after("ls")?.map((target) => () => list(target, call)) ??
    after("ping")?.map((target) => () => ping(target, call)) ??
    after("ready")?.map((target) => () => waitUntilReady(target, call));
}

async function setAlias(operands: readonly string[], { flags, dir }: Call): Promise<string> {
  const [word = "", url = "", accessKey = "", secretKey = ""] = operands;
  const name = word.replace(/\/$/, "");
  if (operands.length !== 4 || !/^[a-z][\w-]*$/i.test(name)) {
    throw new Error("usage: mc alias set NAME URL ACCESS_KEY SECRET_KEY");
  }
  const alias = { url: parseOrigin(url), accessKey, secretKey };
  // Scripts repeat this command to wait for the server. With --api, mc sends no request.
  if (flags["api"] === undefined) {
    using client = openClient(alias, flags);
    await client.call({ method: "GET" }).catch(ignoreCode("AccessDenied"));
  }
  saveAlias(name, alias, dir);
  return `Added \`${name}\` successfully.`;
}

async function makeBucket(target: string, call: Call): Promise<string> {
  const { flags, dir, environment } = call;
  const success = `Bucket created successfully \`${target}\`.`;
  if (findAlias(target.split("/")[0] ?? "", dir, environment) === undefined) {
    if (flags["with-lock"] || flags["with-versioning"]) {
      throw new Error(`${target} names no alias, which --with-lock and --with-versioning need`);
    }
    if (await makeLocalBucket(target, environment)) return success;
  }
  const { alias, bucket, prefix } = parseTarget(target, call);
  using client = openClient(alias, flags);
  const region = encodeURIComponent(flags["region"] ?? "us-east-1");
  const create = () =>
    client.call({
      method: "PUT",
      bucket,
      headers: flags["with-lock"] ? { "x-amz-bucket-object-lock-enabled": "true" } : {},
      body: region === "us-east-1"
        ? ""
        : xml("CreateBucketConfiguration", xml("LocationConstraint", region)),
    });
  const created = retryUnreachable(create);
  const mayExist = flags["ignore-existing"] || prefix !== "";
  await (mayExist ? created.catch(ignoreCode("BucketAlreadyOwnedByYou")) : created);
  const key = prefix.replace(/\/?$/, "/");
  if (prefix) await client.call({ method: "PUT", bucket, key, body: new Uint8Array() });
  if (flags["with-versioning"]) {
    const body = xml("VersioningConfiguration", xml("Status", "Enabled"));
    await client.call({ method: "PUT", bucket, query: { versioning: "" }, body });
  }
  return success;
}

async function list(target: string, { flags, dir, environment }: Call): Promise<void> {
  const [name = "", bucket, ...path] = target.split("/");
  using client = openClient(requireAlias(name, dir, environment), flags);
  const isRecursive = flags["recursive"] === true;
  if (!bucket && isRecursive) throw new Error("ls --recursive needs the form ALIAS/BUCKET");
  const lines = bucket
    ? listObjects(client, bucket, path.join("/"), isRecursive)
    : listBuckets(client);
  for await (const line of lines) printOut(line);
}

async function retryUnreachable<T>(call: () => Promise<T>): Promise<T> {
  const deadlineMs = performance.now() + CONNECT_MS_MAX;
  while (performance.now() < deadlineMs) {
    const result = await call().catch(ignoreCode("Unreachable"));
    if (result !== undefined) return result;
    await setTimeout(CONNECT_POLL_MS);
  }
  return await call();
}

/** Runs `mc policy set` with a warning, because the real command has done nothing since 2022. */
async function setAccessAndWarn(operands: readonly string[], call: Call): Promise<string> {
  const message = await setAccess(operands, call);
  const [access = "", target] = operands;
  const granted = OPENED.get(access);
  if (granted === undefined) return message;
  return `${message}\nAnyone can now ${granted} \`${target}\` without credentials. ` +
    "The real mc ignores `policy set`; remove the command if the bucket should stay private.";
}

async function setAccess([word, target, ...rest]: readonly string[], call: Call): Promise<string> {
  const access = word === "none" ? "private" : ACCESS.find((known) => known === word);
  if (access === undefined || target === undefined || rest.length > 0) {
    throw new Error(`usage: mc anonymous set ${ACCESS.join("|")} ALIAS/BUCKET[/PREFIX]`);
  }
  const { alias, bucket, prefix } = parseTarget(target, call);
  using client = openClient(alias, call.flags);
  const callPolicy = (method: "GET" | "PUT" | "DELETE", content?: { body: string }) =>
    client.call({ method, bucket, query: { policy: "" }, ...content });
  const old = await callPolicy("GET").catch(ignoreCode("NoSuchBucketPolicy"));
  const policy = old ? JSON.parse(old.text) : { Version: "2012-10-17", Statement: [] };
  const Statement = withAccess([policy.Statement].flat(), bucket, prefix, access);
  if (Statement.length === 0) await callPolicy("DELETE");
  else await callPolicy("PUT", { body: JSON.stringify({ ...policy, Statement }) });
  // The remaining statements may still grant access.
  const shown = access === "private" && Statement.length > 0 ? "custom" : access;
  return `Access permission for \`${target}\` is set to \`${shown}\``;
}

/** Waits indefinitely, as mc does. */
async function waitUntilReady(target: string, { flags, dir, environment }: Call): Promise<string> {
  const name = target.replace(/\/$/, "");
  const path = `/minio/health/cluster${flags["cluster-read"] ? "/read" : ""}`;
  const alias = requireAlias(name, dir, environment);
  while (!await probe(alias, path)) {
    printOut(`The cluster '${name}' is not ready`);
    await setTimeout(READY_POLL_MS);
  }
  return `The cluster '${name}' is ready`;
}

/** Unlike the real mc, fails if the last request has failed, so that a health check can fail. */
async function ping(target: string, { flags, dir, environment }: Call): Promise<void> {
  const alias = requireAlias(target.replace(/\/$/, ""), dir, environment);
  const readNumber = (name: string, fallback: number): number => {
    const value = Number(flags[name] ?? fallback);
    if (value >= (name === "interval" ? 0 : 1)) return value;
    throw new Error(`--${name} must be a positive number`);
  };
  const countMax = readNumber("count", Infinity);
  const errorsMax = readNumber("error-count", Infinity);
  const intervalMs = readNumber("interval", 1) * 1000;
  let errors = 0;
  for (let count = 1;; count++) {
    errors = await probe(alias, "/minio/health/live") ? 0 : errors + 1;
    printOut(`${count}: ${alias.url}   status=${errors === 0 ? "ok" : "failed"} errors=${errors}`);
    if (count >= countMax || errors >= errorsMax || (flags["exit"] && errors === 0)) break;
    await setTimeout(intervalMs);
  }
  if (errors > 0) throw new Error(`the server at ${alias.url} does not answer`);
}

/** Returns whether a health route answers 200. No secret is sent, so any certificate will do. */
function probe(alias: Alias, path: string): Promise<boolean> {
  const url = new URL(path, withIpv4(alias.url));
  return send({ url, method: "GET", headers: {}, isLocal: true })
    .then(({ status }) => status === 200, () => false);
}

function parseTarget(target: string, call: Call): { alias: Alias; bucket: string; prefix: string } {
  const [name = "", bucket, ...path] = target.split("/");
  if (!bucket) throw new Error(`${target} must have the form ALIAS/BUCKET`);
  return { alias: requireAlias(name, call.dir, call.environment), bucket, prefix: path.join("/") };
}

function openClient({ url, accessKey, secretKey }: Alias, flags: Call["flags"]): S3Client {
  if (!accessKey) throw new Error(`the alias of ${url} has no credentials: run mc alias set`);
  const isInsecure = flags["insecure"] === true;
  const origin = isInsecure || url.startsWith("http:") ? withIpv4(url) : url;
  return new S3Client({ origin, accessKeyId: accessKey, secretKey, isInsecure });
}

/** Replaces `localhost`, which a container may resolve to ::1, where the server does not listen. */
function withIpv4(origin: string): string {
  return origin.replace(/\/\/localhost(?=:|$)/, "//127.0.0.1");
}

function ignoreCode(code: string): (error: unknown) => undefined {
  return (error) => {
    if (!(error instanceof RemoteError && error.code === code)) throw error;
  };
}

function xml(name: string, content: string): string {
  return `<${name}>${content}</${name}>`;
}
