/** Calls MinIO's admin API, directly or with `mc`. Both products implement it. */

import { encryptBody } from "../../src/base/sio_stream.ts";
import { Mc } from "../../tests/support/clients/mc.ts";
import { requireProgram } from "../harness/peers.ts";
import { type Draft, NO_PAYLOAD, type Payload, toPayload } from "../harness/requests.ts";
import type { Subject } from "../harness/subject.ts";
import { runTasks, type Session, textOf, textPayload } from "./session.ts";

/** Sends a call such as `user-info`, and returns its answer. Throws unless the status is 2xx. */
export async function callAdmin(
  session: Session,
  method: Draft["method"],
  call: string,
  parameters: Readonly<Record<string, string>> = {},
  payload: Payload = NO_PAYLOAD,
): Promise<string> {
  const draft = { method, path: `/minio/admin/v3/${call}`, query: Object.entries(parameters) };
  const credentials = { ...session.subject.credentials, region: "" }; // as MinIO's clients sign
  const sent = payload === NO_PAYLOAD ? draft : { ...draft, payload };
  return textOf(await session.request(sent, { credentials }));
}

/** Creates users whose access key is their name, and returns their common secret key. */
export async function addUsers(session: Session, names: readonly string[]): Promise<string> {
  const secretKey = session.name();
  const { bytes } = textPayload(JSON.stringify({ secretKey, status: "enabled" }));
  const payload = toPayload(await encryptBody(bytes, session.subject.credentials.secretKey));
  await runTasks(
    names.map((accessKey) => () => callAdmin(session, "PUT", "add-user", { accessKey }, payload)),
  );
  removeUsersLater(session, names);
  return secretKey;
}

/** Removes the users after the row, so that they do not count toward later rows. */
export function removeUsersLater(session: Session, names: readonly string[]): void {
  session.cleanup.defer(() =>
    runTasks(
      names.map((accessKey) => () => callAdmin(session, "DELETE", "remove-user", { accessKey })),
    )
  );
}

/** Creates a user with a policy, and returns the user's credentials. */
export async function addUserWith(
  session: Session,
  policy: string,
): Promise<Subject["credentials"]> {
  const name = session.name();
  const secretKey = await addUsers(session, [name]);
  await callAdmin(session, "PUT", "add-canned-policy", { name }, textPayload(policy));
  const attachment = { policyName: name, userOrGroup: name, isGroup: "false" };
  await callAdmin(session, "PUT", "set-user-or-group-policy", attachment);
  return { ...session.subject.credentials, accessKey: name, secretKey };
}

/** Returns an `mc` in which the session's server has the alias `server`. */
export async function openMc({ run, subject, cleanup }: Session): Promise<Mc> {
  const server = { url: subject.url, ...subject.credentials };
  return new Mc(await requireProgram("mc"), await run.makeDir(cleanup), { server });
}
