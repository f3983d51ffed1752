/** Runs the same mc commands against a real MinIO and against zs3, and compares the results. */

import { assertEquals } from "@std/assert";
import { findMc, Mc } from "./mc.ts";
import { findMinio, startMinio } from "../services/other_servers.ts";
import { Program } from "../programs/program.ts";
import { TempDir } from "../temp_dir.ts";

const mcTool = findMc();
const minioTool = findMinio();
export const canRunSideBySide = mcTool !== undefined && minioTool !== undefined;

/** One of the two servers, with an mc whose alias for it is `s`. */
export interface Side {
  readonly name: "minio" | "zs3";
  readonly url: string;
  readonly mc: Mc;
}

export interface SideBySide extends AsyncDisposable {
  readonly minio: Side;
  readonly zs3: Side;
  /** Runs `script` against both servers, asserts that the results are equal, and returns them. */
  same<T>(script: (side: Side) => Promise<T>): Promise<T>;
}

/** Starts both servers with the variables that `environmentOf` returns. */
export async function startSideBySide(
  environmentOf: (name: Side["name"]) => Record<string, string> = () => ({}),
): Promise<SideBySide> {
  if (mcTool === undefined || minioTool === undefined) throw new Error("mc or minio is missing");
  await using stack = new AsyncDisposableStack();
  const sideOf = async (name: Side["name"], { url }: { url: string }) => {
    const { path } = stack.use(await TempDir.make());
    return { name, url, mc: new Mc(mcTool, path, { s: { url } }) };
  };
  const environment = environmentOf("minio");
  const minio = await sideOf("minio", stack.use(await startMinio(minioTool, { environment })));
  const program = stack.use(await Program.start({ environment: environmentOf("zs3") }));
  const zs3 = await sideOf("zs3", program);
  const owned = stack.move();
  return {
    minio,
    zs3,
    async same(script) {
      const expected = await script(minio);
      assertEquals(await script(zs3), expected);
      return expected;
    },
    [Symbol.asyncDispose]: () => owned.disposeAsync(),
  };
}
