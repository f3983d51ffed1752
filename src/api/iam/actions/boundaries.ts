/** Permissions boundaries: managed policies that limit what users and roles can be granted. */

import type { Holder } from "../../access/identities/identities.ts";
import { type ActionCall, type Actions, change, type ResourceOf, type Result } from "./action.ts";
import { absent, requireEntity } from "./entities.ts";
import { requireString } from "./input.ts";
import { requirePolicy } from "./policies.ts";

export function boundaryActions(noun: "User" | "Role", resourceOf: ResourceOf): Actions {
  return {
    [`Put${noun}PermissionsBoundary`]: change(resourceOf, (call) => {
      requireEntity(noun, call).boundary = requireBoundary(call);
    }),
    [`Delete${noun}PermissionsBoundary`]: change(resourceOf, (call) => {
      const holder = requireEntity(noun, call);
      if (holder.boundary === undefined) absent(`The permissions boundary of ${holder.name}`);
      holder.boundary = undefined;
    }),
  };
}

/** Returns the boundary that a new user or role is given, if any. Throws NoSuchEntity. */
export function findBoundary(call: ActionCall): string | undefined {
  return call.input.has("PermissionsBoundary") ? requireBoundary(call) : undefined;
}

export function describeBoundary({ boundary }: Holder): Result | undefined {
  if (boundary === undefined) return undefined;
  return { PermissionsBoundaryType: "Policy", PermissionsBoundaryArn: boundary };
}

function requireBoundary({ input, identities }: ActionCall): string {
  requirePolicy(identities, input, "PermissionsBoundary");
  return requireString(input, "PermissionsBoundary");
}
