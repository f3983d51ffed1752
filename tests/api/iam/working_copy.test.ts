import { assertEquals, assertStrictEquals } from "@std/assert";
import { noIdentities } from "../../../src/api/iam/identities.ts";
import { WorkingCopy } from "../../../src/api/iam/working_copy.ts";

const user = (name: string) => ({ name, tags: {}, attached: [], keys: [{ isActive: true }] });

Deno.test("every edit is stored, and only the edited entities are serialized again", () => {
  const users = ["untouched", "ä", "b"].map(user);
  const copy = new WorkingCopy({ ...noIdentities(), users, future: { field: 1 } });
  const edits = [
    ({ users }) => users[1].keys[0].isActive = false,
    ({ users }) => users[1].tags = JSON.parse('{"__proto__": "x", "constructor": "y"}'),
    ({ users }) => users[1].tags = {},
    ({ users }) => users[1].boundary = "arn",
    ({ users }) => users[1].boundary = undefined,
    ({ users }) => users[1].attached = users[2].attached = ["shared"],
    ({ users }) => users[2].attached.push("own"),
    ({ users }) => users.push(user("c")),
    (all) => all.serviceAccounts = [{ id: "a" }],
    (all) => all.users = all.users.filter(({ name }) => name !== "c"),
  ];
  let before = copy.freeze();
  for (const edit of edits) {
    edit(copy.identities);
    const expected = JSON.stringify(copy.identities);
    const after = copy.freeze();
    assertEquals(new TextDecoder().decode(after.json), expected);
    assertEquals(JSON.stringify(after.identities), expected);
    assertEquals(JSON.stringify(before.identities), new TextDecoder().decode(before.json));
    assertStrictEquals(after.identities.users[0], users[0]);
    before = after;
  }
  assertEquals(before.identities.users.map(({ attached }) => attached.length), [0, 1, 2]);
});
