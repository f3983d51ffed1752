/**
 * The worker of an extra disk. It has its own FileTree, on which it answers lookups and runs whole
 * steps with direct calls, in the order in which the main thread has queued them. It never writes
 * to the catalog.
 */

import { existsSync, rmdirSync, statfsSync } from "node:fs";
import { systemClock, systemRandom } from "../../base/async/clock.ts";
import { createAclCalls } from "../../base/disk/acl_calls.ts";
import { catalogPath } from "../../base/disk/data_dir.ts";
import type { DiskNames } from "../../base/disk/disk_names.ts";
import { type Answer, serveCalls } from "../../base/disk/disk_program.ts";
import { loadUmask } from "../../base/disk/file_access.ts";
import { diskFiles } from "../../base/disk/files.ts";
import { createSystemCalls } from "../../base/disk/system_calls.ts";
import { startWorker } from "../../base/start_worker.ts";
import type { CatalogSession } from "../catalog/catalog_session.ts";
import { CatalogView } from "../catalog/catalog_view.ts";
import { BucketPlaces, protectFolders } from "../files/bucket_places.ts";
import * as fileSteps from "../files/file_steps.ts";
import { FileTree } from "../files/file_tree.ts";
import { inheritAccess, removeNewFile } from "../files/folder_access.ts";
import * as linkSteps from "../files/link_steps.ts";
import { isProtected } from "../files/protected_files.ts";
import { VERSION_STEPS } from "../files/version_files.ts";
import { applySentEntry, type SentEntry } from "../journal/apply_entry.ts";
import { RECOVERY_STEPS } from "../maintenance/recovery_steps.ts";
import { factsOfFile } from "../objects/file_facts.ts";
import { RESTORE_STEPS } from "../objects/restored_blob.ts";
import { DiskThread } from "../../base/disk/disk_thread.ts";
import { claimFolder, detectMount, probeBucket } from "../files/bucket_mounts.ts";
import { choosePath } from "../files/new_paths.ts";

const WORKER_NAME = "zs3 disk";

/** Every function that is passed to `FileTree.run`, or named in `StoreDisks.ask`. */
const STEPS: readonly ((tree: FileTree, ...values: never[]) => unknown)[] = [
  ...Object.values(fileSteps),
  ...Object.values(linkSteps),
  ...VERSION_STEPS,
  ...RESTORE_STEPS,
  ...RECOVERY_STEPS,
  choosePath,
  claimFolder,
  detectMount,
  factsOfFile,
  inheritAccess,
  isProtected,
  probeBucket,
  removeNewFile,
];
// Steps are called by name, and the minifier chooses other names for the worker's own bundle.
[...STEPS, applySentEntry].forEach((step, at) =>
  Object.defineProperty(step, "name", { value: `step ${at}` })
);

interface Start {
  readonly dataDir: string;
  readonly diskNames: DiskNames;
  readonly umask: number;
}

interface Port {
  onmessage: (message: MessageEvent) => unknown;
  postMessage(answer: Answer, transfer: ArrayBufferLike[]): void;
}

type RunStep = (name: string, bucket: string, isMount: boolean, values: never[]) => unknown;

export function startDiskWorker({ dataDir, diskNames }: FileTree): DiskThread {
  const thread = new DiskThread(startWorker(import.meta.url, WORKER_NAME));
  thread.send([0, "start", { dataDir, diskNames, umask: loadUmask() } satisfies Start], () => {});
  return thread;
}

/** Returns the function with which `StoreDisks` calls a step, or a method of the tree, by name. */
function openSteps({ dataDir, diskNames, umask }: Start): RunStep {
  loadUmask(umask);
  const files = protectFolders(diskFiles, new BucketPlaces(diskFiles, dataDir).folders);
  // Few steps read the catalog, and an open connection would keep its log from being removed.
  let view: CatalogView | undefined;
  const catalog = {
    get read(): CatalogSession {
      if (view === undefined) queueMicrotask(() => view = void view?.[Symbol.dispose]());
      return (view ??= CatalogView.open(catalogPath(dataDir))).read;
    },
  };
  const clock = systemClock;
  const random = systemRandom;
  const tree = new FileTree({ dataDir, diskNames, files, clock, random, rows: () => catalog.read });
  const steps = new Map(STEPS.map((step) => [step.name, step]));
  steps.set(applySentEntry.name, (_, sent: SentEntry) => applySentEntry(tree, sent, catalog));
  return (name, bucket, isMount, values) => {
    tree.temps.setMount(bucket, isMount);
    const step = steps.get(name);
    return step ? step(tree, ...values) : Reflect.get(tree, name).call(tree, bucket, ...values);
  };
}

if ("DedicatedWorkerGlobalScope" in globalThis && globalThis.name === WORKER_NAME) {
  const port = globalThis as unknown as Port;
  const system = createSystemCalls({ existsSync, rmdirSync, statfsSync }, createAclCalls());
  let start: Start | undefined;
  let run: RunStep | undefined;
  port.onmessage = serveCalls(system, port.postMessage.bind(port), {
    start: (given: Start) => void (start = given),
    // A failure to open the tree is the error of each step, until it succeeds.
    step: (...step: Parameters<RunStep>) => (run ??= start && openSteps(start))?.(...step),
  });
}
