/** Checks that the kernel and the C library are recent enough for Deno's runtime. */

import { readSystemFile } from "./file_system.ts";
import { about, type Finding } from "./finding.ts";

/** The first kernel with getrandom(2), without which the TLS library aborts the process. */
const KERNEL_MIN = "3.17";
/** The newest symbol version that Deno 2.9.6 links to, as `objdump -T` shows. */
const GLIBC_MIN = "2.27";

/** Returns no findings on other systems. */
export async function examineLinux(): Promise<Finding[]> {
  if (Deno.build.os !== "linux") return [];
  const kernel = judgeKernel(Deno.osRelease());
  return Deno.build.env === "musl" ? [kernel] : [kernel, judgeGlibc(await findGlibcVersion())];
}

export function judgeKernel(release: string): Finding {
  const advice = "a TLS connection can abort zs3, so upgrade the kernel";
  return judgeVersion("kernel", /^\d+\.\d+/.exec(release)?.[0], KERNEL_MIN, advice);
}

export function judgeGlibc(version: string | undefined): Finding {
  return judgeVersion("glibc", version, GLIBC_MIN, "upgrade the system, or use the image");
}

function judgeVersion(
  subject: string,
  version: string | undefined,
  minimum: string,
  advice: string,
): Finding {
  const { ok, note, bad } = about(subject);
  if (version === undefined) return note(`unknown version: zs3 needs ${minimum} or later`);
  const isOlder = version.localeCompare(minimum, "en", { numeric: true }) < 0;
  return isOlder ? bad(`${version} is older than ${minimum}: ${advice}`) : ok(version);
}

/** Reads the library's own banner, because Deno's `process.report` has a fixed version. */
async function findGlibcVersion(): Promise<string | undefined> {
  for (const dir of [`/lib/${Deno.build.arch}-linux-gnu`, "/lib64", "/lib"]) {
    const library = await readSystemFile(`${dir}/libc.so.6`) ?? "";
    const [, version] = /GNU C Library .{0,100}release version (\d+\.\d+)/.exec(library) ?? [];
    if (version !== undefined) return version;
  }
  return undefined;
}
