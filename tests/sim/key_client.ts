/**
 * A client that runs S3 operations on a few keys of one bucket through random nodes, and records
 * the history.
 */

import type { S3ErrorCode } from "../../src/base/errors.ts";
import type {
  CompletedPart,
  KeyAddress,
  ListPosition,
  ObjectInfo,
  UploadAddress,
  VersionAddress,
} from "../../src/store/object_store.ts";
import { sleep } from "../../src/base/async/timers.ts";
import type { SeededRandom } from "../support/seed.ts";
import { type Answer, ask, type Patience } from "./client_request.ts";
import type { Content, Contents } from "./contents.ts";
import type { NodeConnection, NodeConnections } from "./node_connection.ts";
import {
  type Caller,
  GuaranteeViolation,
  type History,
  type Pending,
  type Sequence,
} from "./history.ts";
import type { Listing } from "./listing_check.ts";
import type { KeyAction, Version } from "./object_model.ts";
import {
  bodyOf,
  metaOf,
  partsOf,
  putContent,
  readContent,
  tagsOf,
  versionOf,
} from "./object_steps.ts";

export type KeyStep =
  | "put"
  /** Conditional writes require every body to be unique. */
  | "create"
  | "replace"
  | "delete"
  | "get"
  | "range"
  | "head"
  | "tag"
  | "copy"
  | "list"
  | "upload";

/** A version that was acknowledged to a client. */
export interface ListedVersionEntry extends VersionAddress {
  readonly id: string;
}

export interface KeyWorld extends Patience {
  readonly bucket: string;
  /** The keys to use, which must be ASCII. */
  readonly keys: readonly string[];
  /** The steps to choose from. Repeating a step increases its weight. */
  readonly steps: readonly KeyStep[];
  readonly doors: NodeConnections;
  readonly contents: Contents;
  readonly history: History<KeyAction>;
  readonly listings: Listing[];
  /** All acknowledged versions, if the bucket is versioned. */
  readonly versions: ListedVersionEntry[];
  readonly sequence: Sequence;
  /** The maximum pause between two steps of a client. */
  readonly thinkMsMax: number;
}

const LIST_LIMITS = [2, 3, 1000];
/** A placeholder for a copy whose source version is not yet known. No read can return this id. */
const UNDECIDED_WRITE = { kind: "write", id: "" } as const;

export class KeyClient {
  readonly #name: string;
  readonly #world: KeyWorld;
  readonly #random: SeededRandom;
  #tags = 0;

  constructor(name: string, world: KeyWorld, random: SeededRandom) {
    this.#name = name;
    this.#world = world;
    this.#random = random;
  }

  /**
   * Runs random steps. Throws GuaranteeViolation if a single response is invalid, and rethrows
   * internal errors of a node.
   */
  async run(steps: number): Promise<void> {
    for (let step = 0; step < steps; step++) {
      await sleep(this.#world.timers, this.#random.below(this.#world.thinkMsMax + 1));
      const door = this.#door();
      if (door !== undefined) await this.#step(this.#random.pick(this.#world.steps), door);
    }
  }

  /**
   * Reads every key and lists once. Also throws GuaranteeViolation if a request gets no response.
   */
  async readAll(): Promise<void> {
    const { tally } = this.#world;
    for (const step of [...this.#world.keys.map((key) => ({ key })), "list"] as const) {
      const door = this.#door();
      const unanswered = tally.lost + tally.unavailable;
      if (door !== undefined) {
        await (step === "list" ? this.#list(door) : this.#read(door, step.key, "get"));
      }
      if (door === undefined || tally.lost + tally.unavailable > unanswered) {
        throw new GuaranteeViolation(`${this.#name} got no response from a healthy cluster`);
      }
    }
  }

  #step(step: KeyStep, door: NodeConnection): Promise<unknown> {
    const key = this.#random.pick(this.#world.keys);
    switch (step) {
      case "put":
        return this.#put(door, key);
      case "create":
        return this.#create(door, key);
      case "replace":
        return this.#replace(door, key);
      case "delete":
        return this.#delete(door, key);
      case "get":
      case "range":
      case "head":
        return this.#read(door, key, step);
      case "tag":
        return this.#tag(door, key);
      case "copy":
        return this.#copy(door, key, this.#random.pick(this.#world.keys));
      case "list":
        return this.#list(door);
      case "upload":
        return this.#upload(door, key);
    }
  }

  async #put(door: NodeConnection, key: string): Promise<void> {
    const content = this.#world.contents.make();
    const pending = this.#call(door, key, { kind: "write", id: content.id });
    const answer = await ask(
      door,
      this.#world,
      (store) => putContent(store, this.#target(key), content),
    );
    this.#written(pending, content, answer);
  }

  async #create(door: NodeConnection, key: string): Promise<void> {
    const content = this.#world.contents.make();
    const pending = this.#call(door, key, { kind: "create", id: content.id });
    const answer = await ask(
      door,
      this.#world,
      (store) => putContent(store, this.#target(key), content, { ifAbsent: true }),
    );
    if (answer.kind !== "refused") this.#written(pending, content, answer);
    else this.#differs(pending, key, answer.code, undefined);
  }

  /** Performs a read followed by a conditional write, as a counter or a lock would. */
  async #replace(door: NodeConnection, key: string): Promise<void> {
    const { contents } = this.#world;
    let etag: string | undefined;
    const seen = await this.#read(door, key, "head", (info) => etag = info.etag);
    if (seen === undefined || etag === undefined) return;
    const content = contents.make();
    const pending = this.#call(door, key, { kind: "replace", id: content.id, seen: seen.id });
    const condition = { ifMatch: etag };
    const answer = await ask(
      this.#door() ?? door,
      this.#world,
      (store) => putContent(store, this.#target(key), content, condition),
    );
    if (answer.kind !== "refused") this.#written(pending, content, answer);
    else if (answer.code === "NoSuchKey") this.#absent(pending, key, answer.code);
    else this.#differs(pending, key, answer.code, seen.id);
  }

  #differs(
    pending: Pending<KeyAction>,
    key: string,
    code: S3ErrorCode,
    seen: string | undefined,
  ): void {
    if (code !== "PreconditionFailed") throw unexpected("conditional put", key, code);
    pending.returned({ kind: "differs", seen });
  }

  async #delete(door: NodeConnection, key: string): Promise<void> {
    const pending = this.#call(door, key, { kind: "delete" });
    const answer = await ask(door, this.#world, (store) => store.delete(this.#target(key)));
    if (answer.kind === "refused") throw unexpected("delete", key, answer.code);
    if (answer.kind === "ok") pending.returned();
  }

  /** Reads a key and returns the observed state. */
  async #read(
    door: NodeConnection,
    key: string,
    step: "get" | "range" | "head",
    onInfo: (info: ObjectInfo) => void = () => {},
  ): Promise<Version | undefined> {
    const { contents } = this.#world;
    const target = this.#target(key);
    const pending = this.#call(door, key, { kind: "read", seen: "nothing" });
    const answer = await ask(door, this.#world, async (store) => {
      if (step === "head") {
        const info = await store.head(target);
        onInfo(info);
        return versionOf(info, contents);
      }
      const rangeOf = step === "range" ? this.#rangeOf : undefined;
      return await readContent(store, target, contents, rangeOf);
    });
    if (answer.kind === "refused") this.#absent(pending, key, answer.code);
    if (answer.kind !== "ok") return undefined;
    pending.returned({ kind: "read", seen: answer.value });
    return answer.value;
  }

  readonly #rangeOf = ({ size }: ObjectInfo) => {
    if (size === 0) return undefined;
    const start = this.#random.below(size);
    return { start, end: start + this.#random.below(size - start) };
  };

  async #tag(door: NodeConnection, key: string): Promise<void> {
    const tag = `${this.#name}-${++this.#tags}`;
    const pending = this.#call(door, key, { kind: "tag", tag, id: undefined });
    const answer = await ask(door, this.#world, async (store) => {
      const info = await store.update(this.#target(key), { tags: tagsOf(tag) });
      return versionOf(info, this.#world.contents);
    });
    if (answer.kind === "refused") this.#absent(pending, key, answer.code);
    else if (answer.kind === "ok") pending.returned({ kind: "tag", tag, id: answer.value.id });
  }

  /**
   * Records a copy as a read and a write that both start at the call, because the store accesses
   * both keys before it reports the source version.
   */
  async #copy(door: NodeConnection, from: string, to: string): Promise<void> {
    const { contents } = this.#world;
    const read = this.#call(door, from, { kind: "read", seen: "nothing" });
    const write = this.#call(door, to, UNDECIDED_WRITE);
    let planned: { readonly source: Version; readonly content: Content } | undefined;
    const answer = await ask(door, this.#world, (store) =>
      store.copy({
        from: this.#target(from),
        to: this.#target(to),
        plan: (info) => {
          const source = versionOf(info, contents);
          const content = contents.copyOf(contentOf(contents, source));
          write.becomes({ kind: "write", id: content.id });
          planned = { source, content };
          return { meta: metaOf(content), checksum: "keep" };
        },
      }));
    if (answer.kind === "refused") {
      write.refused();
      this.#absent(read, from, answer.code);
    }
    if (answer.kind !== "ok") return;
    if (planned === undefined) throw new GuaranteeViolation(`${from} was copied without a plan`);
    read.returned({ kind: "read", seen: planned.source });
    this.#written(write, planned.content, answer);
  }

  /** Lists one page from a random position. */
  async #list(door: NodeConnection): Promise<void> {
    const { bucket, keys, sequence, listings, contents } = this.#world;
    const start = this.#random.oneIn(2) ? "" : this.#random.pick(keys);
    const after: ListPosition = start === "" ? { kind: "start" } : { kind: "key", key: start };
    const query = { prefix: "", delimiter: "", after, limit: this.#random.pick(LIST_LIMITS) };
    const calledAt = sequence.next();
    const answer = await ask(door, this.#world, (store) => store.list(bucket, query));
    if (answer.kind === "refused") throw unexpected("list", bucket, answer.code);
    if (answer.kind !== "ok") return;
    const { entries, next } = answer.value;
    const objects = entries.flatMap((entry) => entry.kind === "object" ? [entry.object] : []);
    const last = next === undefined ? undefined : objects.at(-1)?.key;
    listings.push({
      ...this.#caller(door),
      calledAt,
      returnedAt: sequence.next(),
      covers: (key) => key > start && (last === undefined || key <= last),
      found: new Map(objects.map((info) => [info.key, versionOf(info, contents).id])),
    });
  }

  /**
   * Runs a multipart upload with each step on a random node. Abandons the upload if a step gets no
   * response, as real clients do.
   */
  async #upload(door: NodeConnection, key: string): Promise<void> {
    const content = this.#world.contents.make();
    const upload = await this.#begin(door, key, content);
    if (upload === undefined) return;
    if (this.#random.oneIn(4)) return await this.#abort(upload);
    const pending = this.#call(door, key, { kind: "write", id: content.id });
    const answer = await this.#complete(upload);
    if (answer !== undefined) this.#written(pending, content, answer);
  }

  /** Creates an upload and sends all its parts. Returns undefined if a request gets no response. */
  async #begin(
    door: NodeConnection,
    key: string,
    content: Content,
  ): Promise<FullUpload | undefined> {
    const meta = metaOf(content);
    const init = { ...this.#target(key), initiator: "sim", meta, checksum: undefined };
    const created = await ask(door, this.#world, (store) => store.createUpload(init));
    if (created.kind === "refused") throw unexpected("createUpload", key, created.code);
    if (created.kind !== "ok") return undefined;
    const target = { ...this.#target(key), uploadId: created.value.uploadId };
    const parts: CompletedPart[] = [];
    for (const [index, bytes] of partsOf(content).entries()) {
      const request = { ...target, number: index + 1, sizeHint: bytes.length };
      const answer = await ask(
        this.#door() ?? door,
        this.#world,
        (store) => store.putPart({ ...request, body: bodyOf(bytes), finalize: () => undefined }),
      );
      if (answer.kind === "refused") throw unexpected("putPart", key, answer.code);
      if (answer.kind !== "ok") return undefined;
      parts.push({ number: answer.value.number, etag: answer.value.etag });
    }
    return { target, parts };
  }

  /**
   * Completes an upload, and retries once if there is no response. The retry must return the same
   * object. Returns undefined if the outcome is unknown.
   */
  async #complete({ target, parts }: FullUpload): Promise<Answer<ObjectInfo> | undefined> {
    let isRepeated = false;
    while (true) {
      const door = this.#door();
      if (door === undefined) return undefined;
      const answer = await ask(
        door,
        this.#world,
        (store) => store.completeUpload({ ...target, parts }),
      );
      if (answer.kind === "ok") return answer;
      if (answer.kind === "refused" && !isRepeated) {
        throw unexpected("completeUpload", target.key, answer.code);
      }
      if (isRepeated) return undefined;
      isRepeated = true;
    }
  }

  async #abort({ target }: FullUpload): Promise<void> {
    const door = this.#door();
    if (door === undefined) return;
    const answer = await ask(door, this.#world, (store) => store.abortUpload(target));
    if (answer.kind === "refused") throw unexpected("abortUpload", target.key, answer.code);
  }

  #written(pending: Pending<KeyAction>, content: Content, answer: Answer<ObjectInfo>): void {
    if (answer.kind === "refused") throw unexpected("write", content.id, answer.code);
    if (answer.kind !== "ok") return;
    const { id } = versionOf(answer.value, this.#world.contents);
    if (id !== content.id) {
      throw new GuaranteeViolation(`the write of ${content.id} answered ${id}`);
    }
    pending.returned();
    const { bucket, key, versionId } = answer.value;
    if (versionId !== undefined) this.#world.versions.push({ bucket, key, versionId, id });
  }

  #absent(pending: Pending<KeyAction>, key: string, code: S3ErrorCode): void {
    if (code !== "NoSuchKey") throw unexpected("read", key, code);
    pending.returned({ kind: "read", seen: "nothing" });
  }

  #call(door: NodeConnection, key: string, action: KeyAction): Pending<KeyAction> {
    return this.#world.history.call(key, this.#caller(door), action);
  }

  #caller({ node }: NodeConnection): Caller {
    return { client: this.#name, node };
  }

  #target(key: string): KeyAddress {
    return { bucket: this.#world.bucket, key };
  }

  #door(): NodeConnection | undefined {
    const doors = this.#world.doors();
    return doors.length === 0 ? undefined : this.#random.pick(doors);
  }
}

interface FullUpload {
  readonly target: UploadAddress;
  readonly parts: readonly CompletedPart[];
}

function contentOf(contents: Contents, { id }: Version): Content {
  const content = contents.find(id);
  if (content === undefined) throw new GuaranteeViolation(`no client wrote ${id}`);
  return content;
}

/**
 * Returns the error for a rejection that cannot be valid, because the bucket exists and no other
 * client uses the upload.
 */
function unexpected(step: string, subject: string, code: S3ErrorCode): GuaranteeViolation {
  return new GuaranteeViolation(`${step} of ${subject} was refused with ${code}`);
}
