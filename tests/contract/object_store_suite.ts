/** Tests the ObjectStore contract. Every implementation runs this suite unchanged. */

import { IS_EXHAUSTIVE } from "../support/exhaustive.ts";
import { bucketTests } from "./object_store/buckets.ts";
import { copyTests } from "./object_store/copies.ts";
import { concurrencyTests } from "./object_store/concurrency.ts";
import { uploadTests } from "./object_store/uploads.ts";
import { encryptionTests } from "./object_store/encryption.ts";
import { completionTests } from "./object_store/completions.ts";
import { largeTests } from "./object_store/large.ts";
import { modelTests } from "./object_store/model.ts";
import { conditionTests } from "./object_store/conditions.ts";
import { importedTests } from "./object_store/imported.ts";
import { keyTests } from "./object_store/keys.ts";
import { listTests } from "./object_store/lists.ts";
import { lockTests } from "./object_store/locks.ts";
import { objectTests } from "./object_store/objects.ts";
import { versionTests } from "./object_store/versions.ts";
import { type StoreFixture, Suite, type SuiteOptions } from "./object_store/support.ts";
import { markerTests } from "./object_store/markers.ts";

export type { StoreFixture, SuiteOptions };

const TOPICS = {
  buckets: bucketTests,
  objects: objectTests,
  keys: keyTests,
  lists: listTests,
  conditions: conditionTests,
  copies: copyTests,
  uploads: uploadTests,
  completions: completionTests,
  concurrency: concurrencyTests,
  versions: versionTests,
  locks: lockTests,
  encryption: encryptionTests,
  markers: markerTests,
  imported: importedTests,
  large: largeTests,
  model: modelTests,
};

type Topic = keyof typeof TOPICS;

interface TopicOptions {
  /** The topics to test unless `ZS3_TEST_EXHAUSTIVE` is set. The default is all topics. */
  readonly usual?: readonly Topic[] | undefined;
}

/**
 * Registers the tests. `openStore` opens an empty store for each test, which then disposes of it.
 */
export function objectStoreSuite(
  name: string,
  openStore: () => Promise<StoreFixture>,
  options: SuiteOptions & TopicOptions = {},
): void {
  const suite = new Suite(name, openStore, options);
  for (const [topic, register] of Object.entries(TOPICS)) {
    if (IS_EXHAUSTIVE || (options.usual?.includes(topic as Topic) ?? true)) register(suite);
  }
}
