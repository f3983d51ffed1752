/** Calls the IAM API: https://docs.aws.amazon.com/IAM/latest/APIReference/ */

import { type Client, client } from "./client.ts";
import { childOf, childrenOf, textOf } from "./xml.ts";

export type Parameters = Readonly<Record<string, string>>;

/** Calls an operation. Returns the response's `…Result` element, or its root if it has none. */
export async function call(
  action: string,
  parameters: Parameters,
  signer: Client = client,
): Promise<Element> {
  const root = await signer.read({
    method: "POST",
    service: "iam",
    headers: { "content-type": "application/x-www-form-urlencoded; charset=utf-8" },
    body: new URLSearchParams({ Action: action, Version: "2010-05-08", ...parameters }).toString(),
  });
  return childOf(root, `${action}Result`) ?? root;
}

/** The parameter with which the server deletes an entity and its parts, or else changes nothing. */
export const WITH_PARTS = { WithParts: "" };

/** Calls a list operation and collects the members of all its pages. */
export async function list(
  action: string,
  name: string,
  parameters: Parameters,
): Promise<readonly Element[]> {
  const members: Element[] = [];
  for (let page = parameters;;) {
    const result = await call(action, page);
    members.push(...childrenOf(childOf(result, name), "member"));
    const Marker = textOf(result, "Marker");
    if (Marker === "") return members;
    page = { ...parameters, Marker };
  }
}
