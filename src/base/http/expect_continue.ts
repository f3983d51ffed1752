/**
 * Workarounds for the handling of `Expect: 100-continue` in Deno 2.9.6, so that clients neither
 * hang nor misread a response.
 */

export const EXPECTED_BODY_MS = 1_000; // the wait for the first body bytes of a rejected request

/**
 * Returns whether the body is empty, in which case Deno correctly sends no 100 Continue. botocore
 * (aws-cli, boto3) then misreads the next response on the connection and waits a minute before it
 * retries (boto/botocore#3755). The caller must therefore close the connection.
 */
export function isUnansweredExpectation({ headers }: Request): boolean {
  return !headers.has("transfer-encoding") && (headers.get("content-length") ?? "0") === "0";
}

/**
 * Waits up to one second for the first bytes of an unread body, and then discards the body.
 *
 * Deno sends 100 Continue immediately. Java's HttpURLConnection loses an error response that
 * arrives in the same packet, and waits for its read timeout. That takes four times 30 s in the AWS
 * SDK for Java (measured with JDK 17 and SDK 2.34).
 */
export async function awaitFirstBytes(body: Request["body"]): Promise<void> {
  if (body === null || body.locked) return;
  const reader = body.getReader();
  // Deno drains a body only if it is cancelled or was never read. Draining is necessary because
  // many clients send the whole body before they read the response.
  const drop = () => void reader.cancel().catch(() => {});
  const timer = setTimeout(drop, EXPECTED_BODY_MS);
  await reader.read().catch(() => {}); // The client has disconnected.
  clearTimeout(timer);
  drop();
}
