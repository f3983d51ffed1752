/** Copies the same files with rsync and with restic. */

import { runTool } from "../../tests/support/clients/tools.ts";
import { requireProgram } from "../harness/peers.ts";
import type { Run } from "../harness/run.ts";
import { BUCKET } from "../harness/subject.ts";
import { startQuiet } from "../replication/setup.ts";
import { type FileSet, requireFiles } from "./files.ts";
import { measureWork } from "./measure_work.ts";
import { nameOf } from "./table.ts";

export async function measureRsync(run: Run, files: FileSet, dir: string): Promise<void> {
  const rsync = await requireProgram("rsync");
  const count = files.hashes.size;
  const copy = () => runTool(rsync, ["-a", "--fsync", `${files.dir}/`, dir]);
  const sample = await measureWork(count, undefined, copy);
  requireFiles(dir, files.hashes);
  run.report("rsync", nameOf(count, "rsync", "copy"), sample);
}

/** The repository is on a zs3, as the off-site copies are. */
export async function measureRestic(run: Run, files: FileSet, dir: string): Promise<void> {
  const tool = await requireProgram("restic");
  await using target = await startQuiet(run.builds[0], dir);
  const environment = {
    RESTIC_REPOSITORY: `s3:${target.url}/${BUCKET}`,
    RESTIC_PASSWORD: "benchmark",
    RESTIC_CACHE_DIR: `${dir}/cache`,
    AWS_ACCESS_KEY_ID: target.credentials.accessKey,
    AWS_SECRET_ACCESS_KEY: target.credentials.secretKey,
  };
  const count = files.hashes.size;
  const restic = (...words: string[]) => runTool(tool, words, { environment });
  const measure = async (job: string, ...words: string[]): Promise<void> => {
    const sample = await measureWork(count, undefined, () => restic(job, ...words));
    run.report("restic", nameOf(count, "restic", job), sample);
  };
  await restic("init");
  await measure("backup", files.dir);
  await measure("restore", "latest", `--target=${dir}/restored`, "--no-cache");
  requireFiles(`${dir}/restored${files.dir}`, files.hashes);
}
