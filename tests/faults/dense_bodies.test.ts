/** Fills each parsed body to its size limit with the smallest items, and watches the memory. */

import { assert, assertMatch } from "@std/assert";
import { LIMITS, MiB } from "../../src/base/limits.ts";
import { tokenOf } from "../api/cache/cache_world.ts";
import { administrator, allow, endpointOf, makeUserAs } from "../support/clients/actions.ts";
import { send } from "../support/localstack/send_requests.ts";
import { Program } from "../support/programs/program.ts";

/** Parsing any of the three largest bodies would take over twice as much. */
const GROWTH_BYTES_MAX = 120 * MiB;
const SQS = "AWS4-HMAC-SHA256 Credential=a/20260101/eu-west-1/sqs/aws4_request, Signature=0";
const FORM = { "content-type": "application/x-www-form-urlencoded" };
const COMMAND = { "x-zs3-command": "1" };
const DEFAULT_KEYS = { accessKeyId: "minioadmin", secretKey: "minioadmin" };
const TOO_MANY = /^400.*at most 400000 values/s;
const ignore = Deno.build.os !== "linux";

function fill(bytes: number, start: string, item: string, end = ""): string {
  return start + item.repeat((bytes - start.length - end.length) / item.length) + end;
}

const jsonOf = (bytes: number, start = "") => fill(bytes, `${start}{"a":[`, "{},", "{}]}");

/** Returns a function that prepares a request of the administrator. */
function callerOf(program: Program) {
  const admin = administrator(endpointOf(program), DEFAULT_KEYS);
  return (method: string, path: string, body: string, headers = {}) => async () => {
    const { status, text } = await admin.s3(method, path, body, headers);
    return `${status} ${text}`;
  };
}

/** Each request must be refused with a matching response. */
async function assertRefusedCheaply(program: Program, requests): Promise<void> {
  const read = (field: string) => {
    const status = Deno.readTextFileSync(`/proc/${program.pid}/status`);
    return 1024 * Number(new RegExp(`^${field}:\\s*(\\d+)`, "m").exec(status)[1]);
  };
  for (const [name, request, refusal] of requests) {
    Deno.writeTextFileSync(`/proc/${program.pid}/clear_refs`, "5"); // Resets the peak.
    const before = read("VmRSS");
    assertMatch(await request(), refusal, name);
    const growth = read("VmHWM") - before;
    assert(growth < GROWTH_BYTES_MAX, `${name} took ${Math.round(growth / MiB)} MiB`);
  }
}

Deno.test("the densest bodies of S3, IAM and zs3's own routes are refused cheaply", {
  ignore,
}, async () => {
  await using program = await Program.start({ flags: ["--buckets=photos", "--threads=1"] });
  const call = callerOf(program);
  const move = (body: string) => call("POST", "/_zs3/move", body, COMMAND);
  // Each object counts twice, for its brace and its comma.
  const mostValues = `{"names":[${"{},".repeat(LIMITS.jsonValuesMax / 2 - 2)}{}]}`;
  const xml = fill(LIMITS.xmlBytesMax, "<Tagging>", "<a/>", "</Tagging>");
  const attributes = fill(LIMITS.xmlBytesMax, "<Tagging", " a=''", "/>");
  await assertRefusedCheaply(program, [
    ["elements", call("PUT", "/photos?tagging", xml), /^400.*MalformedXML/s],
    ["attributes", call("PUT", "/photos?tagging", attributes), /^400.*MalformedXML/s],
    ["a policy", call("PUT", "/photos?policy", jsonOf(LIMITS.policyBytesMax)), /^400/],
    ["IAM", call("POST", "/", fill(LIMITS.actionBytesMax, "Action=GetUser", "&a"), FORM), /^400/],
    [
      "a ZIP file",
      call("POST", "/_zs3/zip", jsonOf(LIMITS.zipManifestBytesMax, "manifest=")),
      /^400.*1 to 65000 objects/s,
    ],
    [
      "a restore",
      call("POST", "/_zs3/restore", jsonOf(LIMITS.restoreOrderBytesMax), COMMAND),
      TOO_MANY,
    ],
    ["a move", move(jsonOf(LIMITS.moveOrderBytesMax)), TOO_MANY],
    ["the most values that are parsed", move(mostValues), /^400.*action must be move or copy/s],
  ]);
});

Deno.test("the densest list of a node's users is refused cheaply", { ignore }, async () => {
  await using program = await Program.start({ flags: ["--distributed", "--threads=1"] });
  const body = jsonOf(2 * LIMITS.identitiesBytesMax);
  const add = callerOf(program)("POST", "/_zs3/nodes/add-users", body, COMMAND);
  await assertRefusedCheaply(program, [["users", add, TOO_MANY]]);
});

Deno.test("Bazel's densest action result is a cheap miss", { ignore }, async () => {
  await using program = await Program.start({ flags: ["--buckets=cache", "--threads=1"] });
  const call = callerOf(program);
  const quota = JSON.stringify({ quota: 100 * MiB, quotatype: "fifo" });
  assertMatch(await call("PUT", "/minio/admin/v3/set-bucket-quota?bucket=cache", quota)(), /^200/);
  // The field `stdout_digest`, with the shortest hash and the size 1.
  const digest = `\x32\x24\x0a\x20${"a".repeat(32)}\x10\x01`;
  const body = fill(LIMITS.bazelMessageBytesMax, "", digest);
  const server = endpointOf(program);
  const user = await makeUserAs(administrator(server, DEFAULT_KEYS), server, "ci", allow("s3:*"));
  const headers = { authorization: `Bearer ${tokenOf(user)}` };
  const request = async (init: RequestInit) => {
    const response = await fetch(`${program.url}/cache/ac/${"b".repeat(64)}`, { ...init, headers });
    return `${response.status} ${(await response.text()).slice(0, 500)}`;
  };
  assertMatch(await request({ method: "PUT", body }), /^200/);
  await assertRefusedCheaply(program, [["digests", () => request({}), /^404.*not in the cache/s]]);
});

Deno.test("the densest calls of SQS are refused cheaply", { ignore }, async () => {
  await using service = Deno.serve(
    { hostname: "127.0.0.1", port: 0, onListen() {} },
    () => Response.json({}),
  );
  const flags = ["localstack", `--sqs-endpoint=http://127.0.0.1:${service.addr.port}`];
  await using program = await Program.start({ flags });
  const call = (headers, body: string) => () => send(program.url, "POST /", { headers, body });
  const form = fill(LIMITS.sqsRequestBytesMax, "Action=SendMessage", "&a=b");
  const target = { authorization: SQS, "x-amz-target": "AmazonSQS.SendMessage" };
  const refusal = /^400.*at most 10000 parameters/s;
  await assertRefusedCheaply(program, [
    ["a form", call({ ...FORM, authorization: SQS }, form), refusal],
    ["an unsigned form", call({ ...FORM, authorization: undefined }, form), refusal],
    ["JSON", call(target, jsonOf(LIMITS.sqsRequestBytesMax)), refusal],
    ["nested JSON", call(target, "[".repeat(LIMITS.sqsRequestBytesMax)), refusal],
  ]);
});
