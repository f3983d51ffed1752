/** The features that call another service: a webhook and an OpenID provider, both on loopback. */

import { KiB } from "../../src/base/limits.ts";
import {
  DISCOVERY,
  openProvider,
  type TestProvider,
} from "../../tests/support/services/identity_provider.ts";
import { delay } from "../harness/delay.ts";
import { singleServers } from "./deployments.ts";
import type { Suite } from "./operation.ts";
import { drawPolicy } from "./policies.ts";
import { documentFor, requireText, textOf } from "./session.ts";
import { atTwoSizes } from "./sizes.ts";

/** The time within which an event must arrive. */
const EVENT_MS_MAX = 30_000;
const POLL_MS = 10;
const RULE = "<NotificationConfiguration><QueueConfiguration>" +
  "<Queue>arn:minio:sqs::BENCH:webhook</Queue><Event>s3:ObjectCreated:*</Event>" +
  "</QueueConfiguration></NotificationConfiguration>";

/** The keys of the events that the webhook has received. */
const delivered = new Set<string>();
let provider: TestProvider | undefined;

export const SERVICES: Suite = {
  async deployment(run, stack) {
    const webhook = stack.use(
      Deno.serve({ hostname: "127.0.0.1", port: 0, onListen: () => {} }, receiveEvents),
    );
    provider = stack.use(await openProvider(Date.now()));
    // zs3 reads MinIO's variables too.
    const environment = {
      MINIO_NOTIFY_WEBHOOK_ENABLE_BENCH: "on",
      MINIO_NOTIFY_WEBHOOK_ENDPOINT_BENCH: `http://127.0.0.1:${webhook.addr.port}/`,
      MINIO_IDENTITY_OPENID_CONFIG_URL: provider.url + DISCOVERY,
      MINIO_IDENTITY_OPENID_CLIENT_ID: "zs3",
    };
    return singleServers({ environment })(run, stack);
  },
  operations: [
    {
      name: "s3-webhook",
      title: "PUT of 1 KiB, with its event sent to a webhook",
      count: 400,
      async prepare(session) {
        await session.send("PUT", "", documentFor("notification", RULE));
        const payload = session.payload(KiB);
        // The servers draw the same names, and warm up at the same time.
        const keys = session.names().map((name) => `${session.subject.name}-${name}`);
        return keys.map((key) => async () => {
          await session.send("PUT", key, { payload });
          if (key === keys.at(-1)) await untilDelivered(keys);
        });
      },
    },
    ...atTwoSizes({
      name: "sts-web-identity",
      title: (size) => `STS: AssumeRoleWithWebIdentity with a policy of ${size} statements`,
      sizes: [1, 10],
      counts: [300, 300],
      async prepare(session, size) {
        const exp = Math.floor(Date.now() / 1000) + 3600;
        const body = new URLSearchParams({
          Action: "AssumeRoleWithWebIdentity",
          Version: "2011-06-15",
          WebIdentityToken: await provider?.sign({ policy: "readwrite", exp }) ?? "",
          Policy: drawPolicy(session, size).json,
        });
        const headers = { "content-type": "application/x-www-form-urlencoded" };
        return session.repeat(async () => {
          const answer = await session.fetch("/", { method: "POST", headers, body });
          requireText(textOf(answer), "<SessionToken>");
        });
      },
    }),
  ],
};

async function receiveEvents(request: Request): Promise<Response> {
  if (request.method === "POST") {
    for (const { s3 } of (await request.json()).Records ?? []) delivered.add(s3.object.key);
  }
  return new Response();
}

async function untilDelivered(keys: readonly string[]): Promise<void> {
  const endMs = performance.now() + EVENT_MS_MAX;
  while (!keys.every((key) => delivered.has(key))) {
    if (performance.now() > endMs) throw new Error("the webhook has not received every event");
    await delay(POLL_MS);
  }
}
