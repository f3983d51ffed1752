/** Puts the page cache into the same state before each measurement. */

/** Flushes dirty pages, so that their writeback does not slow down the next measurement. */
export async function syncDisks(): Promise<void> {
  await new Deno.Command("sync").output();
}

/**
 * Reads all files below `dir` into the page cache. The kernel may have evicted them, and MinIO
 * bypasses the cache when it writes large objects.
 */
export async function cacheFiles(dir: string): Promise<void> {
  const args = [dir, "-type", "f", "-exec", "cat", "{}", "+"];
  const { success, stderr } = await new Deno.Command("find", { args, stdout: "null" }).output();
  if (!success) throw new Error(`cannot read ${dir}: ${new TextDecoder().decode(stderr)}`);
}
