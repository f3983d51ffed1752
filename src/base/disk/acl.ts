/**
 * Computes who has access to a file, by the rules of acl(5). zs3 does not know the members of
 * groups, so each result holds for any membership. A file's owner is never restricted, because the
 * owner can change the mode.
 */

import type { FileAccess } from "./files.ts";

/** The rights of a named user, a group or all other users, after the mask has been applied. */
interface Entry {
  readonly tag: "u" | "g" | "o";
  /** The user or group. It is undefined for the file's own group and for other users. */
  readonly id: number | undefined;
  readonly rights: number;
}

/** A possible user. Without a `uid`, it is one whom no entry names. */
interface User {
  readonly uid: number | undefined;
  readonly gids: ReadonlySet<number>;
}

export const READ = 4;
export const SEARCH = 1;

export function isSameAccess(a: FileAccess, b: FileAccess): boolean {
  return a.mode === b.mode && a.uid === b.uid && a.gid === b.gid && a.acl === b.acl &&
    a.defaultAcl === b.defaultAcl;
}

/** Returns whether every user has the right. */
export function isOpenToAll(access: FileAccess, right: number): boolean {
  return (commonRights(entriesOf(access)) & right) !== 0;
}

/** Returns the rights of the file's own group. With an ACL, the mode shows the mask instead. */
export function groupRightsOf(access: FileAccess): number {
  return commonRights(entriesOf(access).filter(isOwnGroup));
}

/** Returns the whole access ACL, including the entries that the mode shows. */
export function formatAcl({ mode, acl }: Pick<FileAccess, "mode" | "acl">): string {
  const [owner, group, other] = [mode >> 6, mode >> 3, mode].map(formatRights);
  return `u::${owner},${acl ? `${acl},m` : "g"}::${group},o::${other}`;
}

/** Returns the rights and the ACL of a folder that is created below this default ACL. */
export function inheritAcl(defaultAcl: string): Pick<FileAccess, "mode" | "acl"> {
  const entries = defaultAcl.split(",");
  // The mask, or else the group, precedes the entry for other users.
  const mode = [entries[0], ...entries.slice(-2)]
    .reduce((bits, entry = "") => bits << 3 | parseRights(entry), 0);
  return { mode, acl: entries.slice(1, -2).join(",") || undefined };
}

/**
 * Returns the access that lets in no new user when a file or folder moves from below the folders
 * `left` to below the folders `entered`. It is the same object if nothing has to change. The
 * `trusted` users, by default root and the server's, keep their rights.
 */
export function narrowForMove(
  access: FileAccess,
  left: readonly FileAccess[],
  entered: readonly FileAccess[],
  trusted: readonly number[] = [0, Deno.uid() ?? 0],
): FileAccess {
  const barriers = left.filter((folder) =>
    !isOpenToAll(folder, SEARCH) && !entered.some((it) => isSameAccess(it, folder))
  );
  if (barriers.length === 0) return access;
  const folders = [...barriers, ...entered];
  const gids = new Set([access, ...folders].flatMap((it) => idsOf(it, "g")));
  const unnamed = new Set(folders.flatMap((it) => idsOf(it, "u")))
    .difference(new Set([...idsOf(access, "u"), ...trusted]));
  const admitsNewUser = ({ tag, id }: Entry): boolean => {
    if (tag === "u" && (id === access.uid || trusted.some((uid) => uid === id))) return false;
    const possible = tag === "o" ? gids.difference(new Set(idsOf(access, "g"))) : gids;
    return (tag === "u" ? [id] : [undefined, ...unnamed]).some((uid) =>
      barriers.some((barrier) => {
        const user = findNewUser({ uid, gids: possible }, barrier, entered);
        return user !== undefined && (tag !== "g" || user.gids.has(id ?? access.gid));
      })
    );
  };
  return mapRights(
    access,
    (entry) => entry.rights === 0 || admitsNewUser(entry) ? 0 : entry.rights,
  );
}

/** Returns the access without the rights that some user lacks in `limit`. */
export function limitAccess(access: FileAccess, limit: FileAccess): FileAccess {
  if (access.acl === undefined && limit.acl === undefined) {
    return { ...access, mode: access.mode & (limit.mode | 0o700) };
  }
  const limits = namedEntriesOf(limit);
  const isNamed = ({ tag, id }: Entry): boolean =>
    tag !== "o" && idsOf(access, tag).some((it) => it === id);
  const unnamed = limits.filter((it) => !isNamed(it));
  const users = unnamed.filter(({ tag }) => tag === "u");
  return mapRights(access, ({ tag, id = access.gid, rights }) => {
    if (tag === "o") return rights & commonRights(unnamed);
    const same = limits.find((it) => it.tag === tag && it.id === id);
    const least = same?.rights ?? commonRights(limits.filter((it) => it.tag !== "u"));
    return rights & least & (tag === "g" ? commonRights(users) : 7);
  });
}

/** Returns an access for another group, whose members gain nothing. An ACL names the old group. */
export function withGroup(access: FileAccess, gid: number): FileAccess {
  const entries = namedEntriesOf(access).slice(1);
  const rights = commonRights(entries.filter(({ tag }) => tag !== "u"));
  const mode = access.mode & 0o1777; // A setgid folder would pass the wrong group on.
  const own = { tag: "g", id: undefined, rights } as const;
  const named = withEntries({ ...access, mode, gid }, [...entries, own]);
  return access.acl === undefined ? withoutAcl(named) : named;
}

/** Returns whether the file has an ACL or only one reader, so that its owner's name matters. */
export function needsOwner({ mode, acl }: Pick<FileAccess, "mode" | "acl">): boolean {
  return acl !== undefined || (mode & 0o044) === 0;
}

/** Returns an access for another owner. If `needsOwner` holds, its ACL names the old one. */
export function withOwner(access: FileAccess, uid: number): FileAccess {
  if (access.uid === 0 || !needsOwner(access)) return { ...access, uid };
  const entries = entriesOf(access).filter(({ tag, id }) => tag !== "u" || id !== access.uid);
  const owner = { tag: "u", id: access.uid, rights: access.mode >> 6 & 7 } as const;
  return withEntries({ ...access, uid }, [...entries, owner]);
}

/** Returns the widest access that needs no ACL, and gives no user a new right. */
export function withoutAcl(access: FileAccess): FileAccess {
  const entries = entriesOf(access);
  const group = commonRights(entries.filter((it) => it.tag === "u" || isOwnGroup(it)));
  const other = commonRights(entries.filter((it) => !isOwnGroup(it)));
  return { ...access, mode: access.mode & ~0o077 | group << 3 | other, acl: undefined };
}

/**
 * Returns the user with the most groups among `gids` whom `barrier` keeps out, and whom all the
 * folders `entered` let in.
 */
function findNewUser(
  { uid, gids }: User,
  barrier: FileAccess,
  entered: readonly FileAccess[],
): User | undefined {
  // The barrier's groups are irrelevant to a user whom it names.
  const admitted = idsOf(barrier, "u").some((id) => id === uid)
    ? []
    : namedEntriesOf(barrier).filter(({ tag, rights }) => tag === "g" && (rights & SEARCH) !== 0);
  let user = { uid, gids: gids.difference(new Set(admitted.map(({ id }) => id))) };
  for (;;) {
    const closed = entered.find((folder) => !maySearch(user, folder));
    if (closed === undefined) return maySearch(user, barrier) ? undefined : user;
    // A group can have fewer rights than other users.
    const fewer = user.gids.difference(new Set(idsOf(closed, "g")));
    if (fewer.size === user.gids.size) return undefined;
    user = { uid, gids: fewer };
  }
}

function maySearch({ uid, gids }: User, folder: FileAccess): boolean {
  const entries = namedEntriesOf(folder);
  const own = entries.find(({ tag, id }) => tag === "u" && id === uid);
  const groups = entries.filter(({ tag, id = -1 }) => tag === "g" && gids.has(id));
  const deciding = own ? [own] : groups.length > 0 ? groups : entries.slice(-1);
  return deciding.some(({ rights }) => (rights & SEARCH) !== 0);
}

/** Returns all entries except the owner's. The one for other users is last. */
function entriesOf({ mode, acl }: FileAccess): Entry[] {
  const mask = mode >> 3 & 7;
  // Linux ignores an ACL whose mask is empty.
  const entries = (mask !== 0 && acl || "g::rwx").split(",").map((text): Entry => {
    const [tag, id] = text.split(":");
    const rights = parseRights(text) & mask;
    return { tag: tag === "u" ? "u" : "g", id: id ? Number(id) : undefined, rights };
  });
  return [...entries, { tag: "o", id: undefined, rights: mode & 7 }];
}

/** Returns the owner's entry and then the others, with the id of the file's group filled in. */
function namedEntriesOf(access: FileAccess): Entry[] {
  return [
    { tag: "u", id: access.uid, rights: access.mode >> 6 & 7 },
    ...entriesOf(access).map((it) => isOwnGroup(it) ? { ...it, id: access.gid } : it),
  ];
}

function idsOf(access: FileAccess, tag: "u" | "g"): number[] {
  return namedEntriesOf(access).flatMap((it) => it.tag === tag ? it.id ?? [] : []);
}

/** Returns the same object if no right changes. */
function mapRights(access: FileAccess, rightsOf: (entry: Entry) => number): FileAccess {
  const before = entriesOf(access);
  const after = before.map((entry) => ({ ...entry, rights: rightsOf(entry) }));
  const isSame = after.every(({ rights }, at) => rights === before[at]?.rights);
  return isSame ? access : withEntries(access, after);
}

/** Builds the mode and the ACL, in the kernel's order. Entries for one id are merged. */
function withEntries(access: FileAccess, entries: readonly Entry[]): FileAccess {
  const other = commonRights(entries.filter(({ tag }) => tag === "o"));
  const masked = entries.filter(({ tag }) => tag !== "o")
    .sort((a, b) => a.tag === b.tag ? (a.id ?? -1) - (b.id ?? -1) : a.tag === "u" ? -1 : 1);
  const unite = (some: readonly Entry[]): number => some.reduce((sum, it) => sum | it.rights, 0);
  const acl = masked.every(isOwnGroup) ? undefined : Array.from(
    Map.groupBy(masked, ({ tag, id }) => `${tag}:${id ?? ""}`),
    ([name, same]) => `${name}:${formatRights(unite(same))}`,
  ).join(",");
  // With an empty mask, the named users would get the rights of other users.
  const mask = unite(masked) || (acl === undefined ? 0 : other);
  return { ...access, mode: access.mode & ~0o077 | mask << 3 | other, acl };
}

function isOwnGroup({ tag, id }: Entry): boolean {
  return tag === "g" && id === undefined;
}

function commonRights(entries: readonly Entry[]): number {
  return entries.reduce((common, { rights }) => common & rights, 7);
}

function parseRights(entry: string): number {
  return [..."rwx"].reduce((bits, it) => bits << 1 | Number(entry.slice(-3).includes(it)), 0);
}

function formatRights(bits: number): string {
  return [..."rwx"].map((right, at) => bits & READ >> at ? right : "-").join("");
}
