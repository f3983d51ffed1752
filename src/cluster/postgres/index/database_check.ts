/** Checks at startup that the database can hold the index, so that requests do not fail later. */

import { StartError } from "../../../base/start_error.ts";
import type { Database } from "./database.ts";
import { bindQuery, type Row, statement } from "./statement.ts";

/** The names of the columns of each table. */
export type Tables = ReadonlyMap<string, readonly string[]>;

const SETUP = statement(
  `SELECT current_setting('server_encoding') AS encoding, current_user::text AS role,
    current_setting('transaction_read_only') AS read_only, current_schema()::text AS schema,
    has_schema_privilege(current_schema(), 'CREATE') AS may_create,
    current_setting('fsync') AS fsync`,
);
const READ_ONLY = "the database is read-only: turn default_transaction_read_only off";
const NO_FSYNC = "the database runs with fsync = off, so a power cut can lose acknowledged writes";

/** Returns a row for each of the named tables that is visible in the search path. */
const TABLES = statement(
  `SELECT name, current_user::text AS role,
    ARRAY(SELECT attname::text FROM pg_attribute WHERE attrelid = c.oid) AS columns,
    ARRAY(SELECT privilege FROM unnest(ARRAY['SELECT', 'INSERT', 'UPDATE', 'DELETE']) AS privilege
      WHERE NOT has_table_privilege(c.oid, privilege)) AS denied,
    row_security_active(c.oid) AS has_row_security, relpersistence = 'u' AS is_unlogged,
    relreplident = 'f' OR EXISTS(SELECT 1 FROM pg_index WHERE indrelid = c.oid
      AND (indisreplident OR indisprimary AND relreplident = 'd')) AS has_identity,
    EXISTS(SELECT 1 FROM pg_publication_tables
      WHERE tablename = name AND schemaname = relnamespace::regnamespace::text) AS is_published
  FROM unnest($1::text[]) AS name JOIN pg_class c ON c.oid = to_regclass(name)`,
);

const SEQUENCE = statement(
  `SELECT name, has_sequence_privilege(name, 'USAGE, UPDATE') AS is_allowed
    FROM pg_get_serial_sequence('events', 'seq') AS name`,
);

/** Checks the database before anything is created in it. Returns the tables that exist. */
export async function checkBeforeMigration(
  database: Database,
  tables: Tables,
): Promise<ReadonlySet<string>> {
  const [setup = {}] = await database.read(bindQuery(SETUP));
  const { encoding, role, schema } = setup;
  // SQL_ASCII works because it stores bytes without conversion.
  if (encoding !== "UTF8" && encoding !== "SQL_ASCII") {
    refuse(
      `the database's encoding ${encoding} cannot store all metadata: create one with ` +
        "ENCODING 'UTF8', and move existing tables there with pg_dump",
    );
  }
  const found = await database.read(bindQuery(TABLES, [...tables.keys()]));
  for (const table of found) checkOwnTable(table, tables);
  const names = new Set(found.map(({ name }) => String(name)));
  if (names.has("schema_version")) return names;
  if (schema === null) {
    refuse(`the search_path of the role ${role} has no schema that exists and that it may use`);
  }
  if (setup["may_create"] !== true) {
    refuse(`the role ${role} may not create tables: GRANT CREATE ON SCHEMA ${schema} TO ${role}`);
  }
  if (setup["read_only"] === "on") refuse(READ_ONLY);
  return names;
}

/** Checks that all tables exist and that the role can read and change them. */
export async function checkAfterMigration(database: Database, tables: Tables): Promise<void> {
  const found = await database.read(bindQuery(TABLES, [...tables.keys()]));
  const missing = [...tables.keys()].find((name) => !found.some((row) => row["name"] === name));
  if (missing !== undefined) refuse(`the table ${missing} is missing: restore the whole database`);
  for (const table of found) checkUsableTable(table);
  const [sequence] = await database.read(bindQuery(SEQUENCE));
  if (sequence?.["is_allowed"] === false) {
    const { name } = sequence;
    refuse(`the role may not use a sequence: GRANT USAGE ON ${name} TO ${found[0]?.["role"]}`);
  }
}

/** Checks what a server needs but a backup does not. Returns a warning for the log, if any. */
export async function checkForServing(database: Database): Promise<string | undefined> {
  const [setup = {}] = await database.read(bindQuery(SETUP));
  if (setup["read_only"] === "on") refuse(READ_ONLY);
  const [versions = {}] = await database.read(bindQuery(TABLES, ["versions"]));
  const warnings = [
    ...(setup["fsync"] === "on" ? [] : [NO_FSYNC]),
    ...(versions["has_identity"] === true ? [] : [describeMissingIdentity("versions")]),
  ];
  return warnings.length === 0 ? undefined : `--index: ${warnings.join("; ")}`;
}

/** Detects another application's table, which `CREATE TABLE IF NOT EXISTS` would accept. */
function checkOwnTable({ name, columns }: Row, tables: Tables): void {
  const expected = tables.get(String(name)) ?? [];
  if (expected.every((column) => (columns as string[]).includes(column))) return;
  refuse(
    `the table ${name} does not have the columns that zs3 expects: if it belongs to another ` +
      "application, give zs3 its own database, or its own schema as the only one in search_path",
  );
}

function checkUsableTable(table: Row): void {
  const { name, role } = table;
  const denied = (table["denied"] as string[]).join(", ");
  if (denied !== "") refuse(`the role lacks privileges: GRANT ${denied} ON ${name} TO ${role}`);
  // Garbage collection would delete the blocks of hidden rows.
  if (table["has_row_security"] === true) {
    refuse(`row-level security may hide rows: ALTER TABLE ${name} DISABLE ROW LEVEL SECURITY`);
  }
  if (table["is_unlogged"] === true) {
    refuse(`a crash would empty an unlogged table: ALTER TABLE ${name} SET LOGGED`);
  }
  if (table["is_published"] === true && table["has_identity"] !== true) {
    refuse(describeMissingIdentity(String(name)));
  }
}

function describeMissingIdentity(name: string): string {
  const identity = name === "versions" ? "USING INDEX versions_by_key" : "DEFAULT";
  return "a publication prevents deletes from a table without a replica identity: " +
    `ALTER TABLE ${name} REPLICA IDENTITY ${identity}`;
}

function refuse(reason: string): never {
  throw new StartError(`--index: ${reason}`);
}
