/** The endpoints that create, clear and remove caches, for administrators. */

import { isOperatorBucketName } from "../../../store/names.ts";
import { accessKeyIdOf } from "../../auth/keyring.ts";
import { invalidArgument } from "../../protocol/invalid_argument.ts";
import type { Fields } from "../../protocol/json_fields.ts";
import type { Reply } from "../../protocol/reply.ts";
import type { Services } from "../../s3/call.ts";
import { type AdminRequest, requireAdmin } from "../admin_request.ts";
import { answerJson, readCommandBody, requireCommand } from "../json_endpoint.ts";
import type { OperatorView } from "../operator_endpoints.ts";
import { findPublicAddress } from "../public_address.ts";
import type { CreatedCache } from "./cache_types.ts";
import { clearCache, removeCache } from "./clear_cache.ts";
import { putCache } from "./put_cache.ts";
import { listToolSettings } from "./tool_settings.ts";

/** Answers `/_zs3/caches/create`, `clear` or `remove`. Never rejects. */
export function answerCacheCommand(
  view: OperatorView,
  services: Services,
  request: AdminRequest,
): Promise<Reply> {
  const { raw, rawPath, requestId, progress } = request;
  progress.operation = "ChangeCache";
  return answerJson(services, request, async () => {
    requireCommand(raw);
    const accessKeyId = accessKeyIdOf(requireAdmin(request).caller);
    const fields = await readCommandBody(request);
    const name = fields.string("name") ?? "";
    if (!isOperatorBucketName(name)) {
      throw invalidArgument(
        "The name of a cache must be a bucket name: up to 63 lowercase letters, digits, dots and hyphens.",
      );
    }
    if (rawPath.endsWith("/create")) {
      return await create(view, services, request, { name, fields, owner: accessKeyId });
    }
    const cause = { accessKeyId, address: progress.sender.address, requestId };
    const batch = { name, after: fields.string("after"), cause };
    fields.refuseOthers();
    if (rawPath.endsWith("/clear")) return await clearCache(services.store, batch);
    const removed = await removeCache(services, batch, view.caches.findFolder(name) !== undefined);
    const undone = removed.isBucketDeleted
      ? warnIfDeclared(view, name, "create the cache again")
      : [];
    return { ...removed, warnings: [...removed.warnings, ...undone] };
  });
}

async function create(
  view: OperatorView,
  services: Services,
  request: AdminRequest,
  { name, fields, owner }: { name: string; fields: Fields; owner: string | undefined },
): Promise<CreatedCache> {
  const spec = {
    name,
    ...view.caches.parseLimits({ size: fields.string("size"), unused: fields.string("unused") }),
    rotates: fields.boolean("rotates"),
    converts: fields.boolean("converts"),
  };
  const origin = fields.string("origin");
  fields.refuseOthers();
  if (origin !== undefined && URL.parse(origin)?.origin !== origin) {
    throw invalidArgument("origin must be a URL without a path.");
  }
  if (view.caches.findFolder(name)?.isReadOnly) {
    throw invalidArgument(`The bucket ${name} is read-only, so it cannot be a cache.`);
  }
  const address = origin ? { url: origin, warnings: [] } : findPublicAddress(view, request);
  const cache = await putCache(services, spec, owner);
  const losesTokens = spec.rotates && view.caches.findDeclaration(name)?.hasSecrets;
  const sizeWarning = view.caches.findSizeWarning(name, cache.bytes);
  const { region } = services;
  return {
    ...cache,
    url: `${address.url}/${name}`,
    settings: listToolSettings({ origin: address.url, name, region, token: cache.writeToken }),
    warnings: [
      ...cache.warnings,
      ...(sizeWarning === undefined ? [] : [sizeWarning]),
      ...(cache.outcome === "unchanged"
        ? []
        : warnIfDeclared(view, name, "restore its own limits")),
      ...(losesTokens ? warnIfDeclared(view, name, "restore its own secret keys") : []),
      ...address.warnings,
    ],
  };
}

function warnIfDeclared({ caches }: OperatorView, name: string, effect: string): string[] {
  const { setting } = caches.findDeclaration(name) ?? {};
  if (setting === undefined) return [];
  return [`the ${setting} setting will ${effect} at the next start: change ${name} there too`];
}
