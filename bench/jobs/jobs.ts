/** The jobs that s5cmd performs, and the files that they transfer. */

import { randomFillSync } from "node:crypto";
import { BUCKET } from "../harness/subject.ts";

const KIB = 1024;
const MIB = 1024 * KIB;

/** A folder of input files with random contents. */
export interface FileSet {
  readonly name: string;
  /** Returns the path and the size of each file. `scale` multiplies the amount of data. */
  list(scale: number): (readonly [path: string, sizeBytes: number])[];
}

export interface Job {
  readonly name: string;
  readonly title: string;
  readonly action: "upload" | "download" | "list" | "delete";
  /** The files of the job. Every other action needs their upload to run first. */
  readonly files: FileSet;
}

const SMALL: FileSet = {
  name: "small",
  list: (scale) =>
    Array.from(
      { length: Math.ceil(5000 * scale) },
      (_, n) => [`folder-${Math.floor(n / 20)}/file-${n}`, 200 + n * 7919 % (16_000 - 200)],
    ),
};
const MEDIUM: FileSet = {
  name: "medium",
  list: (scale) => Array.from({ length: Math.ceil(100 * scale) }, (_, n) => [`file-${n}`, 4 * MIB]),
};
const LARGE: FileSet = {
  name: "large",
  list: (scale) => [["file", Math.ceil(1024 * scale) * MIB]],
};

export const JOBS: readonly Job[] = [
  { name: "small-up", title: "Upload 5,000 small files", action: "upload", files: SMALL },
  { name: "small-down", title: "Download them", action: "download", files: SMALL },
  { name: "small-list", title: "List them", action: "list", files: SMALL },
  { name: "medium-up", title: "Upload 100 files of 4 MiB", action: "upload", files: MEDIUM },
  { name: "medium-down", title: "Download them", action: "download", files: MEDIUM },
  { name: "large-up", title: "Upload 1 GiB in parts", action: "upload", files: LARGE },
  { name: "large-down", title: "Download it in ranges", action: "download", files: LARGE },
  { name: "delete", title: "Delete everything", action: "delete", files: SMALL },
];

/** Returns the jobs together with the uploads that they need. */
export function withUploads(asked: readonly Job[]): Job[] {
  return JOBS.filter((job) =>
    asked.includes(job) ||
    (job.action === "upload" && asked.some(({ files }) => files === job.files))
  );
}

/** Returns s5cmd's arguments, for a working directory with the folders `in` and `out`. */
export function commandOf({ action, files: { name } }: Job): string[] {
  const remote = `s3://${BUCKET}/${name}/`;
  switch (action) {
    case "upload":
      return ["cp", `in/${name}/`, remote];
    case "download":
      return ["cp", `${remote}*`, `out/${name}/`];
    case "list":
      return ["ls", `${remote}*`];
    case "delete":
      return ["rm", `s3://${BUCKET}/*`];
  }
}

/** Creates the files in `${dir}/in`. */
export async function writeFiles(dir: string, files: FileSet, scale: number): Promise<void> {
  const buffer = new Uint8Array(4 * MIB);
  for (const [name, sizeBytes] of files.list(scale)) {
    const path = `${dir}/in/${files.name}/${name}`;
    await Deno.mkdir(path.slice(0, path.lastIndexOf("/")), { recursive: true });
    for (let left = sizeBytes; left > 0; left -= buffer.length) {
      Deno.writeFileSync(path, randomFillSync(buffer.subarray(0, left)), { append: true });
    }
  }
}
