/** Runs the ObjectStore contract on plain files. other_disks_store.test.ts covers `relaxed`. */

import { openTemporaryStore } from "../support/stores/temporary_store.ts";
import { objectStoreSuite } from "./object_store_suite.ts";

objectStoreSuite("FileStore", () => openTemporaryStore(() => ({ durability: "strict" })));
