/**
 * A mutable copy of the identities that is reused from one change to the next. Only the entities
 * near those that a change has modified are serialized again, because serializing all of them would
 * dominate the cost of a change on a server with many users.
 */

import type { Identities } from "./identities.ts";

/** The last frozen state of consecutive entities in a list. */
interface Segment {
  /** The mutable entities, by which an unchanged segment is recognized. */
  readonly entities: readonly object[];
  readonly values: readonly unknown[];
  /** The JSON of the values, preceded by a comma unless the segment is the first. */
  readonly json: Uint8Array;
}

const SEGMENT_LENGTH = 32;

const encoder = new TextEncoder();

export class WorkingCopy {
  /** The copy, which the caller may modify. */
  readonly identities: Identities;
  /** The immutable value from which each entity in the copy was made. */
  readonly #values = new WeakMap<object, unknown>();
  /** The entities that have been written to since the last call to `freeze`. */
  readonly #dirty = new Set<object>();
  /** The segments of each list, by the name of its field. */
  readonly #segments = new Map<string, readonly Segment[]>();

  constructor(original: Identities) {
    const fields = Object.entries(original).map(([name, value]) => [
      name,
      Array.isArray(value) ? value.map((each) => this.#thaw(each)) : copyOf(value),
    ]);
    this.identities = Object.fromEntries(fields);
  }

  /**
   * Returns the current state and the chunks of its JSON. Unchanged entities and chunks are shared
   * with earlier states.
   */
  freeze(): { readonly identities: Identities; readonly json: readonly Uint8Array[] } {
    const json: Uint8Array[] = [];
    // The text between two segments forms one chunk, because each chunk is hashed separately.
    let text = "";
    const flush = (): void => {
      json.push(encoder.encode(text));
      text = "";
    };
    const fields = Object.entries(this.identities).filter(([, value]) => value !== undefined)
      .map(([name, value], at) => {
        const label = `${at === 0 ? "{" : ","}${JSON.stringify(name)}:`;
        if (!Array.isArray(value)) {
          text += label + JSON.stringify(value);
          return [name, copyOf(value)];
        }
        const segments = this.#freezeList(value, this.#segments.get(name) ?? []);
        this.#segments.set(name, segments);
        text += `${label}[`;
        if (segments.length > 0) flush();
        json.push(...segments.map((segment) => segment.json));
        text += "]";
        return [name, Array.of<unknown>().concat(...segments.map(({ values }) => values))];
      });
    text += "}";
    flush();
    this.#dirty.clear();
    return { identities: Object.fromEntries(fields), json };
  }

  #freezeList(list: object[], previous: readonly Segment[]): Segment[] {
    // A change may have kept references into an entity, or put shared arrays into it. Modified and
    // new entities are therefore replaced with copies.
    for (const entity of this.#dirty) {
      const at = list.indexOf(entity);
      if (at >= 0) list[at] = this.#thaw(copyOf(entity));
    }
    return Array.from({ length: Math.ceil(list.length / SEGMENT_LENGTH) }, (_, index) => {
      const start = index * SEGMENT_LENGTH;
      const current = list.slice(start, start + SEGMENT_LENGTH);
      const known = previous[index];
      const isUnchanged = known?.entities.length === current.length &&
        current.every((entity, at) => entity === known.entities[at]);
      if (isUnchanged) return known;
      const entities = current.map((one) => this.#values.has(one) ? one : this.#thaw(copyOf(one)));
      list.splice(start, entities.length, ...entities);
      const values = entities.map((entity) => this.#values.get(entity));
      const text = (index === 0 ? "" : ",") + JSON.stringify(values).slice(1, -1);
      return { entities, values, json: encoder.encode(text) };
    });
  }

  /** Returns a mutable copy that records writes. Comparing would cost as much as serializing. */
  #thaw(value: unknown): object {
    const handler: ProxyHandler<object> = {
      set: (target, name, value) => this.#dirty.add(entity) && Reflect.set(target, name, value),
      deleteProperty: (target, name) =>
        this.#dirty.add(entity) && Reflect.deleteProperty(target, name),
    };
    const entity = copyOf(value, (object) => new Proxy(object, handler)) as object;
    this.#values.set(entity, value);
    return entity;
  }
}

/** Copies JSON data, and passes each copied object and array through `wrap`. */
function copyOf(value: unknown, wrap = (object: object) => object): unknown {
  if (typeof value !== "object" || value === null) return value;
  if (Array.isArray(value)) return wrap(value.map((item) => copyOf(item, wrap)));
  const copy: Record<string, unknown> = { ...value };
  for (const name in copy) {
    if (typeof copy[name] === "object") copy[name] = copyOf(copy[name], wrap);
  }
  return wrap(copy);
}
