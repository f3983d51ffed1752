/** Compares zs3 with MinIO for root credentials that have unusual characters. */

import { assertEquals } from "@std/assert";
import { parseConfig } from "../../src/server/config/config.ts";
import { startServer } from "../../src/server/start_server.ts";
import { findMc, Mc } from "../support/clients/mc.ts";
import { findMinio, startMinio } from "../support/services/other_servers.ts";
import { TempDir } from "../support/temp_dir.ts";

const minio = findMinio();
const mcTool = findMc();
const ROOT = {
  MINIO_ROOT_USER: `jörg 管理 a/b:c=d<e>&"f'#$%!*\\`,
  MINIO_ROOT_PASSWORD: `pä ß,:/=<>&"'#$%!*\\ 密`,
};

async function observe(url: string, api = "S3v4") {
  await using dir = await TempDir.make();
  const mc = new Mc(mcTool, dir.path);
  await mc.run("alias", "set", "s3", url, ...Object.values(ROOT), "--api", api);
  await mc.run("mb", "--ignore-existing", "s3/bucket");
  await mc.pipe("content", "pipe", "s3/bucket/key");
  const [{ share }] = await mc.json("share", "download", "s3/bucket/key");
  return [
    await mc.run("cat", "s3/bucket/key"),
    await (await fetch(share)).text(),
    (await mc.json("ls", "--recursive", "s3")).map(({ key }) => key),
  ];
}

Deno.test({ name: "root credentials with any characters", ignore: !minio || !mcTool }, async () => {
  await using dir = await TempDir.make();
  await using theirs = await startMinio(minio, { environment: ROOT });
  const words = ["minio", "server", dir.path, "--address=127.0.0.1:0", "--threads=1"];
  await using ours = await startServer(parseConfig(words, ROOT));
  const expected = await observe(theirs.url);
  assertEquals(await observe(ours.url), expected);
  // MinIO cannot parse such an access key in a Version 2 signature.
  assertEquals(await observe(ours.url, "S3v2"), expected);
});
