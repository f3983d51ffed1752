/** Requests bodies that never end while it collects garbage, and prints how each request ended. */

import { fetchFromProvider } from "../../../src/api/iam/provider_documents.ts";
import { S3Client } from "../../../src/copies/remote/s3_client.ts";

const options = { hostname: "127.0.0.1", port: 0, onListen() {} };
const stall = () => new ReadableStream({ start: (body) => body.enqueue(new Uint8Array(1)) });
const server = Deno.serve(options, () => new Response(stall()));
const endpoint = {
  origin: `http://127.0.0.1:${server.addr.port}`,
  accessKeyId: "a",
  secretKey: "b",
};
const closed = new S3Client(endpoint);
setInterval(() => globalThis.gc?.(), 50);
setTimeout(() => closed[Symbol.dispose](), 400);
const outcomes = await Promise.allSettled([
  fetchFromProvider(endpoint.origin, { signal: AbortSignal.timeout(400) }),
  new S3Client(endpoint, 400).call({ method: "GET" }),
  closed.call({ method: "GET" }),
]);
Deno.stdout.writeSync(new TextEncoder().encode(`${outcomes.map((it) => it.status).join(" ")}\n`));
Deno.exit();
