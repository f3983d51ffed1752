/**
 * Smoke-tests a built program on any operating system: `smoke.ts TAG COMMAND...`. Checks its
 * version, its console, and that an object survives a killed server.
 */

import { assertEquals, assertStringIncludes } from "@std/assert";
import { AwsClient } from "aws4fetch";
import { createInterface } from "node:readline";
import { Readable } from "node:stream";
import { printLine } from "../../src/cli/print.ts";

/** The time after which the program counts as hung and is killed. */
const TIMEOUT_MS = 120_000;
const CREDENTIALS = { accessKeyId: "smoke", secretAccessKey: crypto.randomUUID() };
/** A body that is too large to be stored inline. */
const BODY = "zs3 ".repeat(100_000);
const OBJECT = "smoke/folder/object.txt";

interface Server extends AsyncDisposable {
  readonly url: string;
  readonly consoleUrl: string;
}

async function main([tag, ...command]: readonly string[]): Promise<void> {
  if (tag === undefined || command.length === 0) {
    printLine(Deno.stderr, "usage: smoke.ts TAG COMMAND...");
    Deno.exit(2);
  }
  const version = await new Response(spawn(command, ["--version"]).stdout).text();
  assertEquals(version.trim(), `zs3 ${tag.replace(/^v/, "")}`, "the version must match the tag");
  const dataDir = await Deno.makeTempDir({ prefix: "zs3-smoke-" });
  try {
    await checkFirstRun(command, dataDir);
    await checkRestart(command, dataDir);
  } finally {
    // On Windows, the wheel's Deno ends shortly after its killed launcher, and until then its
    // database cannot be removed.
    await Deno.remove(dataDir, { recursive: true })
      .catch((error) => printLine(Deno.stderr, `${dataDir} was not removed: ${error}`));
  }
  printLine(Deno.stdout, `${version.trim()} passed the smoke test on ${Deno.build.target}.`);
}

async function checkFirstRun(command: readonly string[], dataDir: string): Promise<void> {
  await using server = await start(command, dataDir);
  await request("PUT", `${server.url}/smoke`, 200);
  await request("PUT", `${server.url}/${OBJECT}`, 200, BODY);
  assertStringIncludes(await request("GET", `${server.url}/smoke?list-type=2`, 200), "object.txt");
  assertStringIncludes(await (await fetch(server.consoleUrl)).text(), "<script");
}

async function checkRestart(command: readonly string[], dataDir: string): Promise<void> {
  await using server = await start(command, dataDir);
  assertEquals(await request("GET", `${server.url}/${OBJECT}`, 200), BODY);
  await request("DELETE", `${server.url}/${OBJECT}`, 204);
  await request("GET", `${server.url}/${OBJECT}`, 404);
}

async function request(method: string, url: string, status: number, body?: string) {
  const client = new AwsClient({ ...CREDENTIALS, service: "s3", region: "us-east-1", retries: 0 });
  const response = await client.fetch(url, { method, body: body ?? null });
  const text = await response.text();
  assertEquals(response.status, status, `${method} ${url}: ${text.slice(0, 500)}`);
  return text;
}

/** Starts a server that is killed on disposal. */
async function start(command: readonly string[], dataDir: string): Promise<Server> {
  const flags = ["--host=127.0.0.1", "--port=0", "--console-port=0", `--data-dir=${dataDir}`];
  const child = spawn(command, [...flags, "--log-level=error"]);
  let consoleUrl = "";
  for await (const line of createInterface({ input: Readable.from(child.stdout) })) {
    consoleUrl = /console\W+(http\S+)/i.exec(line)?.[1] ?? consoleUrl;
    const url = /^zs3 ready (\S+)/.exec(line)?.[1];
    if (url === undefined) continue;
    return {
      url,
      consoleUrl,
      async [Symbol.asyncDispose]() {
        child.kill("SIGKILL");
        await child.status;
      },
    };
  }
  throw new Error(`zs3 exited with status ${(await child.status).code} before it was ready`);
}

function spawn([program = "", ...words]: readonly string[], flags: readonly string[]) {
  return new Deno.Command(program, {
    args: [...words, ...flags],
    env: { ZS3_ACCESS_KEY: CREDENTIALS.accessKeyId, ZS3_SECRET_KEY: CREDENTIALS.secretAccessKey },
    stdin: "null",
    stdout: "piped",
    signal: AbortSignal.timeout(TIMEOUT_MS),
  }).spawn();
}

await main(Deno.args);
