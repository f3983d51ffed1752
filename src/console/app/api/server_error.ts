/** Converts failed requests into errors with actionable messages. */

import type { Marked } from "../../../base/marks.ts";
import { localize } from "../parts/localize.ts";
import { SERVER } from "./server.ts";
import { parseXml, textOf } from "./xml.ts";

export class ServerError extends Error {
  /** The S3 error code, or "Unreachable" if there was no response. */
  readonly code: string;
  /** The status of an admin endpoint's error, which `hasCode` matches too. */
  readonly status: string | undefined;
  readonly marks: Marked["marks"];

  constructor(code: string, message: string, status?: string, marks?: Marked["marks"]) {
    super(message);
    this.code = code;
    this.status = status;
    this.marks = marks;
  }
}

export const NO_OBJECT = "The object does not exist. It may have been deleted.";
/** The message of a refusal for which the server gives no reason. */
const DENIED = "Access Denied.";

const ADVICE: Readonly<Record<string, string>> = {
  AccessDenied: "Access denied. Sign in with other credentials, or ask an administrator.",
  BucketAlreadyExists: "Another user owns a bucket with this name. Choose a different name.",
  BucketAlreadyOwnedByYou: "You already have a bucket with this name.",
  BucketNotEmpty: "The bucket is not empty. Delete all objects and their versions first.",
  InvalidAccessKeyId: "This user name or access key does not exist.",
  InvalidTag: "A tag may have letters, digits, spaces and + - = . _ : / @. Its name may have up " +
    "to 128 characters and must not start with “aws:”, and its value may have up to 256.",
  NoSuchBucket: "The bucket does not exist. It may have been deleted.",
  NoSuchKey: NO_OBJECT,
  RequestTimeTooSkewed:
    "The clock of this device differs from the server's by more than 15 minutes.",
  SignatureDoesNotMatch: "The password or secret key is wrong.",
  SlowDown: "The server is busy. Try again in a moment.",
};

/** Converts an error response or a `fetch` failure to a ServerError. An AbortError is unchanged. */
export async function toServerError(cause: unknown): Promise<unknown> {
  if (cause instanceof ServerError) return cause;
  if (cause instanceof Response) return errorOf(await cause.text(), cause.status);
  if (cause instanceof DOMException && cause.name === "AbortError") return cause;
  return new ServerError(
    "Unreachable",
    `Cannot connect to ${SERVER.url}. Check that the server is running and reachable.`,
  );
}

/** Parses an error response. `text` is XML from S3 or IAM, or JSON from an admin endpoint. */
export function errorOf(text: string, status: number): ServerError {
  // The code of the empty response to a HEAD request is its status.
  const fallback = `The server returned status ${status}.`;
  try {
    if (!text.startsWith("<")) {
      const { code = String(status), error = "", marks } = JSON.parse(text);
      // NoSuchKey also stands for an unknown endpoint, which the advice would misdescribe. An
      // endpoint's message about a bucket names the obstacle, which the advice would hide.
      const message = /^(?:NoSuchKey$|Bucket)/.test(code) ? error : advise(code, error);
      return new ServerError(code, message || fallback, String(status), marks);
    }
    const document = parseXml(text);
    const root = document.getElementsByTagName("Error")[0] ?? document;
    const code = textOf(root, "Code");
    const commands = Array.from(root.getElementsByTagName("Command"), (it) => it.textContent ?? "");
    const message = advise(code, textOf(root, "Message")) || fallback;
    return new ServerError(
      code,
      message,
      undefined,
      commands.map((text) => ({ kind: "command", text })),
    );
  } catch {
    return new ServerError(String(status), fallback);
  }
}

/** Returns the advice for a code, unless the message names a permission, a setting or a password. */
function advise(code: string, sent: string): string {
  const isSpecific = code === "AccessDenied" ? sent !== DENIED : /\bpasswords?\b/.test(sent);
  return isSpecific ? sent : ADVICE[code] ?? sent;
}

/** Returns an error's message, with this server's port in the commands that it advises. */
export function messageOf(error: unknown): string {
  return error instanceof Error ? localize(error) : String(error);
}

/** Returns whether `error` is a ServerError with one of the given codes. */
export function hasCode(error: unknown, ...codes: readonly string[]): boolean {
  return error instanceof ServerError &&
    codes.some((it) => it === error.code || it === error.status);
}
