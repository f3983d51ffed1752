/** Tests which identities of a stopped node another store takes. */

import { assertEquals } from "@std/assert";
import { newEntity, putUserKey } from "../../../src/api/access/identities/access_keys.ts";
import { noIdentities, policyArn } from "../../../src/api/access/identities/identities.ts";
import { mergeIdentities } from "../../../src/api/access/identities/merge_identities.ts";
import { newDataKey, unseal } from "../../../src/api/access/identities/secret_box.ts";
import { systemRandom } from "../../../src/base/async/clock.ts";

function storeWith(...names) {
  const draft = {
    identities: noIdentities(),
    dataKey: newDataKey(),
    nowMs: Math.random(),
    random: systemRandom,
  };
  for (const name of names) putUserKey(draft, name, name, `secret of ${name}`);
  return draft;
}

function addPolicy(draft, name, document) {
  const versions = [{ id: "v1", document, createdMs: draft.nowMs }];
  const policy = { ...newEntity(draft, "ANPA", name), versions, defaultVersion: "v1" };
  draft.identities.policies.push(policy);
  return policyArn(policy);
}

function addGroup(draft, name, members) {
  const ids = members.map((member) => draft.identities.users.find((it) => it.name === member).id);
  draft.identities.groups.push({
    ...newEntity(draft, "AGPA", name),
    inline: [],
    attached: [],
    members: ids,
  });
}

const merge = (own, source) => mergeIdentities(own, source, (id) => id === "admin");
const namesOf = (list) => list.map(({ name }) => name);

Deno.test("a merge adds the missing identities with their secrets, and can be repeated", () => {
  const own = storeWith("declared");
  const source = storeWith("declared", "alice");
  for (const draft of [own, source]) addPolicy(draft, "same", "{}");
  addGroup(source, "team", ["declared", "alice"]);
  assertEquals(merge(own, source), { added: 2, present: 2, refused: [] });
  const { users, groups } = own.identities;
  assertEquals(groups[0].members, users.map(({ id }) => id));
  assertEquals(unseal(own.dataKey, users[1].keys[0].secret, "alice"), "secret of alice");
  assertEquals(merge(own, source), { added: 0, present: 4, refused: [] });
});

Deno.test("a merge refuses whatever would get other permissions, or another's access key", () => {
  const own = storeWith("Taken");
  const source = storeWith("taken", "admin", "holder", "member", "free");
  addPolicy(own, "rights", "all");
  source.identities.users[2].attached.push(addPolicy(source, "rights", "few"));
  addGroup(own, "restricted", []);
  addGroup(source, "restricted", ["member"]);
  assertEquals(namesOf(merge(own, source).refused).toSorted(), [
    ...["group restricted", "policy rights"],
    ...["user admin", "user holder", "user member", "user taken"],
  ]);
  assertEquals(namesOf(own.identities.users), ["Taken", "free"]);
});

Deno.test("a merge from a snapshot of the store revives no user, also after a new secret", () => {
  const snapshot = storeWith("kept", "revoked");
  const [kept] = snapshot.identities.users;
  const emptied = { ...storeWith(), dataKey: snapshot.dataKey };
  const rotated = { ...storeWith(), identities: { ...noIdentities(), users: [kept] } };
  for (const own of [emptied, rotated]) assertEquals(merge(own, snapshot).added, 0);
});
