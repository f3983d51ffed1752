/** Every place that names S3's actions must agree with the one list of valid names. */

import { assert, assertEquals, assertMatch } from "@std/assert";
import { KNOWN_ACTIONS, OPERATION_ACTIONS } from "../../../src/api/access/actions/action_names.ts";
import { describeUnknownActions } from "../../../src/api/access/actions/unknown_actions.ts";
import {
  BUCKET_OPERATIONS,
  COPIES,
  EMULATED_BUCKET_OPERATIONS,
  EMULATED_OBJECT_OPERATIONS,
  OBJECT_OPERATIONS,
} from "../../../src/api/s3/operations.ts";
import { openTestServer } from "../../support/clients/s3_client.ts";

const findFaults = (names) =>
  describeUnknownActions(JSON.stringify({ Statement: { Action: names.map((it) => `s3:${it}`) } }));

Deno.test("MinIO's actions for rate limits are known, but not one that zs3 does not enforce", () => {
  assertEquals(findFaults(["GetBucketQOS", "PutBucketQOS", "*QOS"]), []);
  assertMatch(findFaults(["PutBucketQOSS"])[0], /mean "s3:PutBucketQOS"/);
  assertMatch(findFaults(["DeleteBucketCors"])[0], /mean "s3:PutBucketCORS"/);
});

Deno.test("every operation requires a known action", () => {
  const names = [
    ...[...BUCKET_OPERATIONS, ...OBJECT_OPERATIONS, ...COPIES],
    ...[...EMULATED_BUCKET_OPERATIONS, ...EMULATED_OBJECT_OPERATIONS],
  ].filter(({ implementation }) => implementation && implementation.need !== "open")
    .map(({ name }) => OPERATION_ACTIONS[name] ?? name);
  assertEquals(findFaults([...names, ...Object.values(OPERATION_ACTIONS)]), []);
});

Deno.test("every action that the source or the manual names is known", async () => {
  const names = new Set();
  const visit = async (directory) => {
    for await (const { name, isDirectory } of Deno.readDir(directory)) {
      if (isDirectory) await visit(new URL(`${name}/`, directory));
      if (!/\.(?:tsx?|md)$/.test(name)) continue;
      const text = await Deno.readTextFile(new URL(name, directory));
      const pattern = /\bs3:((?:Get|Put|List|Delete|Create|Abort|Bypass)\w+)(?=["` ])/g;
      for (const [, action] of text.matchAll(pattern)) names.add(action);
    }
  };
  await visit(new URL("../../../src/", import.meta.url));
  assert(names.has("PutObject"));
  assertEquals(findFaults([...names]), []);
});

Deno.test("a bucket policy can deny every action that a user's policy can", async () => {
  const send = (await openTestServer()).as("admin");
  await send("PUT", "/bkt");
  const deny = async (names) => {
    const Statement = [{
      Effect: "Deny",
      Principal: "*",
      Action: names.map((name) => `s3:${name}`),
      Resource: ["arn:aws:s3:::bkt", "arn:aws:s3:::bkt/*"],
    }];
    const body = JSON.stringify({ Version: "2012-10-17", Statement });
    return (await send("PUT", "/bkt?policy", { body })).code;
  };
  assertEquals(await deny(["DeleteBucketCors"]), "MalformedPolicy");
  assertEquals(await deny(KNOWN_ACTIONS), undefined);
});
