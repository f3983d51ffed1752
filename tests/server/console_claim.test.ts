/** Tests which claims of its port make a node's console move. */

import { assertEquals } from "@std/assert";
import { parseConfig } from "../../src/server/config/config.ts";
import { clusterKey } from "../../src/server/config/cluster_key.ts";
import { answerClaims } from "../../src/server/ports/console_claim.ts";

Deno.test("a console moves only for a fresh proof from a program on this machine", async () => {
  const config = parseConfig(["--distributed"], {});
  let moves = 0;
  const answer = answerClaims(config, () => Promise.resolve(void moves++));
  const post = (headers = {}, hostname = "127.0.0.1", path = "claim-port") =>
    answer(new Request(`http://127.0.0.1:9001/_zs3/${path}`, { method: "POST", headers }), {
      transport: "tcp",
      hostname,
      port: 1,
    });
  const challenge = (await post()).headers.get("x-zs3-challenge");
  const key = clusterKey(config);
  const proof = { "x-zs3-proof": key.prove("port", [challenge]) };

  assertEquals((await post({ "x-zs3-proof": key.prove("port", ["another"]) })).status, 403);
  assertEquals((await post(proof, "203.0.113.7")).status, 403);
  assertEquals((await post({ ...proof, origin: "https://example.com" })).status, 403);
  assertEquals((await post(proof, "127.0.0.1", "hello")).status, 503);
  assertEquals(moves, 0);
  assertEquals([(await post(proof)).status, (await post(proof)).status, moves], [204, 403, 1]);
});
