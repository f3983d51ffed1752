/** Records the HTTP interface that a running server offers to operators and their scripts. */

import { AwsClient } from "aws4fetch";

export interface ProbedInterface {
  /** The status of each route, followed by the paths of the fields in its JSON response. */
  readonly routes: Record<string, string[]>;
  /** Each metric as `name type`, and each of its labels as `name{label}`. */
  readonly metrics: string[];
}

export const PROBE_FLAGS = [
  "--access-key=root",
  "--secret-key=probe-secret",
  "--buckets=probe",
  "--http=node", // Only this listener counts connections.
];

/** Stores an object, so that per-bucket metrics exist, and then requests every route. */
export async function probeInterface(
  url: string,
  routes: readonly string[],
): Promise<ProbedInterface> {
  const keys = { accessKeyId: "root", secretAccessKey: "probe-secret" };
  const client = new AwsClient({ ...keys, service: "s3", region: "us-east-1", retries: 0 });
  const send = async (route: string, body?: string) => {
    const [method, path] = route.split(" ");
    const reply = await client.fetch(url + path, { method, body });
    return { status: reply.status, text: await reply.text() };
  };
  await send("PUT /probe/key", "x".repeat(100_000));
  const found: Record<string, string[]> = {};
  for (const route of routes) {
    const { status, text } = await send(route);
    const fields = status === 200 && /^[[{]/.test(text) ? fieldsOf(JSON.parse(text), "") : [];
    found[route] = [String(status), ...new Set(fields)];
  }
  return { routes: found, metrics: metricsOf((await send("GET /_zs3/metrics")).text) };
}

function fieldsOf(value: unknown, path: string): string[] {
  if (Array.isArray(value)) return value.flatMap((item) => fieldsOf(item, `${path}[]`));
  if (typeof value !== "object" || value === null) return [];
  return Object.entries(value)
    .flatMap(([name, field]) => [`${path}.${name}`, ...fieldsOf(field, `${path}.${name}`)]);
}

function metricsOf(exposition: string): string[] {
  const types = [...exposition.matchAll(/^# TYPE (.*)$/gm)].map(([, nameAndType]) => nameAndType);
  const labels = [...exposition.matchAll(/^(\w+)\{(.*)\}/gm)].flatMap(([, name, pairs]) =>
    [...pairs.matchAll(/(\w+)="/g)].map(([, label]) => `${name}{${label}}`)
  );
  return [...new Set([...types, ...labels])].sort();
}
