/** Starts a real MinIO, Garage or SeaweedFS on a free port of 127.0.0.1. */

import { ChildOutput, killChild } from "../programs/child.ts";
import { findFreePorts } from "../programs/free_ports.ts";
import { TempDir } from "../temp_dir.ts";
import { ENVIRONMENT, findTool, runTool, type Tool } from "../clients/tools.ts";
import { until } from "../until.ts";

export const findMinio = (): Tool | undefined => findTool("minio", ["--version"], /^minio version/);
export const findGarage = (): Tool | undefined => findTool("garage", ["--version"], /^garage /);
export const findSeaweed = (): Tool | undefined => findTool("weed", ["version"], /^version /);

type Environment = Readonly<Record<string, string>>;

/** A running server. Disposing stops it and removes its temporary directory. */
export interface OtherServer extends AsyncDisposable {
  readonly url: string;
  readonly region: string;
  readonly accessKey: string;
  readonly secretKey: string;
  readonly sessionToken?: string;
}

export interface MinioOptions {
  /** Directories that outlive the server. The default is one temporary directory. */
  readonly drives?: readonly string[];
  readonly flags?: readonly string[];
  readonly environment?: Environment;
  readonly port?: number;
}

export async function startMinio(tool: Tool, options: MinioOptions = {}): Promise<OtherServer> {
  await using stack = new AsyncDisposableStack();
  const { path } = stack.use(await TempDir.make());
  const { drives = [`${path}/data`], port = findFreePorts(1) } = options;
  const environment = {
    HOME: path,
    MINIO_ROOT_USER: "minioadmin",
    MINIO_ROOT_PASSWORD: "minioadmin",
    MINIO_UPDATE: "off",
    MINIO_CALLHOME_ENABLE: "off",
    MINIO_BROWSER: "off",
    // Lets an erasure set use directories on the root file system.
    MINIO_CI_CD: "on",
    ...options.environment,
  };
  const words = ["server", `--address=127.0.0.1:${port}`, ...options.flags ?? [], ...drives];
  await spawn(stack, tool, words, environment, /API:/);
  const url = `http://127.0.0.1:${port}`;
  await untilOk(`${url}/minio/health/cluster`);
  const { MINIO_ROOT_USER: accessKey, MINIO_ROOT_PASSWORD: secretKey } = environment;
  return serverOf(stack, { url, region: "us-east-1", accessKey, secretKey });
}

/** Starts a single node, with credentials that may create buckets. */
export async function startGarage(tool: Tool, region = "garage"): Promise<OtherServer> {
  await using stack = new AsyncDisposableStack();
  const { path } = stack.use(await TempDir.make());
  const { port, environment } = await configureGarage(path, region);
  await spawn(stack, tool, ["server"], environment, /S3 API server listening/);
  const credentials = await initializeGarage(tool, environment);
  return serverOf(stack, { url: `http://127.0.0.1:${port}`, region, ...credentials });
}

/** Starts the master, a volume server, the filer and the S3 gateway in one process. */
export async function startSeaweed(tool: Tool): Promise<OtherServer> {
  await using stack = new AsyncDisposableStack();
  const { path } = stack.use(await TempDir.make());
  const port = findFreePorts(8);
  const ports = ["s3", "master", "volume", "filer"].flatMap((
    name,
    at,
  ) => [`-${name}.port=${port + at}`, `-${name}.port.grpc=${port + 4 + at}`]);
  const words = [
    ...["server", "-s3", `-dir=${path}`, "-ip=127.0.0.1", "-ip.bind=127.0.0.1", ...ports],
    ...["-master.telemetry=false", "-s3.port.iceberg=0", "-master.peers=none"],
    ...["-master.volumeSizeLimitMB=64", "-volume.max=100"],
    ...["s3", "filer"].map((name) => `-${name}.localSocket=${path}/${name}.sock`),
  ];
  const accessKey = "seaweed-access";
  const secretKey = "seaweed-secret";
  const environment = {
    HOME: path,
    AWS_ACCESS_KEY_ID: accessKey,
    AWS_SECRET_ACCESS_KEY: secretKey,
  };
  await spawn(stack, tool, words, environment, /Start Seaweed S3 API/);
  const url = `http://127.0.0.1:${port}`;
  await untilOk(`${url}/status`);
  return serverOf(stack, { url, region: "us-east-1", accessKey, secretKey });
}

/** Writes the configuration of a single node. The returned variables select that file. */
export async function configureGarage(
  path: string,
  region: string,
  settings: readonly string[] = ["replication_factor = 1"],
): Promise<{ readonly port: number; readonly environment: Environment }> {
  const port = findFreePorts(2);
  const environment = { GARAGE_CONFIG_FILE: `${path}/garage.toml` };
  await Deno.writeTextFile(
    environment.GARAGE_CONFIG_FILE,
    [
      `metadata_dir = "${path}/meta"`,
      `data_dir = "${path}/data"`,
      ...settings,
      `rpc_bind_addr = "127.0.0.1:${port + 1}"`,
      `rpc_public_addr = "127.0.0.1:${port + 1}"`,
      `rpc_secret = "${"5".repeat(64)}"`,
      `[s3_api]`,
      `s3_region = "${region}"`,
      `api_bind_addr = "127.0.0.1:${port}"`,
    ].join("\n"),
  );
  return { port, environment };
}

/** Assigns a role to a running node, and returns credentials that may create buckets. */
export async function initializeGarage(
  tool: Tool,
  environment: Environment,
): Promise<Pick<OtherServer, "accessKey" | "secretKey">> {
  const garage = async (...words: string[]) => (await runTool(tool, words, { environment })).stdout;
  const [node = ""] = (await garage("node", "id", "--quiet")).split("@");
  await garage("layout", "assign", "--zone=local", "--capacity=100G", node);
  await garage("layout", "apply", "--version=1");
  return await createGarageKey(tool, environment);
}

/** Returns new credentials that may create buckets. */
export async function createGarageKey(
  tool: Tool,
  environment: Environment,
): Promise<Pick<OtherServer, "accessKey" | "secretKey">> {
  const garage = (...words: string[]) => runTool(tool, words, { environment });
  const accessKey = `GK${"1".repeat(24)}`;
  const secretKey = "2".repeat(64);
  await garage("key", "import", "--yes", accessKey, secretKey);
  await garage("key", "allow", "--create-bucket", accessKey);
  return { accessKey, secretKey };
}

/** Starts a daemon that `stack` kills, and waits for its ready line. */
export async function spawn(
  stack: AsyncDisposableStack,
  tool: Tool,
  args: string[],
  environment: Environment,
  readyLine: RegExp,
): Promise<void> {
  const process = new Deno.Command(tool.path, {
    args,
    env: { ...ENVIRONMENT, ...environment },
    clearEnv: true,
    stdin: "null",
    stdout: "piped",
    stderr: "piped",
  }).spawn();
  const output = new ChildOutput(process, readyLine);
  stack.defer(async () => {
    killChild(process);
    await Promise.all([process.status, output.ended]);
  });
  await output.ready;
}

export function serverOf(
  stack: AsyncDisposableStack,
  fields: Omit<OtherServer, typeof Symbol.asyncDispose>,
): OtherServer {
  const owned = stack.move();
  return { ...fields, [Symbol.asyncDispose]: () => owned.disposeAsync() };
}

/** Polls a health check. A server may print its ready line before it accepts connections. */
async function untilOk(url: string): Promise<void> {
  let outcome = "";
  await until(async () => {
    try {
      const response = await fetch(url);
      await response.body?.cancel();
      outcome = `status ${response.status}`;
      return response.ok;
    } catch (error) {
      outcome = String((error as Error).cause ?? error);
      return false;
    }
  }, () => `${url} (last outcome: ${outcome})`);
}
