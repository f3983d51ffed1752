/** A `deno lint` plugin that enforces the import order described in src/README.md. */

import { dirname, relative, resolve, sep } from "node:path";
import { fileURLToPath } from "node:url";

const SOURCE_DIR = fileURLToPath(new URL("../../src", import.meta.url));

const MODEL = ["base", "store"];
const JOBS = [...MODEL, "jobs"];
const COPIES = [...JOBS, "copies"];
const TRANSPORT = [...JOBS, "cluster/transport"];
const DHT = [...TRANSPORT, "cluster/dht"];
const MEMBERS = [...DHT, "cluster/members"];
const BLOCK_MODEL = [...MEMBERS, "cluster/blocks"];
const BLOCK_STATE = [...BLOCK_MODEL, "cluster/blocks/placement", "cluster/blocks/ledger"];
const EXCHANGE = [...BLOCK_STATE, "cluster/blocks/exchange"];
const BLOCK_PARTS = [
  ...EXCHANGE,
  "cluster/blocks/disks",
  "cluster/blocks/blobs",
  "cluster/blocks/upkeep",
];
const BLOCKS = [...BLOCK_PARTS, "cluster/blocks/node"];
const ENGINES = [...BLOCKS, "cluster/peers", "cluster/postgres", "standalone"];
const AUTH = [...COPIES, "api/protocol", "api/auth"];
/** The only files and folder of the server that browser code may import. */
const MARKS = "base/marks.ts";
const MEMBER_USERS = "api/access/member_users.ts";
const ACTION_NAMES = "api/access/actions";
const ACCESS = [...AUTH, "api/access", MEMBER_USERS, ACTION_NAMES];
const OPERATIONS = [...ACCESS, "api/s3", "api/iam"];
const ADMIN = [...OPERATIONS, "api/admin"];
const PARTS = [...ADMIN, "api/admission", "api/localstack", "api/testing"];
const STATE = [...PARTS, "api/server_state.ts"];
/** The part of `api` that other layers may import. Only the dispatcher imports its four leaves. */
const API = [...STATE, "api"];

/** The layers that each layer may import, in addition to itself. */
const ALLOWED_IMPORTS: Readonly<Record<string, readonly string[]>> = {
  "base": [],
  "store": ["base"],
  "jobs": MODEL,
  "copies": JOBS,
  "standalone": JOBS,
  "cluster/transport": JOBS,
  "cluster/dht": TRANSPORT,
  "cluster/members": DHT,
  "cluster/blocks": MEMBERS, // The interfaces that all of its folders share.
  "cluster/blocks/disks": BLOCK_MODEL,
  "cluster/blocks/placement": BLOCK_MODEL,
  "cluster/blocks/ledger": BLOCK_MODEL,
  "cluster/blocks/exchange": BLOCK_STATE,
  "cluster/blocks/blobs": EXCHANGE,
  "cluster/blocks/upkeep": EXCHANGE,
  "cluster/blocks/node": BLOCK_PARTS,
  "cluster/peers": BLOCKS,
  "cluster/postgres": BLOCKS,
  "api": [...STATE, "api/cache", "api/console", "api/minio", "api/share"], // The dispatcher.
  "api/protocol": JOBS,
  "api/auth": [...JOBS, "api/protocol"],
  "api/admission": AUTH,
  "api/access": [...AUTH, ACTION_NAMES],
  [ACTION_NAMES]: [],
  [MEMBER_USERS]: [],
  "api/s3": ACCESS,
  "api/iam": ACCESS,
  "api/admin": OPERATIONS,
  "api/localstack": ADMIN,
  "api/testing": ADMIN,
  "api/server_state.ts": PARTS,
  "api/cache": STATE,
  "api/console": STATE,
  "api/minio": STATE,
  "api/share": STATE,
  "console": ["base", ...API.filter((layer) => !COPIES.includes(layer))],
  "console/app": [MEMBER_USERS, ACTION_NAMES],
  "manual": [],
  "server": [...ENGINES, ...API, "console"],
  "cli": [...ENGINES, ...API, "server", "manual"],
  "mod.ts": ["server"], // The library's entry point is the only file outside the folders.
};

/** The parts of `copies` that write and read copies. Each may import only those before it. */
const COPY_ORDER = [
  "copies/replication/format",
  "copies/replication/past",
  "copies/restore/plan",
  "copies/restore/restore.ts",
  "copies/restore/read_back.ts",
  "copies/replication/targets",
  "copies/replication/sync",
  "copies/replication/bucket",
  "copies/replication/mirror",
  "copies/replication/server",
  "copies/replication/sites.ts",
  "copies/restore/sources",
  "copies/restore/writers",
  "copies/restore", // The other presets.
  "copies/replication/verify",
  "copies/replication/setup",
  "copies/replication/upkeep",
  "copies/replication/erase",
  "copies/replication", // The job itself.
];

/** The parts of the standalone engine. Each may import only those before it. */
const STANDALONE_ORDER = [
  "standalone/catalog",
  "standalone/files",
  "standalone/journal",
  "standalone/objects",
  "standalone/maintenance",
  "standalone/file_index.ts",
  "standalone/workers",
  "standalone", // The files that open the store.
];

/** The parts of a cluster of peers. Each may import only those before it. */
const PEERS_ORDER = [
  "cluster/peers/records",
  "cluster/peers/rules.ts",
  "cluster/peers/membership",
  "cluster/peers/placement.ts",
  "cluster/peers/consensus",
  "cluster/peers/index",
  "cluster/peers/maintenance",
  "cluster/peers", // The files that assemble and run a node.
];

/** The parts of the server. Each may import only those before it. */
const SERVER_ORDER = [
  "server/config",
  "server/metrics",
  "server/log",
  "server/ports",
  "server/memory",
  "server/buckets.ts",
  "server/deployments",
  "server/keys",
  "server/configured_server.ts",
  "server/workers",
  "server/recovery",
  "server/background",
  "server/testing",
  "server/caches.ts",
  "server/reload.ts",
  "server/renew_secrets.ts",
  "server/open_deployment.ts",
  "server/server_status.ts",
  "server/operator_view.ts",
  "server/create_handler.ts",
  "server/start_listening.ts",
  "server/start_server.ts",
  "server", // The library.
];

/**
 * The orders within a layer, by the page that describes each. A file belongs to the first entry
 * that contains it, so the entry for a folder's remaining files comes last.
 */
const ORDERS = {
  "src/cluster/README.md": PEERS_ORDER,
  "src/copies/README.md": COPY_ORDER,
  "src/server/README.md": SERVER_ORDER,
  "src/standalone/README.md": STANDALONE_ORDER,
};

/** `look` reruns its callback, so only the code that is written for that may use it. */
const LOOKUPS = "base/disk/lookups.ts";
const LOOKUP_LAYERS = ["base", "standalone"];

const plugin: Deno.lint.Plugin = {
  name: "project",
  rules: {
    layers: {
      create(context) {
        const check = (node: { source: Deno.lint.Expression | null }): void => {
          const { source } = node;
          if (isSharedType(context.filename, node)) return;
          if (source?.type !== "Literal" || typeof source.value !== "string") return;
          const message = findViolation(context.filename, source.value);
          if (message !== undefined) context.report({ node: source, message });
        };
        return {
          ImportDeclaration: check,
          ImportExpression: check,
          ExportAllDeclaration: check,
          ExportNamedDeclaration: check,
          // The compiler cannot catch this, because the shared types need Deno's declarations.
          'MemberExpression[object.name="Deno"]'(node: Deno.lint.MemberExpression) {
            if (!isBrowserCode(context.filename)) return;
            context.report({ node, message: "browser code must not use the Deno namespace" });
          },
        };
      },
    },
  },
};
export default plugin;

/**
 * Returns whether `node` is an `import type` in browser code. Such a declaration may name any
 * layer, because it adds nothing to the bundle.
 */
function isSharedType(file: string, node: object): boolean {
  return "importKind" in node && node.importKind === "type" && isBrowserCode(file);
}

function isBrowserCode(file: string): boolean {
  return findLayer(sourcePath(file)) === "console/app";
}

/** Returns why `file` must not import `specifier`, or undefined if the import is allowed. */
function findViolation(file: string, specifier: string): string | undefined {
  const importer = sourcePath(file);
  if (importer.startsWith("../") || !specifier.startsWith(".")) return undefined;
  const from = findLayer(importer);
  if (from === undefined) return `src/${importer} is in no layer; see src/README.md`;
  const imported = sourcePath(resolve(dirname(file), specifier));
  if (imported === LOOKUPS && !LOOKUP_LAYERS.includes(from)) {
    return `${from} must not use look; call base/disk/disk_queries.ts, or a method of the engine`;
  }
  if (importer === MARKS) return `${MARKS} must import nothing, because browser code uses it`;
  if (from === "console/app" && imported === MARKS) return undefined;
  const to = findLayer(imported);
  if (to === from) return findOrderViolation(importer, imported);
  if (to !== undefined && ALLOWED_IMPORTS[from]?.includes(to)) return undefined;
  return `${from} must not import ${to ?? imported}; see src/README.md`;
}

function findOrderViolation(importer: string, imported: string): string | undefined {
  for (const [page, order] of Object.entries(ORDERS)) {
    const rankOf = (path: string) => order.findIndex((it) => `${path}/`.startsWith(`${it}/`));
    const from = rankOf(importer);
    const to = rankOf(imported);
    if (from !== -1 && to > from) return `${order[from]} must not import ${order[to]}; see ${page}`;
  }
}

function sourcePath(file: string): string {
  return relative(SOURCE_DIR, resolve(file)).replaceAll(sep, "/");
}

/** Finds the most specific layer, so that `console/app` takes precedence over `console`. */
function findLayer(path: string): string | undefined {
  const found = Object.keys(ALLOWED_IMPORTS).findLast((name) => `${path}/`.startsWith(`${name}/`));
  // These two layers consist of loose files, so a new folder in them needs its own entry.
  const isFlat = found === "api" || found === "cluster/blocks";
  return isFlat && dirname(path) !== found ? undefined : found;
}
