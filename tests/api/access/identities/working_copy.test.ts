import { assertEquals, assertStrictEquals } from "@std/assert";
import { concat } from "@std/bytes/concat";
import { noIdentities } from "../../../../src/api/access/identities/identities.ts";
import { WorkingCopy } from "../../../../src/api/access/identities/working_copy.ts";

const user = (name: string) => ({ name, tags: {}, attached: [], keys: [{ isActive: true }] });
const textOf = ({ json }) => new TextDecoder().decode(concat(json));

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
    assertEquals(textOf(after), expected);
    assertEquals(JSON.stringify(after.identities), expected);
    assertEquals(JSON.stringify(before.identities), textOf(before));
    assertStrictEquals(after.identities.users[0], users[0]);
    before = after;
  }
  assertEquals(before.identities.users.map(({ attached }) => attached.length), [0, 1, 2]);
});

Deno.test("a long list is stored correctly, and an edit replaces only one chunk of it", () => {
  const users = Array.from({ length: 128 }, (_, number) => user(`user${number}`));
  const copy = new WorkingCopy({ ...noIdentities(), users });
  const first = copy.freeze();
  copy.identities.users[70].attached.push("arn");
  const changed = copy.freeze().json.filter((chunk) => !first.json.includes(chunk));
  const names = textOf({ json: changed }).match(/user\d+/g);
  assertEquals([names.length, names.includes("user70")], [32, true]);
  const edits = [
    ({ users }) => users.push(user("new")),
    ({ users }) => users[128].keys.pop(),
    ({ users }) => users.shift(),
    ({ users }) => users.reverse()[40].name = "moved",
    ({ users, groups }) => groups.push(Object.assign(users.pop(), { name: "group" })),
    ({ users }) => users.forEach(({ tags }) => tags.all = "yes"),
    ({ users }) => users.length = 0,
  ];
  for (const edit of edits) {
    edit(copy.identities);
    const expected = JSON.stringify(copy.identities);
    const after = copy.freeze();
    assertEquals([textOf(after), JSON.stringify(after.identities)], [expected, expected]);
  }
});
