/** A temporary directory that is removed on disposal. */

import { realPath } from "../../src/base/disk/system_paths.ts";

export class TempDir implements AsyncDisposable {
  private constructor(readonly path: string) {}

  /** The path is the one that zs3 reports, also where the system's own contains a link (macOS). */
  static async make(): Promise<TempDir> {
    return new TempDir(await realPath(await Deno.makeTempDir({ prefix: "zs3-test-" })));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Deno.remove(this.path, { recursive: true });
  }
}
