// Tags: soak

/** Overloads a server that has the 1,024 file descriptors with which a container can start. */

import { assert, assertEquals } from "@std/assert";
import { AwsClient } from "aws4fetch";
import { IS_EXHAUSTIVE } from "../support/exhaustive.ts";
import { Program, runProgram } from "../support/programs/program.ts";
import { assertStatusAgrees } from "../support/status_agrees.ts";
import { TempDir } from "../support/temp_dir.ts";
import { findTool, runTool } from "../support/clients/tools.ts";
import { until } from "../support/until.ts";
import { expectFaults, NO_DESCRIPTORS } from "../support/internal_errors.ts";
import { letCopiesRun } from "../support/copies/held_copies.ts";

const prlimit = findTool("prlimit");
/** Each upload needs a connection and a file, so these exceed the limit. */
const CLIENTS = 600;
const CREDENTIALS = { accessKeyId: "minioadmin", secretAccessKey: "minioadmin" };
/** The results that make a client retry. The status 0 stands for a closed connection. */
const RETRYABLE = [0, 503];

/** Returns a body that is too large to wait in memory for its end. */
const bodyOf = (key: string) => new TextEncoder().encode(key.padEnd(10).repeat(30_000));

for (const kind of IS_EXHAUSTIVE ? ["server", "node"] : ["server"]) {
  Deno.test(
    `a ${kind} that runs out of descriptors loses nothing`,
    { ignore: !prlimit },
    async () => {
      using _copies = letCopiesRun();
      expectFaults(NO_DESCRIPTORS);
      await using temp = await TempDir.make();
      const flags = ["--buckets=files", "--log-level=error", "--max-body-memory=1G"];
      if (kind === "node") flags.push("--distributed", "--discovery=off", "--replicas=1");
      else if (IS_EXHAUSTIVE) flags.push(`--replicate=*=${temp.path}`);
      await using program = await Program.start({ flags });
      await runTool(prlimit, [`--pid=${program.pid}`, "--nofile=1024:1024"]);
      const signer = new AwsClient({ ...CREDENTIALS, service: "s3", region: "us-east-1" });
      using client = Deno.createHttpClient({});
      const codes = new Set();
      const send = async (method: string, key: string, body?) => {
        const { url, headers } = await signer.sign(`${program.url}/files/${key}`, { method });
        try {
          const response = await fetch(url, { method, headers, body, client });
          const bytes = await response.bytes();
          if (response.status >= 500) codes.add(/<Code>(\w+)/.exec(Buffer.from(bytes))?.[1]);
          return { status: response.status, bytes };
        } catch {
          return { status: 0 };
        }
      };
      /** Returns the status, and checks the bytes of a successful read. */
      const read = async (key: string) => {
        const { status, bytes } = await send("GET", key);
        if (status === 200) assert(Buffer.from(bytes).equals(bodyOf(key)), `the bytes of ${key}`);
        return status;
      };
      assertEquals((await send("PUT", "old", bodyOf("old"))).status, 200);

      const shortage = until(() => NO_DESCRIPTORS.test(program.stderr), "the shortage");
      async function* pausing(key: string) {
        yield bodyOf(key).subarray(0, -1);
        await shortage;
        yield bodyOf(key).subarray(-1);
      }
      // A node receives bodies into memory, so only connections use up its descriptors.
      const length = kind === "node" ? 2 * CLIENTS : CLIENTS;
      let isOverloaded = true;
      const steady = Array.from({ length: 4 }, async (_, writer) => {
        const results = [];
        while (isOverloaded) {
          const key = `${writer}-${results.length}`;
          const { status } = await send("PUT", key, bodyOf(key));
          results.push({ key, status, readStatus: await read(status === 200 ? key : "old") });
        }
        return results;
      });
      const writes = await Promise.all(Array.from({ length }, async (_, n) => {
        const key = `${n % 50}/${n}`;
        const { status } = await send("PUT", key, ReadableStream.from(pausing(key)));
        return { key, status, readStatus: await read(status === 200 ? key : "old") };
      }));
      isOverloaded = false;
      writes.push(...(await Promise.all(steady)).flat());
      await shortage;
      const statuses = new Set(writes.flatMap(({ status, readStatus }) => [status, readStatus]));
      assertEquals(statuses.difference(new Set([200, ...RETRYABLE])), new Set());
      assertEquals(codes.difference(new Set(["SlowDown"])), new Set());

      await until(async () => (await send("PUT", "new", bodyOf("new"))).status === 200, "a write");
      for (const { key, status } of [...writes, { key: "old", status: 200 }]) {
        let found = 0;
        await until(async () => !RETRYABLE.includes(found = await read(key)), `a read of ${key}`);
        assert(found === 200 || (found === 404 && status !== 200), `${key}: ${status}, ${found}`);
      }
      const words = ["status", `--port=${new URL(program.url).port}`];
      // A successful retry of the last failed request ends its problem soonest.
      const [, id] = /the request (\S+) in/.exec((await runProgram(words)).stdout) ?? [];
      const [, key = "old"] = RegExp(`${id} \\S+ \\w+Object files/(\\S+)`).exec(program.stderr) ??
        [];
      assertEquals([(await send("PUT", key, bodyOf(key))).status, await read(key)], [200, 200]);
      await assertStatusAgrees(program, "none");
      assertEquals((await program.stop()).code, 0, program.stderr);
      const { code, stdout } = await runProgram(["check", `--data-dir=${program.dataDir}`]);
      assertEquals(code, 0, stdout);
    },
  );
}
