/** Permissions and bad input in MinIO's admin API. tests/clients/mc_admin.test.ts covers `mc`. */

import { ALL_KEYS } from "../../../src/api/access/member_users.ts";
import { assertEquals } from "@std/assert";
import { ADMIN_CALLS } from "../../../src/api/minio/calls.ts";
import {
  administrator,
  allow,
  makeUser,
  policy,
  sessionOf,
  TestUser,
} from "../../support/clients/actions.ts";
import { adminClient } from "../../support/clients/minio_admin.ts";
import { KEY_PAIRS, openTestServer, texts } from "../../support/clients/s3_client.ts";

Deno.test("MinIO's admin API", async (t) => {
  const server = await openTestServer();
  const root = adminClient(server, KEY_PAIRS.admin);
  await server.as("admin")("PUT", "/bkt");

  const keysOf = (accessKeyId: string) => ({ accessKeyId, secretKey: `${accessKeyId}-secret` });
  const list = async (keys) => (await new TestUser(server, keys).s3("GET", "/bkt")).code;

  async function addUser(name: string, ...policies: string[]) {
    const keys = keysOf(name);
    assertEquals(await root(`PUT add-user?accessKey=${name}`, keys), undefined);
    await root(`PUT set-user-or-group-policy?userOrGroup=${name}&policyName=${policies}`);
    return keys;
  }

  async function addAccount(accessKey: string, fields: object) {
    const keys = keysOf(accessKey);
    const { credentials } = await root("PUT add-service-account", {
      accessKey,
      ...keys,
      ...fields,
    });
    assertEquals(credentials.accessKey, accessKey);
    return keys;
  }

  await t.step("every call needs an admin action that a policy names explicitly", async () => {
    const others = [
      await makeUser(server, "wildcard", allow("*")),
      await makeUser(server, "power", { Effect: "Allow", NotAction: "iam:*", Resource: "*" }),
    ];
    const query = "?accessKey=other&user=other&users=other";
    const calls = Object.keys(ADMIN_CALLS).filter((call) => !call.endsWith("quota"));
    for (const keys of [KEY_PAIRS.writer, ...others.map(({ keys }) => keys)]) {
      for (const call of calls) {
        // A wildcard grants the reports to a user that could grant them to itself.
        const isReport = /^GET (info|trace|metrics)$/.test(call) && keys === others[0].keys;
        const answer = await adminClient(server, keys)(`${call}${query}&bucket=bkt`);
        assertEquals(answer === "AccessDenied", !isReport, call);
      }
    }
    assertEquals((await server.as("anonymous")("GET", "/minio/admin/v3/groups")).status, 403);
    const lister = adminClient(
      server,
      (await makeUser(server, "lister", allow("admin:List*"))).keys,
    );
    assertEquals(await lister("GET groups"), []);
    assertEquals(await lister("DELETE remove-user?accessKey=power"), "AccessDenied");
  });

  await t.step("a member of a disabled group may do nothing, as in MinIO", async () => {
    const keys = await addUser("member", "readwrite");
    await root("PUT update-group-members", { group: "paused", members: ["member"] });
    await root("PUT set-group-status?group=paused&status=disabled");
    assertEquals(await list(keys), "AccessDenied");
    await root("PUT set-group-status?group=paused&status=enabled");
    assertEquals(await list(keys), undefined);
  });

  await t.step("version 4 gets the status on which clients fall back to version 3", async () => {
    const { status, code } = await server.as("admin")("GET", "/minio/admin/v4/list-users");
    assertEquals([status, code], [426, "XMinioAdminVersionMismatch"]);
  });

  await t.step("a new secret key revokes the old one and its sessions, on every node", async () => {
    const other = await openTestServer({ store: server.store });
    const listOnOther = async (keys) => (await new TestUser(other, keys).s3("GET", "/bkt")).code;
    const old = await addUser("rotated", "readwrite");
    const session = sessionOf(server, await new TestUser(server, old).do("GetSessionToken"));
    const rotate = async (keys, secretKey: string) => {
      assertEquals(await listOnOther(keys), undefined);
      await adminClient(server, keys)("PUT add-user?accessKey=rotated", { secretKey });
      return { ...keys, secretKey };
    };
    const second = await rotate(old, "second-secret");
    assertEquals(await listOnOther(old), "InvalidAccessKeyId");
    assertEquals(await list(old), "SignatureDoesNotMatch");
    assertEquals(await list(session.keys), "InvalidAccessKeyId");
    assertEquals(await listOnOther(await rotate(second, "third-secret")), undefined);
  });

  await t.step(
    "a service account is limited by its policy, its expiry and its parent",
    async () => {
      await addUser("parent", "readwrite");
      const expiration = new Date(server.clock.nowMs + 60_000);
      const expiring = await addAccount("expiring", { targetUser: "parent", expiration });
      const limited = await addAccount("limited", { policy: policy(allow("s3:ListBucket")) });
      assertEquals([await list(expiring), await list(limited)], [undefined, undefined]);
      assertEquals(
        (await new TestUser(server, limited).s3("PUT", "/bkt/a", "")).code,
        "AccessDenied",
      );
      for (const keys of [expiring, limited]) {
        assertEquals(
          await adminClient(server, keys)("PUT add-service-account", {}),
          "AccessDenied",
        );
        for (const action of ["GetSessionToken", "AssumeRole"]) {
          assertEquals((await new TestUser(server, keys).act(action)).code, "AccessDenied");
        }
      }
      server.clock.nowMs += 60_000;
      assertEquals(await list(expiring), "InvalidAccessKeyId");
      await root("POST update-service-account?accessKey=expiring", { newExpiration: new Date(0) });
      assertEquals(await list(expiring), undefined);
      await root("DELETE remove-user?accessKey=parent");
      await addUser("parent", "readwrite");
      assertEquals(await list(expiring), "InvalidAccessKeyId");
    },
  );

  await t.step("a user manages its own service accounts, and no others", async () => {
    const own = adminClient(server, await addUser("self", "readwrite"));
    await addAccount("foreign", {});
    const { credentials: { accessKey } } = await own("PUT add-service-account", {});
    assertEquals((await own("GET list-service-accounts")).accounts[0].accessKey, accessKey);
    assertEquals(await own("PUT add-service-account", { targetUser: "ADMINKEY" }), "AccessDenied");
    assertEquals(await own("DELETE delete-service-account?accessKey=foreign"), "AccessDenied");
    assertEquals(await own("GET list-access-keys-bulk?all=true&listType=all"), "AccessDenied");
    assertEquals(await own(`DELETE delete-service-account?accessKey=${accessKey}`), undefined);
  });

  await t.step("zs3 key lets a user disable its service account, but not enable it", async () => {
    const carol = await makeUser(server, "carol", allow(["iam:*AccessKey*", "s3:*"]));
    const keys = await addAccount("leaked-account", { targetUser: "carol" });
    const set = async (by, Status) =>
      (await by.act("UpdateAccessKey", {
        UserName: "carol",
        AccessKeyId: keys.accessKeyId,
        Status,
        ...ALL_KEYS,
      })).code;
    assertEquals([await set(carol, "Active"), await set(carol, "Inactive")], [
      undefined,
      undefined,
    ]);
    assertEquals([await set(carol, "Active"), await list(keys)], [
      "AccessDenied",
      "InvalidAccessKeyId",
    ]);
    assertEquals([await set(administrator(server), "Active"), await list(keys)], [
      undefined,
      undefined,
    ]);
  });

  await t.step("zs3 key lists a service account as active only while it works", async () => {
    await addUser("dave");
    const expiration = new Date(server.clock.nowMs + 60_000);
    await addAccount("dave-1", { targetUser: "dave", expiration });
    await addAccount("dave-2", { targetUser: "dave" });
    const listStatuses = async () =>
      texts(
        await administrator(server).do("ListAccessKeys", { UserName: "dave", ...ALL_KEYS }),
        "Status",
      );
    assertEquals(await listStatuses(), ["Active", "Active", "Active"]);
    server.clock.nowMs += 60_000;
    assertEquals(await listStatuses(), ["Active", "Inactive", "Active"]);
    await root("PUT set-user-status?accessKey=dave&status=disabled");
    assertEquals(await listStatuses(), ["Inactive", "Inactive", "Inactive"]);
  });

  const actOnKey = (action, UserName, AccessKeyId, rest = {}) =>
    administrator(server).act(action, { UserName, AccessKeyId, ...rest });
  const enabling = { Status: "Active", ...ALL_KEYS };

  await t.step(
    "a disabled user's service account can be enabled unless it has expired",
    async () => {
      const { status, text } = await actOnKey("UpdateAccessKey", "dave", "dave-1", enabling);
      assertEquals([status, /has expired/.test(text)], [400, true], text);
      assertEquals((await actOnKey("UpdateAccessKey", "dave", "dave-2", enabling)).status, 200);
    },
  );

  await t.step("rotating access keys through IAM leaves the service accounts alone", async () => {
    await addUser("erin", "readwrite");
    const keys = await addAccount("erin-app", { targetUser: "erin" });
    await actOnKey("CreateAccessKey", "erin", "erin-new");
    const listed = await administrator(server).do("ListAccessKeys", { UserName: "erin" });
    assertEquals(texts(listed, "AccessKeyId"), ["erin", "erin-new"]);
    for (const [id, code] of [["erin", undefined], ["erin-app", "NoSuchEntity"]]) {
      assertEquals(
        (await actOnKey("UpdateAccessKey", "erin", id, { Status: "Inactive" })).code,
        code,
      );
      assertEquals((await actOnKey("DeleteAccessKey", "erin", id)).code, code);
    }
    const { erin } = await root("GET list-access-keys-bulk?listType=all&users=erin");
    assertEquals(erin.serviceAccounts.map(({ accessKey }) => accessKey), ["erin-app"]);
    // Some scripts delete the only access key before they create the next.
    await actOnKey("DeleteAccessKey", "erin", "erin-new");
    assertEquals(await list(keys), undefined);
  });

  await t.step("removing a disabled user's last access key revives nothing", async () => {
    await addUser("fay", "readwrite");
    const keys = await addAccount("fay-app", { targetUser: "fay" });
    await actOnKey("UpdateAccessKey", "fay", "fay", { Status: "Inactive" });
    assertEquals((await actOnKey("DeleteAccessKey", "fay", "fay")).status, 200);
    assertEquals(await list(keys), "InvalidAccessKeyId");
    await actOnKey("UpdateAccessKey", "fay", "fay-app", enabling);
    assertEquals(await list(keys), undefined);
  });

  await t.step(
    "a rotation that disables, removes and creates resumes the active accounts",
    async () => {
      await addUser("gil", "readwrite");
      const accounts = [];
      for (const id of ["gil-app", "gil-leaked", "gil-late"]) {
        accounts.push(await addAccount(id, { targetUser: "gil" }));
      }
      const disabling = { Status: "Inactive", ...ALL_KEYS };
      for (const id of ["gil-leaked", "gil"]) {
        await actOnKey(
          "UpdateAccessKey",
          "gil",
          id,
          disabling,
        );
      }
      await actOnKey("DeleteAccessKey", "gil", "gil");
      await actOnKey("UpdateAccessKey", "gil", "gil-late", disabling);
      await actOnKey("CreateAccessKey", "gil", "gil-new");
      const codes = await Promise.all(accounts.map((keys) => list(keys)));
      assertEquals(codes, [undefined, "InvalidAccessKeyId", "InvalidAccessKeyId"]);
    },
  );

  await t.step("enabling a user does not revive an access key that IAM deactivated", async () => {
    const { keys } = await makeUser(server, "two", allow("s3:*"));
    const chosen = { UserName: "two", AccessKeyId: "leaked", SecretAccessKey: "leaked-secret" };
    await administrator(server).do("CreateAccessKey", chosen);
    assertEquals(await list(keysOf("leaked")), undefined);
    const inactive = { UserName: "two", AccessKeyId: "leaked", Status: "Inactive" };
    await administrator(server).do("UpdateAccessKey", inactive);
    await root("PUT set-user-status?accessKey=two&status=disabled");
    assertEquals(await list(keys), "InvalidAccessKeyId");
    await root("PUT set-user-status?accessKey=two&status=enabled");
    assertEquals([await list(keys), await list(keysOf("leaked"))], [
      undefined,
      "InvalidAccessKeyId",
    ]);
  });

  await t.step("bad input gets a clear error and changes nothing", async () => {
    await addUser("taken");
    await addAccount("account", {});
    const stored = async () =>
      (await server.store.head({ bucket: ".zs3", key: "identities.json" })).etag;
    const before = await stored();
    const secretKey = "long-enough";
    const cases = [
      ["PUT add-user?accessKey=new", { secretKey: "short" }, "XMinioAdminInvalidSecretKey"],
      ["PUT add-user?accessKey=a=b", { secretKey }, "XMinioAdminInvalidAccessKey"],
      ["PUT add-user?accessKey=new", { secretKey: 5 }, "XMinioAdminConfigBadJSON"],
      ["PUT add-user?accessKey=BOBKEY", { secretKey }, "XMinioIAMActionNotAllowed"],
      ["PUT add-user?accessKey=account", { secretKey }, "EntityAlreadyExists"],
      ["PUT add-service-account", { accessKey: "taken" }, "XMinioIAMServiceAccountNotAllowed"],
      ["PUT add-service-account", { targetUser: "none" }, "XMinioAdminNoSuchUser"],
      ["PUT add-service-account", { expiration: "soon" }, "XMinioAdminInvalidArgument"],
      ["PUT add-service-account", { policy: "{}" }, "XMinioAdminConfigBadJSON"],
      ["PUT add-canned-policy?name=p", policy({ Effect: "Allow" }), "XMinioMalformedIAMPolicy"],
      ["PUT update-group-members", { group: "g", members: ["none"] }, "XMinioAdminNoSuchUser"],
      [
        "POST idp/builtin/policy/attach",
        { user: "taken", policies: ["writeonly", "none"] },
        "XMinioAdminNoSuchPolicy",
      ],
    ];
    for (const [call, fields, code] of cases) assertEquals(await root(call, fields), code, call);
    const plain = { body: JSON.stringify({ secretKey }).padEnd(99) };
    const reply = await server.as("admin")("PUT", "/minio/admin/v3/add-user?accessKey=new", plain);
    assertEquals(reply.code, "XMinioAdminConfigBadJSON");
    for (const AccessKeyId of ["account", "taken", "BOBKEY"]) {
      const chosen = { UserName: "taken", AccessKeyId };
      assertEquals((await administrator(server).act("CreateAccessKey", chosen)).status, 409);
    }
    assertEquals([await stored(), server.faults], [before, []]);
  });

  await t.step("a placeholder role of another account grants the caller's own rights", async () => {
    const user = new TestUser(server, await addUser("catalog", "readwrite"));
    const assume = (RoleArn: string) =>
      user.act("AssumeRole", {
        RoleArn,
        RoleSessionName: "iceberg",
        DurationSeconds: "86400",
        Policy: policy(allow("s3:ListBucket")),
      });
    const session = sessionOf(server, (await assume("arn:aws:iam::123456789012:role/unused")).text);
    server.clock.nowMs += 86_399_000;
    assertEquals(await list(session.keys), undefined);
    assertEquals((await session.s3("PUT", "/bkt/a", "")).code, "AccessDenied");
    assertEquals((await assume("arn:aws:iam::000000000000:role/unused")).code, "AccessDenied");
    await administrator(server).do("CreateRole", {
      RoleName: "real",
      AssumeRolePolicyDocument: policy({
        Effect: "Deny",
        Principal: "*",
        Action: "sts:AssumeRole",
      }),
    });
    assertEquals((await assume("arn:aws:iam::123456789012:role/real")).code, "AccessDenied");
  });
});
