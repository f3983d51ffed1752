import { assertEquals } from "@std/assert";
import {
  assertCode,
  at,
  BUCKET,
  createBucket,
  put,
  readText,
} from "../../contract/object_store/support.ts";
import { prepareSchema } from "../../../src/cluster/postgres/index/schema.ts";
import { PostgresReferences } from "../../../src/cluster/postgres/references.ts";
import { openTestDatabase, sql } from "../../support/cluster/postgres.ts";
import { connect, openStoresOn } from "../../support/cluster/postgres_store.ts";

const url = await openTestDatabase();

Deno.test("forgetting a body releases only the blocks that no other body has", {
  ignore: url === undefined,
}, async () => {
  await using database = connect(url);
  await prepareSchema(database);
  const [own, shared] = ["a", "b"].map((digit) => digit.repeat(64));
  await sql(
    url,
    `INSERT INTO forgotten VALUES (1, '\\x${own}00000001${shared}00000001')`,
    `INSERT INTO refs VALUES ('\\x${own}', 1), ('\\x${shared}', 1), ('\\x${shared}', 2)`,
  );
  const references = new PostgresReferences(database);
  await references.forget();
  assertEquals(await references.find([own, shared]), new Set([shared]));
});

Deno.test("a deletion spares a row that another node has replaced since its rule ran", {
  ignore: url === undefined,
}, async () => {
  await using own = connect(url);
  await using other = connect(url);
  await using opened = await openStoresOn(url, [own, other]);
  const [deleter, writer] = opened.stores;
  await createBucket(deleter, BUCKET);
  const { etag } = await put(deleter, "a", "old");
  let replacing;
  for (const name of ["write", "commit"]) {
    const send = own[name].bind(own);
    own[name] = (...orders) => (replacing ??= put(writer, "a", "new")).then(() => send(...orders));
  }
  await assertCode(deleter.delete(at("a"), { ifMatch: etag }), "PreconditionFailed");
  assertEquals(await readText(writer, "a"), "new");
});
