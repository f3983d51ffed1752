/** The jobs that work on all files of a served folder with a mirror. */

import { KiB, LIMITS } from "../../src/base/limits.ts";
import { SeededRandom } from "../../tests/support/seed.ts";
import { requireFiles, writeFiles } from "../copies/files.ts";
import { command, deleteAll, get, type ScenarioContext, type Steps } from "./steps.ts";

export function* mirroredFolder(path: string, { dir, files }: ScenarioContext): Steps {
  const bucket = path.slice(1);
  const url = `${dir}/mirror`;
  const { hashes } = writeFiles(dir + path, files, 16 * KiB, new SeededRandom(1));
  yield { title: "first copy", words: ["replication", "add", bucket, `--to=${url}`] };
  requireFiles(url + path, hashes);

  const { nowMs: atMs } = JSON.parse(yield get(`/_zs3/restore/reach?bucket=${bucket}&path=`));
  const objects = [...hashes.keys()].map((key) => `<Key>${key}</Key>`);
  while (objects.length > 0) {
    const deletion = deleteAll(path, objects.splice(0, LIMITS.deleteKeysMax));
    yield { ...deletion, ...objects.length === 0 && { title: "delete", awaitsCopies: true } };
  }
  requireFiles(url + path, new Map());

  yield { title: "undo", ...command("restore", { bucket, path: "", atMs }), awaitsCopies: true };
  requireFiles(dir + path, hashes);
  // The mirror's background work would disturb the later scenarios.
  yield command(`replication/remove?bucket=${bucket}`, {});
}
