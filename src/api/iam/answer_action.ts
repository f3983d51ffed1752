/**
 * Handles AWS's query protocol, which IAM and STS use. Parameters such as
 * `Action=CreateUser&Version=2010-05-08&UserName=alice` arrive in a POST body or in the query
 * string. See https://docs.aws.amazon.com/IAM/latest/UserGuide/programming.html
 */

import {
  type AuthContext,
  authenticateAction,
  callerOf,
  findToken,
  requireCredentials,
  verifyCaller,
} from "../auth/authenticate.ts";
import { type Payload, readSmallBody } from "../auth/body/payload.ts";
import { S3Error } from "../../base/errors.ts";
import { LIMITS } from "../../base/limits.ts";
import { decodeUtf8, parseForm, TextError } from "../../base/text.ts";
import type { Caller } from "../auth/keyring.ts";
import type { Reply } from "../protocol/reply.ts";
import { xmlReply } from "../protocol/xml.ts";
import type { Result, ServiceCall } from "./actions/action.ts";
import { Input, invalid } from "./actions/input.ts";
import { findEmulatedAction } from "./emulated_sts.ts";
import { resultXml } from "./result_xml.ts";
import { IAM_ACTIONS, runAction } from "./run_action.ts";
import { SIGN_IN_ACTIONS } from "./sign_in_actions.ts";
import { refuseUnsupportedSts, STS_ACTIONS, TOKEN_ACTIONS } from "./sts.ts";

/** The part of an S3 handler's `Call` that IAM and STS need. */
export interface ActionRequest extends Pick<ServiceCall, "request"> {
  readonly payload: Payload;
  readonly services: Omit<AuthContext, "region"> & Pick<ServiceCall, "random" | "region" | "log">;
  readonly admit: (sender: Caller, operation?: string) => Promise<Disposable | undefined>;
}

export async function answerAction(
  parts: Pick<
    ServiceCall,
    "store" | "configured" | "openId" | "findDocuments" | "dateGrants" | "readKeyUses"
  >,
  { request, payload, services: { keyring, clock, random, region, log }, admit }: ActionRequest,
): Promise<Reply> {
  const body = await readSmallBody(payload, LIMITS.actionBytesMax);
  const input = parseInput(request.rawQuery, body);
  const name = input.requireString("Action");
  const call: ServiceCall = { ...parts, input, request, nowMs: clock.now(), random, region, log };
  const emulated = keyring.forAllRequests && findEmulatedAction(name, call);
  const reply = (service: "iam" | "sts", result: Result | void) => {
    // STS stores nothing, so its credentials can still be withheld here.
    if (service === "sts" && emulated === undefined) input.requireAllRead(name);
    return xmlReply(resultXml(service, name, result, request.id), { "cache-control": "no-store" });
  };
  if (emulated !== undefined && keyring.forAllRequests !== undefined) {
    const caller = callerOf(keyring.forAllRequests);
    using _memory = await admit(caller, name);
    return reply("sts", await emulated(call, caller));
  }
  const tokenAction = TOKEN_ACTIONS.get(name);
  if (tokenAction !== undefined) {
    using _memory = await admit({ kind: "anonymous" }, name);
    return reply("sts", await tokenAction(call));
  }
  // Most of these are sent unsigned, so authentication would report a missing signature.
  refuseUnsupportedSts(name);
  const caller = await verifyCaller(
    keyring,
    {
      clientAddress: request.clientAddress,
      headers: request.headers,
      device: input.copy().get("Device"),
    },
    (keyring) => authenticateAction(request, body, { keyring, clock }),
  );
  const stsAction = Object.hasOwn(STS_ACTIONS, name) ? STS_ACTIONS[name] : undefined;
  const ownAction = Object.hasOwn(SIGN_IN_ACTIONS, name) ? SIGN_IN_ACTIONS[name] : undefined;
  // Unknown action names come from the client, so they are left out of the log.
  const isKnown = (stsAction ?? ownAction) !== undefined || Object.hasOwn(IAM_ACTIONS, name);
  using _memory = await admit(caller, isKnown ? name : undefined);
  if (stsAction !== undefined) return reply("sts", await stsAction(call, caller));
  if (ownAction !== undefined) return reply("iam", await ownAction(call, caller));
  const identify = () =>
    callerOf(requireCredentials(keyring, caller.accessKeyId, findToken(request)));
  return reply("iam", await runAction(name, call, caller, identify));
}

/**
 * Merges the parameters of the query string and the body. Some MinIO clients post an empty body.
 */
function parseInput(rawQuery: string, body: Uint8Array): Input {
  try {
    const pairs = [rawQuery, decodeUtf8(body)].flatMap((text) => [...parseForm(text)]);
    const values = new Map(pairs);
    if (pairs.every(([name, value]) => values.get(name) === value)) return new Input(values);
    throw invalid("A parameter is repeated with different values.");
  } catch (cause) {
    if (!(cause instanceof TextError)) throw cause;
    throw new S3Error("ValidationError", { message: `The request ${cause.message}.`, cause });
  }
}
