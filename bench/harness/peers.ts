/** Describes how to find, start and install the other S3 servers that zs3 is compared with. */

import { randomBytes } from "node:crypto";
import { UsageError } from "../../src/server/config/usage_error.ts";
import { findFreePorts } from "../../tests/support/programs/free_ports.ts";
import { makeCertificate } from "../../tests/support/services/certificate.ts";
import { configureGarage, initializeGarage } from "../../tests/support/services/other_servers.ts";
import { CREDENTIALS } from "../../tests/support/clients/raw_request.ts";
import type { Tool } from "../../tests/support/clients/tools.ts";
import { Child, type ChildOptions } from "./child.ts";
import { delay } from "./delay.ts";
import { Subject } from "./subject.ts";

export interface Peer {
  readonly name: string;
  /** Starts the server with its default settings, and its data in `dir`. */
  start(dir: string): Promise<Subject>;
}

export interface MinioOptions {
  /** Whether MinIO gets a master key, without which it refuses SSE-S3. */
  readonly hasMasterKey?: boolean;
  /** Whether MinIO serves HTTPS, without which it refuses SSE-C. */
  readonly isTls?: boolean;
  /** Whether MinIO serves its console, on the port after that of the S3 API. */
  readonly hasConsole?: boolean;
  /** Whether the scanner runs every 30 minutes instead of every minute. */
  readonly scansRarely?: boolean;
  /** Additional environment variables. */
  readonly environment?: Readonly<Record<string, string>>;
}

interface PeerKind {
  readonly name: string;
  readonly install: string;
  start(program: string, dir: string): Promise<Subject>;
}

const KINDS: readonly PeerKind[] = [
  { name: "minio", install: "install conda-forge's minio-server", start: startMinio },
  {
    name: "versitygw",
    install: "go install github.com/versity/versitygw/cmd/versitygw@latest",
    start: startVersitygw,
  },
  { name: "garage", install: "install conda-forge's garage", start: startGarage },
  { name: "weed", install: "install conda-forge's seaweedfs", start: startWeed },
];

/** SeaweedFS 4.18 can fail concurrent uploads for 15 seconds after its port opens. */
const WEED_SETTLE_MS = 20_000;

export const PEER_NAMES: readonly string[] = KINDS.map(({ name }) => name);

/**
 * Returns the requested servers, or all installed ones for "auto". Throws UsageError if a requested
 * server is unknown or not installed.
 */
export async function findPeers(wanted: "auto" | readonly string[]): Promise<Peer[]> {
  const unknown = wanted === "auto" ? undefined : wanted.find((name) => !PEER_NAMES.includes(name));
  if (unknown !== undefined) {
    throw new UsageError(`unknown peer ${unknown}: choose from ${PEER_NAMES.join(", ")}`);
  }
  const peers: Peer[] = [];
  for (const { name, install, start } of KINDS) {
    if (wanted !== "auto" && !wanted.includes(name)) continue;
    const program = await findProgram(name);
    if (program !== undefined) peers.push({ name, start: (dir) => start(program, dir) });
    else if (wanted !== "auto") throw new UsageError(`${name} is not installed: ${install}`);
  }
  return peers;
}

export async function startMinio(
  program: string,
  dir: string,
  options: MinioOptions = {},
): Promise<Subject> {
  const port = findFreePorts(options.hasConsole ? 2 : 1);
  const certificate = options.isTls ? makeCertificate() : undefined;
  if (certificate !== undefined) {
    await Deno.mkdir(`${dir}/.minio/certs`, { recursive: true });
    await Deno.writeTextFile(`${dir}/.minio/certs/public.crt`, certificate.certificate);
    await Deno.writeTextFile(`${dir}/.minio/certs/private.key`, certificate.privateKey);
  }
  const words = [program, "server", `${dir}/data`, `--address=127.0.0.1:${port}`];
  if (options.hasConsole) words.push(`--console-address=127.0.0.1:${port + 1}`);
  const child = await listen(port, { words, environment: minioEnvironment(dir, options), dir });
  const subject = new Subject("minio", port, CREDENTIALS, [child]);
  subject.caCertificate = certificate?.authority;
  return subject;
}

function minioEnvironment(
  dir: string,
  { hasMasterKey = false, hasConsole = false, scansRarely = false, environment }: MinioOptions,
): Record<string, string> {
  return {
    HOME: dir,
    MINIO_ROOT_USER: CREDENTIALS.accessKey,
    MINIO_ROOT_PASSWORD: CREDENTIALS.secretKey,
    MINIO_UPDATE: "off",
    MINIO_BROWSER: hasConsole ? "on" : "off",
    ...scansRarely && { MINIO_SCANNER_SPEED: "slowest" },
    ...hasMasterKey && { MINIO_KMS_SECRET_KEY: `bench:${randomBytes(32).toString("base64")}` },
    ...environment,
  };
}

async function startVersitygw(program: string, dir: string): Promise<Subject> {
  await Deno.mkdir(`${dir}/data`, { recursive: true });
  const port = findFreePorts(1);
  const words = [
    ...[program, "--port", `127.0.0.1:${port}`, "--keep-alive"],
    ...["--access", CREDENTIALS.accessKey, "--secret", CREDENTIALS.secretKey],
    ...["posix", `${dir}/data`],
  ];
  return new Subject("versitygw", port, CREDENTIALS, [await listen(port, { words, dir })]);
}

async function startGarage(program: string, dir: string): Promise<Subject> {
  const { region } = CREDENTIALS;
  const { port, environment } = await configureGarage(dir, region);
  await using started = new AsyncDisposableStack();
  const child = started.use(await listen(port, { words: [program, "server"], environment, dir }));
  const keys = await initializeGarage({ path: program, version: "" }, environment);
  started.move();
  return new Subject("garage", port, { ...keys, region }, [child]);
}

/** Starts `weed mini` without its web interface, WebDAV and Iceberg catalog. */
async function startWeed(program: string, dir: string): Promise<Subject> {
  await Deno.mkdir(`${dir}/data`);
  // Its worker always looks for the admin service on the default gRPC port, 10,000 higher.
  const portFlags = ["s3", "master", "volume", "filer"]
    .flatMap((service) => [`-${service}.port`, `-${service}.port.grpc`]).concat("-admin.port");
  const port = findFreePorts(portFlags.length);
  const words = [
    ...[program, "mini", `-dir=${dir}/data`, "-ip=127.0.0.1", "-ip.bind=127.0.0.1"],
    ...portFlags.map((flag, index) => `${flag}=${port + index}`),
    ...["s3", "filer"].map((service) => `-${service}.localSocket=${dir}/${service}.sock`),
    ...["-master.telemetry=false", "-admin.ui=false", "-webdav=false", "-s3.port.iceberg=0"],
  ];
  const environment = {
    HOME: dir,
    TMPDIR: dir,
    AWS_ACCESS_KEY_ID: CREDENTIALS.accessKey,
    AWS_SECRET_ACCESS_KEY: CREDENTIALS.secretKey,
  };
  const child = await listen(port, { words, environment, dir });
  await delay(WEED_SETTLE_MS);
  return new Subject("weed", port, CREDENTIALS, [child]);
}

/** Starts a child and waits until it accepts connections on `port`. */
export async function listen(port: number, options: ChildOptions): Promise<Child> {
  await using started = new AsyncDisposableStack();
  const child = started.use(new Child(options));
  await child.waitFor(() => isListening(port));
  started.move();
  return child;
}

async function isListening(port: number): Promise<true | undefined> {
  try {
    using _conn = await Deno.connect({ hostname: "127.0.0.1", port });
    return true;
  } catch (error) {
    if (error instanceof Deno.errors.ConnectionRefused) return undefined;
    // MinIO opens and closes its port once before it listens.
    if (error instanceof Deno.errors.ConnectionReset) return undefined;
    throw error;
  }
}

/** Throws UsageError if the program is not installed. */
export async function requireProgram(name: string): Promise<Tool> {
  const path = await findProgram(name);
  if (path === undefined) throw new UsageError(`${name} is not installed: see bench/README.md`);
  return { path, version: "" };
}

/** Searches PATH and the directory that `go install` writes to. */
async function findProgram(name: string): Promise<string | undefined> {
  const found = await outputOf("sh", ["-c", 'command -v "$0"', name]);
  if (found !== undefined) return found;
  const goPath = await outputOf("go", ["env", "GOPATH"]);
  return goPath === undefined
    ? undefined
    : await outputOf("sh", ["-c", 'command -v "$0"', `${goPath}/bin/${name}`]);
}

async function outputOf(program: string, args: string[]): Promise<string | undefined> {
  try {
    const command = new Deno.Command(program, { args, stderr: "null" });
    const { code, stdout } = await command.output();
    const text = new TextDecoder().decode(stdout).trim();
    return code === 0 && text !== "" ? text : undefined;
  } catch (error) {
    if (error instanceof Deno.errors.NotFound) return undefined;
    throw error;
  }
}
