/** Builds a node's responses to its peers. */

import { messageOf, S3Error } from "../../base/errors.ts";
import { PeerFault, type Reply } from "../transport/transport.ts";
import type { JsonObject } from "../../base/json.ts";
import type { MemberKey } from "./member.ts";

export type PeerAnswer = JsonObject | Reply | void;

/**
 * Returns the handler for a message kind. Throws PeerFault "unknownKind", also for inherited
 * properties such as "toString".
 */
export function findHandler<Handler>(
  handlers: Readonly<Record<string, Handler>>,
  kind: string,
): Handler {
  const handler = Object.hasOwn(handlers, kind) ? handlers[kind] : undefined;
  if (handler !== undefined) return handler;
  throw new PeerFault("unknownKind", "unknown message kind");
}

/**
 * Runs a handler, and adds this node's member key to the response. An S3Error, such as a full disk,
 * becomes a refusal and is not reported as an internal error of this node.
 */
export async function answerPeer(
  work: () => Promise<PeerAnswer> | PeerAnswer,
  findSelf: () => MemberKey,
): Promise<Reply> {
  try {
    const answer = await work() ?? {};
    const reply = isReply(answer) ? answer : { data: answer };
    return { ...reply, data: { ...reply.data, as: findSelf() } };
  } catch (error) {
    if (error instanceof S3Error) throw new PeerFault(error.code, messageOf(error));
    throw error;
  }
}

function isReply(answer: JsonObject | Reply): answer is Reply {
  return "data" in answer && "body" in answer;
}
