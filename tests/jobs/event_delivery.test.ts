/** Tests the handling of events that cannot be delivered. */

import { assertEquals } from "@std/assert";
import { systemTimers } from "../../src/base/async/timers.ts";
import { EVENT_BATCH_MAX, EventDelivery } from "../../src/jobs/events/delivery.ts";
import { LIMITS } from "../../src/base/limits.ts";
import { silentLog } from "../../src/base/log.ts";
import type { FileStore } from "../../src/standalone/file_store.ts";
import { Listeners } from "../../src/store/listeners.ts";
import type { BucketInfo } from "../../src/store/object_store.ts";
import { openTestServer } from "../support/clients/s3_client.ts";
import { runJob } from "../support/stores/run_job.ts";
import { until } from "../support/until.ts";

for (const state of ["removed", "paused"]) {
  Deno.test(`the queue of a ${state} webhook stays bounded`, async () => {
    const queue = { bucket: "bkt", target: "arn:minio:sqs::gone:webhook" };
    const excess = 3;
    let waiting = LIMITS.eventsWaitingMax + excess;
    const dropped = Promise.withResolvers<void>();
    const bucket = { name: "bkt", settings: { notification: "[]" } } as unknown as BucketInfo;
    const event = { ...queue, key: "a", text: "{}", sequencer: "0" };
    await using delivery = new EventDelivery({
      index: {
        findBucket: () => Promise.resolve(bucket),
        listEventQueues: () => Promise.resolve([{ ...queue, waiting }]),
        listEvents: (_, limit) => Promise.resolve(Array.from({ length: limit }, () => event)),
        removeEvents: (events) => {
          waiting -= events.length;
          dropped.resolve();
          return Promise.resolve();
        },
      },
      listeners: new Listeners(),
      webhooks: [],
      region: "us-east-1",
      timers: systemTimers,
      log: silentLog,
      isPaused: () => state === "paused",
    });
    await runJob(delivery, { listBuckets: () => Promise.resolve([bucket]) });
    await dropped.promise;
    assertEquals(waiting, LIMITS.eventsWaitingMax);
  });
}

Deno.test("rejected events block no others, and are delivered once the webhook accepts them", async () => {
  const received: string[] = [];
  const isHeard = { good: Promise.withResolvers<void>(), all: Promise.withResolvers<void>() };
  let refuses = true;
  const count = 2 * EVENT_BATCH_MAX;
  const options = { hostname: "127.0.0.1", port: 0, onListen: () => {} };
  await using receiver = Deno.serve(options, async (request) => {
    const { Records: [{ eventName, s3: { object } }] } = await request.json();
    if (refuses && object.key !== "good") return new Response(null, { status: 400 });
    received.push(`${object.key} ${eventName}`);
    if (object.key === "good") isHeard.good.resolve();
    if (received.length === count + 2) isHeard.all.resolve();
    return new Response();
  });
  const url = `http://127.0.0.1:${receiver.addr.port}/`;
  const webhooks = [{ name: "hook", url, token: undefined }];
  const server = await openTestServer({ webhooks });
  const send = server.as("admin");
  await send("PUT", "/bkt");
  const content = "<Queue>arn:minio:sqs::hook:webhook</Queue><Event>s3:ObjectCreated:*</Event>" +
    "<Event>s3:ObjectRemoved:*</Event>";
  const configuration = `<QueueConfiguration>${content}</QueueConfiguration>`;
  const body = `<NotificationConfiguration>${configuration}</NotificationConfiguration>`;
  assertEquals((await send("PUT", "/bkt?notification", { body })).status, 200);
  for (let number = 0; number < count; number++) await send("PUT", `/bkt/${number}`, { body: "x" });
  await send("PUT", "/bkt/good", { body: "x" });
  await send("DELETE", "/bkt/0");
  const { index, listeners } = server.store as FileStore;
  await using delivery = new EventDelivery({
    index,
    listeners,
    webhooks,
    region: "us-east-1",
    timers: systemTimers,
    log: silentLog,
  });
  await runJob(delivery, server.store);
  await isHeard.good.promise;
  assertEquals(received, ["good ObjectCreated:Put"]);
  refuses = false;
  await isHeard.all.promise;
  const ofFirst = received.filter((text) => text.startsWith("0 "));
  assertEquals(ofFirst, ["0 ObjectCreated:Put", "0 ObjectRemoved:Delete"]);
  assertEquals(new Set(received).size, count + 2);
});

Deno.test("no read event reaches a webhook during a pause", async () => {
  const received: string[] = [];
  const options = { hostname: "127.0.0.1", port: 0, onListen: () => {} };
  await using receiver = Deno.serve(options, async (request) => {
    received.push((await request.json()).Records[0].s3.object.key);
    return new Response();
  });
  let isPaused = true;
  await using delivery = new EventDelivery({
    listeners: new Listeners(),
    webhooks: [{ name: "hook", url: `http://127.0.0.1:${receiver.addr.port}/` }],
    region: "us-east-1",
    timers: systemTimers,
    log: silentLog,
    isPaused: () => isPaused,
  });
  const target = "arn:minio:sqs::hook:webhook";
  const name = "ObjectAccessed:Get";
  delivery.setNotifications("bkt", [{ id: "1", target, events: [name], prefix: "", suffix: "" }]);
  delivery.notify({ name, bucket: "bkt", key: "paused", timeMs: 0, cause: {} });
  isPaused = false;
  delivery.notify({ name, bucket: "bkt", key: "resumed", timeMs: 0, cause: {} });
  await until(() => delivery.counts.delivered + delivery.counts.dropped === 2, "both events");
  assertEquals(received, ["resumed"]);
});
