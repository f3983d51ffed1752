/** Records how a server answers about everything that the random steps can change. */

import { callAdmin, readObjects, send, valuesOf } from "../minio_data_set.ts";
import { ACCOUNTS, GROUPS, POLICIES, USERS } from "./admin_steps.ts";
import { listVersionPaths, withQuery } from "./object_steps.ts";
import { BUCKETS } from "./run.ts";

type Answers = Record<string, unknown>;

/** Returns the answers by request. No request changes a listed object. */
export async function readAnswers(url: string): Promise<Answers> {
  const answers = await readObjects(url);
  for (const bucket of BUCKETS) {
    // With a delimiter, MinIO differs from S3: it lists prefixes that hold only delete markers.
    const { text } = await send(url, "GET", `/${bucket}?list-type=2`);
    answers[`list ${bucket}`] = pick(text, "Key", "ETag", "Size");
    for (const path of await listVersionPaths(url, bucket)) {
      answers[`details ${path}`] = await readDetails(url, path);
    }
    for (const as of ["anonymous", ...USERS, ...ACCOUNTS]) {
      answers[`access ${as} ${bucket}`] = await readAccess(url, bucket, as);
    }
  }
  return { ...answers, ...await readAdministration(url) };
}

async function readDetails(url: string, path: string) {
  // A delete marker has no details.
  if ((await send(url, "HEAD", path)).status !== 200) return undefined;
  const get = (query: string) => send(url, "GET", withQuery(path, query));
  const { headers } = await send(url, "HEAD", withQuery(path, "partNumber=1"));
  return {
    tags: Array.from((await get("tagging")).text.matchAll(/<Tag>(.*?)<\/Tag>/g))
      .map(([, tag]) => pick(tag, "Key", "Value").join("=")).sort(),
    retention: pick((await get("retention")).text, "Mode", "RetainUntilDate")
      .map((text) => text.slice(0, 19)),
    hold: pick((await get("legal-hold")).text, "Status"),
    firstPart: headers.get("content-length"),
  };
}

/** Returns whether each of several requests is refused. */
async function readAccess(url: string, bucket: string, as: string) {
  const answers: Answers = {};
  for (const request of ["GET ?list-type=2", "GET /public/h", "GET /a", "GET /a?tagging"]) {
    const [method, path] = request.split(" ");
    answers[request] = (await send(url, method, `/${bucket}${path}`, { as })).status === 200;
  }
  // In a versioned bucket, this request would add a delete marker.
  if (bucket === "plain") {
    answers.delete = (await send(url, "DELETE", "/plain/none", { as })).status;
  }
  return answers;
}

async function readAdministration(url: string): Promise<Answers> {
  const answers: Answers = {};
  const ask = async (call: string, query: Record<string, string>, fields: string[]) => {
    const { status, text } = await callAdmin(url, `GET ${call}`, query);
    const document = status === 200 ? JSON.parse(text) : undefined;
    answers[`${call} ${Object.values(query)}`] = document &&
      fields.map((field) => sorted(document[field]));
  };
  for (const accessKey of USERS) {
    await ask("user-info", { accessKey }, ["status", "policyName", "memberOf"]);
  }
  // Unlike MinIO, zs3 also shows the policies of a disabled group.
  for (const group of GROUPS) await ask("group", { group }, ["name", "status", "members"]);
  for (const name of POLICIES) await ask("info-canned-policy", { name }, ["Statement"]);
  for (const bucket of BUCKETS) await ask("get-bucket-quota", { bucket }, ["quota"]);
  return answers;
}

/** Normalizes a value that is a list, or a list of names in a string. */
function sorted(value: unknown): string[] {
  const items = typeof value === "string" ? value.split(",") : [value ?? []].flat();
  return items.filter(Boolean).map((item) => JSON.stringify(item)).sort();
}

function pick(xml: string, ...names: string[]): string[] {
  return names.flatMap((name) => valuesOf(xml, name)).filter(Boolean);
}
