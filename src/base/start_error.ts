import { messageOf, S3Error } from "./errors.ts";

/** A startup failure. Its message is a single line for the operator. */
export class StartError extends Error {
  override readonly name = "StartError";
}

/**
 * Returns the OS error text without the error number and arguments, such as "Permission denied".
 */
export function systemReason(error: unknown): string {
  if (error instanceof S3Error && error.code === "StorageFull" && error.message === "") {
    return error.cause === undefined ? "No space left on device" : systemReason(error.cause);
  }
  const message = messageOf(error);
  // Deno advises --allow-all for these paths, but an executable's permissions are fixed.
  if (/^Requires all access to "\/(?:dev|proc|sys)\b/.test(message)) {
    return "zs3 has no access to /dev, /proc and /sys: choose a path outside them, such as a tmpfs that is mounted elsewhere";
  }
  if (message.startsWith('Requires all access to "\\\\')) {
    return "zs3 has no access to network shares and devices: choose a path on a local drive";
  }
  return message.replace(/ \(os error \d+\).*$/s, "");
}
