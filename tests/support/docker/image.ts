/**
 * Builds the Dockerfile without a registry. Its base images are stand-ins made of the machine's
 * Debian packages, and the builder's `deno` copies the program under test instead of compiling one.
 */

import { fileURLToPath } from "node:url";
import { DOCKERFILE } from "../../../scripts/appliance/dockerfile.ts";
import { StandIn } from "../../../scripts/appliance/stand_in.ts";
import { runTool } from "../clients/tools.ts";
import { type Engine, KIT } from "./engine.ts";

const REPOSITORY = fileURLToPath(new URL("../../../", import.meta.url));

/**
 * The shell commands that fill the stand-in for each base image, in an empty directory. $PROGRAM is
 * a directory with `zs3`, and with Deno and the bundle if `zs3` is only a script that runs them.
 */
const BASES = {
  "gcr.io/distroless/cc-debian13": `
    cp -a "$KIT"/libraries/. . && rm -rf usr/bin/* usr/sbin/* usr/share/common-licenses etc/host.conf
    printf '%s\\n' root:x:0:0::/root:/sbin/nologin nonroot:x:65532:65532::/home/nonroot:/sbin/nologin >etc/passwd
    printf '%s\\n' root:x:0: nonroot:x:65532: >etc/group
    install -d -o 65532 -g 65532 -m 700 home/nonroot
    mkdir -p usr/local/bin && cp "$PROGRAM"/* usr/local/bin && rm usr/local/bin/zs3`,
  "denoland/deno": `
    install -D "$KIT"/busybox/bin/busybox bin/busybox && ln -s busybox bin/sh && cp "$PROGRAM"/zs3 program
    printf '#!/bin/sh\\nbusybox mkdir dist && busybox cp /program dist/zs3 && busybox cp LICENSE dist/LICENSES.txt\\n' >bin/deno && chmod +x bin/deno`,
  "busybox": `install -D "$KIT"/busybox/bin/busybox bin/busybox`,
  // Only the target `localstack` uses this base, and its test passes the contents.
  "python": "touch unused",
  "debian": `
    cp -a "$KIT"/libraries/. "$KIT"/shell/. .
    cp -L --parents /usr/bin/dpkg-query /usr/lib/*/libmd.so.0 /usr/share/doc/{bash,libtinfo6}/copyright .
    mkdir -p var/lib/dpkg && dpkg-query --status bash libtinfo6 >var/lib/dpkg/status`,
};

/** These keep the Deno that runs the bundle from writing a cache or checking for updates. */
const BASE_VARIABLES = "ENV PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin " +
  "DENO_DIR=/proc/none DENO_NO_UPDATE_CHECK=1";

const dockerfiles = new WeakMap<Engine, Promise<string>>();

/**
 * Builds the last stage of the Dockerfile, or the stage `target`, and returns the image's name. In
 * an engine's first build, `bases` replaces entries of `BASES`.
 */
export async function buildImage(engine: Engine, target?: string, bases = {}): Promise<string> {
  if (!dockerfiles.has(engine)) dockerfiles.set(engine, prepareDockerfile(engine, bases));
  const file = await dockerfiles.get(engine);
  const name = engine.makeName();
  const flags = [`--file=${file}`, `--tag=${name}`, ...target ? [`--target=${target}`] : []];
  await engine.docker("build", "--network=none", ...flags, REPOSITORY);
  engine.defer(() => engine.tryDocker("rmi", name));
  return name;
}

/**
 * Imports the stand-ins, and returns a copy of the Dockerfile that names them. They do not take the
 * real names, which would replace the images of a shared daemon.
 */
async function prepareDockerfile(engine: Engine, bases: object): Promise<string> {
  await using program = await StandIn.make();
  const names = new Map<string, string>();
  for (const [base, fill] of Object.entries({ ...BASES, ...bases })) {
    const name = engine.makeName();
    const cwd = `${engine.dir}/${name}`;
    await Deno.mkdir(cwd, { mode: 0o755 });
    const script = `${fill}\n tar -c . | "$DOCKER" import --change='${BASE_VARIABLES}' - ${name}`;
    const variables = { KIT, PROGRAM: program.dir, DOCKER: engine.client.path };
    await runTool({ path: "bash", version: "" }, ["-ec", script], {
      cwd,
      environment: { ...engine.environment, ...variables },
    });
    engine.defer(() => engine.tryDocker("rmi", name));
    names.set(base, name);
  }
  const original = await Deno.readTextFile(DOCKERFILE);
  const stages = [...original.matchAll(/^FROM \S+ AS (\S+)/gm)].map(([, stage]) => stage);
  const text = original.replace(/(?<=^FROM |--from=)([^\s:]+)\S*/gm, (_, base) => {
    const name = stages.includes(base) ? base : names.get(base);
    if (name === undefined) throw new Error(`the image ${base} needs a stand-in in BASES`);
    return name;
  });
  const file = `${engine.dir}/Dockerfile`;
  await Deno.writeTextFile(file, text);
  await Deno.copyFile(`${DOCKERFILE}.dockerignore`, `${file}.dockerignore`);
  return file;
}
