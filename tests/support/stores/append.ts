import type { ObjectInfo, ObjectStore, WriteCondition } from "../../../src/store/object_store.ts";
import { at, type BodyLike, bodyOf, PLAIN_META } from "../../contract/object_store/support.ts";

/** Appends to a key of the suite's bucket. */
export function append(
  store: ObjectStore,
  key: string,
  offset: number,
  content: BodyLike,
  condition?: WriteCondition,
): Promise<ObjectInfo> {
  const sizeHint = content instanceof Uint8Array ? content.length : undefined;
  const body = bodyOf(content);
  return store.append({
    ...at(key),
    offset,
    body,
    sizeHint,
    condition,
    ignoresMd5: true,
    finalize: () => PLAIN_META,
  });
}
