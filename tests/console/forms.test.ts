// Tags: soak

/**
 * Checks two properties of every form, on generated documents: saving without a change changes
 * nothing, and editing one field changes only that field. A server stores the XML settings.
 */

import { assert, assertEquals } from "@std/assert";
import { readdirSync } from "node:fs";
import { applyInput, isSame } from "../../src/console/app/forms/form.ts";
import { findOriginFault, formForRule } from "../../src/console/app/forms/rule_forms.ts";
import { formatTree, parseTree } from "../../src/console/app/forms/xml_tree.ts";
import { openTestServer } from "../support/clients/s3_client.ts";
import { firstSeeds, seedsToRun } from "../support/random_work.ts";
import { SeededRandom } from "../support/seed.ts";
import { BUCKET, documentsOf, PREFIXES } from "./form_documents.ts";

const APP = new URL("../../src/console/app/", import.meta.url);
const FLAGS = ["BlockPublicAcls", "IgnorePublicAcls", "BlockPublicPolicy", "RestrictPublicBuckets"];
/** Matches the leaves of a policy's statements without a Sid, which the generator never writes. */
const ADDED = /^Statement\/new\//;

/** The document of each form, and for each field the leaves that it owns and some values. */
const CASES = {
  VERSIONING_FORM: ["versioning", { status: [/^(?:Status|Exclude)/, "Suspended"] }],
  LOCK_FORM: ["object-lock", {
    enabled: [/^$/, "Enabled"],
    retention: [/^Rule\//, "", "GOVERNANCE 3 Days", "COMPLIANCE 3 Years"],
  }],
  QUOTA_FORM: ["quota", {
    gigabytes: [/^StorageQuota/, "0.5", "20"],
    whenFull: [/^(?:WhenFull|UnusedSeconds|DropUnsent)/, "refuse", "evict", "drop-unsent"],
  }],
  ENCRYPTION_FORM: ["encryption", { algorithm: [/ByDefault\//, "AES256", "aws:kms"] }],
  WEBSITE_FORM: ["website", {
    index: [/^IndexDocument/, "home.html"],
    errorKey: [/^ErrorDocument/, "", "a&b.html"],
    host: [/^RedirectAllRequestsTo\/HostName/, "b.example"],
  }],
  BLOCK_FORM: [
    "publicAccessBlock",
    Object.fromEntries(FLAGS.map((name) => [name, [new RegExp(name), "true", "false"]])),
  ],
  LIFECYCLE_FORM: ["lifecycle", {
    prefix: [/Prefix=|^Filter=/, "", ...PREFIXES],
    objectDays: [/^Expiration\/(?:Days|Date|ExpiredObjectDeleteMarker)/, "5"],
    versionDays: [/\/NoncurrentDays/, "5"],
    uploadDays: [/^AbortIncomplete/, "", "5"],
    status: [/^Status/, "Enabled", "Disabled"],
  }],
  CORS_FORM: ["cors", {
    origins: [/^AllowedOrigin/, "https://b.example, http://c.example:81"],
    methods: [/^AllowedMethod/, "HEAD, POST"],
    headers: [/^AllowedHeader/, "", "*"],
    exposed: [/^ExposeHeader/, "", "x-a, x-b"],
  }],
  EVENT_FORM: ["notification", {
    target: [/^Queue/, "other"],
    events: [/^Event/, "s3:ObjectCreated:Post, s3:ObjectTagging:*"],
    prefix: [/FilterRule\/prefix/, "", ...PREFIXES],
    suffix: [/FilterRule\/suffix/, "", ".png"],
  }],
  POLICY_FORM: ["policy", { text: [/^/, '{\n"Statement": []}'] }],
  accessForm: ["policy", { level: [ADDED, "private", "read", "list"] }],
  folderAccessForm: ["policy", { level: [ADDED, "private", "public"] }],
  FOLDERS_FORM: ["member", { "photos/0*/": [/^/, "read", "write"], "other/": [/^/, "read"] }],
  TAGS_FORM: ["tags", { name0: [/^name0=/, undefined, ""], added: [/^added=/, "a"] }],
  METADATA_FORM: ["metadata", {
    "content-type": [/^content-type=/, "text/plain"],
    "name0": [/^x-amz-meta-name0=/, undefined, "é"],
  }],
};

const FORMS = {};
for (const { name } of Deno.readDirSync(new URL("forms/", APP))) {
  for (const [title, value] of Object.entries(await import(new URL(`forms/${name}`, APP).href))) {
    if (value.read && value.write) FORMS[title] = value;
    else if (/Form$/.test(title)) FORMS[title] = value(BUCKET, "trip/");
  }
}

Deno.test("every editor has a form that this test covers", () => {
  assertEquals(Object.keys(FORMS).sort(), Object.keys(CASES).sort());
  // A page can reach the server's documents only through a source, and edit them only with a form.
  const BYPASS = /\b(?:writeSetting|writeTags|formOf)\b|\bForm<\w+> =|method: "(?:PUT|DELETE)"/;
  for (const path of readdirSync(new URL("pages/", APP), { recursive: true })) {
    if (!/\.tsx?$/.test(path)) continue;
    assertEquals(
      BYPASS.exec(Deno.readTextFileSync(new URL(`pages/${path}`, APP)))?.[0],
      undefined,
      path,
    );
  }
});

Deno.test("a form changes only the field that the user has edited", async () => {
  for (const seed of seedsToRun(firstSeeds(12))) {
    const random = new SeededRandom(seed);
    for (const [name, [kind, fields]] of Object.entries(CASES)) {
      await checkForm(FORMS[name], kind, fields, random).catch((cause) => {
        throw new Error(`${name} fails with ZS3_TEST_SEED=${seed}`, { cause });
      });
    }
  }
});

async function checkForm(plain, kind, fields, random) {
  const generated = documentsOf(random)[kind];
  const isXml = String(generated).startsWith("<");
  const store = isXml ? await openSetting(kind) : (document) => document;
  const before = await store(isXml ? parseTree(generated) : generated);
  const hasRules = ["lifecycle", "cors", "notification"].includes(kind);
  const at = hasRules ? random.pick([...before.children.keys()]) : -1;
  const form = hasRules ? formForRule(plain, before.children[at]) : plain;
  const values = form.read(before);
  assertEquals(applyInput(form, before, {}), before);
  assertEquals(applyInput(form, before, values), before);
  assertEquals(await store(before), before);
  if (isXml) assertEquals(Object.keys(values).sort(), Object.keys(fields).sort());
  for (const [field, [owned, ...choices]] of Object.entries(fields)) {
    const value = random.pick(choices);
    if (!isOffered(field, value, values, before.children?.[at])) continue;
    const after = await store(applyInput(form, before, { [field]: value }));
    const part = (document) => hasRules ? document.children[at] : document;
    const expected = Object.entries({ ...values, [field]: value }).filter(([, it]) =>
      it !== undefined
    );
    assertEquals(plain.read(part(after)), Object.fromEntries(expected));
    const others = (document) => leavesOf(part(document)).filter((it) => !owned.test(it)).sort();
    assertEquals(others(after), others(before), `${field} changed something else`);
    if (hasRules) assert(isSame(after.children.toSpliced(at, 1), before.children.toSpliced(at, 1)));
  }
}

/** Excludes the edits that a dialog does not offer, or that S3 does not allow. */
function isOffered(field, value, values, rule) {
  if (["index", "errorKey", "host"].includes(field)) {
    return (field === "host") === (values.host !== "");
  }
  return field !== "uploadDays" || value === "" || !/Tag|ObjectSize/.test(formatTree(rule));
}

/** Returns a function that stores a setting on a new server, and reads it back. */
async function openSetting(name) {
  const webhooks = ["hook", "other"].map((name) => ({ name, url: "http://127.0.0.1:1" }));
  const send = (await openTestServer({ webhooks })).as("admin");
  const headers = { "x-amz-bucket-object-lock-enabled": String(name === "object-lock") };
  await send("PUT", `/${BUCKET}`, { headers });
  return async (root) => {
    const body = formatTree(root);
    const { code, text } = await send("PUT", `/${BUCKET}?${name}`, { body });
    assertEquals(code, undefined, `${text} for ${body}`);
    return parseTree((await send("GET", `/${BUCKET}?${name}`)).text);
  };
}

/** Lists the values of a document with their paths. `And` only groups the terms of a filter. */
function leavesOf(document) {
  const ofTree = ({ name, text, children }) => {
    if (name === "FilterRule") return [`${name}/${children.map((it) => it.text).join("=")}`];
    if (children.length === 0) return [`${name}=${text}`];
    return children.flatMap(ofTree).map((leaf) => name === "And" ? leaf : `${name}/${leaf}`);
  };
  if (document.children) return document.children.flatMap(ofTree);
  const { Statement = [], ...rest } = typeof document === "string"
    ? JSON.parse(document)
    : document;
  return [
    ...Object.entries(rest).map((pair) => pair.join("=")),
    ...Statement.map((it) => `Statement/${it.Sid ?? "new"}/${JSON.stringify(it)}`),
  ];
}

Deno.test("a rule that has changed is not mistaken for another with the same ID", () => {
  const ruleOf = (origin) =>
    `<CORSRule><ID>x</ID><AllowedOrigin>${origin}</AllowedOrigin></CORSRule>`;
  const root = parseTree(
    `<CORSConfiguration>${ruleOf("other")}${ruleOf("new")}</CORSConfiguration>`,
  );
  const form = formForRule(FORMS.CORS_FORM, parseTree(ruleOf("old")));
  assertEquals(applyInput(form, root, { methods: "PUT" }).children.slice(0, 2), root.children);
});

Deno.test("CORS warns of exactly the origins that no browser sends", () => {
  const sent = ["*", "null", "https://a.example", "http://localhost:*", "https://*.example"]
    .concat("*.example.com", "http://[::1]:8080", "capacitor://localhost", "http*://a.example");
  const unsent = ["https://a.example/", "https://a.example/app", "a.example", "https://A.example"]
    .concat("https://a.example:443", "https://*.example/x", "localhost:3000");
  assertEquals([...sent, ...unsent].filter(findOriginFault), unsent);
});
