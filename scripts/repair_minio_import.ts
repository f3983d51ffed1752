/**
 * Repairs the objects that release 0.3.0 imported from an erasure-coded MinIO with scrambled bytes.
 * Unlike a repeated import, it changes nothing else, so it is safe after clients have used zs3.
 *
 *     deno run -A scripts/repair_minio_import.ts --data-dir=DIR --from=DRIVE1,DRIVE2,…
 *     deno run -A scripts/repair_minio_import.ts --data-dir=DIR --erasure=2+2 [--part-size=BYTES]
 *
 * The first form reads MinIO's drives. The second needs only the numbers of data and parity shards.
 * A noncurrent version cannot be replaced, so `--save-to=DIR` writes its content to a file instead.
 * Other flags and variables are those of `zs3 import`.
 */

import { silentLog } from "../src/base/log.ts";
import { count } from "../src/base/quantities.ts";
import { StartError } from "../src/base/start_error.ts";
import { MinioDir } from "../src/cli/import/minio/minio_dir.ts";
import { openLayout } from "../src/copies/minio_drives/open_layout.ts";
import { printLine } from "../src/cli/print.ts";
import { Account } from "../src/jobs/account.ts";
import type { SourceObject } from "../src/jobs/import_contract.ts";
import { nameOf } from "../src/copies/import/import_report.ts";
import { asProblem, ContentCheck, ObjectProblem } from "../src/copies/import/source_content.ts";
import type { Config } from "../src/server/config/config.ts";
import { loadConfig } from "../src/server/config/load.ts";
import { findDataDir } from "../src/server/deployments/data_dir.ts";
import { findDeploymentKind } from "../src/server/deployments/deployment_kinds.ts";
import { allVersions } from "../src/store/all_versions.ts";
import { hashStateOf, UNPROVEN } from "../src/store/etag_hash.ts";
import type { ObjectInfo } from "../src/store/object_store.ts";
import { withMeta } from "../src/store/rules/changes.ts";
import type { Store } from "../src/store/store.ts";
import { unscramble } from "./minio_repair/unscramble.ts";

/** Returns the original of a suspect object, or the reason why there is none. */
type FindOriginal = (suspect: ObjectInfo) => Promise<SourceObject | string>;

const OWN_FLAGS = /^--(?:erasure|part-size|save-to)=/;
const USAGE = "give either --from=DRIVE1,DRIVE2,… or --erasure=DATA+PARITY [--part-size=BYTES]";

const print = (line: string) => printLine(Deno.stdout, line);

try {
  Deno.exit(await main(Deno.args));
} catch (error) {
  if (!(error instanceof StartError)) throw error;
  printLine(Deno.stderr, error.message);
  Deno.exit(2);
}

async function main(args: readonly string[]): Promise<number> {
  const valueOf = (name: string) =>
    args.find((arg) => arg.startsWith(`--${name}=`))?.replace(/^.*?=/, "");
  const erasure = valueOf("erasure");
  const partSize = valueOf("part-size");
  const isValid = erasure === undefined
    ? valueOf("from") !== undefined && partSize === undefined
    : valueOf("from") === undefined && /^[1-9]\d?\+[1-8]$/.test(erasure) &&
      /^[1-9]\d{6,9}$/.test(partSize ?? "5242880");
  if (!isValid) throw new StartError(USAGE);
  // The command requires a source, which only the first form reads.
  const words = [...args.filter((arg) => !OWN_FLAGS.test(arg)), ...erasure ? ["--from=none"] : []];
  const loaded = await loadConfig(["import", ...words], Deno.env.toObject());
  if (!("config" in loaded)) throw new StartError(USAGE);
  const { config } = loaded;
  const kind = await findDeploymentKind(config);
  if (kind.isOfflineLocal) await findDataDir(config.dataDir);
  await using target = await kind.openOffline(config, silentLog);
  const { store } = target;
  const find = erasure === undefined
    ? await fromDrives(config)
    : fromStoredBytes(store, erasure, partSize === undefined ? undefined : Number(partSize));
  const account = new Account(print);
  const replaced = await repairAll(store, find, account, valueOf("save-to"));
  print(account.summarize(`replaced the bytes of ${count(replaced, "object")}`));
  return account.exitCode;
}

/** Enters every suspect version in the account, and returns the number of replaced ones. */
async function repairAll(
  store: Store<unknown>,
  find: FindOriginal,
  account: Account,
  saveTo: string | undefined,
): Promise<number> {
  let replaced = 0;
  for (const { name } of await store.listBuckets()) {
    for await (const versions of allVersions(store, name)) {
      for (const version of versions) {
        if (version.kind !== "object") continue;
        const suspect = await store.head(version.object);
        if (hashStateOf(suspect) !== UNPROVEN) continue;
        try {
          const original = await asProblem(find(suspect));
          if (typeof original === "string") {
            account.add("leftOut", nameOf(version), original);
            continue;
          }
          const isCurrent = version === versions[0];
          const check = new ContentCheck(original);
          if (isCurrent) {
            await replace(store, suspect, original, check);
            replaced++;
          } else await compare(store, suspect, original, check, saveTo);
          const isProven = original.evidence.kind !== "none" || check.hash === suspect.etag;
          if (isProven) account.addVerified();
          else account.add("notVerified", nameOf(version), "it equals MinIO's, which has no hash");
        } catch (error) {
          if (!(error instanceof ObjectProblem)) throw error;
          account.add("failed", nameOf(version), error.message);
        }
      }
    }
  }
  return replaced;
}

/** Replaces the bytes of a current version, which keeps the tags and the lock that it has now. */
async function replace(
  store: Store<unknown>,
  suspect: ObjectInfo,
  { info: { partCount, meta: { encryption } }, parts, body }: SourceObject,
  check: ContentCheck,
): Promise<void> {
  const { contentHash: _, encryption: __, ...others } = suspect.meta;
  const info = withMeta(suspect, { ...others, ...(encryption && { encryption }) });
  await store.restore({ ...info, partCount }, parts, check.pass(body));
}

/** Throws ObjectProblem if a noncurrent version differs from its original. */
async function compare(
  store: Store<unknown>,
  suspect: ObjectInfo,
  original: SourceObject,
  check: ContentCheck,
  saveTo: string | undefined,
): Promise<void> {
  using copy = await asProblem(store.open(suspect));
  const own = new ContentCheck({ ...original, evidence: { kind: "self" } });
  if (await own.drain(() => copy.body()) === await check.drain(original.body)) return;
  const problem = "its bytes are scrambled, and a noncurrent version cannot be replaced";
  if (saveTo === undefined) throw new ObjectProblem(`${problem}: add --save-to=DIR to recover it`);
  const path = `${saveTo}/${suspect.etag}`;
  await Deno.mkdir(saveTo, { recursive: true });
  await Deno.writeFile(path, ReadableStream.from(check.pass(original.body)), { mode: 0o600 });
  throw new ObjectProblem(`${problem}: its content is in ${path}, so you can delete the version`);
}

/** Finds the original by its key and its ETag, so that later changes in MinIO do not matter. */
async function fromDrives(config: Config): Promise<FindOriginal> {
  const layout = await openLayout((config.importFrom ?? "").split(","), config, print);
  const source = new MinioDir(layout, new Account());
  await source.listBuckets();
  return async ({ bucket, key, etag, size, meta }) => {
    const objects = (await source.listVersions(bucket, key))
      .flatMap((version) => version.kind === "object" ? [version.object] : []);
    const found = objects.find((object) =>
      object.etag === etag && object.size === size &&
      (object.meta.encryption === undefined) === (meta.encryption === undefined)
    );
    return found ? await source.open(found) : "MinIO's drives do not have it: try --erasure";
  };
}

function fromStoredBytes(store: Store<unknown>, erasure: string, partBytes?: number): FindOriginal {
  const [dataShards = 0, parityShards = 0] = erasure.split("+").map(Number);
  return async (suspect) => {
    if (suspect.meta.encryption !== undefined) return "it is encrypted, so it needs --from";
    const read = async (start: number, length: number) => {
      using object = await store.open(suspect);
      return await new Response(object.body({ start, end: start + length - 1 })).bytes();
    };
    const found = await unscramble(suspect, read, { dataShards, parityShards }, partBytes);
    if (found === undefined) {
      return "no arrangement of its bytes has its ETag: check --erasure and --part-size";
    }
    return {
      ...found,
      info: { ...withMeta(suspect, suspect.meta), partCount: found.parts.length },
      evidence: { kind: "hash", hash: suspect.etag },
      [Symbol.dispose]: () => {},
    };
  };
}
