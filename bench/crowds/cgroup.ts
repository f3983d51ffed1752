/** Runs servers under a memory limit, with cgroup v1 or v2. */

export interface MemoryLimit extends Disposable {
  /** The words before a command that give its process a group of its own. */
  readonly words: readonly string[];
}

/** Creates groups below `parent`, unless it is empty. Dispose of it after the processes. */
export function limitMemory(parent: string, bytes: number): MemoryLimit {
  if (parent === "") return { words: [], [Symbol.dispose]() {} };
  const prefix = `zs3-bench-${crypto.randomUUID()}-`;
  const isV1 = [...Deno.readDirSync(parent)].some(({ name }) => name === "memory.limit_in_bytes");
  const script = `set -e; mkdir "$0$$"; echo ${bytes} >"$0$$/$1"; echo $$ >"$0$$/cgroup.procs"; ` +
    'shift; exec "$@"';
  return {
    words: [
      "sh",
      "-c",
      script,
      `${parent}/${prefix}`,
      isV1 ? "memory.limit_in_bytes" : "memory.max",
    ],
    [Symbol.dispose]() {
      for (const { name } of [...Deno.readDirSync(parent)]) {
        if (name.startsWith(prefix)) Deno.removeSync(`${parent}/${name}`);
      }
    },
  };
}
