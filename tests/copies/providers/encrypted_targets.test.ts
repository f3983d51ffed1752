// Tags: slow, soak

/** Makes one encrypted copy on each kind of provider, behind a proxy that looks for plaintext. */

import { assertEquals } from "@std/assert";
import { LocalCluster } from "../../support/cluster/local_cluster.ts";
import { startProviderMock } from "../../support/copies/provider_mock.ts";
import { PROVIDERS } from "../../support/copies/provider_quirks.ts";
import {
  createRemoteBucket,
  findTarget,
  remoteCredentials,
} from "../../support/copies/remote_targets.ts";
import {
  digestsOf,
  SAMPLE,
  SAMPLE_WORDS,
  testSealedCopy,
  writeSample,
} from "../../support/copies/sealed_sample.ts";
import { IS_EXHAUSTIVE } from "../../support/exhaustive.ts";
import { watchTraffic } from "../../support/copies/sealed_copies.ts";
import { ADMIN, clientOf, startSource } from "../../support/copies/whole_server.ts";
import { runInProcess } from "../../support/programs/run_in_process.ts";
import { TempDir } from "../../support/temp_dir.ts";

for (const name of ["MinIO", "Garage"] as const) {
  const start = findTarget(name);
  Deno.test(`an encrypted copy on ${name}`, { ignore: start === undefined }, async () => {
    await using target = await startProviderMock([], await start());
    // Garage has neither versioning nor locks.
    await testSealedCopy(target, "copy", name === "MinIO");
  });
}

for (const [name, quirks] of Object.entries(PROVIDERS)) {
  if (!IS_EXHAUSTIVE && name !== "Alibaba") continue;
  Deno.test(`an encrypted copy on a mock of ${name}`, async () => {
    await using target = await startProviderMock(quirks);
    await testSealedCopy(target, "copy", name === "AWS");
  });
}

Deno.test(
  "an encrypted copy of a cluster restores a single server",
  { ignore: !IS_EXHAUSTIVE },
  async () => {
    await using temp = await TempDir.make();
    await using target = await startProviderMock();
    await createRemoteBucket(target.direct, "copy");
    using _watch = watchTraffic(target, SAMPLE_WORDS);
    const flags = [
      ...[`--access-key=${ADMIN.accessKeyId}`, `--secret-key=${ADMIN.secretAccessKey}`],
      `--encryption-keys=first:${new Uint8Array(32).fill(9).toBase64()}`,
    ];
    await using cluster = await LocalCluster.start({ nodes: 3, flags });
    const url = `${target.url}/copy`;
    const source = clientOf(cluster.programs[0].url);
    const { key } = await writeSample(source, target, url);
    const words = ["restore", "--all", "--detached", `--from=${url}`, `--data-dir=${temp.path}`];
    const { code, output } = await runInProcess(words, {
      ...remoteCredentials(target),
      ZS3_RECOVERY_KEY: key,
    });
    assertEquals(code, 0, output);
    await using restored = await startSource({ dataDir: temp.path });
    for (const [name, content] of Object.entries(SAMPLE)) {
      const { bytes } = await restored.must("GET", encodeURI(`/${name}`));
      assertEquals(digestsOf({ [name]: bytes }), digestsOf({ [name]: content }));
    }
  },
);
