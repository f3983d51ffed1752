/** Tests that only what a producer has marked gets a local time or a port. */

import { assertEquals } from "@std/assert";
import { errorDocument } from "../../src/api/protocol/error_reply.ts";
import { invalidArgument } from "../../src/base/errors.ts";
import { compose, markCommand, markFlag, markTime, renderMarks } from "../../src/base/marks.ts";
import { advise, CLIENT_COMMANDS, explainProblem } from "../../src/base/problem.ts";
import { listMarks } from "../../src/copies/replication/targets/hold_guide.ts";
import { COMMAND_TABLE } from "../../src/server/config/commands.ts";

const TIME = "2026-05-01T12:00:00.250Z";
const FORMATS = { time: () => "noon", command: (text) => `${text} --port=9100` };

Deno.test("a name that resembles a time or a command stays as it is", () => {
  const name = "a/zs3 status 2020-01-01T00:00:00.000Z";
  const marked = compose(`${name} expired at `, markTime(Date.parse(TIME)));
  assertEquals(marked.message, `${name} expired at ${TIME}`);
  assertEquals(renderMarks(marked, FORMATS), `${name} expired at noon`);
});

Deno.test("a command gets one port, and a time in a command or a flag stays exact", () => {
  const short = "zs3 restore a";
  const long = `${short} --at=${TIME}`;
  const parts = [markTime(TIME), markCommand(short), markCommand(long), markFlag(`--at=${TIME}`)];
  assertEquals(
    renderMarks(compose(...parts.flatMap((it) => [it, ", "])), FORMATS),
    `noon, ${short} --port=9100, ${long} --port=9100, --at=${TIME}, `,
  );
});

Deno.test("a later release's kind of mark and an empty mark change nothing", () => {
  const marks = [{ kind: "size", text: "5" }, { kind: "time", text: "" }];
  assertEquals(renderMarks({ message: "5 bytes", marks }, FORMATS), "5 bytes");
});

Deno.test("an action's command is marked once, and only if it calls this server", () => {
  const others = ["zs3 check", "zs3 status --port=1", "zs3 nodes confirm --host=a", "rm status"];
  const actions = advise(...["zs3 scrub", ...others].map((command) => ["Run", command]));
  const problem = explainProblem({ kind: "outage", subject: "", message: "", actions });
  assertEquals(explainProblem(problem).marks, [{ kind: "command", text: "zs3 scrub" }]);
});

Deno.test("the client commands are those that take a server's port", () => {
  const names = Object.entries(COMMAND_TABLE)
    .filter(([name, { flags }]) => flags.includes("port") && !["serve", "config"].includes(name))
    .map(([name]) => name);
  assertEquals(CLIENT_COMMANDS.toSorted(), names.toSorted());
});

Deno.test("an error's XML lists its commands beside the unchanged message", () => {
  const error = invalidArgument(compose("See ", markCommand("zs3 status"), "."));
  assertEquals(
    errorDocument(error, { resource: "/a", id: "1" }).match(/<Message>.*(?=<Resource>)/)[0],
    "<Message>See zs3 status.</Message><Command>zs3 status</Command>",
  );
});

Deno.test("a hold that was stored without marks has those of its bursts", () => {
  const hold = { problem: { message: `since ${TIME}` }, bursts: [{ undoMs: Date.parse(TIME) }] };
  assertEquals(renderMarks({ ...hold.problem, marks: listMarks(hold) }, FORMATS), "since noon");
});
