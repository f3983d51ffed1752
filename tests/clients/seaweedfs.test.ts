// Tags: soak-only
// A real SeaweedFS. Instead, CI runs its failing probes in copies/providers/remote_dialects.

/** Copies a server to a real SeaweedFS, and restores it from there. */

import { assertEquals } from "@std/assert";
import { md5, patternBytes } from "../support/bytes.ts";
import { findSeaweed, startSeaweed } from "../support/services/other_servers.ts";
import { createRemoteBucket } from "../support/copies/remote_targets.ts";
import { TempDir } from "../support/temp_dir.ts";
import { restoreAll, startSource } from "../support/copies/whole_server.ts";

const weed = findSeaweed();
const KEYS = [
  "a",
  "a/b",
  "c/d",
  "c",
  "e//f",
  "g h+%é",
  "back\\slash",
  "dir/",
  "dir/file",
  "x".repeat(300),
  "large",
];

Deno.test("SeaweedFS is added, verified and restored", { ignore: !weed }, async () => {
  await using target = await startSeaweed(weed);
  await using temp = await TempDir.make();
  await createRemoteBucket(target, "copy");
  const succeeds = ({ code, output }) => assertEquals(code, 0, output);
  const pathOf = (key: string) => `/photos/${encodeURIComponent(key)}`;
  const bodyOf = (key: string, round: number) =>
    patternBytes({ large: 17 << 20, "dir/": 0 }[key] ?? key.length + 9, round);
  {
    await using source = await startSource({ dataDir: `${temp.path}/old`, buckets: ["photos"] });
    succeeds(await source.replication(target, "add", "--all", `--to=${target.url}/copy`));
    for (const round of [1, 2]) {
      for (const key of KEYS) await source.must("PUT", pathOf(key), bodyOf(key, round));
      await source.settle();
    }
    succeeds(await source.replication(target, "verify", "--all", "--read"));
  }
  const dataDir = `${temp.path}/new`;
  succeeds(
    await restoreAll(target, [`--from=${target.url}/copy`, `--data-dir=${dataDir}`, "--detached"]),
  );
  await using restored = await startSource({ dataDir });
  for (const key of KEYS) {
    assertEquals(md5((await restored.must("GET", pathOf(key))).bytes), md5(bodyOf(key, 2)), key);
  }
});
