/** Shows the server's timestamps in the user's time zone. */

import { formatDateTime, formatSeconds } from "../../parts/format.ts";

/** Shows a time as "3 min ago" or "in 2 d", with the exact time as its tooltip. */
export function RelativeTime({ time }: { readonly time: string }) {
  const date = new Date(time);
  return (
    <time dateTime={time} title={formatDateTime(date)}>
      {formatAge((Date.now() - date.getTime()) / 1000)}
    </time>
  );
}

export function formatAge(seconds: number): string {
  if (Math.abs(seconds) < 5) return "just now";
  return seconds > 0 ? `${formatSeconds(seconds)} ago` : `in ${formatSeconds(-seconds)}`;
}
