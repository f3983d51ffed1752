/**
 * A button that opens a list of actions. The browser closes the list on Escape or a click outside.
 */

import { useId, useRef } from "preact/hooks";
import { Icon, type IconName } from "./icon.tsx";

export interface MenuProps {
  readonly label: string;
  readonly items: readonly (readonly [text: string, icon: IconName, onPress: () => void])[];
}

export function Menu({ label, items }: MenuProps) {
  const id = useId();
  const opener = useRef<HTMLButtonElement>(null);
  const list = useRef<HTMLDivElement>(null);
  const place = () => {
    const { left = 0, bottom = 0 } = opener.current?.getBoundingClientRect() ?? {};
    list.current?.style.setProperty("--left", `${left}px`);
    list.current?.style.setProperty("top", `${bottom + 4}px`);
  };
  const choose = (onPress: () => void) => {
    list.current?.hidePopover();
    opener.current?.focus();
    onPress();
  };
  return (
    <>
      <button
        ref={opener}
        type="button"
        class="button quiet bare"
        aria-label={label}
        title={label}
        popovertarget={id}
        onClick={place}
      >
        <Icon name="more" />
      </button>
      <div ref={list} id={id} class="menu" popover="auto">
        {items.map(([text, icon, onPress]) => (
          <button
            key={text}
            type="button"
            class="button quiet"
            onClick={() => choose(onPress)}
          >
            <Icon name={icon} />
            {text}
          </button>
        ))}
      </div>
    </>
  );
}
