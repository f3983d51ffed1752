/**
 * Prepares the input for a build: a copy of the sources with the build id, the web console and the
 * manual embedded.
 */

import { gzipSync } from "node:zlib";
import { consoleFiles } from "../../src/console/files.ts";
import { manualPages } from "../../src/cli/manual_pages.ts";
import { findBuildId } from "./build_id.ts";

const ROOT = new URL("../../", import.meta.url);
const SOURCES = ["main.ts", "deno.json", "deno.lock"];
const BUILD_LINE = 'const BUILD: string = "dev";';

/** A temporary staging directory, which is removed on disposal. */
export class Stage implements AsyncDisposable {
  readonly dir: string;

  static async make(): Promise<Stage> {
    const buildId = await findBuildId(ROOT, Deno.env.get("ZS3_COMMIT"));
    const dir = await Deno.makeTempDir({ prefix: "zs3-build-" });
    const stage = new Stage(dir);
    try {
      for (const name of SOURCES) await copySource(new URL(name, ROOT), `${dir}/${name}`);
      await copySources(new URL("src/", ROOT), `${dir}/src`);
      await writeBuildId(`${dir}/src/base/version.ts`, buildId);
      await embed(`${dir}/src/console/files.ts`, "consoleFiles", await consoleFiles());
      await embed(`${dir}/src/cli/manual_pages.ts`, "manualPages", await manualPages());
    } catch (error) {
      await stage[Symbol.asyncDispose]();
      throw error;
    }
    return stage;
  }

  private constructor(dir: string) {
    this.dir = dir;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Deno.remove(this.dir, { recursive: true });
  }
}

async function copySources(from: URL, to: string): Promise<void> {
  await Deno.mkdir(to);
  for await (const { name, isDirectory } of Deno.readDir(from)) {
    if (isDirectory) await copySources(new URL(`${name}/`, from), `${to}/${name}`);
    else if (/\.ts$|^deno\.json$/.test(name)) {
      await copySource(new URL(name, from), `${to}/${name}`);
    }
  }
}

/**
 * Gives each `using` variable another reference, which is never evaluated. The minifier of Deno
 * 2.9.6 inlines a variable that is used once, and its resource is then never disposed of.
 */
async function copySource(from: URL, to: string): Promise<void> {
  const text = await Deno.readTextFile(from);
  const declaration = /^( *(?:await )?using (\w+)(?:: [^=\n]+)? =)/gm;
  await Deno.writeTextFile(to, text.replace(declaration, "$1 globalThis.zs3Never ? $2 :"));
}

async function writeBuildId(path: string, buildId: string): Promise<void> {
  const source = await Deno.readTextFile(path);
  if (!source.includes(BUILD_LINE)) throw new Error(`${path} has no line ${BUILD_LINE}`);
  await Deno.writeTextFile(
    path,
    source.replace(BUILD_LINE, BUILD_LINE.replace("dev", buildId)),
  );
}

/**
 * Replaces a module by one whose function `name` returns the finished files. They are compressed,
 * because bundle.ts would mistake import statements in them for the program's own.
 */
async function embed(
  path: string,
  name: string,
  files: Readonly<Record<string, string>>,
): Promise<void> {
  const packed = gzipSync(JSON.stringify(files), { level: 9 }).toString("base64");
  const module = `import { gunzipSync } from "node:zlib";
export async function ${name}(): Promise<Readonly<Record<string, string>>> {
  return await JSON.parse(gunzipSync(Uint8Array.fromBase64("${packed}")).toString());
}
`;
  await Deno.writeTextFile(path, module);
}
