/** Spins a disk up without blocking the thread. */

/**
 * Updates and syncs the times of an existing directory, which no cache can absorb. It never
 * rejects, because only its delay matters.
 */
export async function wakeDisk(directory: string): Promise<void> {
  try {
    await Deno.utime(directory, new Date(), new Date())
      // Only the owner may set times.
      .catch(async () => Deno.remove(await Deno.makeTempFile({ dir: directory })));
    using opened = await Deno.open(directory);
    await opened.sync();
  } catch {
    // The work that follows reports what is wrong with the disk.
  }
}
