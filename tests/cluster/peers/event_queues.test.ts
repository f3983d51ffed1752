/** Tests the queues of a node that has not yet learned of some deliveries. */

import { assertEquals } from "@std/assert";
import { systemTimers } from "../../../src/base/async/timers.ts";
import { PeerEvents } from "../../../src/cluster/peers/index/peer_events.ts";
import { eventsOf, withEvents } from "../../../src/cluster/peers/index/record_events.ts";
import { objectName } from "../../../src/cluster/peers/records/record.ts";
import { COUNTED_TARGET } from "../../../src/store/rules/replication_queue.ts";

const KEYS = 100;
const EVENT = { sequencer: "1", target: "copy", text: "" };

for (const delivered of [0, 1, 70, KEYS]) {
  Deno.test(`a queue's oldest event is found behind ${delivered} delivered ones`, async () => {
    const recordOf = (key, events) =>
      withEvents({ ...objectName("bucket", key), data: {} }, events);
    const read = (names) =>
      Promise.resolve(
        names.map(({ key }) => recordOf(key, Number(key) < delivered ? [] : [EVENT])),
      );
    const records = { find: ({ key }) => recordOf(key, [EVENT]), names: () => [] };
    const events = new PeerEvents({ records, quorum: { read }, timers: systemTimers });
    events.trackQueues(Array.from({ length: KEYS }, (_, key) => recordOf(`${key}`, [EVENT])));
    const [queue] = await events.queues();
    const listed = await events.list(queue, 1);
    assertEquals(listed.map(({ key }) => Number(key)), delivered < KEYS ? [delivered] : []);
  });
}

Deno.test("counting the overwrites of a busy key does not displace its other events", () => {
  const others = Array.from({ length: 99 }, (_, at) => ({ ...EVENT, sequencer: `${at}` }));
  const all = others.flatMap((event) => [{ ...event, target: COUNTED_TARGET }, event]);
  assertEquals(eventsOf(withEvents({ data: {} }, all)), [all[0], ...others]);
});
