/** Shows the legal hold and the retention of versions, and opens their editor. */

import { useEffect, useRef, useState } from "preact/hooks";
import { readHeaders } from "../../api/object_details.ts";
import { type Lock, lockOf, type Retention } from "../../api/object_lock.ts";
import { LinkButton } from "../../parts/button.tsx";
import { Closer } from "../../parts/dialog.tsx";
import { PairList } from "../../parts/figure.tsx";
import { capitalize, formatMinute } from "../../parts/format.ts";
import type { FolderPermissions } from "../../parts/permissions.ts";
import { lazy } from "../../parts/states.tsx";
import { useLoad } from "../../parts/use_load.ts";
import type { VersionProps } from "./selection.ts";

export const LockDialog = lazy(async () => (await import("./lock_dialog.tsx")).LockDialog);

export function mayChangeLock(
  { legalHold = false, retention = false }: FolderPermissions,
): boolean {
  return legalHold || retention;
}

/** Names what protects a version, as in "a legal hold". Returns "" if nothing does. */
export function describeLock({ isHeld, retention }: Lock): string {
  return [isHeld && "a legal hold", retention && describeRetention(retention)].filter(Boolean)
    .join(" and ");
}

function describeRetention({ mode, until }: Retention): string {
  return `${mode.toLowerCase()} retention until ${formatMinute(until)}`;
}

/** Renders the section of the details panel. */
export function LockSection({ lock, ...props }: VersionProps & { readonly lock: Lock }) {
  const [isOpen, setOpen] = useState(false);
  const { isHeld, retention } = lock;
  const facts = {
    "Legal hold": isHeld ? "On" : "Off",
    "Retention": retention ? capitalize(describeRetention(retention)) : "None",
  };
  return (
    <section>
      <header class="section-head">
        <h3>Lock</h3>
        {mayChangeLock(props.may) && (
          <LinkButton label="Edit lock" onPress={() => setOpen(true)}>Edit</LinkButton>
        )}
      </header>
      <PairList pairs={Object.entries(facts)} />
      {isOpen && (
        <Closer.Provider value={() => setOpen(false)}>
          <LockDialog {...props} />
        </Closer.Provider>
      )}
    </section>
  );
}

/**
 * Renders a line for the list of versions. S3 lists no locks, so each costs a request, which waits
 * until its line has been scrolled into view.
 */
export function VersionLock({ bucket, version, revision }: VersionProps) {
  const line = useRef<HTMLElement>(null);
  const [isSeen, setSeen] = useState(false);
  useEffect(() => {
    const observer = new IntersectionObserver((entries) => {
      if (entries.some(({ isIntersecting }) => isIntersecting)) setSeen(true);
    });
    if (line.current !== null) observer.observe(line.current);
    return () => observer.disconnect();
  }, []);
  const { value: lock, error } = useLoad(
    async () => isSeen ? lockOf(await readHeaders(bucket, version)) : undefined,
    [isSeen],
    revision,
  );
  const protection = lock && describeLock(lock);
  const text = protection ? `Locked by ${protection}` : lock ? "Not locked" : "…";
  return <small ref={line}>{error === undefined ? text : "The lock could not be read"}</small>;
}
