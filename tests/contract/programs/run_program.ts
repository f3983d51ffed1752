/** Runs one random program, and checks its responses and its effects outside the bucket. */

import { hash } from "node:crypto";
import { listBelow } from "../../support/disks/list_below.ts";
import { SeededRandom } from "../../support/seed.ts";
import { until } from "../../support/until.ts";
import { decodeName } from "../http_store/xml.ts";
import type { Call, Contents, Listed, Outcome } from "./calls.ts";
import { Client, elements, listedOf, send } from "./client.ts";
import type { Deployment } from "./deployment.ts";
import { type Engine, EXPIRING_PREFIX, type Features } from "./features.ts";
import { Generator } from "./generator.ts";
import { brief, checkHistory, describeHistory, type Entry } from "./history.ts";
import { stepsOf } from "./model.ts";
import { checkPages } from "./paging.ts";

export interface ProgramPlan {
  readonly seed: number;
  readonly features: Features;
  readonly engine: Engine;
  readonly requests: number;
}

const WRITES = ["put", "append", "copy", "complete"];
const CLIENTS = 4;
/** The calls between two complete listings, during which no other call runs. */
const ROUND_CALLS = 12;
/** The conditional completions that race with a PUT. Random calls rarely do so. */
const RACES = 2;

/** Returns whether a seed's program has several clients. */
function isConcurrent(seed: number): boolean {
  return seed % 4 !== 0;
}

/** Returns the program's history. Throws if a response or an effect differs from the model. */
export async function runProgram(deployment: Deployment, plan: ProgramPlan): Promise<Entry[]> {
  const { seed, features, engine } = plan;
  const generator = new Generator(seed, features, true);
  const { contents } = generator;
  const client = new Client(features, contents);
  const history: Entry[] = [];
  const idle = [...deployment.connections];
  while (idle.length < CLIENTS) idle.push(...deployment.connections);
  const running = new Set<Promise<unknown>>();
  const pageRandom = new SeededRandom(seed);
  let clock = 0;
  const perform = async (call: Call) => {
    const [connection] = idle.splice(0, 1);
    const calledAt = clock++;
    const sending = client.send(connection, call);
    running.add(sending);
    const { reply, outcome } = await sending;
    running.delete(sending);
    history.push({ call, outcome, calledAt, returnedAt: clock++ });
    idle.push(connection);
    if (reply.status >= 500 && reply.status !== 501) {
      const summary = `${brief(call)} answered ${reply.status}: ${reply.text}`;
      await Promise.allSettled(running); // The requests that overlap with this one may explain it.
      throw new Error(`${summary}\n${describeHistory(history, call)}`);
    }
    generator.observe(call, outcome);
    return outcome;
  };

  await client.configure(deployment.connections[0]);
  while (history.length < plan.requests) {
    const change = generator.drawVersioning();
    if (change !== undefined) await perform(change);
    let left = ROUND_CALLS;
    const clients = Array.from({ length: isConcurrent(seed) ? CLIENTS : 1 }, async () => {
      while (left-- > 0) await perform(generator.draw());
    });
    for (const it of await Promise.allSettled(clients)) {
      if (it.status === "rejected") throw it.reason;
    }
    const { listed } = await perform({ do: "listVersions" });
    const connection = pageRandom.pick(deployment.connections);
    if (listed) {
      await checkPages({ connection, client, bucket: features.bucket }, pageRandom, listed);
    }
  }
  for (let race = 0; race < RACES && isConcurrent(seed); race++) {
    const { preparation: [creation, part], rivals } = generator.drawRace();
    if ((await perform(creation)).error || (await perform(part)).error) continue;
    await Promise.all(rivals.map(perform));
    await perform({ do: "listVersions" });
  }
  const world = { features, contents, engine, isConcurrent: isConcurrent(seed) };
  const { listed = [] } = await perform({ do: "list" });
  try {
    await checkCopies(deployment, features, contents, listed);
    if (features.hasEvents) await checkEvents(deployment, client, features, history);
    if (features.hasLifecycle) await expireVersions(deployment, client, features, history, perform);
    for (const call of generator.cleanUp()) await perform(call);
    await perform({ do: "listVersions" });
  } finally {
    // A difference from the model is the better explanation of any other failure.
    checkHistory(world, history);
  }
  return history;
}

/** Waits until rules that are due have nothing left to remove. The model checks what remains. */
async function expireVersions(
  { connections: [connection] }: Deployment,
  client: Client,
  { bucket }: Features,
  history: readonly Entry[],
  perform: (call: Call) => Promise<Outcome>,
): Promise<void> {
  const peek = async (call: Call) => (await client.send(connection, call)).outcome;
  const isLocked = ({ key, version }: Listed) =>
    peek({ do: "head", key, version }).then((it) => it.isHeld || it.isRetained);
  // No response names the delete marker of a rename.
  const named = history.flatMap(({ call, outcome }) => stepsOf(0, call, outcome))
    .filter(({ call }) => call.do === "delete").map(({ outcome }) => outcome.version);
  const isMove = ({ etag, version }: Listed) => etag === undefined && !named.includes(version);
  await perform({ do: "expire" });
  await untilEqual("the versions that are due", async () => {
    const { listed = [] } = await peek({ do: "listVersions" });
    const due: Listed[] = [];
    for (const [key, versions] of Map.groupBy(listed, (it) => it.key)) {
      if (key.startsWith(EXPIRING_PREFIX)) {
        due.push(...versions.slice(0, 1).filter((it) => it.etag));
        continue;
      }
      let isAboveLock = false;
      for (const it of versions.slice(2).reverse()) {
        if (await isLocked(it)) isAboveLock = true;
        else if (!isAboveLock || !isMove(it)) due.push(it);
      }
    }
    return due;
  }, []);
  await send(connection, bucket, { method: "DELETE", query: { lifecycle: "" } });
  await perform({ do: "listVersions" });
}

/** Waits until the served folder and the bucket's copy hold the current objects. */
async function checkCopies(
  { directoryOf, remote }: Deployment,
  { bucket, copy, encryption, place }: Features,
  contents: Contents,
  current: readonly Listed[],
): Promise<void> {
  const md5s = current.map(({ etag }) => contents.get(etag).md5).sort();
  if (encryption === "off" && place !== "data") {
    await untilEqual("the served folder", () => hashFiles(directoryOf(place, bucket)), md5s);
  }
  if (encryption === "off" && copy === "mirror") {
    await untilEqual("the mirror", () => hashFiles(directoryOf("mirror", bucket)), md5s);
  }
  if (copy !== "bucket") return;
  const describe = ({ key, etag }: Listed) => `${key} ${contents.get(etag).md5}`;
  await untilEqual("the copy", async () => {
    const query = { "list-type": "2", "encoding-type": "url" };
    const { text } = await send(remote, bucket, { method: "GET", query });
    return elements(text, "Contents").map(listedOf).filter(({ key }) => !key.startsWith(".zs3"))
      .map(describe);
  }, current.map(describe));
}

/** Waits for an event of each acknowledged upload and copy, and of each deleted marker. */
async function checkEvents(
  { events }: Deployment,
  client: Client,
  { bucket }: Features,
  history: Entry[],
) {
  const written = history
    .filter(({ call, outcome }) => WRITES.includes(call.do) && !outcome.error)
    .map(({ call, outcome }) => `${call.key} ${outcome.etag}`);
  const removed = history.flatMap(({ call, outcome }) => stepsOf(0, call, outcome))
    .filter(({ call, outcome }) => call.version !== undefined && outcome.isMarker)
    .map(({ call }) => `${call.key} ${call.version}`);
  await untilEqual("the changes without an event", () => {
    const reported = new Set(
      events.get(bucket)?.map(({ eventName, s3: { object: { key, eTag, versionId = "null" } } }) =>
        `${decodeName(key)} ${eventName.endsWith(":Delete") ? client.nameOf(versionId) : eTag}`
      ),
    );
    return [...written, ...removed].filter((it) => !reported.has(it));
  }, []);
}

async function untilEqual(what: string, read: () => unknown, expected: unknown): Promise<void> {
  let actual: unknown;
  await until(
    async () => JSON.stringify(actual = await read()) === JSON.stringify(expected),
    () => `${what} to be ${brief(expected)} instead of ${brief(actual)}`,
  );
}

/** Returns the sorted hashes of the objects' files, or undefined if a file vanishes meanwhile. */
function hashFiles(directory: string): string[] | undefined {
  try {
    return listBelow(directory).filter((path) => !/^%~(tmp|versions)/.test(path))
      .map((path) => `${directory}/${path}`).filter((path) => Deno.statSync(path).isFile)
      .map((path) => hash("md5", Deno.readFileSync(path))).sort();
  } catch (error) {
    if (error.code === "ENOENT") return undefined;
    throw error;
  }
}
