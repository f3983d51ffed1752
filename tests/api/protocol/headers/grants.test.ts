import { assertEquals, assertThrows } from "@std/assert";
import type { Caller } from "../../../../src/api/auth/keyring.ts";
import { S3Error } from "../../../../src/base/errors.ts";
import { findAcl } from "../../../../src/api/protocol/headers/acl_headers.ts";
import { isAllowedByAcl } from "../../../../src/api/s3/acl/acl_rights.ts";
import {
  ALL_USERS,
  AUTHENTICATED_USERS,
  type Grant,
  grantsOf,
  LOG_DELIVERY,
  storedGrants,
} from "../../../../src/api/protocol/headers/grants.ts";
import type { BucketSettings } from "../../../../src/store/object_store.ts";

const OWNERS = { owner: "BOB", bucketOwner: "ALICE" };
const BOBS = "FULL_CONTROL BOB";

const CANNED: readonly [acl: string, grants: readonly string[]][] = [
  ["private", [BOBS]],
  ["public-read", [BOBS, `READ ${ALL_USERS}`]],
  ["public-read-write", [BOBS, `READ ${ALL_USERS}`, `WRITE ${ALL_USERS}`]],
  ["authenticated-read", [BOBS, `READ ${AUTHENTICATED_USERS}`]],
  ["aws-exec-read", [BOBS]],
  ["bucket-owner-read", [BOBS, "READ ALICE"]],
  ["bucket-owner-full-control", [BOBS, "FULL_CONTROL ALICE"]],
  ["log-delivery-write", [BOBS, `WRITE ${LOG_DELIVERY}`, `READ_ACP ${LOG_DELIVERY}`]],
  ["of a later version", [BOBS]],
  ['[{"grantee":"EVE","permission":"READ"}]', ["READ EVE"]],
];

const textsOf = (grants: readonly Grant[]) =>
  grants.map(({ grantee, permission }) => `${permission} ${grantee}`);

for (const [acl, grants] of CANNED) {
  Deno.test(`${acl} grants ${grants}`, () => {
    assertEquals(textsOf(grantsOf(acl, OWNERS)), grants);
  });
}

Deno.test("bucket-owner ACLs add no grant if the bucket owner owns the object", () => {
  const owners = { owner: "ALICE", bucketOwner: "ALICE" };
  assertEquals(textsOf(grantsOf("bucket-owner-read", owners)), ["FULL_CONTROL ALICE"]);
});

const CALLERS = {
  alice: { kind: "signed", accessKeyId: "ALICE", role: "user" },
  bob: { kind: "signed", accessKeyId: "BOB", role: "user" },
  eve: { kind: "signed", accessKeyId: "EVE", role: "user" },
  anonymous: { kind: "anonymous" },
} as const satisfies Record<string, Caller>;
type Who = keyof typeof CALLERS;
const ALL: readonly Who[] = ["alice", "bob", "eve", "anonymous"];

const grants = (permission: Grant["permission"], grantee: string) =>
  storedGrants([{ grantee, permission }]);
const ignoring = { publicAccess: JSON.stringify({ ignorePublicAcls: true }) };

interface Case {
  readonly bucketAcl?: string;
  readonly settings?: BucketSettings;
  /** The existing object, or undefined if the key does not exist. */
  readonly object?: { readonly acl: string; readonly owner?: string };
}

/** Alice owns the bucket. The table covers only ACLs, not her implicit permissions as its owner. */
const RIGHTS: readonly [action: string, Case, allowed: readonly Who[]][] = [
  ["ListBucket", {}, ["alice"]],
  ["ListBucket", { bucketAcl: "public-read" }, ALL],
  ["ListBucketVersions", { bucketAcl: "public-read" }, ALL],
  ["ListBucket", { bucketAcl: "public-read", settings: ignoring }, ["alice"]],
  ["ListBucket", { bucketAcl: "authenticated-read" }, ["alice", "bob", "eve"]],
  ["ListBucket", { bucketAcl: grants("READ", "EVE") }, ["eve"]],
  ["ListBucket", { bucketAcl: grants("READ", "EVE"), settings: ignoring }, ["eve"]],
  ["ListBucket", {
    bucketAcl: grants("READ", "EVE"),
    settings: { ownership: "BucketOwnerEnforced" },
  }, []],
  ["ListBucket", { bucketAcl: grants("WRITE", "EVE") }, []],
  ["ListBucket", { bucketAcl: grants("FULL_CONTROL", "EVE") }, ["eve"]],
  ["ListBucket", { bucketAcl: "log-delivery-write" }, ["alice"]],
  ["GetBucketAcl", { bucketAcl: grants("READ_ACP", "EVE") }, ["eve"]],
  ["GetBucketAcl", { bucketAcl: grants("READ", "EVE") }, []],
  ["PutBucketAcl", { bucketAcl: grants("WRITE_ACP", "EVE") }, ["eve"]],
  ["PutBucketAcl", { bucketAcl: "public-read-write" }, ["alice"]],
  ["DeleteBucket", { bucketAcl: grants("FULL_CONTROL", "EVE") }, []],
  ["PutBucketPolicy", { bucketAcl: grants("FULL_CONTROL", "EVE") }, []],
  // WRITE grantees may add objects and change their own.
  ["PutObject", {}, ["alice"]],
  ["PutObject", { bucketAcl: "public-read-write" }, ALL],
  ["PutObject", { bucketAcl: "public-read-write", object: { acl: "public-read-write" } }, [
    "alice",
  ]],
  ["DeleteObject", { bucketAcl: "public-read-write", object: { acl: "private" } }, ["alice"]],
  ["DeleteObject", {
    bucketAcl: "public-read-write",
    settings: { ownership: "ObjectWriter" },
    object: { acl: "private", owner: "BOB" },
  }, ["bob"]],
  ["DeleteObjectVersion", { bucketAcl: "public-read-write" }, []],
  ["PutObjectTagging", { bucketAcl: "public-read-write" }, []],
  // Objects have their own ACLs.
  ["GetObject", { bucketAcl: "public-read", object: { acl: "private" } }, ["alice"]],
  ["GetObject", { object: { acl: "public-read" } }, ALL],
  ["GetObjectVersion", { object: { acl: "public-read" } }, ALL],
  ["GetObjectAttributes", { object: { acl: "public-read" } }, ALL],
  ["GetObject", { object: { acl: "public-read" }, settings: ignoring }, ["alice"]],
  ["GetObject", { object: { acl: "authenticated-read" } }, ["alice", "bob", "eve"]],
  ["GetObject", { object: { acl: grants("READ", "EVE") } }, ["alice", "eve"]],
  ["GetObjectAcl", { object: { acl: grants("READ", "EVE") } }, ["alice"]],
  ["GetObjectVersionAcl", { object: { acl: grants("READ_ACP", "EVE") } }, ["alice", "eve"]],
  ["PutObjectAcl", { object: { acl: grants("WRITE_ACP", "EVE") } }, ["alice", "eve"]],
  ["GetObjectTagging", { object: { acl: grants("FULL_CONTROL", "EVE") } }, []],
  // The bucket owner cannot read a private object that its writer owns.
  ...(["ObjectWriter", "BucketOwnerPreferred"].flatMap((ownership): typeof RIGHTS => [
    ["GetObject", { settings: { ownership }, object: { acl: "private", owner: "BOB" } }, ["bob"]],
    ["GetObject", {
      settings: { ownership },
      object: { acl: "bucket-owner-read", owner: "BOB" },
    }, ["alice", "bob"]],
    ["PutObjectAcl", {
      settings: { ownership },
      object: { acl: "bucket-owner-read", owner: "BOB" },
    }, ["bob"]],
    ["PutObjectAcl", {
      settings: { ownership },
      object: { acl: "bucket-owner-full-control", owner: "BOB" },
    }, ["alice", "bob"]],
  ])),
  ["GetObject", {
    settings: { ownership: "BucketOwnerEnforced" },
    object: { acl: "public-read", owner: "BOB" },
  }, ["alice"]],
];

for (const [action, { bucketAcl = "private", settings, object }, allowed] of RIGHTS) {
  const state = JSON.stringify({ bucketAcl, settings, object });
  Deno.test(`${action} is allowed for ${allowed.join() || "nobody"} with ${state}`, () => {
    const bucket = { owner: "ALICE", acl: bucketAcl, settings };
    const meta = object && { headers: {}, user: {}, tags: {}, ...object };
    const found = ALL.filter((who) =>
      isAllowedByAcl({ caller: CALLERS[who], action, bucket, object: meta })
    );
    assertEquals(found, allowed);
  });
}

const read = (headers: Readonly<Record<string, string>>) =>
  findAcl(new Map(Object.entries(headers)));

Deno.test("grant headers are parsed", () => {
  assertEquals(read({}), undefined);
  assertEquals(read({ "x-amz-acl": "authenticated-read" }), "authenticated-read");
  const acl = read({
    "x-amz-grant-read": `id="BOB", uri=${ALL_USERS}`,
    "x-amz-grant-full-control": "ID=ALICE",
  });
  assertEquals(textsOf(grantsOf(acl ?? "", OWNERS)), [
    "FULL_CONTROL ALICE",
    "READ BOB",
    `READ ${ALL_USERS}`,
  ]);
});

Deno.test("invalid ACL headers are rejected", () => {
  const many = Array.from({ length: 101 }, (_, index) => `id=K${index}`).join();
  const table: readonly [headers: Record<string, string>, code: string][] = [
    [{ "x-amz-acl": "nonsense" }, "InvalidArgument"],
    [{ "x-amz-acl": '[{"grantee":"EVE","permission":"READ"}]' }, "InvalidArgument"],
    [{ "x-amz-acl": "private", "x-amz-grant-read": "id=BOB" }, "InvalidRequest"],
    [{ "x-amz-grant-read": "BOB" }, "InvalidArgument"],
    [{ "x-amz-grant-read": "" }, "InvalidArgument"],
    [{ "x-amz-grant-read": "id=BOB," }, "InvalidArgument"],
    [{ "x-amz-grant-read": "uri=http://example.com/" }, "InvalidArgument"],
    [{ "x-amz-grant-read": 'emailAddress="bob@example.com"' }, "MethodNotAllowed"],
    [{ "x-amz-grant-read": many }, "InvalidRequest"],
  ];
  for (const [headers, code] of table) {
    assertEquals(assertThrows(() => read(headers), S3Error).code, code, JSON.stringify(headers));
  }
});
