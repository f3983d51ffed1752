/** IAM and STS, and requests under the policies of users and sessions. MinIO has no IAM API. */

import { KiB } from "../../src/base/limits.ts";
import type { Header } from "../../tests/support/clients/raw_request.ts";
import { clientOf, readElement } from "../harness/client.ts";
import type { Subject } from "../harness/subject.ts";
import { addUsers, addUserWith } from "./admin_client.ts";
import { singleServers } from "./deployments.ts";
import type { Suite } from "./operation.ts";
import { drawPolicy } from "./policies.ts";
import { requireBytes, requireText, type Session, type Task } from "./session.ts";
import { atTwoSizes } from "./sizes.ts";

type Credentials = Subject["credentials"];

const API_VERSIONS = { iam: "2010-05-08", sts: "2011-06-15" };
/** Inline policies and those of sessions are limited to 2,048 characters. */
const INLINE_STATEMENTS = [1, 10] as const;
const TRUST_POLICY = JSON.stringify({
  Version: "2012-10-17",
  Statement: [{
    Effect: "Allow",
    Action: "sts:AssumeRole",
    Principal: { AWS: "arn:aws:iam::000000000000:root" },
  }],
});

export const IAM: Suite = {
  deployment: singleServers(),
  operations: [
    ...atTwoSizes({
      name: "iam-get",
      title: (size) => `GET of 1 KiB by a user with a policy of ${size} statements`,
      sizes: [3, 30],
      counts: [2000, 2000],
      isRead: true,
      async prepare(session, size) {
        const { json, folders } = drawPolicy(session, size);
        return await readsAs(session, folders, await addUserWith(session, json));
      },
    }),
    ...atTwoSizes({
      name: "iam-user-add",
      title: (size) => `IAM: creating and deleting a user and a key among ${size}, to a PUT`,
      sizes: [20, 200],
      counts: [60, 60],
      connections: 1,
      reference: "s3-put-small",
      async prepare(session, size) {
        await addUsers(session, session.population(size));
        const iam = actionsOf(session, "iam");
        return session.names().map((UserName) => async () => {
          requireText(await iam("CreateUser", { UserName }), UserName);
          const AccessKeyId = readElement(
            await iam("CreateAccessKey", { UserName }),
            "AccessKeyId",
          );
          await iam("DeleteAccessKey", { UserName, AccessKeyId });
          await iam("DeleteUser", { UserName });
        });
      },
    }),
    ...atTwoSizes({
      name: "iam-user-list",
      title: (size) => `IAM: listing ${size} users, to as many buckets`,
      sizes: [30, 300],
      counts: [500, 100],
      isRead: true,
      reference: ["s3-buckets-list-small", "s3-buckets-list-large"],
      async prepare(session, size) {
        const names = session.population(size);
        await addUsers(session, names);
        const iam = actionsOf(session, "iam");
        return session.repeat(async () =>
          requireText(await iam("ListUsers", { MaxItems: "1000" }), ...names)
        );
      },
    }),
    ...atTwoSizes({
      name: "iam-policy",
      title: (size) =>
        `IAM: writing and reading a user's policy of ${plural(size, "statement")}, to a PUT`,
      sizes: INLINE_STATEMENTS,
      counts: [150, 150],
      connections: 1,
      reference: "s3-put-small",
      async prepare(session, size) {
        const policy = { UserName: session.name(), PolicyName: "own" };
        await addUsers(session, [policy.UserName]);
        const iam = actionsOf(session, "iam");
        return Array.from({ length: session.count }, () => drawPolicy(session, size)).map(
          ({ json, folders }) => async () => {
            await iam("PutUserPolicy", { ...policy, PolicyDocument: json });
            requireText(await iam("GetUserPolicy", policy), ...folders);
          },
        );
      },
    }),
    ...atTwoSizes({
      name: "sts-assume-self",
      title: (size) =>
        `STS: AssumeRole without a role, with a policy of ${plural(size, "statement")}`,
      sizes: INLINE_STATEMENTS,
      counts: [300, 300],
      async prepare(session, size) {
        const { json: Policy } = drawPolicy(session, size);
        const sts = actionsOf(session, "sts", await addUserWith(session, Policy));
        return session.repeat(async () =>
          requireText(await sts("AssumeRole", { Policy }), "<SessionToken>")
        );
      },
    }),
    ...atTwoSizes({
      name: "sts-assume-role",
      title: (size) =>
        `STS: AssumeRole with a role and a policy of ${plural(size, "statement")}, to that without`,
      sizes: INLINE_STATEMENTS,
      counts: [300, 300],
      reference: ["sts-assume-self-small", "sts-assume-self-large"],
      async prepare(session, size) {
        const role = { RoleName: session.name(), AssumeRolePolicyDocument: TRUST_POLICY };
        const RoleArn = readElement(await actionsOf(session, "iam")("CreateRole", role), "Arn");
        const fields = {
          RoleArn,
          RoleSessionName: "bench",
          Policy: drawPolicy(session, size).json,
        };
        const sts = actionsOf(session, "sts");
        return session.repeat(async () =>
          requireText(await sts("AssumeRole", fields), "<SessionToken>", role.RoleName)
        );
      },
    }),
    ...atTwoSizes({
      name: "sts-get",
      title: (size) => `GET of 1 KiB in a session with a policy of ${plural(size, "statement")}`,
      sizes: INLINE_STATEMENTS,
      counts: [2000, 2000],
      isRead: true,
      async prepare(session, size) {
        const { json: Policy, folders } = drawPolicy(session, size);
        const user = await addUserWith(session, Policy);
        const xml = await actionsOf(session, "sts", user)("AssumeRole", { Policy });
        const credentials = {
          ...user,
          accessKey: readElement(xml, "AccessKeyId"),
          secretKey: readElement(xml, "SecretAccessKey"),
        };
        return await readsAs(session, folders, credentials, [[
          "x-amz-security-token",
          readElement(xml, "SessionToken"),
        ]]);
      },
    }),
  ],
};

/** Returns a function that sends an action and returns its XML. It throws on an error. */
function actionsOf(
  { subject }: Session,
  service: keyof typeof API_VERSIONS,
  credentials: Credentials = subject.credentials,
) {
  const send = clientOf({ port: subject.port, credentials }, service);
  return (Action: string, fields: Readonly<Record<string, string>>): Promise<string> =>
    send("POST", "/", new URLSearchParams({ Action, Version: API_VERSIONS[service], ...fields }));
}

/** Stores an object in each folder, and returns tasks that read drawn ones with the credentials. */
async function readsAs(
  session: Session,
  folders: readonly string[],
  credentials: Credentials,
  headers: readonly Header[] = [],
): Promise<Task[]> {
  const payload = session.payload(KiB);
  const keys = folders.map((folder) => `${folder}/file`);
  await session.putAll(keys, { payload });
  return Array.from(
    { length: session.count },
    () => session.draft("GET", session.random.pick(keys), { headers }),
  )
    .map((draft) => async () =>
      requireBytes(await session.request(draft, { credentials }), payload.bytes)
    );
}

function plural(count: number, noun: string): string {
  return `${count} ${noun}${count === 1 ? "" : "s"}`;
}
