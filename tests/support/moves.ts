/** Sends the orders of moves and copies, and holds their jobs in this process. */

import { Store } from "../../src/store/store.ts";
import type { TestUser } from "./clients/actions.ts";

const COMMAND = { "x-zs3-command": "1" };

/** Returns the last event of the response, or its error. */
export async function sendMove(user: TestUser, order: object) {
  const body = JSON.stringify({ action: "move", bucket: "bkt", names: [""], ...order });
  const { status, text } = await user.s3("POST", "/_zs3/move", body, COMMAND);
  const last = JSON.parse(text.trim().split("\n").at(-1));
  return status === 200 ? last : { kind: "error", message: last.error };
}

/** Approves the preview. Returns it with the report, whose counts are also in `counts`. */
export async function move(user: TestUser, order: object) {
  const { preview, message } = await sendMove(user, order);
  if (preview === undefined) throw new Error(message);
  const end = await sendMove(user, { ...order, approval: preview.approval });
  if (end.kind !== "done") throw new Error(end.message ?? "the preview has changed");
  const { verified, leftOut, failed, items } = end.report.account;
  return { ...preview, remarks: end.report.remarks, items, counts: [verified, leftOut, failed] };
}

export async function listMoves(user: TestUser) {
  return JSON.parse((await user.s3("GET", "/_zs3/move/jobs")).text).jobs;
}

export async function stopMove(user: TestUser, id: string) {
  const { text } = await user.s3("POST", "/_zs3/move/cancel", JSON.stringify({ id }), COMMAND);
  return JSON.parse(text).jobs;
}

/** Makes the servers in this process wait before they copy or delete the key. */
export function holdBefore(method: "copy" | "delete", key: string) {
  const original = Store.prototype[method];
  const reached = Promise.withResolvers<void>();
  const released = Promise.withResolvers<void>();
  Store.prototype[method] = async function (request, ...rest) {
    if ((request.from ?? request).key === key) {
      reached.resolve();
      await released.promise;
    }
    return await original.call(this, request, ...rest);
  };
  const release = () => {
    Store.prototype[method] = original;
    released.resolve();
  };
  return { reached: reached.promise, release, [Symbol.dispose]: release };
}
