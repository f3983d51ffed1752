/**
 * Compares zs3's commands with the corresponding ones of `mc`. Other benchmarks time `check`,
 * `backup`, `replication` and `restore`.
 */

import { KiB } from "../../src/base/limits.ts";
import { commandOf, runCommand } from "../harness/client.ts";
import { addUsers, callAdmin, openMc } from "./admin_client.ts";
import { singleServers } from "./deployments.ts";
import type { Suite } from "./operation.ts";
import { drawPolicy } from "./policies.ts";
import { createBuckets } from "./s3/buckets.ts";
import { storeObject, storeSmall } from "./s3/transfers.ts";
import { requireBytes, requireText, type Session } from "./session.ts";
import { atTwoSizes } from "./sizes.ts";

/** Runs a command of zs3, or that of `mc` if the server is MinIO, and returns its output. */
type Runner = (zs3: readonly string[], mc?: readonly string[]) => Promise<string>;

const ONE_SIZE = { count: 4, connections: 1, isRead: true, showsElapsed: true } as const;
const TWO_SIZES = { ...ONE_SIZE, sizes: [10, 100], counts: [4, 4] } as const;

export const COMMANDS: Suite = {
  deployment: singleServers(),
  operations: [
    ...atTwoSizes({
      name: "command-status",
      title: (size) => `\`zs3 status\` with ${size} buckets`,
      ...TWO_SIZES,
      async prepare(session, size) {
        await createBuckets(session, size);
        const run = await openRunner(session);
        return session.repeat(async () =>
          requireText(await run(["status", "--json"], ["admin", "info", "server"]), '"version"')
        );
      },
    }),
    ...atTwoSizes({
      name: "command-user-list",
      title: (size) => `\`zs3 user list\` of ${size} users`,
      ...TWO_SIZES,
      async prepare(session, size) {
        const names = session.population(size);
        await addUsers(session, names);
        const run = await openRunner(session);
        return session.repeat(async () =>
          requireText(await run(["user", "list"], ["admin", "user", "list", "server"]), ...names)
        );
      },
    }),
    {
      name: "command-user-add",
      title: "`zs3 user add`",
      ...ONE_SIZE,
      async prepare(session) {
        const run = await openRunner(session);
        return session.names().map((name) => async () =>
          requireText(
            await run(["user", "add", name], [
              "admin",
              "user",
              "add",
              "server",
              name,
              `secret-${name}`,
            ]),
            name,
          )
        );
      },
    },
    {
      name: "command-key-add",
      title: "`zs3 key add`",
      ...ONE_SIZE,
      async prepare(session) {
        const users = session.names();
        await addUsers(session, users);
        const run = await openRunner(session);
        return users.map((user) => async () =>
          requireText(
            await run(["key", "add", user, "--json"], [
              "admin",
              "accesskey",
              "create",
              "server",
              user,
            ]),
            "secret",
          )
        );
      },
    },
    ...atTwoSizes({
      name: "command-policy-put",
      title: (size) => `\`zs3 policy put\` of ${size} statements`,
      ...TWO_SIZES,
      sizes: [3, 30],
      async prepare(session, size) {
        const { json, folders } = drawPolicy(session, size);
        const file = `${await session.run.makeDir(session.cleanup)}/policy.json`;
        await Deno.writeTextFile(file, json);
        const run = await openRunner(session);
        return session.names().map((name) => async () => {
          await run(["policy", "put", name, file], [
            "admin",
            "policy",
            "create",
            "server",
            name,
            file,
          ]);
          requireText(await callAdmin(session, "GET", "info-canned-policy", { name }), ...folders);
        });
      },
    }),
    {
      name: "command-share",
      title: "`zs3 share`, and a download of 1 KiB from its link",
      ...ONE_SIZE,
      async prepare(session) {
        const { key, bytes } = await storeObject(session, KiB);
        const path = `${session.bucket}/${key}`;
        const run = await openRunner(session);
        return session.repeat(async () => {
          const output = await run(["share", path], ["share", "download", `server/${path}`]);
          const link = new URL(
            session.subject.name === "minio"
              ? JSON.parse(output).share
              : /http\S+/.exec(output)?.[0],
          );
          requireBytes(await session.fetch(link.pathname + link.search, {}), bytes);
        });
      },
    },
    {
      name: "command-cache-create",
      title: "`zs3 cache create`, to `user add`",
      ...ONE_SIZE,
      reference: "command-user-add",
      async prepare(session) {
        const run = await openRunner(session);
        return session.names().map((name) => async () =>
          requireText(await run(["cache", "create", name, "--size=1G", "--json"]), "writeToken")
        );
      },
    },
    {
      name: "command-artifacts-create",
      title: "`zs3 artifacts create`, to `user add`",
      ...ONE_SIZE,
      reference: "command-user-add",
      async prepare(session) {
        const run = await openRunner(session);
        return session.names().map((name) => async () =>
          requireText(await run(["artifacts", "create", name, "--days=7"]), name)
        );
      },
    },
    ...atTwoSizes({
      name: "command-import",
      title: (size) => `\`zs3 import\` of ${size} objects, to \`status\``,
      ...TWO_SIZES,
      sizes: [50, 500],
      counts: [2, 2],
      reference: "command-status-small",
      async prepare(session, size) {
        const { bucket, subject } = session;
        const keys = await storeSmall(session, session.population(size));
        const dir = await session.run.makeDir(session.cleanup);
        const run = await openRunner(session);
        return session.names().map((name) => async () => {
          await run(["import", `--from=${subject.url}/${bucket}`, `--data-dir=${dir}/${name}`]);
          const files = await Array.fromAsync(
            Deno.readDir(`${dir}/${name}/${bucket}`),
            (file) => file.name,
          );
          requireText(files.join(), ...keys);
        });
      },
    }),
  ],
};

async function openRunner(session: Session): Promise<Runner> {
  const { run, subject } = session;
  if (subject.name !== "minio") {
    return (words) => runCommand(commandOf(run, subject), subject, ...words);
  }
  const mc = await openMc(session);
  return (_zs3, words = []) => mc.run("--json", ...words);
}
