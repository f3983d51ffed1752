/** Sets the benchmark's CPU affinity. Servers and load generators inherit it when they start. */

export type Cores = "all" | "one";

const ALL = /^Cpus_allowed_list:\s*(\S+)$/m.exec(Deno.readTextFileSync("/proc/self/status"))?.[1] ??
  "0";

/** "others" selects all cores except the one that "one" selects. */
export async function runOn(cores: Cores | "others"): Promise<void> {
  const [first, ...others] = ALL.split(",").flatMap((range) => {
    const [from = 0, to = from] = range.split("-").map(Number);
    return Array.from({ length: to - from + 1 }, (_, index) => from + index);
  });
  const list = { all: ALL, one: String(first), others: others.join() }[cores];
  const args = ["--all-tasks", "--pid", "--cpu-list", list, String(Deno.pid)];
  const { success, stderr } = await new Deno.Command("taskset", { args }).output();
  if (!success) throw new Error(`taskset failed: ${new TextDecoder().decode(stderr).trim()}`);
}
