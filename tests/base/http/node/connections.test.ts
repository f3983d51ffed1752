import { assertEquals } from "@std/assert";
import { UNTRACKED } from "../../../../src/base/async/run_record.ts";
import { createConnectionCounts, readCount } from "../../../../src/base/http/connection_counts.ts";
import type { Connection } from "../../../../src/base/http/node/connection.ts";
import {
  Connections,
  WAITING_CONNECTIONS_MAX,
} from "../../../../src/base/http/node/connections.ts";
import { LIMITS } from "../../../../src/base/limits.ts";
import { settle, StepTimers } from "../../../support/step_timers.ts";

const SECOND = 1000;

/** Sets up two threads that share a limit of two connections. */
function setUp() {
  const timers = new StepTimers();
  const counts = createConnectionCounts();
  const limits = { connectionsMax: 2, headMsMax: 30_000, idleMsMax: 60_000, replyMsMax: 10_000 };
  const thread = () => new Connections({ limits, counts, timers, loops: UNTRACKED });
  return { timers, counts, first: thread(), second: thread() };
}

function connect(connections: Connections) {
  const client = {
    state: "waiting",
    connection: undefined as unknown as Connection,
    isCompleted: false,
    complete: () => {},
    request() {
      client.connection.enqueue((completed, complete) => {
        client.complete = complete;
        completed.then(() => client.isCompleted = true);
      });
      return client;
    },
  };
  connections.accept({
    serve: (connection) => Object.assign(client, { state: "open", connection }),
    close: () => client.state = "closed",
  });
  return client;
}

Deno.test("a new connection replaces the one that has been idle longest", async () => {
  const { timers, counts, first } = setUp();
  const reused = connect(first);
  const idle = connect(first);
  await timers.pass(SECOND);
  reused.request().complete();
  await timers.pass(SECOND);
  const added = connect(first);
  assertEquals([reused.state, idle.state, added.state], ["open", "closed", "open"]);
  assertEquals([counts.open, counts.accepted, counts.full].map(readCount), [2, 3, 1]);
});

Deno.test("a connection waits while all are busy, also on another thread", async () => {
  const { timers, first, second } = setUp();
  const a = connect(first).request();
  const b = connect(first).request();
  const added = connect(second);
  await timers.pass(5 * SECOND);
  assertEquals(added.state, "waiting");
  b.complete();
  await timers.pass(SECOND);
  assertEquals([a.state, b.state, added.state], ["open", "closed", "open"]);
});

Deno.test("the queue of waiting connections is bounded, and closing leaves nothing", () => {
  const { timers, counts, first } = setUp();
  for (let n = 0; n < 2 + WAITING_CONNECTIONS_MAX; n++) connect(first);
  assertEquals(connect(first).state, "closed");
  first.close();
  assertEquals([readCount(counts.open), readCount(counts.waiting), timers.waiting], [0, 0, 0]);
});

Deno.test("the reply timeout grows with the length, and spares unanswered requests", async () => {
  const { timers, counts, first } = setUp();
  const slow = connect(first).request();
  const unanswered = connect(first).request();
  slow.connection.onReply(5 * LIMITS.replyBytesPerSecondMin);
  await timers.pass(14 * SECOND);
  assertEquals(slow.state, "open");
  await timers.pass(2 * SECOND);
  assertEquals([slow.state, slow.isCompleted, readCount(counts.reply)], ["closed", true, 1]);
  await timers.pass(600 * SECOND);
  assertEquals(unanswered.state, "open");
});

Deno.test("a connection with too many pipelined requests is closed", async () => {
  const { first } = setUp();
  const client = connect(first);
  for (let n = 0; n < LIMITS.pipelinedRequestsMax; n++) client.request();
  assertEquals(client.state, "open");
  assertEquals(client.request().state, "closed");
  first.release(client.connection);
  await settle();
  assertEquals(client.isCompleted, true);
});
