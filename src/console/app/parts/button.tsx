/** A button that is disabled and marked as busy while its asynchronous handler runs. */

import type { ComponentChildren } from "preact";
import { useRef, useState } from "preact/hooks";
import { notifyError, withdrawError } from "./notices.tsx";
import { Icon, type IconName } from "./icon.tsx";
import { linkTo } from "./route.ts";

export interface ButtonProps {
  /** The click handler. If it returns a promise that rejects, the error is shown to the user. */
  readonly onPress: () => unknown;
  readonly icon?: IconName;
  /** The visual style. Defaults to "quiet" for an icon-only button, and otherwise to "plain". */
  readonly kind?: "main" | "plain" | "quiet" | "danger";
  /** The accessible name and tooltip of an icon-only button. */
  readonly label?: string;
  readonly isDisabled?: boolean;
  readonly children?: ComponentChildren;
}

export function Button(props: ButtonProps) {
  const { onPress, icon, label, isDisabled = false, children } = props;
  const kind = props.kind ?? (children === undefined ? "quiet" : "plain");
  const [isBusy, setBusy] = useState(false);
  const failure = useRef<unknown>(undefined);
  const press = async () => {
    if (failure.current !== undefined) withdrawError(failure.current);
    const work = onPress();
    if (!(work instanceof Promise)) return;
    setBusy(true);
    await work.catch((error) => notifyError(failure.current = error));
    setBusy(false);
  };
  return (
    <button
      type="button"
      class={`button ${kind}${children === undefined ? " bare" : ""}`}
      aria-label={label}
      title={label}
      aria-busy={isBusy}
      disabled={isDisabled || isBusy}
      onClick={press}
    >
      {icon && <Icon name={icon} />}
      {children}
    </button>
  );
}

/** A button that looks like a link. */
export function LinkButton({ onPress, label, children }: ButtonProps) {
  return (
    <button type="button" class="as-link" onClick={onPress} aria-label={label}>{children}</button>
  );
}

/** A link to a bucket's settings that looks like an icon-only button. */
export function SettingsLink(
  { bucket, label }: { readonly bucket: string; readonly label: string },
) {
  const href = linkTo({ page: "settings", bucket });
  return (
    <a class="button quiet bare" href={href} aria-label={label} title={label}>
      <Icon name="settings" />
    </a>
  );
}
