/** Hooks that listen to the window while a component is mounted. */

import { useLayoutEffect, useRef } from "preact/hooks";

export function useWindowEvent<Name extends keyof WindowEventMap>(
  name: Name,
  listener: (event: WindowEventMap[Name]) => void,
): void {
  // Subscribing again after each render would lose an event during which the render happens.
  const latest = useRef(listener);
  latest.current = listener;
  // useEffect would subscribe only after the next frame, and miss the events before then.
  useLayoutEffect(() => {
    const forward = (event: WindowEventMap[Name]) => latest.current(event);
    addEventListener(name, forward);
    return () => removeEventListener(name, forward);
  }, []);
}

/** Makes the browser ask for confirmation before the tab closes. */
export function useLeaveWarning(isActive: boolean): void {
  useWindowEvent("beforeunload", (event) => isActive && event.preventDefault());
}
