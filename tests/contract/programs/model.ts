/**
 * Models one bucket, independently of the rules in src/store. A rule predicts the outcome of one
 * atomic step. Most calls are one step. Each entry of a batch is a step of its own, and a copy or a
 * completion reads its source in one step and commits in a later one.
 */

import {
  type Attributes,
  type Call,
  type Conditions,
  type Contents,
  KEYS,
  type Listed,
  type Outcome,
  type Target,
} from "./calls.ts";
import {
  type Engine,
  EXPIRING_PREFIX,
  type Features,
  QUOTA_BYTES,
  UNDELETABLE_KEY,
  UNWRITABLE_KEY,
} from "./features.ts";
import { PART_BYTES_MIN } from "./generator.ts";

export interface World {
  readonly features: Features;
  readonly contents: Contents;
  readonly engine: Engine;
  readonly isConcurrent: boolean;
}

interface Version extends Attributes {
  /** The version's name, or UNSEEN until a listing reveals an id that no response had. */
  readonly version: string;
  /** The object's ETag, or undefined for a delete marker. */
  readonly etag?: string | undefined;
  /** Whether the version is the delete marker of a rename. */
  readonly isMove?: true;
}

type Parts = Readonly<Record<number, { etag: string; isEncrypted?: true | undefined }>>;

interface Upload {
  readonly attributes: Attributes;
  readonly parts: Parts;
  /** The outcome of the completion, which a concurrent completion may repeat. */
  readonly completed?: Outcome;
}

/** The state that the first step of a call has read. */
interface Source {
  readonly error?: string | undefined;
  readonly object?: Version | undefined;
}

export interface State {
  readonly versioning: "Enabled" | "Suspended" | undefined;
  /** The versions of each key, newest first. */
  readonly keys: Readonly<Record<string, readonly Version[]>>;
  readonly uploads: Readonly<Record<number, Upload>>;
  /** The sources of the running calls, by the call's number. */
  readonly sources: Readonly<Record<number, Source>>;
}

export interface Step {
  readonly number: number;
  readonly call: Exclude<Call, { do: "deleteMany" }>;
  readonly outcome: Outcome;
  readonly isSourceRead?: boolean;
}

export interface Prediction {
  /** The errors that apply. If there are any, the call must fail with one of them. */
  readonly errors?: readonly (string | false | undefined)[];
  /** The errors with which the call may also fail. */
  readonly tolerated?: readonly (string | false | undefined)[];
  /** The fields that a successful outcome must have. */
  readonly expected?: Outcome;
  /** The state after success, if it differs. */
  readonly next?: State;
  /** Another state that is also correct after success. */
  readonly alternative?: State | undefined;
}

const UNSEEN = "unseen";
const NOT_IMPLEMENTED = "NotImplemented";
const PRECONDITION_FAILED = "PreconditionFailed";
const QUOTA_EXCEEDED = "XMinioAdminBucketQuotaExceeded";

export function initialState({ versioning }: Features): State {
  return {
    versioning: versioning === "enabled" ? "Enabled" : undefined,
    keys: Object.fromEntries(KEYS.map((key) => [key, []])),
    uploads: {},
    sources: {},
  };
}

export function stepsOf(number: number, call: Call, outcome: Outcome): Step[] {
  if (call.do === "deleteMany") {
    return call.entries.map((entry, index) => ({
      number,
      call: { do: "delete", ...entry, bypass: call.bypass },
      outcome: outcome.entries?.[index] ?? { error: outcome.error ?? "no result" },
    }));
  }
  const step = { number, call, outcome };
  return hasSource(call) ? [{ ...step, isSourceRead: true }, step] : [step];
}

/** Returns the possible states after the step. There is none if its outcome is impossible. */
export function applyStep(world: World, before: State, step: Step): State[] {
  const { number, call, outcome } = step;
  if (step.isSourceRead) {
    const sources = { ...before.sources, [number]: readSource(world, before, step) };
    return [{ ...before, sources }];
  }
  let state = before;
  const source = before.sources[number];
  if (hasSource(call)) {
    if (source === undefined) return [];
    state = { ...before, sources: without(before.sources, number) };
  }
  if (call.do === "rename" && call.key.endsWith("/")) return renameFolder(world, state, step);
  const prediction = predict(world, state, step, source);
  const { errors = [], tolerated = [], expected = {}, next = state, alternative } = prediction;
  if (outcome.error !== undefined) {
    return errors.includes(outcome.error) || tolerated.includes(outcome.error) ? [state] : [];
  }
  if (errors.some(Boolean)) return [];
  for (const name in expected) {
    const wanted = expected[name];
    const got = outcome[name];
    if (wanted === UNSEEN) continue;
    if (wanted !== got && JSON.stringify(wanted) !== JSON.stringify(got)) return [];
  }
  return alternative === undefined ? [next] : [next, alternative];
}

export function predict(world: World, state: State, step: Step, source: Source = {}): Prediction {
  const { call, outcome } = step;
  switch (call.do) {
    case "put":
      return write(world, state, step, { ...attributesOf(call), etag: call.etag });
    case "append":
      return append(world, state, step);
    case "copy": {
      const { object } = source;
      const written = write(world, state, step, {
        ...attributesOf(call),
        label: call.label ?? object?.label,
        tag: call.tag ?? object?.tag,
        isEncrypted: call.isEncrypted ?? object?.isEncrypted,
        etag: object?.etag && world.contents.get(object.etag).md5,
      });
      return {
        ...written,
        errors: [source.error, ...written.errors ?? []],
        expected: { ...written.expected, sourceVersion: object?.version },
      };
    }
    case "get":
    case "head":
      return read(world, state, call);
    case "delete":
      return remove(world, state, call, outcome);
    case "rename":
      return rename(world, state, call.from.key, call.key, call.ifMatch);
    case "getTag": {
      const { error, object } = lookUp(state, targetOfTags(state, call));
      return { errors: [error], expected: { tag: object?.tag } };
    }
    case "putTag":
      return update(state, targetOfTags(state, call), { tag: call.tag });
    case "hold":
      return update(state, call, { isHeld: call.isHeld || undefined });
    case "createUpload":
      return {
        errors: [denyWrite(world, call.key)],
        next: withUpload(state, call.upload, { attributes: attributesOf(call), parts: {} }),
      };
    case "putPart":
      return addPart(world, state, call, { etag: call.etag });
    case "copyPart": {
      const { error, object } = source;
      const etag = object?.etag && world.contents.get(object.etag).md5;
      const added = addPart(world, state, call, { etag, isEncrypted: object?.isEncrypted });
      const expected = { ...added.expected, sourceVersion: object?.version };
      return { ...added, errors: [error, ...added.errors ?? []], expected };
    }
    case "complete":
      return complete(world, state, step, source);
    case "abort":
      return abort(state, call.upload);
    case "listParts": {
      const upload = findOpenUpload(state, call.upload);
      const parts = Object.entries(upload?.parts ?? {})
        .map(([number, { etag }]) => ({ number: Number(number), etag }));
      return { errors: [!upload && "NoSuchUpload"], expected: { parts } };
    }
    case "list":
    case "listVersions":
      return list(world, state, call, outcome.listed ?? []);
    case "versioning":
      return { next: { ...state, versioning: call.status } };
    case "renewRules":
      return {};
    case "expire":
      return { next: KEYS.reduce(expire, state) };
  }
}

function hasSource(call: Call): boolean {
  return call.do === "copy" || call.do === "copyPart" || call.do === "complete";
}

function readSource({ contents }: World, state: State, { call }: Step): Source {
  if (call.do !== "complete") {
    const { error, object } = lookUp(state, call.from);
    return { error: error === "MethodNotAllowed" ? "InvalidRequest" : error, object };
  }
  const upload = findOpenUpload(state, call.upload);
  if (upload === undefined) return { error: "NoSuchUpload" };
  if (call.parts.some(({ number, etag }) => upload.parts[number]?.etag !== etag)) {
    return { error: "InvalidPart" };
  }
  if (call.parts.slice(0, -1).some((it) => contents.get(it.etag).bytes.length < PART_BYTES_MIN)) {
    return { error: "EntityTooSmall" };
  }
  const isEncrypted = upload.attributes.isEncrypted ??
    (call.parts.some(({ number }) => upload.parts[number].isEncrypted) || undefined);
  return { object: { ...upload.attributes, isEncrypted, version: UNSEEN, etag: call.etag } };
}

function lookUp(state: State, { key, version }: Target): Source {
  const versions = state.keys[key];
  const found = version === undefined ? versions[0] : versions.find((it) => it.version === version);
  if (found?.etag !== undefined) return { object: found };
  if (version === undefined) return { error: "NoSuchKey" };
  return { error: found === undefined ? "NoSuchVersion" : "MethodNotAllowed" };
}

/** A request for an object's tags also gets 405 if the delete marker is current. */
function targetOfTags(state: State, { key, version }: Target): Target {
  return { key, version: version ?? state.keys[key][0]?.version };
}

function read({ contents, features }: World, state: State, call: Call & { do: "get" }): Prediction {
  const { error, object } = lookUp(state, call);
  if (object === undefined) return { errors: [error] };
  const { version, etag, label, isEncrypted, isHeld, isRetained } = object;
  const size = contents.get(etag).bytes.length;
  const expires = features.hasLifecycle && call.key.startsWith(EXPIRING_PREFIX) || undefined;
  return {
    errors: [call.range !== undefined && call.range[0] >= size && "InvalidRange"],
    expected: {
      version,
      etag,
      size,
      label,
      isEncrypted,
      isHeld,
      isRetained,
      ...call.version === undefined && { expires },
    },
  };
}

function write(world: World, state: State, step: Step, object: Partial<Version>): Prediction {
  const { call, outcome } = step;
  const { encryption, locks } = world.features;
  const version = newVersion(state, call.key, outcome);
  const added = {
    ...object,
    isEncrypted: encryption === "default" || object.isEncrypted,
    isRetained: locks === "default" || object.isRetained,
    version,
  };
  const errors = [denyWrite(world, call.key), checkConditions(state, call.key, call)];
  return {
    errors,
    tolerated: [mayExceedQuota(world, state, object.etag)],
    expected: { version, etag: object.etag },
    next: withNewest(state, call.key, added),
  };
}

/** Extends the current object, which keeps its attributes, or creates one at offset 0. */
function append(world: World, state: State, step: Step): Prediction {
  const { contents, engine, features } = world;
  const { call } = step;
  const { object } = lookUp(state, call);
  const denied = denyWrite(world, call.key);
  const isRefused = engine !== "standalone" || features.place !== "data" ||
    state.versioning !== undefined || features.encryption === "default" || call.isEncrypted ||
    object?.isEncrypted;
  if (isRefused) return { errors: [denied || NOT_IMPLEMENTED] };
  const sizeOf = (etag: string) => contents.get(etag).bytes.length;
  const refusal = denied || checkConditions(state, call.key, call) ||
    (object === undefined
      ? call.offset > 0 && "NoSuchKey"
      : call.offset !== sizeOf(object.etag) && "InvalidWriteOffset");
  const tolerated = [mayExceedQuota(world, state, call.etag)];
  if (refusal) return { errors: [refusal], tolerated };
  if (object && sizeOf(call.etag) === 0) return { errors: ["InvalidArgument"], tolerated };
  const added = object === undefined
    ? { ...attributesOf(call), version: "null", etag: call.etag }
    : { ...object, etag: contents.extend(object.etag, call.etag) };
  return {
    tolerated,
    expected: { version: "null", etag: added.etag, size: sizeOf(added.etag) },
    next: withNewest(state, call.key, added),
  };
}

function remove(
  world: World,
  state: State,
  call: Call & { do: "delete" },
  outcome: Outcome,
): Prediction {
  const { key } = call;
  const errors = [denyDeletion(world, key), checkConditions(state, key, call)];
  if (call.version === undefined && state.versioning !== undefined) {
    const version = newVersion(state, key, outcome);
    const next = withNewest(state, key, { version });
    return { errors, expected: { version, isMarker: true }, next };
  }
  const version = call.version ?? "null";
  const named = state.keys[key].find((it) => it.version === version);
  const isLocked = named?.isHeld || (named?.isRetained && !call.bypass);
  const isMarker = (named !== undefined && named.etag === undefined) || undefined;
  return {
    errors: [...errors, isLocked && "AccessDenied"],
    expected: { version, isMarker },
    // Only the null version can come back, so deleting any other absent version changes nothing.
    next: named === undefined && version !== "null"
      ? state
      : withVersions(state, key, state.keys[key].filter((it) => it !== named)),
  };
}

/**
 * Moves the current version. In a versioned bucket, the old key gets a delete marker, and it may
 * retain the version if the new key has a history. After 501, a client copies and deletes instead.
 */
function rename(
  world: World,
  state: State,
  from: string,
  to: string,
  ifMatch?: string,
): Prediction {
  const denied = denyDeletion(world, from) || denyWrite(world, to);
  if (world.engine !== "standalone") return { errors: [NOT_IMPLEMENTED, denied] };
  const { error, object } = lookUp(state, { key: from });
  const conditions = ifMatch === undefined ? { ifAbsent: true } as const : { ifMatch };
  const isVersioned = state.versioning !== undefined;
  const mayRetain = isVersioned && state.keys[to].length > 0;
  const moved = withNewest(state, to, { ...object, version: isVersioned ? UNSEEN : "null" });
  const leaving = (versions: readonly Version[]) =>
    withVersions(moved, from, isVersioned ? [{ version: UNSEEN, isMove: true }, ...versions] : []);
  // The folder of "a/b" cannot be made while "a" is a file.
  const mayDecline = ifMatch !== undefined || to === "a/b" ||
    (mayRetain && world.features.hasQuota);
  return {
    errors: [
      error,
      denied,
      (object?.isHeld || object?.isRetained) && NOT_IMPLEMENTED,
      checkConditions(state, to, conditions),
    ],
    tolerated: [mayDecline && NOT_IMPLEMENTED],
    next: leaving(state.keys[from].slice(1)),
    alternative: mayRetain ? leaving(state.keys[from]) : undefined,
  };
}

/** Moves the objects whose new keys are free, and answers 412 if any other object remains. */
function renameFolder(world: World, state: State, { call, outcome }: Step): State[] {
  if (world.engine !== "standalone") return outcome.error === NOT_IMPLEMENTED ? [state] : [];
  const from = call.from.key;
  const keys = KEYS.filter((key) => key.startsWith(from) && lookUp(state, { key }).object);
  const move = (before: State, key: string) =>
    rename(world, before, key, call.key + key.slice(from.length));
  // The server skips an object whose new key is taken, before it checks locks and permissions.
  const errors = keys.flatMap((key) => {
    const own = move(state, key).errors ?? [];
    return outcome.error === PRECONDITION_FAILED && own.includes(outcome.error)
      ? [outcome.error]
      : own;
  }).filter(Boolean);
  if (errors.some((error) => error !== PRECONDITION_FAILED)) {
    return errors.includes(outcome.error) ? [state] : [];
  }
  if (outcome.error === NOT_IMPLEMENTED) {
    return keys.some((key) => move(state, key).tolerated?.includes(NOT_IMPLEMENTED)) ? [state] : [];
  }
  // An empty directory can be renamed, and a concurrent write can add a key to the old folder.
  const isPossible = outcome.error === errors[0] ||
    (keys.length === 0 && outcome.error === "NoSuchKey") ||
    (world.isConcurrent && outcome.error === PRECONDITION_FAILED);
  return keys.reduce((states, key) =>
    states.flatMap((before) => {
      const { errors, next, alternative = [] } = move(before, key);
      return errors?.some(Boolean) ? [before] : [next, alternative].flat();
    }), isPossible ? [state] : []);
}

/** Applies `DUE_LIFECYCLE` to a key. */
function expire(state: State, key: string): State {
  if (!key.startsWith(EXPIRING_PREFIX)) {
    const isLocked = (it: Version) => it.isHeld || it.isRetained;
    // The marker of a rename stays as long as the objects below it.
    const kept = state.keys[key].filter((it, index, all) =>
      index < 2 || isLocked(it) || (it.isMove && all.slice(index).some(isLocked))
    );
    return withVersions(state, key, kept);
  }
  if (lookUp(state, { key }).object === undefined) return state;
  if (state.versioning === undefined) return withVersions(state, key, []);
  return withNewest(state, key, { version: state.versioning === "Enabled" ? UNSEEN : "null" });
}

function update(state: State, target: Target, patch: Attributes): Prediction {
  const { error, object } = lookUp(state, target);
  const versions = state.keys[target.key].map((it) => it === object ? { ...it, ...patch } : it);
  return { errors: [error], next: withVersions(state, target.key, versions) };
}

function addPart(
  world: World,
  state: State,
  { key, upload: id, number }: { key: string; upload: number; number: number },
  part: Parts[number],
): Prediction {
  const upload = findOpenUpload(state, id);
  return {
    errors: [!upload && "NoSuchUpload", denyWrite(world, key)],
    tolerated: [mayExceedQuota(world, state, part.etag)],
    expected: { etag: part.etag },
    next: upload &&
      withUpload(state, id, { ...upload, parts: { ...upload.parts, [number]: part } }),
  };
}

function abort(state: State, id: number): Prediction {
  return state.uploads[id]?.completed
    ? {}
    : { next: { ...state, uploads: without(state.uploads, id) } };
}

function complete(world: World, state: State, step: Step, source: Source): Prediction {
  const { upload: id, etag } = step.call;
  const upload = state.uploads[id];
  if (upload?.completed?.etag === etag) return { expected: upload.completed };
  const written = write(world, state, step, source.object ?? {});
  const ended = { attributes: {}, parts: {}, completed: written.expected };
  const gone = !findOpenUpload(state, id) && "NoSuchUpload";
  return {
    errors: [source.error, gone, ...written.errors ?? []],
    expected: written.expected,
    next: written.next && withUpload(written.next, id, ended),
  };
}

/** Compares a listing, and takes the names of unseen versions from a complete one. */
function list(
  { contents, engine, isConcurrent }: World,
  state: State,
  call: Call & { do: "list" },
  listed: readonly Listed[],
): Prediction {
  const isPartial = isConcurrent && call.key !== undefined;
  // Peers store a key's versions as separate records, so their listing is not a snapshot.
  // `checkListings` checks it instead.
  if (isPartial && call.do === "listVersions" && engine === "peers") return {};
  let next = state;
  const expected = KEYS.flatMap((key): Listed[] => {
    const seen = listed.filter((it) => it.key === key);
    if (isPartial && key !== call.key) return seen;
    const entryOf = ({ etag }: Version) => ({
      key,
      etag,
      size: etag && contents.get(etag).bytes.length,
    });
    if (call.do === "list") return state.keys[key].slice(0, 1).filter((it) => it.etag).map(entryOf);
    const versions = state.keys[key].map((it, index) =>
      it.version === UNSEEN ? { ...it, version: seen[index]?.version ?? UNSEEN } : it
    );
    if (call.key === undefined) next = withVersions(next, key, versions);
    return versions.map((it, at) => ({ ...entryOf(it), version: it.version, isLatest: at === 0 }));
  });
  return { expected: { listed: expected }, next };
}

function checkConditions(state: State, key: string, { ifAbsent, ifMatch }: Conditions) {
  const { object } = lookUp(state, { key });
  if (object === undefined) return ifMatch !== undefined && "NoSuchKey";
  return (ifAbsent || (ifMatch !== undefined && ifMatch !== object.etag)) && PRECONDITION_FAILED;
}

function denyWrite({ features }: World, key: string) {
  return features.hasPolicy && key === UNWRITABLE_KEY && "AccessDenied";
}

function denyDeletion({ features }: World, key: string) {
  return features.hasPolicy && key === UNDELETABLE_KEY && "AccessDenied";
}

/** Concurrent writes reserve space, and the nodes of a cluster learn of deletions with a delay. */
function mayExceedQuota(world: World, state: State, etag: string | undefined) {
  if (!world.features.hasQuota) return false;
  if (world.isConcurrent || world.engine !== "standalone") return QUOTA_EXCEEDED;
  const stored = [
    ...Object.values(state.keys).flat(),
    ...Object.values(state.uploads).flatMap(({ parts }) => Object.values(parts)),
    { etag },
  ];
  const sizes = stored.map((it) => it.etag ? world.contents.get(it.etag).bytes.length : 0);
  return sizes.reduce((sum, size) => sum + size) > QUOTA_BYTES && QUOTA_EXCEEDED;
}

/** Returns the name that a new version must have. The server chooses any id that is not in use. */
function newVersion(state: State, key: string, { version = "null" }: Outcome): string {
  if (state.versioning !== "Enabled") return "null";
  const isNew = version !== "null" && state.keys[key].every((it) => it.version !== version);
  return isNew ? version : "a new id";
}

function attributesOf({ label, tag, isEncrypted, isHeld, isRetained }: Attributes): Attributes {
  return { label, tag, isEncrypted, isHeld, isRetained };
}

function findOpenUpload(state: State, id: number): Upload | undefined {
  return state.uploads[id]?.completed ? undefined : state.uploads[id];
}

function withNewest(state: State, key: string, added: Version): State {
  const kept = state.keys[key].filter((it) => it.version !== "null" || added.version !== "null");
  return withVersions(state, key, [added, ...kept]);
}

function withVersions(state: State, key: string, versions: readonly Version[]): State {
  return { ...state, keys: { ...state.keys, [key]: versions } };
}

function withUpload(state: State, id: number, upload: Upload): State {
  return { ...state, uploads: { ...state.uploads, [id]: upload } };
}

function without<T>(record: Readonly<Record<number, T>>, id: number): Record<number, T> {
  const { [id]: _, ...rest } = record;
  return rest;
}
