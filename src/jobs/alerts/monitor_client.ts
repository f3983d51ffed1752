/** Sends alerts and heartbeats. Their URLs are secrets, so no result or error contains them. */

import { explainProblem, type Problem } from "../../base/problem.ts";
import { openTrustingClient } from "../../base/http/trusting_client.ts";
import { makeInert, MESSAGE_BYTES_MAX } from "./alert_text.ts";

const REQUEST_MS_MAX = 15_000;
/** Enough to reach the title of Uptime Kuma's page, which begins after about 500 characters. */
const ANSWER_CHARS = 2_048;
/** The limit of ntfy. */
const BODY_BYTES_MAX = 4_096;

/**
 * Posts a message as `{"text": …}`, which is the format of Slack's webhooks. The headers make ntfy
 * 2.10 and later show that field, and Gotify reads a copy in `message`.
 * Both show `title` as the headline. `problems` has as many of the problems as fit in the body.
 * Returns the reason if the message was not accepted.
 */
export function sendAlert(
  url: string,
  message: string,
  signal?: AbortSignal,
  announced: readonly Problem[] = [],
): Promise<string | undefined> {
  const inert = makeInert(message);
  const { read } = new TextEncoder().encodeInto(inert, new Uint8Array(MESSAGE_BYTES_MAX));
  const text = read < inert.length ? `${inert.slice(0, read)}… (see zs3 status)` : inert;
  const problems = announced.map(explainProblem).map((
    { message: _, remedy: _remedy, marks: _marks, ...guide },
  ) => guide);
  const [first, ...others] = problems;
  const title = first && first.title + (others.length > 0 ? ` (and ${others.length} more)` : "");
  const headers = {
    "content-type": "application/json",
    "x-template": "yes",
    "x-message": "{{.text}}",
    ...(title && { "x-title": "{{.title}}" }),
  };
  const format = (): string =>
    JSON.stringify({ text, message: text, ...(title && { title, problems }) });
  while (problems.length > 0 && new TextEncoder().encode(format()).length > BODY_BYTES_MAX) {
    problems.pop();
  }
  const body = format();
  return request(url, { method: "POST", headers, body }, signal);
}

/** Returns the reason if the heartbeat was not accepted. */
export function sendHeartbeat(url: string, signal: AbortSignal): Promise<string | undefined> {
  return request(url, { method: "GET" }, signal);
}

async function request(
  url: string,
  init: RequestInit,
  stop: AbortSignal | undefined,
): Promise<string | undefined> {
  using client = /^https:/i.test(url) ? openTrustingClient() : undefined;
  const timeout = AbortSignal.timeout(REQUEST_MS_MAX);
  try {
    const signal = stop === undefined ? timeout : AbortSignal.any([stop, timeout]);
    const response = await fetch(url, {
      ...init,
      ...(client && { client }),
      redirect: "manual",
      signal,
    });
    const answer = await readStart(response);
    if (!response.ok) return `it answered with the status ${response.status}`;
    // Uptime Kuma serves its application for every unknown path. Other HTML may be a valid reply.
    if (answer.includes("<title>Uptime Kuma</title>")) {
      return "it answered with Uptime Kuma's web page, so the URL is not a push URL (/api/push/TOKEN)";
    }
    // Healthchecks answers 200 to a ping that it ignores: https://healthchecks.io/docs/http_api/
    const [ignored] = /^OK \((?:not found|rate limited)\)/.exec(answer) ?? [];
    return ignored && `it ignored the request, and answered "${ignored}"`;
  } catch (error) {
    if (timeout.aborted) return "it does not answer";
    const isUntrusted = /certificate/i.test(`${error} ${Object(error).cause}`);
    return isUntrusted ? "its certificate is not trusted" : "no connection could be made";
  }
}

/** Returns the first characters of the body, and discards the rest. */
async function readStart({ body }: Response): Promise<string> {
  let text = "";
  for await (const chunk of body ?? []) {
    text += String.fromCharCode(...chunk.subarray(0, ANSWER_CHARS));
    if (text.length >= ANSWER_CHARS) break;
  }
  return text;
}
