/** Builds the requests of a scenario. */

import { Buffer } from "node:buffer";
import { COMMAND_HEADER } from "../../src/api/admin/admin_request.ts";

export interface Step {
  /** The name of the measurement, or undefined for a step that only prepares another. */
  readonly title?: string;
  readonly method: string;
  readonly path: string;
  readonly body?: string | Uint8Array<ArrayBuffer>;
  readonly headers?: Readonly<Record<string, string>>;
  readonly service?: "iam";
  readonly isAnonymous?: boolean;
  /** The status of a refusal that is also an acceptable response. */
  readonly status?: number;
  /** Checks a streamed response, which reports a failure in its body after the status 200. */
  readonly isComplete?: (body: string) => boolean;
  /** Whether the step lasts until all copies are current. */
  readonly awaitsCopies?: boolean;
}

/** A command of zs3 that does the work of a measurement, which lasts until all copies are current. */
export interface CopyCommand {
  readonly title: string;
  readonly words: readonly string[];
}

export interface ScenarioContext {
  /** The directory that holds the data directory, and the served folders under their names. */
  readonly dir: string;
  /** The number of files in a folder that is copied. */
  readonly files: number;
}

/** Each `yield` returns the body of the response. */
export type Steps = Generator<Step | CopyCommand, void, string>;

export function get(path: string): Step {
  return { method: "GET", path };
}

export function put(path: string, body: NonNullable<Step["body"]>): Step {
  return { method: "PUT", path, body };
}

export function deleteAll(bucket: string, objects: readonly string[]): Step {
  const body = `<Delete>${objects.map((it) => `<Object>${it}</Object>`).join("")}</Delete>`;
  return { method: "POST", path: `${bucket}?delete`, body };
}

/** Calls an endpoint below `/_zs3` as zs3's commands do. */
export function command(name: string, fields: object): Step {
  const headers = { [COMMAND_HEADER]: "1" };
  return { method: "POST", path: `/_zs3/${name}`, headers, body: JSON.stringify(fields) };
}

export function times<T>(count: number, make: (n: number) => T): T[] {
  return Array.from({ length: count }, (_, n) => make(n));
}

/** Returns a GNU tar archive of files that are filled with zeros. */
export function tar(names: readonly string[], size = 1): Uint8Array<ArrayBuffer> {
  const entry = (type: string, content: Uint8Array): Uint8Array[] => {
    const header = Buffer.alloc(512);
    header.write("file");
    header.write(content.length.toString(8).padStart(11, "0"), 124);
    header.write(`        ${type}`, 148);
    header.write("ustar  ", 257);
    header.write(`${header.reduce((sum, byte) => sum + byte).toString(8).padStart(6, "0")}\0`, 148);
    return [header, content, Buffer.alloc(-content.length & 511)];
  };
  const entries = names.flatMap((name) => [
    ...entry("L", Buffer.from(`${name}\0`)),
    ...entry("0", Buffer.alloc(size)),
  ]);
  return new Uint8Array(Buffer.concat([...entries, Buffer.alloc(1024)]));
}

export function callIam(fields: Readonly<Record<string, string>>): Step {
  return {
    method: "POST",
    path: "/",
    service: "iam",
    headers: { "content-type": "application/x-www-form-urlencoded" },
    body: `${new URLSearchParams({ Version: "2010-05-08", ...fields })}`,
  };
}

/** Lets everyone do everything with the bucket's objects. */
export function makePublic(bucket: string): Step {
  const Resource = `arn:aws:s3:::${bucket.slice(1)}/*`;
  const Statement = [{ Effect: "Allow", Principal: "*", Action: "s3:*", Resource }];
  return put(`${bucket}?policy`, JSON.stringify({ Statement }));
}
