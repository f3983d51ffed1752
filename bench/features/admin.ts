/**
 * MinIO's admin API. `mc` sends the calls with encrypted bodies, whose cost depends on the client.
 */

import { GiB } from "../../src/base/limits.ts";
import { addUsers, callAdmin, openMc, removeUsersLater } from "./admin_client.ts";
import { singleServers } from "./deployments.ts";
import type { Suite } from "./operation.ts";
import { drawPolicy } from "./policies.ts";
import { createBuckets } from "./s3/buckets.ts";
import { requireText, textPayload } from "./session.ts";
import { atTwoSizes } from "./sizes.ts";

const USERS = { sizes: [10, 100], counts: [6, 6], connections: 1 } as const;

export const ADMIN: Suite = {
  deployment: singleServers(),
  operations: [
    ...atTwoSizes({
      name: "admin-info",
      title: (size) => `Admin API: the server's information, with ${size} buckets`,
      sizes: [10, 100],
      counts: [200, 200],
      isRead: true,
      async prepare(session, size) {
        await createBuckets(session, size);
        return session.repeat(async () =>
          requireText(await callAdmin(session, "GET", "info"), '"online"')
        );
      },
    }),
    ...atTwoSizes({
      name: "admin-user-add",
      title: (size) => `Admin API: adding a user to ${size} others`,
      ...USERS,
      async prepare(session, size) {
        await addUsers(session, session.population(size));
        const mc = await openMc(session);
        const names = session.names();
        removeUsersLater(session, names);
        return names.map((accessKey) => async () => {
          await mc.run("admin", "user", "add", "server", accessKey, `secret-${accessKey}`);
          requireText(await callAdmin(session, "GET", "user-info", { accessKey }), '"enabled"');
        });
      },
    }),
    ...atTwoSizes({
      name: "admin-user-list",
      title: (size) => `Admin API: listing ${size} users`,
      ...USERS,
      isRead: true,
      async prepare(session, size) {
        const names = session.population(size);
        await addUsers(session, names);
        const mc = await openMc(session);
        return session.repeat(async () =>
          requireText(await mc.run("--json", "admin", "user", "list", "server"), ...names)
        );
      },
    }),
    {
      name: "admin-service-account",
      title: "Admin API: creating a service account",
      count: 6,
      connections: 1,
      async prepare(session) {
        const user = session.name();
        await addUsers(session, [user]);
        const mc = await openMc(session);
        return session.repeat(async () =>
          requireText(
            await mc.run("--json", "admin", "accesskey", "create", "server", user),
            "secretKey",
          )
        );
      },
    },
    ...atTwoSizes({
      name: "admin-group",
      title: (size) => `Admin API: creating, reading and removing a group of ${size} users`,
      sizes: [5, 50],
      counts: [60, 30],
      connections: 1,
      async prepare(session, size) {
        const members = session.population(size);
        await addUsers(session, members);
        const update = (fields: object) =>
          callAdmin(
            session,
            "PUT",
            "update-group-members",
            {},
            textPayload(JSON.stringify(fields)),
          );
        return session.names().map((group) => async () => {
          await update({ group, members });
          requireText(await callAdmin(session, "GET", "group", { group }), ...members);
          await update({ group, members, isRemove: true });
          await update({ group, members: [], isRemove: true });
        });
      },
    }),
    ...atTwoSizes({
      name: "admin-policy",
      title: (size) => `Admin API: adding, reading and removing a policy of ${size} statements`,
      sizes: [3, 30],
      counts: [100, 100],
      connections: 1,
      prepare: (session, size) =>
        session.names().map((name) => {
          const { json, folders } = drawPolicy(session, size);
          return async () => {
            await callAdmin(session, "PUT", "add-canned-policy", { name }, textPayload(json));
            requireText(
              await callAdmin(session, "GET", "info-canned-policy", { name }),
              ...folders,
            );
            await callAdmin(session, "DELETE", "remove-canned-policy", { name });
          };
        }),
    }),
    {
      name: "admin-quota",
      title: "Admin API: writing and reading a quota",
      count: 150,
      connections: 1,
      prepare: (session) =>
        Array.from({ length: session.count }, () => session.around(GiB)).map((size) => async () => {
          const { bucket } = session;
          const quota = textPayload(JSON.stringify({ quota: size, size, quotatype: "hard" }));
          await callAdmin(session, "PUT", "set-bucket-quota", { bucket }, quota);
          requireText(await callAdmin(session, "GET", "get-bucket-quota", { bucket }), `${size}`);
        }),
    },
  ],
};
