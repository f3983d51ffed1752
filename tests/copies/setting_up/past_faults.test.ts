// Tags: slow, soak

/** Kills a server while it copies random changes, and compares earlier moments with a model. */

import { assertEquals } from "@std/assert";
import { existsSync } from "node:fs";
import { dirname } from "node:path";
import { DatabaseSync } from "node:sqlite";
import { catalogPath } from "../../../src/base/disk/data_dir.ts";
import { runInProcess } from "../../support/programs/run_in_process.ts";
import { bothCopies, openPasts, readPast, settleCopies } from "../../support/copies/past_copies.ts";
import { Program } from "../../support/programs/program.ts";
import {
  createRemoteBucket,
  findTarget,
  remoteCredentials,
  startZs3,
} from "../../support/copies/remote_targets.ts";
import { environmentNumber, withSeed } from "../../support/seed.ts";
import { TempDir } from "../../support/temp_dir.ts";
import { until } from "../../support/until.ts";
import { ADMIN, clientOf } from "../../support/copies/whole_server.ts";
import { letCopiesRun } from "../../support/copies/held_copies.ts";

const VERSIONING = "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>";
const BUCKETS = ["plain", "versioned"];
const KEYS = Array.from({ length: 16 }, (_, index) => `folder ${index % 2}/é${index}`);
const PATHS = BUCKETS.flatMap((bucket) => KEYS.map((key) => `${bucket}/${key}`));
const KILLS = environmentNumber("ZS3_TEST_PAST_KILLS", Deno.env.get("ZS3_TEST_EXHAUSTIVE") ? 8 : 2);

function isJournalEmpty(dataDir: string): boolean {
  using catalog = new DatabaseSync(catalogPath(dataDir), { readOnly: true });
  return catalog.prepare("SELECT 1 FROM journal WHERE bucket != '.zs3'").get() === undefined;
}

Deno.test("both copies return earlier moments, although the server is killed", () =>
  withSeed(import.meta.url, async (random) => {
    using _copies = letCopiesRun();
    await using temp = await TempDir.make();
    await using target = await (findTarget("MinIO") ?? startZs3)();
    await createRemoteBucket(target, "copy");
    const dataDir = `${temp.path}/data`;
    const mirror = `${temp.path}/mirror`;
    const secrets = {
      ZS3_ACCESS_KEY: ADMIN.accessKeyId,
      ZS3_SECRET_KEY: ADMIN.secretAccessKey,
      ZS3_ENCRYPTION_KEYS: `test:${new Uint8Array(32).fill(7).toBase64()}`,
    };
    const environment = {
      ...secrets,
      ZS3_REPLICATE: bothCopies(target, mirror, random.below(2) ? ";deletions;keep=7d" : ""),
    };
    const flags = [`--buckets=${BUCKETS}`, "--threads=1"];
    const model: Record<string, string> = {};
    const moments = [];
    /** The content of the encrypted objects, by ETag. */
    const plaintexts = new Map<string, string>();

    async function change(client, path: string, text: string): Promise<void> {
      const file = `${dataDir}/${path}`;
      // A moved file with the size and time of its predecessor would count as damage.
      const body = text.padEnd((random.below(3) ? 100 : 100_000) + PATHS.indexOf(path));
      const choice = path in model ? random.below(6) : 0;
      if (choice < 2) await client.must("PUT", `/${path}`, body);
      else if (choice === 2) {
        const headers = { "x-amz-server-side-encryption": "AES256" };
        text = JSON.parse(
          (await client.must("PUT", `/${path}`, body, headers)).headers.get("etag"),
        );
        plaintexts.set(text, body.trim());
      } else if (choice === 3) await client.must("DELETE", `/${path}`);
      else if (choice === 4) await Deno.remove(file);
      else {
        await Deno.writeTextFile(file, body);
        await Deno.utime(file, 1e9, 1e9 + moments.length);
      }
      // The request makes the server notice a change by hand.
      const { status } = await client.send("HEAD", `/${path}`);
      assertEquals(status, choice === 3 || choice === 4 ? 404 : 200);
      if (status === 404) delete model[path];
      else model[path] = text;
    }

    async function move(client, from: string, to: string): Promise<void> {
      await Deno.mkdir(dirname(`${dataDir}/${to}`), { recursive: true });
      await Deno.rename(`${dataDir}/${from}`, `${dataDir}/${to}`);
      for (const path of [from, to]) await client.send("HEAD", `/${path}`);
      model[to] = model[from];
      delete model[from];
    }

    for (let round = 0; round <= KILLS; round++) {
      await using server = await Program.start({ dataDir, flags, environment });
      const client = clientOf(server.url);
      if (round === 0) {
        await client.must("PUT", "/versioned?versioning", VERSIONING);
        for (const path of PATHS) if (random.below(5)) await change(client, path, `first ${path}`);
      }
      moments.push({ atMs: await settleCopies(client), objects: { ...model } });
      for (const path of PATHS.filter((it) => model[it]?.endsWith(it))) {
        assertEquals((await client.must("GET", `/${path}`)).text.trim(), model[path]);
      }
      if (round === KILLS) break;
      // After a kill, an upload that is still in the journal overwrites a change by hand.
      await until(() => isJournalEmpty(dataDir), "an empty journal");
      for (let index = 0; index < PATHS.length; index += 2) {
        const pair = PATHS.slice(index, index + 2);
        const [from, to] = pair;
        if (model[from]?.endsWith(from) && !(to in model)) await move(client, from, to);
        else for (const it of pair) if (random.below(2)) await change(client, it, `${round} ${it}`);
      }
      await new Promise((resolve) => setTimeout(resolve, random.below(300)));
      await server.stop("SIGKILL");
    }

    async function assertRestored(from: string, bucket: string, atMs: number, kept): Promise<void> {
      const to = await Deno.makeTempDir({ dir: temp.path });
      const { code, output } = await runInProcess(
        ["restore", bucket, `--at=${new Date(atMs).toISOString()}`, `--from=${from}`, `--to=${to}`],
        { ...secrets, ...remoteCredentials(target) },
      );
      assertEquals(code, Number(Object.values(kept).includes("notKept")), output);
      for (const key of KEYS) {
        const text = existsSync(`${to}/${key}`)
          ? Deno.readTextFileSync(`${to}/${key}`).trim()
          : undefined;
        const expected = kept[key] === "notKept"
          ? undefined
          : plaintexts.get(kept[key]) ?? kept[key];
        assertEquals(text, expected, `${bucket}/${key} from ${from}: ${output}`);
      }
    }

    for (const bucket of BUCKETS) {
      const chosen = random.below(moments.length);
      const kept = [];
      for await (const source of openPasts(target, mirror, bucket)) {
        for (const [index, { atMs, objects }] of moments.entries()) {
          const found = await readPast(source, "", atMs);
          if (index === chosen) kept.push(await readPast(source, "", atMs, true));
          for (const key of KEYS) {
            const states = moments.map((moment) => moment.objects[`${bucket}/${key}`]);
            const expected = objects[`${bucket}/${key}`];
            // Within one hour, only the first content and the last are certain to be kept.
            const isDue = expected === undefined
              ? !states.slice(index).some(Boolean)
              : [states.find(Boolean), states.findLast(Boolean)].includes(expected);
            if (found[key] === "notKept" && !isDue) continue;
            assertEquals(found[key], expected, `${bucket}/${key} at ${index} of ${states}`);
          }
        }
      }
      for (const from of [mirror, `${target.url}/copy`]) {
        await assertRestored(from, bucket, moments[chosen].atMs, kept.shift());
      }
    }
  }));
