import { assertThrows } from "@std/assert";
import { requireRoom } from "../../../src/cluster/members/removal.ts";

const stays = (used, room) => ({ usedBytes: used * 1e9, roomBytes: room * 1e9, isLeaving: false });
const leaves = (used) => ({ ...stays(used, 0), isLeaving: true });

const CASES = [
  ["exactly enough room", [leaves(75), stays(75, 25), stays(75, 25), stays(75, 25)]],
  ["a new node beside full ones", [leaves(90), stays(90, 0), stays(90, 0), stays(0, 90)]],
  ["full nodes that have every block", [leaves(90), stays(90, 0), stays(90, 0)]],
  ["an empty node that was just added", [leaves(0), stays(90, 0), stays(90, 0), stays(90, 0)]],
  [
    "one large node",
    [leaves(75), stays(75, 900), stays(75, 5), stays(75, 5)],
    "75.0 GB, but have room for only 35.0 GB",
  ],
  [
    "a second drain",
    [leaves(60), leaves(60), stays(60, 30), stays(60, 30), stays(60, 30)],
    "120 GB, but have room for only 90.0 GB",
  ],
];

for (const [name, nodes, refusal] of CASES) {
  Deno.test(`a removal is ${refusal ? "refused" : "accepted"} with ${name}`, () => {
    if (refusal === undefined) requireRoom(nodes, 3);
    else assertThrows(() => requireRoom(nodes, 3), Error, refusal);
  });
}
