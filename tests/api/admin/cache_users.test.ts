import { assertEquals, assertThrows } from "@std/assert";
import { noIdentities } from "../../../src/api/access/identities/identities.ts";
import { newDataKey } from "../../../src/api/access/identities/secret_box.ts";
import {
  putCacheUsers,
  removeCacheUsers,
  requireFreeNames,
} from "../../../src/api/admin/caches/cache_users.ts";
import { createKeyring } from "../../../src/api/auth/keyring.ts";
import { systemRandom as random } from "../../../src/base/async/clock.ts";

Deno.test("a service account outlives its cache, and gets no access to a later one", () => {
  const identities = noIdentities();
  putCacheUsers({ identities, dataKey: newDataKey(), nowMs: 0, random }, "ci", {});
  const [writer] = identities.users;
  identities.serviceAccounts = [{ id: "added", parent: { kind: "user", id: writer.id } }];
  const { accessKeys } = removeCacheUsers(identities, "ci");
  assertEquals(accessKeys, ["cache-ci-write", "cache-ci-read"]);
  assertEquals([identities.users, writer.keys, writer.inline], [[writer], [], []]);
  assertEquals(identities.serviceAccounts.length, 1);
  assertThrows(
    () => requireFreeNames(identities, createKeyring([]), "ci"),
    Error,
    "cache-ci-write",
  );
});
