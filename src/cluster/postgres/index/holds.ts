/** Stores the conditions that all nodes report until the operator runs `zs3 nodes confirm`. */

import { blake3Hex } from "../../../base/hashes/blake3.ts";
import { advise, type Problem, type Step } from "../../../base/problem.ts";
import { StartError } from "../../../base/start_error.ts";
import { SYSTEM_BUCKET } from "../../../store/names.ts";
import { nodesCommand } from "../../members/problems.ts";
import type { Database } from "./database.ts";
import { ERA, HOLDS, insertState } from "./state_rows.ts";
import { bindQuery, statement } from "./statement.ts";

export interface DatabaseHold {
  readonly kind: keyof typeof TEXTS;
  readonly subject: string;
  /** Whether garbage collection, lifecycle rules, events and replication wait meanwhile. */
  readonly pausesJobs: boolean;
  /** Whether clients get 503 meanwhile, because all of the cluster's data is incomplete. */
  readonly refusesClients?: boolean;
}

export const ROLLED_BACK: DatabaseHold = {
  kind: "database-rolled-back",
  subject: "",
  pausesJobs: true,
};

const TEXTS = {
  "database-rolled-back": [
    "the database was rolled back, by a restore or by a failover that lost commits",
    "If a later state of the database exists, put it in place. Otherwise, count and give up the " +
    "data that the database does not know with:",
  ],
  "cluster-unconfirmed": [
    "no running node has used this database before, so this cluster may be a copy of another one",
    "Start one of the earlier nodes. If they are gone and this is not a trial, run:",
  ],
  "commits-unverified": [
    "a node stopped around a failover or restore of the database, which may have lost its last " +
    "commits. Garbage collection is paused",
    "If a later state of the database exists, put it in place. Otherwise, run:",
  ],
  "import-unfinished": [
    "has not finished",
    "If it was interrupted, run it again, or accept the incomplete data with:",
  ],
} as const;
const PAUSED = ". Garbage collection, lifecycle rules, events and replication are paused";
const REFUSED = ". S3 requests get 503";

const ADD = statement(`${insertState(HOLDS)} DO NOTHING`);
const LIST = statement(`SELECT etag FROM objects WHERE bucket = ${HOLDS} ORDER BY key`);
const REMOVE = statement(`DELETE FROM objects WHERE bucket = ${HOLDS} AND key = $1`);
const END_IMPORT = statement(
  `DELETE FROM objects WHERE bucket = ${HOLDS} AND key = $1 AND ${ERA} = $2`,
);
const FIND_ERA = statement(
  `SELECT ${ERA} AS era FROM (SELECT 'objects'::regclass::oid AS tableoid) AS present`,
);
const FIND_OBJECT = statement(
  `SELECT 1 FROM buckets WHERE name <> '${SYSTEM_BUCKET}'
    AND EXISTS(SELECT 1 FROM objects WHERE bucket = id OFFSET 0) LIMIT 1`,
);

/**
 * Records an import before its first write. A cluster that is already in use keeps serving, because
 * the restore of one bucket must not stop the others. A repeated command keeps its first record.
 */
export async function addImportHold(database: Database, hold: DatabaseHold): Promise<void> {
  const refusesClients = (await database.read(bindQuery(FIND_OBJECT))).length === 0;
  await addHold(database, { ...hold, refusesClients });
}

/**
 * Ends an import that began in `era`. Throws StartError and keeps the hold if the era has changed,
 * because the import's commits may be lost. A later failover that loses one loses the removal too.
 */
export async function endImportHold(
  database: Database,
  hold: DatabaseHold,
  era: string,
): Promise<void> {
  await database.read(bindQuery(END_IMPORT, keyOf(hold), era));
  if (await findEra(database) === era) return;
  await addImportHold(database, hold);
  throw new StartError(
    "the database failed over or was restored while this command ran, and may have lost some of " +
      "its writes: run the command again",
  );
}

export async function findEra(database: Database): Promise<string> {
  return String((await database.read(bindQuery(FIND_ERA)))[0]?.["era"]);
}

export async function addHold(database: Database, hold: DatabaseHold): Promise<void> {
  await database.read(bindQuery(ADD, keyOf(hold), 0, JSON.stringify(hold)));
}

export async function listHolds(database: Database): Promise<DatabaseHold[]> {
  return (await database.read(bindQuery(LIST))).map(({ etag }) => JSON.parse(String(etag)));
}

export async function removeHold(database: Database, hold: DatabaseHold): Promise<void> {
  await database.read(bindQuery(REMOVE, keyOf(hold)));
}

/** Describes a hold. Its remedy is a command for the node at `address`. */
export function holdProblem(
  { kind, subject, pausesJobs, refusesClients }: DatabaseHold,
  address: string,
): Problem {
  const [text, advice] = TEXTS[kind] ?? [`a later release reports ${kind}`];
  const command = nodesCommand(`confirm${kind === "import-unfinished" ? " --force" : ""}`, address);
  const step: Step = advice === undefined ? "Ask an upgraded node" : [advice, command];
  const effects = (pausesJobs ? PAUSED : "") + (refusesClients ? REFUSED : "");
  return {
    kind,
    subject,
    message: `${subject} ${text}${effects}`.trim(),
    page: "postgresql",
    actions: advise(step),
  };
}

function keyOf({ kind, subject }: DatabaseHold): string {
  return blake3Hex(`${kind} ${subject}`);
}
