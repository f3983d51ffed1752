/** The table of zs3's own endpoints under `/_zs3/`, with the permission that each one requires. */

import { accessDenied, S3Error } from "../base/errors.ts";
import type { Handler } from "../base/http/http_port.ts";
import { splitUrl } from "../base/http/incoming_request.ts";
import { isFromThisMachine } from "../base/http/this_machine.ts";
import type { EndpointName } from "../base/log.ts";
import {
  type AdminRequest,
  requireAdmin,
  requireCommand,
  requirePermission,
  requireTester,
  requireUserCommand,
} from "./admin/admin_request.ts";
import * as node from "./admin/node_endpoints.ts";
import * as operator from "./admin/operator_endpoints.ts";
import * as past from "./admin/past_endpoints.ts";
import { findPublicAddress } from "./admin/public_address.ts";
import * as restore from "./admin/restore_endpoint.ts";
import { answerFolders } from "./console/folders.ts";
import { answerPermissions } from "./console/permissions.ts";
import type { Authentication } from "./auth/authenticate.ts";
import { DEFAULT_KEY_PAIR } from "./auth/keyring.ts";
import type { Reply } from "./protocol/reply.ts";
import type { ServerState } from "./server_state.ts";

export interface OwnRequest extends AdminRequest {
  readonly state: ServerState;
  /** The server's handler, for requests that an endpoint makes on behalf of its caller. */
  readonly handle: Handler;
}

export interface Endpoint extends Traits {
  /** The method. GET includes HEAD. */
  readonly method: "GET" | "POST";
  /** The path after `/_zs3/`. A path that ends in a slash is a prefix. */
  readonly path: string;
  /** Checks the permission, and returns a `Reply` or a value to send as JSON. */
  readonly run: (request: OwnRequest) => Promise<unknown>;
}

interface Traits {
  /** The operation's name in the log and the metrics. */
  readonly name: EndpointName;
  /** The kind of server that has the endpoint. By default all have it. */
  readonly onlyWith?: "cluster" | "testing";
  /** Marks an endpoint that is unavailable until its node has joined the cluster. */
  readonly needsStore?: true;
  /** Marks a path that addresses an object under the host name of a bucket. */
  readonly yieldsToBucket?: true;
}

/** Throws unless the caller may use an endpoint. The endpoint's handler receives the result. */
type Permission<Proof = unknown> = (request: OwnRequest) => Proof | Promise<Proof>;

const SIGN = "Sign the request, as zs3's commands do with ZS3_ACCESS_KEY and ZS3_SECRET_KEY.";
const SEND_TOKEN = "Set ZS3_METRICS_TOKEN on the server, and send its value as a bearer token.";

const ANYONE: Permission = () => {};
/** Any valid credentials, including those of IAM users. */
const SIGNED = (request: OwnRequest) => requirePermission(request, []);
const SERVER_INFO: Permission = (request) => requirePermission(request, ["ServerInfo"]);
/** The log has both requests and server messages, which MinIO's policies grant separately. */
const LOG: Permission = (request) => requirePermission(request, ["ServerTrace", "ConsoleLog"]);
const ADMIN = requireAdmin;
const COMMAND = requireCommand;
const USER_COMMAND = requireUserCommand;
const TESTER = requireTester;
const SCRAPER: Permission = (request) =>
  operator.mayScrape(present(request.state.admin).operator, request.raw) ||
  localOr(ADMIN, SEND_TOKEN)(request);

const NODE = { onlyWith: "cluster" } as const;
const STORE = { needsStore: true, yieldsToBucket: true } as const;
const CACHE: Traits = { name: "ChangeCache", ...STORE };
const RESTORE: Traits = { name: "Restore", ...STORE };
const MOVE: Traits = { name: "Move", ...STORE };
const REPLICATION: Traits = { name: "Replication", yieldsToBucket: true };
const TESTING: Traits = { name: "Testing", onlyWith: "testing", yieldsToBucket: true };

export const ENDPOINTS: readonly Endpoint[] = [
  row("GET", "health", ANYONE, answerHealth, { name: "Health" }),
  row("GET", "metrics", SCRAPER, ofServer(operator.answerMetrics), { name: "Metrics" }),
  row("GET", "status", localOr(SERVER_INFO), ofServer((view) => view.status()), { name: "Status" }),
  row("GET", "history", localOr(SERVER_INFO), ofServer(operator.readHistory), { name: "History" }),
  // These two name users and objects, so other users of this machine must not read them.
  row("GET", "cache-stats", SERVER_INFO, ofServer(operator.reportCaches), {
    name: "CacheStats",
  }),
  row("GET", "log", LOG, ofServer(operator.readLog), { name: "RecentLog" }),
  row("POST", "scrub", COMMAND, ofServer(operator.startScrub), { name: "Scrub" }),
  row("POST", "rekey", COMMAND, ofServer(operator.rekey), { ...RESTORE, name: "Rekey" }),
  row("POST", "repair", COMMAND, ofServer(operator.repair), { ...RESTORE, name: "Repair" }),
  row("POST", "restore", USER_COMMAND, ofServer(restore.run), RESTORE),
  row("GET", "restore/jobs", SIGNED, ofServer(restore.listJobs), RESTORE),
  row("POST", "restore/cancel", USER_COMMAND, ofServer(restore.cancel), RESTORE),
  row("GET", "restore/directories", ADMIN, ofServer(restore.listDirectories), RESTORE),

  // Any credentials can sign a link. Each folder and each object is authorized on its own.
  row("GET", "address", SIGNED, ofServer(findPublicAddress), { name: "Address", ...STORE }),
  row("GET", "folders", SIGNED, answerFolders, { name: "ListFolders", ...STORE }),
  row("GET", "permissions", SIGNED, permissions, { name: "Permissions", ...STORE }),
  row("GET", "public-access", SIGNED, publicAccess, { ...RESTORE, name: "PublicAccess" }),
  row("POST", "consequences", USER_COMMAND, consequences, { ...RESTORE, name: "Consequences" }),
  row("POST", "zip", SIGNED, answerZip, { name: "DownloadZip", needsStore: true }),
  row("POST", "share", USER_COMMAND, createLink, { ...RESTORE, name: "Share" }),
  row("POST", "move", USER_COMMAND, ofMoves("run"), MOVE),
  row("GET", "move/jobs", SIGNED, ofMoves("listJobs"), MOVE),
  row("POST", "move/cancel", USER_COMMAND, ofMoves("cancel"), MOVE),
  row("GET", "restore/reach", SIGNED, past.reach, RESTORE),
  row("POST", "restore/list", USER_COMMAND, ofServer(past.list), RESTORE),
  row("POST", "restore/moments", USER_COMMAND, ofServer(past.listMoments), RESTORE),
  row("GET", "restore/content", SIGNED, ofServer(past.read), RESTORE),

  row("POST", "caches/create", COMMAND, changeCache("create"), CACHE),
  row("POST", "caches/clear", COMMAND, changeCache("clear"), CACHE),
  row("POST", "caches/remove", COMMAND, changeCache("remove"), CACHE),
  row("POST", "artifacts/create", COMMAND, changeCache("createArtifacts"), CACHE),
  row("POST", "artifacts/list", COMMAND, changeCache("listArtifacts"), CACHE),

  // The server's status contains the same reports, so the same permission grants them.
  row("GET", "replication", SERVER_INFO, ofReplication("report"), REPLICATION),
  row("GET", "replication/verify", ADMIN, ofReplication("verify"), REPLICATION),
  row("POST", "replication/add", COMMAND, ofReplication("add"), REPLICATION),
  row("POST", "replication/remove", COMMAND, ofReplication("remove"), REPLICATION),
  row("POST", "replication/wait", COMMAND, ofReplication("wait"), REPLICATION),
  row("POST", "replication/prune", COMMAND, ofReplication("prune"), REPLICATION),
  row("POST", "replication/accept-losses", COMMAND, ofReplication("acceptLosses"), REPLICATION),
  row("POST", "replication/accept", COMMAND, ofReplication("accept"), REPLICATION),
  row("POST", "replication/erase", COMMAND, ofReplication("erase"), REPLICATION),
  row("POST", "replication/expire", COMMAND, ofReplication("expire"), REPLICATION),
  row("POST", "replication/sheet", COMMAND, ofReplication("sheet"), REPLICATION),
  row("POST", "replication/check-key", COMMAND, ofReplication("checkKey"), REPLICATION),

  row("GET", "ping", localOr(ADMIN), ofNode(node.ping), { name: "Ping", ...NODE }),
  row("GET", "peers", localOr(ADMIN), ofNode(node.listPeers), { name: "Peers", ...NODE }),
  row("GET", "providers/", localOr(ADMIN), ofNode(node.locate), { name: "Providers", ...NODE }),
  row("GET", "nodes/safe-to-stop", localOr(ADMIN), ofNode(node.checkStop), {
    name: "SafeToStop",
    ...NODE,
  }),
  row("POST", "nodes/drain", COMMAND, ofNode(node.remove), { name: "RemoveNode", ...NODE }),
  row("GET", "nodes/removal", ADMIN, ofNode(node.readRemoval), { name: "RemoveNode", ...NODE }),
  row("POST", "nodes/confirm", COMMAND, ofNode(node.confirm), { name: "ConfirmCluster", ...NODE }),
  row("POST", "nodes/add-users", COMMAND, ofNode(node.addUsers), { name: "AddUsers", ...NODE }),

  row("GET", "testing/requests", TESTER, answerTesting, TESTING),
  row("POST", "testing/reset", TESTER, answerTesting, TESTING),
  row("POST", "testing/inject", TESTER, answerTesting, TESTING),
  row("POST", "testing/advance-clock", TESTER, answerTesting, TESTING),
];

export function noSuchEndpoint(): S3Error {
  return new S3Error("NoSuchKey", { message: "There is no such admin endpoint." });
}

function row<Proof>(
  method: Endpoint["method"],
  path: string,
  permit: Permission<Proof>,
  answer: (request: OwnRequest, proof: Proof) => unknown,
  traits: Traits,
): Endpoint {
  return {
    method,
    path,
    ...traits,
    run: async (request) => answer(request, await permit(request)),
  };
}

/**
 * Admits unsigned requests from this machine, but only while the server has the default
 * credentials. A proxy on this machine can make any request look local.
 */
function localOr(permit: Permission, advice: string = SIGN): Permission {
  return async (request) => {
    const { raw, info, rawPath } = request;
    if (hasDefaultKeys(request) && isFromThisMachine(raw, info.remoteAddr)) return;
    try {
      await permit(request);
    } catch (error) {
      const isUnsigned = request.progress.caller?.kind === "anonymous" ||
        /^Bearer /i.test(raw.headers.get("authorization") ?? "");
      if (!(error instanceof S3Error && isUnsigned)) throw error;
      const scope = hasDefaultKeys(request) ? "" : ", even on the server's own machine";
      throw accessDenied(`${rawPath} needs valid credentials${scope}. ${advice}`);
    }
  };
}

/** `usesDefaultKeys` describes the start, and a reload may have replaced the credentials since. */
function hasDefaultKeys({ services, auth: { keyring } }: OwnRequest): boolean {
  const { accessKeyId, secretKey } = DEFAULT_KEY_PAIR;
  return services.usesDefaultKeys && keyring.find(accessKeyId)?.secretKey === secretKey;
}

type Answer = (request: OwnRequest) => unknown;

function ofServer<Proof>(
  answer: (view: operator.OperatorView, request: OwnRequest, proof: Proof) => unknown,
): (request: OwnRequest, proof: Proof) => unknown {
  return (request, proof) => answer(present(request.state.admin).operator, request, proof);
}

function permissions(request: OwnRequest, signer: Authentication): unknown {
  return answerPermissions(request, signer, (bucket) => isReadOnly(request, bucket));
}

function isReadOnly({ state }: OwnRequest, bucket: string): boolean {
  return state.admin?.operator.caches.findFolder(bucket)?.isReadOnly === true;
}

function ofNode(answer: (view: node.ClusterView, request: AdminRequest) => unknown): Answer {
  return (request) => answer(present(request.state.admin?.cluster), request);
}

function present<Part>(part: Part | undefined): Part {
  if (part === undefined) throw noSuchEndpoint();
  return part;
}

function answerHealth({ state, raw }: OwnRequest): Promise<Reply> {
  return state.health.answer({ method: raw.method, ...splitUrl(raw.url) });
}

function answerTesting(request: OwnRequest, authentication: Authentication): Promise<object> {
  return present(request.state.testing).answer(request, authentication);
}

// These modules are imported on first use, because most servers never get such a request.

async function answerZip(request: OwnRequest, authentication: Authentication): Promise<Reply> {
  const zip = await import("./console/answer_zip.ts");
  return await zip.answerZip(request.state, request, authentication, request.handle);
}

async function publicAccess(request: OwnRequest, signer: Authentication): Promise<object> {
  const { answerPublicAccess } = await import("./console/public_access.ts");
  return await answerPublicAccess(request, signer, (bucket) => isReadOnly(request, bucket));
}

async function consequences(request: OwnRequest, signer: Authentication): Promise<object> {
  return await (await import("./console/consequences.ts")).answerConsequences(request, signer);
}

async function createLink(request: OwnRequest, signer: Authentication): Promise<object> {
  return await (await import("./share/create_link.ts")).createLink(request, signer);
}

function ofMoves(name: keyof typeof import("./console/move/move_endpoints.ts")) {
  return ofServer<Authentication>(async (view, request, signer) =>
    (await import("./console/move/move_endpoints.ts"))[name](view, request, signer)
  );
}

function changeCache(action: "create" | "clear" | "remove" | "createArtifacts" | "listArtifacts") {
  return ofServer(async (view, request) =>
    (await import("./admin/caches/cache_endpoints.ts"))[action](view, request)
  );
}

function ofReplication(name: keyof typeof import("./admin/replication_endpoints.ts")): Answer {
  return async (request) => (await import("./admin/replication_endpoints.ts"))[name](request);
}
