import { assertEquals, assertRejects } from "@std/assert";
import { S3Error } from "../../../src/base/errors.ts";
import { parsePostgresUrl } from "../../../src/cluster/postgres/index/address.ts";
import {
  Database,
  DATABASE_RETRY_MS,
  DATABASE_WAIT_MS,
} from "../../../src/cluster/postgres/index/database.ts";
import { bindQuery, statement } from "../../../src/cluster/postgres/index/statement.ts";
import { StepTimers } from "../../support/step_timers.ts";

const READ = bindQuery(statement("SELECT 1 AS one"));

/** Creates a database that never responds. */
function silent() {
  const timers = new StepTimers();
  const connecting: PromiseWithResolvers<never>[] = [];
  const database = new Database({
    address: parsePostgresUrl("postgres://nobody@127.0.0.1/none"),
    timers,
    openPool: () => ({
      connect: () => {
        const connection = Promise.withResolvers<never>();
        connecting.push(connection);
        return connection.promise;
      },
      end: () => Promise.resolve(),
    }),
  });
  return { timers, connecting, database };
}

Deno.test("a request is not retried after waiting several seconds for the database", async () => {
  const { timers, connecting, database } = silent();
  const refused = assertRejects(() => database.read(READ), S3Error, "can't be reached");
  await timers.pass(DATABASE_WAIT_MS);
  connecting[0]?.reject(new Error("connection timeout"));
  await refused;
  assertEquals([connecting.length, timers.waiting], [1, 0]);
});

Deno.test("a request is retried if the process was suspended while it waited", async () => {
  const { timers, connecting, database } = silent();
  const refused = assertRejects(() => database.read(READ), S3Error, "can't be reached");
  timers.pause(10 * DATABASE_WAIT_MS);
  await timers.pass(0);
  connecting[0]?.reject(new Error("connection timeout"));
  await timers.pass(DATABASE_RETRY_MS);
  assertEquals(connecting.length, 2);
  await timers.pass(DATABASE_WAIT_MS);
  connecting[1]?.reject(new Error("connection timeout"));
  await refused;
});
