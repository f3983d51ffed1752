/**
 * A small copy of the repository for scripts/release, in which stand-ins replace the compiler and
 * every program that would publish. Each stand-in logs its calls.
 */

import { cp } from "node:fs/promises";
import { fileURLToPath } from "node:url";
import { VERSION_NUMBER } from "../../../src/base/version.ts";
import { ENVIRONMENT, tryTool } from "../clients/tools.ts";
import { TempDir } from "../temp_dir.ts";

const ROOT = fileURLToPath(new URL("../../..", import.meta.url));
export const BASH = { path: "bash", version: "" };

/** Creates a repository with the given versions. */
export async function makeRepository(version, packageVersion = version) {
  const temp = await TempDir.make();
  const dir = temp.path;
  for (
    const path of [
      "scripts/release",
      "scripts/appliance",
      "scripts/helm",
      "scripts/recover_encrypted_copy.py",
      "README.md",
      "src/base/version.ts",
    ]
  ) {
    await cp(ROOT + path, `${dir}/${path}`, { recursive: true });
  }
  const source = (await Deno.readTextFile(`${dir}/src/base/version.ts`)).replace(
    `"${VERSION_NUMBER}"`,
    `"${version}"`,
  );
  await Deno.writeTextFile(`${dir}/src/base/version.ts`, source);
  const manifest = JSON.stringify({ name: "zs3", version: packageVersion, files: ["src"] });
  await Deno.writeTextFile(`${dir}/package.json`, manifest);
  await Deno.mkdir(`${dir}/bin`);
  const standIn = (name, script = "") =>
    Deno.writeTextFile(
      `${dir}/bin/${name}`,
      `#!/bin/sh\necho "${name} $*" >>${dir}/calls\n${script}`,
      {
        mode: 0o755,
      },
    );
  for (const name of ["deno", "docker", "gh", "helm", "npm", "python3"]) await standIn(name);
  const environment = {
    PATH: `${dir}/bin:${ENVIRONMENT.PATH}`,
    npm_config_update_notifier: "false",
  };
  return {
    dir,
    manifest,
    standIn,
    environment,
    async run(script, ...words) {
      await Deno.writeTextFile(`${dir}/calls`, "");
      const all = [`scripts/release/${script}`, ...words];
      const run = await tryTool(BASH, all, { environment, cwd: dir });
      return { ...run, calls: await Deno.readTextFile(`${dir}/calls`) };
    },
    [Symbol.asyncDispose]: () => temp[Symbol.asyncDispose](),
  };
}
