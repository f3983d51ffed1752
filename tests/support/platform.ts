/** Options for `Deno.test` that skip a test on the systems which cannot run it. */

export const IS_WINDOWS = Deno.build.os === "windows";

/** For tests that need symbolic links, permissions, signals, a shell or POSIX error messages. */
export const POSIX_ONLY = { ignore: IS_WINDOWS } as const;

/** For tests that need /proc, a second loopback address, or a disk that accepts every name. */
export const LINUX_ONLY = { ignore: Deno.build.os !== "linux" } as const;
