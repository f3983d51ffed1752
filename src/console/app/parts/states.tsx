/** Placeholders for the empty, failed and loading states. */

import type { ComponentChildren, FunctionComponent } from "preact";
import { messageOf } from "../api/server_error.ts";
import { formatCount } from "./format.ts";
import { Icon, type IconName } from "./icon.tsx";
import { useLoad } from "./use_load.ts";

export interface EmptyProps {
  readonly icon: IconName;
  readonly title: string;
  /** The suggested next step. */
  readonly children?: ComponentChildren;
}

export function Empty({ icon, title, children }: EmptyProps) {
  return (
    <div class="empty">
      <Icon name={icon} />
      <h2>{title}</h2>
      {children}
    </div>
  );
}

/** Replaces content that is still loading, or whose request has failed with `error`. */
export function Pending(
  { error, onRetry }: { readonly error: unknown; readonly onRetry: () => void },
) {
  if (error === undefined) return <Loading />;
  return (
    <div class="empty" role="alert">
      <h2>The request failed</h2>
      <p>{messageOf(error)}</p>
      <button type="button" class="button plain" onClick={onRetry}>Try again</button>
    </div>
  );
}

/** Shows the message of an error, if there is one. */
export function Fault({ error }: { readonly error: unknown }) {
  return error === undefined ? null : <p class="fault" role="alert">{messageOf(error)}</p>;
}

/** Marks a screen that polls the server, if its last request has failed. */
export function OutOfDate({ error }: { readonly error: unknown }) {
  if (error === undefined) return null;
  return <p class="health bad" role="alert">This screen is out of date. {messageOf(error)}</p>;
}

interface LinesProps {
  readonly kind: "key" | "fault" | "hint";
  readonly texts: readonly string[];
  /** The length of the whole list, if `texts` is only its beginning. */
  readonly total?: number;
}

/** Shows a paragraph for each string, and counts the rest of the list. */
export function Lines({ kind, texts, total = 0 }: LinesProps) {
  const rest = total - texts.length;
  return (
    <>
      {texts.map((text) => <p key={text} class={kind}>{text}</p>)}
      {rest > 0 && <p class={kind === "fault" ? kind : ""}>and {formatCount(rest)} more</p>}
    </>
  );
}

interface PreviewProps {
  readonly error: unknown;
  /** The summary, or undefined until the preview has been loaded. */
  readonly children?: string | undefined;
}

/** Shows the summary of an action's preview, or why there is none yet. */
export function PreviewStatus({ error, children }: PreviewProps) {
  const text = children ?? messageOf(error ?? "Preparing the preview…");
  return <p role="status" class={error ? "fault" : ""}>{text}</p>;
}

export function Loading() {
  return <div class="loading" role="status" aria-label="Loading" />;
}

/** Loads a rarely used component on demand, which keeps its code out of the first view. */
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
    return <Pending error={message} onRetry={() => location.reload()} />;
  };
}

/** Replaces a screen that the user may not see. The default advice is for the server's reports. */
export function Refused({ children }: { readonly children?: ComponentChildren }) {
  const permission = <code>admin:ServerInfo</code>;
  const advice = <>Sign in as an administrator, or ask for a policy that allows {permission}.</>;
  return (
    <Empty icon="lock" title="For administrators">
      <p>{children ?? advice}</p>
    </Empty>
  );
}

export function Warnings({ texts = [] }: { readonly texts: readonly string[] | undefined }) {
  return <>{texts.map((text) => <p key={text} class="warning">{text}</p>)}</>;
}
