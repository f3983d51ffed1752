/** Finds, lists, describes and changes users, groups and roles, which have much in common. */

import {
  arnOf,
  type Group,
  type Holder,
  type Identities,
  policyArn,
  type Role,
  type User,
} from "../../access/identities/identities.ts";
import { type ActionCall, type Actions, actionsOn, type Result, type Subject } from "./action.ts";
import { absent, conflict, describeTags, requireNamed, requireNew } from "./results.ts";
import { invalid } from "./input.ts";
import { newEntity } from "../../access/identities/access_keys.ts";
import { requirePolicy } from "./policies.ts";

/** The kinds of entity that can have policies, as operations and parameters spell them. */
interface Holders {
  readonly User: User;
  readonly Group: Group;
  readonly Role: Role;
}

export type Noun = keyof Holders;

const KINDS = { User: "user", Group: "group", Role: "role" } as const;
const ID_PREFIXES = { User: "AIDA", Group: "AGPA", Role: "AROA" } as const;

/**
 * Returns the subject that the parameter `NOUNName` names. If that entity does not exist yet, its
 * ARN uses the request's `Path`.
 */
export function named<N extends Noun>(noun: N, defaultName = ""): Subject<Holders[N]> {
  return {
    require: ({ input, identities }) =>
      requireNamed(holdersOf(identities, noun), input, `${noun}Name`),
    resourceOf({ input, identities }) {
      const name = input.get(`${noun}Name`) ?? defaultName;
      const found = holdersOf(identities, noun).find((item) => item.name === name);
      return arnOf(KINDS[noun], found ?? { name, path: input.get("Path") ?? "/" });
    },
  };
}

/** Returns the fields that every new user, group or role has. */
export function newHolder(noun: Noun, name: string, call: ActionCall): Holder {
  const entity = newEntity(call, ID_PREFIXES[noun], name);
  return { ...entity, path: call.input.path(), inline: [], attached: [] };
}

/** Describes a user, group or role. `own` has the members that only its kind has. */
export function describeHolder(noun: Noun, holder: Holder, own?: Result): Result {
  const { path, name, id, createdMs, boundary, tags } = holder;
  return {
    Path: path,
    [`${noun}Name`]: name,
    [`${noun}Id`]: id,
    Arn: arnOf(KINDS[noun], holder),
    CreateDate: new Date(createdMs),
    ...own,
    PermissionsBoundary: boundary &&
      { PermissionsBoundaryType: "Policy", PermissionsBoundaryArn: boundary },
    Tags: noun === "Group" ? undefined : describeTags(tags),
  };
}

/** Defines UpdateUser or UpdateGroup, which changes the name and the path. */
export function updateAction(noun: "User" | "Group", subject: Subject<Holder>): Actions {
  const updated: Subject<Holder> = {
    ...subject,
    nextResourceOf({ input, identities }) {
      const old = holdersOf(identities, noun).find(({ name }) => name === input.get(`${noun}Name`));
      const name = input.get(`New${noun}Name`) ?? old?.name ?? "";
      return arnOf(KINDS[noun], { name, path: input.get("NewPath") ?? old?.path ?? "/" });
    },
  };
  return actionsOn(updated, {
    [`Update${noun}`](holder, { input, identities, isConfigured }) {
      if (input.has(`New${noun}Name`)) {
        const name = input.requireName(`New${noun}Name`);
        requireNew(holdersOf(identities, noun).filter((other) => other !== holder), name);
        if (noun === "User" && isConfigured(name)) {
          throw invalid(`${name} is an access key of the configuration.`);
        }
        holder.name = name;
      }
      if (input.has("NewPath")) holder.path = input.path("NewPath");
    },
  });
}

/** Defines the operations on the managed policy that limits what a user or role can be granted. */
export function boundaryActions(noun: "User" | "Role", subject: Subject<Holder>): Actions {
  return actionsOn(subject, {
    [`Put${noun}PermissionsBoundary`](holder, call) {
      holder.boundary = requireBoundary(call);
    },
    [`Delete${noun}PermissionsBoundary`](holder) {
      if (holder.boundary === undefined) absent(`The permissions boundary of ${holder.name}`);
      holder.boundary = undefined;
    },
  });
}

/** Returns the boundary that a new user or role is given, if any. Throws NoSuchEntity. */
export function findBoundary(call: ActionCall): string | undefined {
  return call.input.has("PermissionsBoundary") ? requireBoundary(call) : undefined;
}

function requireBoundary({ input, identities }: ActionCall): string {
  return policyArn(requirePolicy(identities, input, "PermissionsBoundary"));
}

/** Throws DeleteConflict if the entity still has attached or inline policies. */
export function requireWithoutPolicies({ attached, inline }: Holder): void {
  if (attached.length > 0) throw conflict("Cannot delete entity, must detach all policies first.");
  if (inline.length > 0) throw conflict("Cannot delete entity, must delete policies first.");
}

function holdersOf<N extends Noun>(identities: Identities, noun: N): readonly Holders[N][] {
  return identities[`${KINDS[noun]}s`] as Holders[N][];
}
