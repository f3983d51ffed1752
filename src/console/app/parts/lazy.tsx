/** Loads a rarely used component on demand, which keeps its code out of the first view. */

import type { FunctionComponent } from "preact";
import { Failure, Loading } from "./states.tsx";
import { useLoad } from "./use_load.ts";

export function lazy<Props extends object>(
  load: () => Promise<FunctionComponent<Props>>,
): FunctionComponent<Props> {
  let Loaded: FunctionComponent<Props> | undefined;
  return (props) => {
    const { error } = useLoad(async () => Loaded ??= await load(), []);
    if (Loaded !== undefined) return <Loaded {...props} />;
    if (error === undefined) return <Loading />;
    // Only a reload helps: browsers cache a failed import, and an upgrade renames the files.
    const message = "This screen could not be loaded. The server may be down or upgraded.";
    return <Failure error={message} onRetry={() => location.reload()} />;
  };
}
