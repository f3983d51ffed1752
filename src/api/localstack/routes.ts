/** The routes under `/_localstack` for which set-ups wait. Only `zs3 localstack` has them. */

import type { Handler } from "../../base/http/http_port.ts";
import { authorityOf, splitUrl } from "../../base/http/incoming_request.ts";
import type { Log } from "../../base/log.ts";
import { needMainThread } from "../../base/main_thread_needed.ts";
import { VERSION } from "../../base/version.ts";
import type { ObjectStore } from "../../store/object_store.ts";
import { HealthCheck } from "../admin/health.ts";
import type { Reply } from "../protocol/reply.ts";
import { bucketOfHost } from "../s3/recognize.ts";
import { hasForeignHost } from "../s3/web_pages.ts";
import { withImpliedDomain } from "./hosts.ts";
import { type InitStatus, readInitStatus, STAGES } from "./init_status.ts";
import { findService, ORDINARY_SERVICES, refuseService } from "./other_services.ts";
import type { SqsUpstream } from "./sqs/sqs_upstream.ts";

export interface RouteOptions {
  readonly store: Pick<ObjectStore, "findOutage">;
  readonly log: Log;
  readonly domains: readonly string[];
  readonly isWorker: boolean;
  /** Whether LocalStack would have started S3 without an init script. */
  readonly isRunning: boolean;
  readonly initStatusFile: string | undefined;
  /** Returns the service that gets SQS's calls, if the operator has named one. */
  readonly openSqs?: (() => Promise<SqsUpstream>) | undefined;
}

type Describe = (
  init: InitStatus,
  options: RouteOptions,
  used: ReadonlySet<string>,
) => object | Promise<object>;

const SERVICES: readonly string[] = ["iam", "kms", "s3", "s3control", "sts"];
const ABOUT = { edition: "community", version: `zs3 ${VERSION}` };

const ROUTES: ReadonlyMap<string, Describe> = new Map<string, Describe>([
  ["/health", describeHealth],
  ["/_localstack/health", describeHealth],
  ["/_localstack/info", () => ABOUT],
  ["/_localstack/init", (init) => init],
  ...STAGES.map((stage): [string, Describe] => [
    `/_localstack/init/${stage.toLowerCase()}`,
    ({ completed, scripts }) => ({
      completed: completed[stage],
      scripts: scripts.filter((script) => script.stage === stage),
    }),
  ]),
]);

/**
 * Answers LocalStack's routes, with 503 while zs3 is unhealthy. Answers calls to KMS, refuses
 * those to the services that zs3 lacks, and passes the remaining requests to `handle`.
 */
export function withLocalStackRoutes(handle: Handler, options: RouteOptions): Handler {
  const health = new HealthCheck(options.store);
  // The main thread answers the routes, and gets all requests until the server is under load.
  const used = new Set<string>();
  let answerKms: ((request: Request) => Promise<Reply>) | undefined;
  return async (request, info) => {
    const service = findService(request);
    const describe = findRoute(request, options.domains);
    if (service !== undefined && SERVICES.includes(service)) used.add(service);
    if (service === "sqs" && options.openSqs !== undefined) {
      used.add(service);
      return await handle(request, info);
    }
    if (service === "kms") {
      if (options.isWorker) needMainThread();
      const { createKmsHandler } = await import("./kms_handler.ts");
      answerKms ??= createKmsHandler(options);
      return (await answerKms(request)).toResponse(info.createResponse);
    }
    if (service !== undefined && !ORDINARY_SERVICES.includes(service)) {
      options.log.notice(`A call to the service ${service} was refused. zs3 provides only S3.`);
      return refuseService(service, request).toResponse(info.createResponse);
    }
    if (describe === undefined) return await handle(request, info);
    if (options.isWorker) needMainThread();
    const { method } = request;
    const reply = await health.answer({ method, rawPath: "/_zs3/health", rawQuery: "" });
    if (reply.status !== 200) return reply.toResponse(info.createResponse);
    const document = await describe(await readInitStatus(options.initStatusFile), options, used);
    return new Response(method === "HEAD" ? null : toPythonJson(document), {
      headers: { "content-type": "application/json", "cache-control": "no-store" },
    });
  };
}

function findRoute(request: Request, domains: readonly string[]): Describe | undefined {
  const { rawPath, rawQuery } = splitUrl(request.url);
  const { method, headers } = request;
  const isReserved = rawPath.startsWith("/_localstack/");
  const describe = ROUTES.get(isReserved ? rawPath.toLowerCase().replace(/\/$/, "") : rawPath);
  // `/health` is also the address of a bucket, which clients sign or list with parameters.
  const isRoute = describe !== undefined && (method === "GET" || method === "HEAD") &&
    (isReserved || (!headers.has("authorization") && ["", "reload"].includes(rawQuery))) &&
    !bucketOfHost(authorityOf(request), withImpliedDomain(domains, request));
  if (!isRoute) return undefined;
  // A page that rebinds its name to this server must not learn the names of the scripts.
  const isPrivate = rawPath.toLowerCase().startsWith("/_localstack/init");
  return isPrivate && hasForeignHost(request.url, withImpliedDomain(domains, request))
    ? undefined
    : describe;
}

/**
 * Reports the states for which health checks search. A service of LocalStack is `available` until
 * its first request, which usually comes from an init script, and `running` afterward. SQS is in
 * the state `error` while its service does not answer.
 */
async function describeHealth(
  { completed, scripts }: InitStatus,
  { isRunning, openSqs }: RouteOptions,
  used: ReadonlySet<string>,
): Promise<object> {
  const hasScripts = scripts.some(({ stage }) => stage === "READY");
  // A check for `running` must not pass while the scripts are still creating buckets.
  const wasUsed = (name: string): boolean =>
    completed["READY"] === true && (used.has(name) || (name === "s3" && hasScripts));
  const stateOf = (name: string): string => isRunning || wasUsed(name) ? "running" : "available";
  const services = Object.fromEntries(SERVICES.map((name) => [name, stateOf(name)]));
  const sqs = await openSqs?.();
  if (sqs !== undefined) services["sqs"] = await sqs.isAnswering() ? stateOf("sqs") : "error";
  // LocalStack reported the scripts in `features` before version 2.
  const features = { initScripts: completed["READY"] ? "initialized" : "initializing" };
  return { services, features, ...ABOUT };
}

/** Puts a space after each separator, because health checks use `grep '"s3": "running"'`. */
function toPythonJson(value: object): string {
  return JSON.stringify(value, undefined, 1).replace(/(?<=,)\n */g, " ").replace(/\n */g, "");
}
