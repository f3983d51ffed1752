/**
 * A mutable copy of the identities that is reused from one change to the next. Only the entities
 * that a change has modified are serialized again, because serializing all of them would dominate
 * the cost of a change on a server with many users.
 */

import { concat } from "@std/bytes/concat";
import type { Identities } from "./identities.ts";

/** The last immutable state of an entity. */
interface Frozen {
  readonly value: unknown;
  /** A comma and the JSON of `value`, computed on first use. */
  json?: Uint8Array;
  /** Whether the mutable copy has been written to since. */
  isDirty?: true;
}

const encoder = new TextEncoder();

export class WorkingCopy {
  /** The copy, which the caller may modify. */
  readonly identities: Identities;
  /** The last frozen state of each entity in the copy. */
  readonly #frozen = new WeakMap<object, Frozen>();

  constructor(original: Identities) {
    const fields = Object.entries(original).map(([name, value]) => [
      name,
      Array.isArray(value) ? value.map((each) => this.#thaw({ value: each })) : copyOf(value),
    ]);
    this.identities = Object.fromEntries(fields);
  }

  /** Returns the current state and its JSON. Unchanged entities are shared with earlier states. */
  freeze(): { readonly identities: Identities; readonly json: Uint8Array } {
    const parts: Uint8Array[] = [];
    const fields = Object.entries(this.identities).filter(([, value]) => value !== undefined)
      .map(([name, value], at) => {
        parts.push(encoder.encode(`${at === 0 ? "{" : ","}${JSON.stringify(name)}:`));
        if (Array.isArray(value)) return [name, this.#freezeList(value, parts)];
        parts.push(encoder.encode(JSON.stringify(value)));
        return [name, copyOf(value)];
      });
    parts.push(encoder.encode("}"));
    return { identities: Object.fromEntries(fields), json: concat(parts) };
  }

  /** Freezes a list of entities, and appends its JSON to `parts`. */
  #freezeList(entities: object[], parts: Uint8Array[]): unknown[] {
    parts.push(encoder.encode("["));
    const values = entities.map((entity, at) => {
      let frozen = this.#frozen.get(entity);
      if (frozen === undefined || frozen.isDirty) {
        frozen = { value: copyOf(entity) };
        // The change may have kept references into the entity, or put shared arrays into it.
        entities[at] = this.#thaw(frozen);
      }
      frozen.json ??= encoder.encode(`,${JSON.stringify(frozen.value)}`);
      parts.push(at === 0 ? frozen.json.subarray(1) : frozen.json);
      return frozen.value;
    });
    parts.push(encoder.encode("]"));
    return values;
  }

  /** Returns a mutable copy that records writes. Comparing would cost as much as serializing. */
  #thaw(frozen: Frozen): object {
    const handler: ProxyHandler<object> = {
      set: (target, name, value) => (frozen.isDirty = true) && Reflect.set(target, name, value),
      deleteProperty: (target, name) =>
        (frozen.isDirty = true) && Reflect.deleteProperty(target, name),
    };
    const entity = copyOf(frozen.value, (object) => new Proxy(object, handler)) as object;
    this.#frozen.set(entity, frozen);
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
