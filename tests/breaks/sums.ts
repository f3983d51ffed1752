/** Breaks that each let a damaged byte leave a single server, or raise a false alarm. */

import type { Break } from "./breaks.ts";

const TESTS = "standalone/piece_sums.test.ts";

export const SUMS: readonly Break[] = [
  {
    name: "a piece is sent without a comparison of its sum",
    file: "standalone/files/sums/checked_range.ts",
    change: ["if (!matchesRun(run, start, pieces)) {", "if (false) {"],
    caughtBy: [TESTS, "no read or copy passes a damaged piece"],
  },
  {
    name: "a short range is sent without a comparison of its sum",
    file: "standalone/files/sums/checked_range.ts",
    change: ["const bytes = matchesRun(run, start, pieces)", "const bytes = true"],
    caughtBy: [TESTS, "no read or copy passes a damaged piece"],
  },
  {
    name: "the kernel copies a damaged file",
    file: "standalone/objects/file_blobs.ts",
    change: ["files.copy(path, temp), verify()", "files.copy(path, temp)"],
    caughtBy: [TESTS, "no read or copy passes a damaged piece"],
  },
  {
    name: "a download without sums ignores the hash",
    file: "standalone/objects/read_verifier.ts",
    change: ["if (found !== expected) {", "if (false) {"],
    caughtBy: [TESTS, "no read or copy passes a damaged piece"],
  },
  {
    name: "a copied part counts as a download",
    file: "store/store.ts",
    change: ['target.copiedTo ? "partCopy" : usual', "usual"],
    caughtBy: [TESTS, "a download is not checked, but a copied part is"],
  },
  {
    name: "a wrong sum fails a sound file",
    file: "standalone/files/sums/checked_range.ts",
    change: ["if (this.#provenAt === this.#offset) {", "if (true) {"],
    caughtBy: [TESTS, "sums that are wrong never fail a sound file"],
  },
  {
    name: "a damaged part is encrypted",
    file: "store/store_core.ts",
    change: ["await this.blobs.requireIntact?.(draft.blob);", ""],
    caughtBy: [TESTS, "a damaged part is not encrypted"],
  },
  {
    name: "the sweep removes sums that are in use",
    file: "standalone/maintenance/sums_sweep.ts",
    change: ["if (at >= 0) isUsed[at] = 1;", ""],
    caughtBy: [TESTS, "sums are removed with the last object"],
  },
  {
    name: "a write within a coarse mtime counts as damage",
    file: "standalone/objects/file_reconciler.ts",
    change: ["this.#racy.get(objectId(bucket, key))?.etag === row.etag", "false"],
    caughtBy: [TESTS, "in the data directory, a second write within one coarse mtime"],
  },
];
