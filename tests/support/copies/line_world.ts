/** A served folder whose off-site copy lies behind a home line. */

import { assertEquals } from "@std/assert";
import { dirname } from "node:path";
import { runInProcess } from "../programs/run_in_process.ts";
import type { OtherServer } from "../services/other_servers.ts";
import { TempDir } from "../temp_dir.ts";
import { until } from "../until.ts";
import { untilCopied } from "./until_copied.ts";
import { HomeLine } from "./home_line.ts";
import { startProviderMock } from "./provider_mock.ts";
import { createRemoteBucket, remoteCredentials } from "./remote_targets.ts";
import { RECOVERY_KEY } from "./sealed_copies.ts";
import { ADMIN, clientOf, startSource } from "./whole_server.ts";

export type LineCopy = "plain" | "encrypted" | "single-bucket";

/** Takes ownership of `behind`, the provider's storage, which is zs3 by default. */
export async function openLineWorld(kind: LineCopy, hasLock = false, behind?: OtherServer) {
  const stack = new AsyncDisposableStack();
  const { path } = stack.use(await TempDir.make());
  const provider = stack.use(await startProviderMock([], behind));
  await createRemoteBucket(provider.direct, "copy", hasLock);
  const line = stack.use(new HomeLine(provider.url));
  const folder = `${path}/folder`;
  const url = `${line.url}/copy`;
  Deno.mkdirSync(folder);
  const environment = {
    ...remoteCredentials(provider),
    ZS3_ACCESS_KEY: ADMIN.accessKeyId,
    ZS3_SECRET_KEY: ADMIN.secretAccessKey,
    ...(kind === "encrypted" && { ZS3_RECOVERY_KEY: RECOVERY_KEY }),
  };
  const { accessKey: accessKeyId, secretKey: secretAccessKey } = provider;
  const world = {
    path,
    folder,
    url,
    line,
    provider,
    environment,
    server: undefined,
    scope: kind === "single-bucket" ? "photos" : "--all",
    /** A client of the provider that bypasses the line. */
    direct: clientOf(provider.direct.url, { accessKeyId, secretAccessKey }),
    async start() {
      const buckets = [`photos:dir=${folder}`];
      world.server = await startSource({ dataDir: `${path}/data`, buckets });
    },
    async stop() {
      await world.server?.[Symbol.asyncDispose]();
      world.server = undefined;
    },
    async zs3(command: string, wanted = 0): Promise<string> {
      const port = `--port=${world.server ? new URL(world.server.url).port : 0}`;
      const { code, output } = await runInProcess([...command.split(" "), port], environment);
      assertEquals(code, wanted, `zs3 ${command}: ${output}`);
      return output;
    },
    add: () => world.zs3(`replication add ${world.scope} --to=${url}`),
    verify: () => world.zs3(`replication verify ${world.scope} --read`),
    /** Writes a file by hand, and has a running server notice it. */
    async write(key: string, bytes: Uint8Array, mtime = new Date()) {
      Deno.mkdirSync(dirname(`${folder}/${key}`), { recursive: true });
      Deno.writeFileSync(`${path}/draft`, bytes);
      Deno.utimeSync(`${path}/draft`, mtime, mtime);
      Deno.renameSync(`${path}/draft`, `${folder}/${key}`);
      await world.server?.send("HEAD", `/photos/${key}`);
    },
    async untilStatus(isMet: (status) => unknown) {
      let status;
      await until(
        async () => isMet(status = await world.server.status()),
        () => `${isMet}: ${JSON.stringify([status.problems, status.replication])}`,
      );
      return status;
    },
    async settle() {
      await untilCopied(world.server);
      return await world.server.status();
    },
    [Symbol.asyncDispose]: () => stack.disposeAsync(),
  };
  stack.defer(world.stop);
  await world.start();
  return world;
}
