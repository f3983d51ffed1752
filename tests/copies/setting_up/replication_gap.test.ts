// Tags: slow

/** Tests the copy of a whole server after release 0.3.0, which knows no such target, has run. */

import { assertEquals, assertMatch } from "@std/assert";
import { COMMAND_HEADER } from "../../../src/api/admin/admin_request.ts";
import { describePhotos } from "../../contract/target_world.ts";
import { Program } from "../../support/programs/program.ts";
import { findRelease } from "../../support/releases/releases.ts";
import { startZs3 } from "../../support/copies/remote_targets.ts";
import { TempDir } from "../../support/temp_dir.ts";
import { until } from "../../support/until.ts";
import { ADMIN, clientOf, restoreAll, startSource } from "../../support/copies/whole_server.ts";

const older = await findRelease("0.3.0");
const newer = await findRelease("0.4.0");
const VERSIONING = "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>";

Deno.test(
  "deletions under an older release reach the copy",
  { ignore: !older || !newer },
  async () => {
    await using temp = await TempDir.make();
    await using target = await startZs3({ buckets: ["keeps", "deletes"] });
    const dataDir = `${temp.path}/source`;
    const mirror = `${temp.path}/disk`;
    const environment = {
      ZS3_ACCESS_KEY: ADMIN.accessKeyId,
      ZS3_SECRET_KEY: ADMIN.secretAccessKey,
    };
    const start = (main?: string) =>
      Program.start({
        main,
        dataDir,
        environment,
        flags: ["--buckets=photos", "--log-level=error"],
      });
    const settle = ({ status }, ignored?: string) =>
      until(async () => {
        const { replication = [{}], serverTargets = [] } = await status();
        return [...replication, ...serverTargets].filter((one) =>
          !ignored || !JSON.stringify(one).includes(ignored)
        ).every(({ state }) => state === "current");
      }, "current copies");
    {
      await using program = await start(newer);
      const client = clientOf(program.url);
      for (const key of ["kept", "plain", "marked"]) {
        await client.must(
          "PUT",
          `/photos/${key}`,
          key,
        );
      }
      await client.must("PUT", "/photos/tagged", "tagged", { "x-amz-tagging": "a=b" });
      const credentials = { accessKeyId: target.accessKey, secretKey: target.secretKey };
      for (const name of ["keeps", "deletes"]) {
        const spec = { url: `${target.url}/${name}`, copiesDeletions: name === "deletes" };
        const body = JSON.stringify({ ...spec, ...credentials });
        await client.must("POST", "/_zs3/replication/add?all=true", body, {
          [COMMAND_HEADER]: "1",
        });
      }
      await Deno.mkdir(mirror);
      const added = await client.replication(target, "add", "--all", `--to=${mirror}`);
      assertEquals(added.code, 0, added.output);
      await settle(client);
      await program.stop("SIGTERM");
    }
    {
      await using program = await start(older);
      const client = clientOf(program.url);
      for (const key of ["plain", "tagged"]) await client.must("DELETE", `/photos/${key}`);
      await client.must("PUT", "/photos?versioning", VERSIONING);
      await client.must("DELETE", "/photos/marked");
      await client.must("PUT", "/photos/kept", "a second version");
      await settle(client, mirror); // This release cannot write to a mirror.
      await program.stop("SIGTERM");
    }
    await using source = await startSource({ dataDir });
    await settle(source);
    const expected = await describePhotos(source.url);
    await source.close();
    for (const name of ["keeps", "deletes", "mirror"]) {
      const from = name === "mirror"
        ? [`--from=${mirror}`, "--detached"]
        : [`--from=${target.url}/${name}`, "--detached"];
      const dataDir = `${temp.path}/${name}`;
      const words = [...from, `--data-dir=${dataDir}`];
      assertMatch((await restoreAll(target, words)).output, /: no problems/);
      await using restored = await startSource({ dataDir });
      assertEquals(await describePhotos(restored.url), expected, name);
    }
  },
);
