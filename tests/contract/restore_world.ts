/** A stopped server and one of its copies, written by this program or by a release. */

import { readdirSync } from "node:fs";
import { rm } from "node:fs/promises";
import { fileURLToPath } from "node:url";
import { assertEquals } from "@std/assert";
import { parseConfig } from "../../src/server/config/config.ts";
import { startServer } from "../../src/server/start_server.ts";
import { COMMITS, type Version } from "../support/releases/last_release.ts";
import {
  DISKS_ROOT,
  DISKS_SERVERS,
  RELEASE_ENVIRONMENT,
} from "../support/releases/release_data.ts";
import { runInProcess } from "../support/programs/run_in_process.ts";
import { TempDir } from "../support/temp_dir.ts";
import { runTool } from "../support/clients/tools.ts";
import { until } from "../support/until.ts";
import { untilCopied } from "../support/copies/until_copied.ts";
import { clientOf } from "../support/copies/whole_server.ts";
import { openStoredName, RECOVERY_KEY, watchTraffic } from "../support/copies/sealed_copies.ts";
import { startProviderMock } from "../support/copies/provider_mock.ts";
import { pastNameOf } from "../../src/copies/replication/past/key_past.ts";
import { HomeLine, type LineConditions } from "../support/copies/home_line.ts";

export interface CopyKind {
  readonly isMirror: boolean;
  readonly isWhole: boolean;
  readonly hasPast: boolean;
  readonly isSealed?: boolean;
  readonly line?: Partial<LineConditions>;
  /** The `--keep` of a copy that this program writes. */
  readonly keep?: string;
  /** The release whose fixture is used. Only one test at a time can have it. */
  readonly release?: Version;
}

export const OWN_FILE = "2023/by hand.txt";
export const KEYS = ["edited", "deleted", "removed by hand"];
export const earlier = (key: string) => `before: ${key}`;

const SECRET_WORDS = ["folder", "by hand", "uploaded", "traceless", "garbage", "nowhere", "wanted"];
const ADMIN = { accessKeyId: "minioadmin", secretAccessKey: "minioadmin" };
const ENVIRONMENT = {
  ...RELEASE_ENVIRONMENT,
  ZS3_REMOTE_ACCESS_KEY: ADMIN.accessKeyId,
  ZS3_REMOTE_SECRET_KEY: ADMIN.secretAccessKey,
  ZS3_HOST: "127.0.0.1",
  ZS3_DURABILITY: "relaxed",
  ZS3_THREADS: "1",
};

export async function openRestoreWorld(kind: CopyKind) {
  const stack = new AsyncDisposableStack();
  const root = kind.release
    ? await extractDisks(kind.release, stack)
    : stack.use(await TempDir.make()).path;
  const serve = (name: string, flags: readonly string[]) =>
    startServer(
      parseConfig([`--data-dir=${root}/${name}`, "--console-port=off", ...flags], ENVIRONMENT),
    );
  const offsite = stack.use(
    await serve(
      "offsite",
      kind.release ? DISKS_SERVERS.offsite.flags : ["--port=0", "--buckets=copy"],
    ),
  );
  const direct = {
    url: offsite.url,
    region: "us-east-1",
    accessKey: ADMIN.accessKeyId,
    secretKey: ADMIN.secretAccessKey,
    [Symbol.asyncDispose]: () => Promise.resolve(),
  };
  const proxy = kind.isSealed ? stack.use(await startProviderMock([], direct)) : undefined;
  if (proxy) stack.use(watchTraffic(proxy, SECRET_WORDS));
  const environment = { ...ENVIRONMENT, ...(proxy && { ZS3_RECOVERY_KEY: RECOVERY_KEY }) };
  const line = kind.line && stack.use(new HomeLine((proxy ?? offsite).url, kind.line));
  const url = kind.isMirror ? `${root}/mirror` : `${(line ?? proxy ?? offsite).url}/copy`;
  let server;
  stack.defer(() => server?.close());
  const world = {
    root,
    url,
    from: `--from=${url}`,
    at: "",
    client: undefined,
    copyDir: `${root}/${kind.isMirror ? "mirror" : "offsite"}`,
    /** Returns the path of the one file that records the past of a key in `folder`. */
    findPastFile(key: string): string {
      const names = readdirSync(world.copyDir, { recursive: true }).filter((it) =>
        (proxy ? openStoredName(it) : it).includes(pastNameOf(key).split(".")[1]) &&
        !/\/keys\//.test(it)
      );
      assertEquals(names.length, 1);
      return `${world.copyDir}/${names[0]}`;
    },
    async start() {
      server = await serve("home", ["--port=0", `--buckets=folder:dir=${root}/folder`]);
      world.client = clientOf(server.url, ADMIN);
      await world.settle();
    },
    async whileStopped(work: () => unknown) {
      await world.settle();
      await server.close();
      await work();
      await world.start();
    },
    async zs3(line: string, wanted = 0): Promise<string> {
      const words = [...line.split(" "), `--port=${server ? new URL(server.url).port : 0}`];
      const { code, output } = await runInProcess(words, environment);
      assertEquals(code, wanted, `zs3 ${line}: ${output}`);
      return output;
    },
    /** Waits for all copies, and returns a flag for that time. */
    async settle(): Promise<string> {
      const { replication, serverTargets } = await world.client.status();
      if (replication ?? serverTargets) await untilCopied(world.client);
      const now = new Date();
      await until(() => Date.now() > +now, "the clock");
      return `--at=${now.toISOString()}`;
    },
    [Symbol.asyncDispose]: () => stack.disposeAsync(),
  };
  if (kind.release === undefined) await fill(world, kind).finally(() => server.close());
  else if (kind.hasPast) {
    world.at = `--at=${JSON.parse(Deno.readTextFileSync(`${root}/past.json`)).at}`;
  }
  return world;
}

/**
 * Extracts a release's archive where it was written. Unlike `unpack`, tar keeps modes and times.
 */
export async function extractDisks(
  release: Version,
  cleanup: AsyncDisposableStack,
  name = "disks",
): Promise<string> {
  const remove = () => rm(DISKS_ROOT, { recursive: true, force: true });
  await remove();
  await Deno.mkdir(DISKS_ROOT);
  cleanup.defer(remove);
  const archive = fileURLToPath(
    new URL(`../fixtures/${COMMITS[release]}_${name}.tar.gz`, import.meta.url),
  );
  await runTool({ path: "tar", version: "" }, ["xpf", archive, "-C", DISKS_ROOT]);
  return DISKS_ROOT;
}

/**
 * Writes what the fixtures have, two buckets that are deleted later, and one that is created later.
 */
async function fill(world, { isWhole, keep }: CopyKind): Promise<void> {
  const folder = `${world.root}/folder`;
  Deno.mkdirSync(`${folder}/2023`, { recursive: true });
  Deno.writeTextFileSync(`${folder}/${OWN_FILE}`, "the owner's file", { mode: 0o600 });
  Deno.utimeSync(`${folder}/${OWN_FILE}`, 1.55e9, 1.55e9);
  Deno.chmodSync(`${folder}/2023`, 0o750);
  Deno.symlinkSync("nowhere", `${folder}/link`);
  for (const key of KEYS) Deno.writeTextFileSync(`${folder}/${key}`, earlier(key));
  await world.start();
  const { must, send } = world.client;
  await must("PUT", "/folder/uploaded", "uploaded");
  await must("PUT", "/gone");
  await must("PUT", "/empty");
  const tags = "<Tagging><TagSet><Tag><Key>team</Key><Value>blue</Value></Tag></TagSet></Tagging>";
  for (const name of ["gone", "empty"]) await must("PUT", `/${name}?tagging`, tags);
  await must("PUT", "/gone/a", "a");
  const flags = `--to=${world.url}${keep ? ` --keep=${keep}` : ""}`;
  await world.zs3(`replication add ${isWhole ? "--all" : "folder"} ${flags}`);
  world.at = await world.settle();
  await must("PUT", "/folder/edited", "after");
  for (const path of ["/folder/deleted", "/gone/a"]) await must("DELETE", path);
  Deno.removeSync(`${folder}/removed by hand`);
  await send("HEAD", encodeURI("/folder/removed by hand"));
  await world.settle();
  for (const path of ["/gone", "/empty"]) await must("DELETE", path);
  await must("PUT", "/later");
  await must("PUT", "/later/a", "a");
  await world.settle();
}
