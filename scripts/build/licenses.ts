/** Collects the licenses of the bundled packages, which must be distributed with the program. */

import { runDeno } from "./run_deno.ts";

interface ModuleGraph {
  readonly modules: readonly { readonly npmPackage?: string }[];
  readonly npmPackages: Readonly<Record<string, NpmPackage>>;
}

interface NpmPackage {
  readonly dependencies: readonly string[];
  readonly localPath: string;
}

/** The entry points of the program, of the web console and of its worker. */
const ENTRIES = ["main.ts", "src/console/app/main.tsx", "src/console/app/scale_picture.ts"];
/** The main parts of Deno's runtime, whose licenses are in `licenses/runtime/`. */
const RUNTIME_PARTS = ["Deno", "V8", "ICU"];

/**
 * Returns the license notices for zs3, its bundled packages and, if `hasRuntime`, the runtime in
 * the executables. `root` is the repository path.
 */
export async function licenseTexts(root: string, hasRuntime = false): Promise<string> {
  const names = new Set<string>();
  const packages: Record<string, NpmPackage> = {};
  for (const entry of ENTRIES) {
    const graph: ModuleGraph = JSON.parse(await runDeno(["info", "--json", entry], root));
    for (const { npmPackage } of graph.modules) if (npmPackage) names.add(npmPackage);
    Object.assign(packages, graph.npmPackages);
  }
  for (const name of names) { // The iteration also visits the names added below.
    for (const dependency of packages[name]?.dependencies ?? []) names.add(dependency);
  }
  const texts = [`zs3\n\n${await Deno.readTextFile(`${root}/LICENSE`)}`];
  for (const name of [...names].sort()) {
    const path = packages[name]?.localPath;
    if (path === undefined) throw new Error(`the package ${name} isn't in Deno's cache`);
    texts.push(`${name}\n\n${await readLicense(path)}`);
  }
  for (const name of hasRuntime ? RUNTIME_PARTS : []) {
    const text = await Deno.readTextFile(new URL(`licenses/runtime/${name}.txt`, import.meta.url));
    texts.push(`${name}, in the executables\n\n${text}`);
  }
  return texts.map((text) => text.trim()).join(`\n\n${"-".repeat(80)}\n\n`) + "\n";
}

/** Returns the package's license file, or its text in `licenses/`. Throws if it has neither. */
export async function readLicense(path: string): Promise<string> {
  for (const { name } of Deno.readDirSync(path)) {
    if (/^licen[cs]e/i.test(name)) return await Deno.readTextFile(`${path}/${name}`);
  }
  const { name } = JSON.parse(await Deno.readTextFile(`${path}/package.json`));
  const file = `licenses/${name}.txt`;
  return await Deno.readTextFile(new URL(file, import.meta.url)).catch((cause) => {
    throw new Error(`${name} has no license file. Add its text as scripts/build/${file}`, {
      cause,
    });
  });
}
