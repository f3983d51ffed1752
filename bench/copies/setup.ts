/** A server with a served folder, and the place to which it copies that folder. */

import { runTool } from "../../tests/support/clients/tools.ts";
import type { Build } from "../harness/builds.ts";
import { clientOf, REMOTE_ENVIRONMENT, runCommand } from "../harness/client.ts";
import { BUCKET, startZs3, type Subject } from "../harness/subject.ts";
import { startQuiet } from "../replication/setup.ts";
import { type FileSet, type Hashes, requireFiles } from "./files.ts";

export interface SetupKind {
  readonly name: string;
  readonly title: string;
  readonly copy: "mirror" | "plain" | "encrypted";
  readonly isVersioned?: boolean;
  /** The names of the jobs to measure. The default is all, which takes five minutes or more. */
  readonly jobs?: readonly string[];
}

export const SETUPS: readonly SetupKind[] = [
  { name: "mirror", title: "Mirror", copy: "mirror" },
  {
    name: "versioned",
    title: "Versioned, with a mirror",
    copy: "mirror",
    isVersioned: true,
    jobs: ["delete", "undo"],
  },
  { name: "plain", title: "Off-site", copy: "plain", jobs: ["copy", "restore-all"] },
  {
    name: "encrypted",
    title: "Encrypted off-site",
    copy: "encrypted",
    jobs: ["copy", "restore-all", "delete", "undo"],
  },
];

export interface Setup extends AsyncDisposable {
  readonly server: Subject;
  /** The served folder. */
  readonly folder: string;
  /** The files that the folder had at first. */
  readonly original: Hashes;
  /** Runs a command of the build against the server. */
  command(...words: string[]): Promise<string>;
  /** Returns a path at which nothing exists yet. */
  newPath(): string;
  /** Adds the copy, without waiting for its files. */
  addCopy(): Promise<void>;
  /** Restores the whole server from the copy, and returns the new directory of the bucket. */
  restoreServer(): Promise<string>;
  /** Throws unless the current state of the copy has exactly these files. */
  requireCopied(expected: Hashes): Promise<void>;
}

const VERSIONING = "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>";
const REST_MS = 500;

/** Serves a copy of the files with `build`. An off-site copy is on a server of `targetBuild`. */
export async function openSetup(
  { copy, isVersioned }: SetupKind,
  build: Build,
  targetBuild: Build,
  dir: string,
  files: FileSet,
): Promise<Setup> {
  await using stack = new AsyncDisposableStack();
  const folder = `${dir}/folder`;
  await runTool({ path: "cp", version: "" }, ["-a", files.dir, folder]);
  const url = copy === "mirror"
    ? `${dir}/mirror`
    : `${stack.use(await startQuiet(targetBuild, `${dir}/target`)).url}/${BUCKET}`;
  const words = [...build.command, `--buckets=${BUCKET}:dir=${folder}`, "--log=off"];
  const server = stack.use(await startZs3(build.name, words, dir));
  if (isVersioned) await clientOf(server)("PUT", `/${BUCKET}?versioning`, VERSIONING);
  await server.rest(REST_MS);

  let paths = 0;
  let recoveryKey: string | undefined;
  const newPath = (): string => `${dir}/output-${++paths}`;
  const command = (...words: string[]) => runCommand(build.command, server, ...words);
  const restoreServer = async (): Promise<string> => {
    const [path = "", ...args] = build.command;
    const environment = {
      ...REMOTE_ENVIRONMENT,
      ZS3_ACCESS_KEY: server.credentials.accessKey,
      ZS3_SECRET_KEY: server.credentials.secretKey,
      ...recoveryKey && { ZS3_RECOVERY_KEY: recoveryKey },
    };
    const dataDir = newPath();
    const words = ["restore", "--all", "--detached", `--from=${url}`, `--data-dir=${dataDir}`];
    await runTool({ path, version: "" }, [...args, ...words], { environment });
    return `${dataDir}/${BUCKET}`;
  };
  const started = stack.move();
  return {
    server,
    folder,
    original: files.hashes,
    command,
    newPath,
    async addCopy() {
      const encryption = copy === "encrypted" ? ["--encrypt"] : [];
      const output = await command("replication", "add", "--all", `--to=${url}`, ...encryption);
      recoveryKey = /^recovery key +(\S+)/m.exec(output)?.[1];
    },
    restoreServer,
    async requireCopied(expected) {
      requireFiles(copy === "mirror" ? `${url}/${BUCKET}` : await restoreServer(), expected);
    },
    [Symbol.asyncDispose]: () => started.disposeAsync(),
  };
}
