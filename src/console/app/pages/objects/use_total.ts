/** A hook that adds up a listing, and reports the running total after each list page. */

import { useState } from "preact/hooks";
import type { Entry } from "../../api/objects.ts";
import { useLoad } from "../../parts/use_load.ts";
import { type Folder, objectPages } from "./selection.ts";

export function useTotal(folder: Folder, isCounted: (object: Entry) => boolean) {
  const [total, setTotal] = useState({ count: 0, bytes: 0 });
  const { value: isComplete, error } = useLoad(async (signal) => {
    for await (const page of objectPages(folder)) {
      signal.throwIfAborted();
      const objects = page.filter(isCounted);
      const added = objects.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0);
      setTotal(({ count, bytes }) => ({ count: count + objects.length, bytes: bytes + added }));
    }
    return true;
  }, []);
  return { ...total, error, isComplete, isCounting: !isComplete && error === undefined };
}
