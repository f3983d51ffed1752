// Tags: soak

/** Compares the report on public access with real requests, for generated settings. */

import { assert, assertEquals } from "@std/assert";
import { allow, makeUser, policy } from "../../support/clients/actions.ts";
import { openTestServer } from "../../support/clients/s3_client.ts";
import { firstSeeds, seedsToRun, USES_FIXED_SEEDS } from "../../support/random_work.ts";
import { SeededRandom } from "../../support/seed.ts";

const ARN = "arn:aws:s3:::site";
const KEYS = ["top.txt", "a/one.txt", "a/b/two.txt", "c/three.txt"];
const PATTERNS = ["*", "a/*", "a/b/*", "c/three.txt"];
const REFERER = { referer: "https://page.example" };

function generateStatement(random) {
  const pick = (...items) => random.pick(items);
  const Action = pick("s3:GetObject", "s3:PutObject", "s3:DeleteObject", "s3:ListBucket");
  const isListing = Action === "s3:ListBucket";
  const Condition = {
    ...(isListing && pick({}, { StringLike: { "s3:prefix": pick("a/*", "a/b/*") } })),
    ...pick(
      ...[{}, {}, {}],
      { StringEquals: { "aws:Referer": REFERER.referer } },
      { StringEquals: { "aws:username": "ann" } },
    ),
  };
  return {
    Effect: pick("Allow", "Allow", "Deny"),
    Principal: pick("*", "*", "*", { AWS: "arn:aws:iam:::user/ann" }),
    Action,
    Resource: isListing ? ARN : `${ARN}/${pick(...PATTERNS)}`,
    ...(Object.keys(Condition).length > 0 && { Condition }),
  };
}

/** Returns the narrowest grant that covers a key, as a reader of the report would. */
function findGrant(grants, action, key) {
  const covering = grants.filter((it) =>
    it.action === action &&
    (it.pattern.endsWith("*") ? key.startsWith(it.pattern.slice(0, -1)) : key === it.pattern)
  );
  return covering.findLast(({ source, outcome }) =>
    source !== "objectAcl" || outcome !== "blocked"
  ) ??
    covering[0];
}

Deno.test("the report on public access agrees with anonymous requests", async () => {
  const seen = new Set();
  for (const seed of seedsToRun([...firstSeeds(40), 160511744])) {
    const random = new SeededRandom(seed);
    const server = await openTestServer();
    const admin = server.as("admin");
    const put = async (target, message) =>
      assertEquals((await admin("PUT", `/site${target}`, message)).code, undefined);
    const acl = (...names) => ({ headers: { "x-amz-acl": random.pick(["private", ...names]) } });
    await put("", acl("private", "public-read", "public-read-write"));
    const objectAcls = KEYS.map((_, at) => at < 2 ? acl("public-read") : acl());
    const fill = (key) => put(`/${key}`, { body: "x", ...objectAcls[KEYS.indexOf(key)] });
    for (const key of KEYS) await fill(key);
    const Statement = Array.from(
      { length: random.pick([0, 2, 4, 6]) },
      () => generateStatement(random),
    );
    const policy = JSON.stringify({ Version: "2012-10-17", Statement });
    const flags = ["IgnorePublicAcls", "RestrictPublicBuckets"]
      .map((name) => `<${name}>${random.pick([true, false, false])}</${name}>`).join("");
    const block = `<PublicAccessBlockConfiguration>${flags}</PublicAccessBlockConfiguration>`;
    if (Statement.length > 0) await put("?policy", { body: policy });
    await put("?publicAccessBlock", { body: block });
    const prefix = random.pick(["", "", "a/"]);
    const target = `/_zs3/public-access?bucket=site&objects=true&prefix=${
      encodeURIComponent(prefix)
    }`;
    const { grants, isComplete } = JSON.parse((await admin("GET", target)).text);
    assert(isComplete);

    /** Returns how many of two clients succeed, of which one meets the condition on the referer. */
    const countAllowed = async (action, key) => {
      let allowed = 0;
      for (const headers of [{}, REFERER]) {
        const listing = `prefix=${encodeURIComponent(key)}`;
        const method = { write: "PUT", delete: "DELETE" }[action] ?? "GET";
        const paths = action === "list" ? [`?${listing}`, `?versions&${listing}`] : [`/${key}`];
        // A denial of GetObject does not stop a read by version id that an ACL allows.
        if (action === "read") paths.push(`/${key}?versionId=null`);
        const replies = await Promise.all(
          paths.map((path) => server.as("anonymous")(method, `/site${path}`, { headers })),
        );
        if (replies.some(({ status }) => status < 300)) allowed++;
        if (action === "write" || action === "delete") await reset(key, action === "delete");
      }
      return allowed;
    };
    // The administrator is subject to the generated denials too.
    const reset = async (key, exists) => {
      await admin("DELETE", "/site?policy");
      await (exists ? fill(key) : admin("DELETE", `/site/${key}`));
      if (Statement.length > 0) await put("?policy", { body: policy });
    };
    for (const key of KEYS.filter((it) => it.startsWith(prefix))) {
      for (const action of ["read", "list", "delete", "write"]) {
        const asked = action === "write" ? `${key}.new` : key;
        const { outcome = "refused", source } = findGrant(grants, action, asked) ?? {};
        const context = `ZS3_TEST_SEED=${seed}: ${action} ${asked} ${
          JSON.stringify(grants)
        } ${policy}`;
        const allowed = await countAllowed(action, asked);
        seen.add(outcome === "refused" ? outcome : `${outcome} ${source}`);
        if (outcome !== "conditional") {
          assertEquals(allowed, outcome === "allowed" ? 2 : 0, context);
        } else assert(allowed < 2 || policy.includes("Referer"), context);
        if (outcome !== "blocked") continue;
        await admin("DELETE", "/site?publicAccessBlock");
        assert(await countAllowed(action, asked) > 0 || policy.includes("Referer"), context);
        await put("?publicAccessBlock", { body: block });
      }
    }
  }
  if (!USES_FIXED_SEEDS) return;
  for (const source of ["policy", "bucketAcl", "objectAcl"]) {
    assert(seen.has(`allowed ${source}`) && seen.has(`blocked ${source}`), source);
  }
  assert(seen.has("conditional policy"));
});

Deno.test("a bucket whose settings anyone can change is not reported as private", async () => {
  const server = await openTestServer();
  const admin = server.as("admin");
  const listActions = async () =>
    JSON.parse((await admin("GET", "/_zs3/public-access?bucket=site")).text).grants
      .map(({ action }) => action);
  const removeRules = async () =>
    (await server.as("anonymous")("DELETE", "/site?lifecycle")).status;
  await admin("PUT", "/site", { headers: { "x-amz-acl": "public-read-write" } });
  assertEquals([await removeRules(), (await listActions()).includes("configure")], [403, false]);
  await admin("PUT", "/site?acl", { headers: { "x-amz-acl": "private" } });
  const Action = "s3:PutLifecycleConfiguration";
  const Statement = { Effect: "Allow", Principal: "*", Action, Resource: ARN };
  await admin("PUT", "/site?policy", {
    body: JSON.stringify({ Version: "2012-10-17", Statement }),
  });
  assertEquals([await removeRules(), await listActions()], [204, ["configure"]]);
});

Deno.test("a public grant of only tags or object ACLs is reported", async () => {
  const server = await openTestServer();
  const admin = server.as("admin");
  await admin("PUT", "/site");
  await admin("PUT", "/site/a/one.txt", { body: "1" });
  const tags = {
    body: "<Tagging><TagSet><Tag><Key>a</Key><Value>b</Value></Tag></TagSet></Tagging>",
  };
  const cases = [
    ["PutObjectAcl", "shareObjects", "PUT", "acl", { headers: { "x-amz-acl": "private" } }],
    ["PutObjectTagging", "tag", "PUT", "tagging", tags],
    ["DeleteObjectTagging", "tag", "DELETE", "tagging", {}],
    ["GetObjectTagging", "inspect", "GET", "tagging", {}],
  ] as const;
  for (const [name, action, method, query, message] of cases) {
    const Statement = {
      Effect: "Allow",
      Principal: "*",
      Action: `s3:${name}`,
      Resource: `${ARN}/a/*`,
    };
    await admin("PUT", "/site?policy", {
      body: JSON.stringify({ Version: "2012-10-17", Statement }),
    });
    const { status } = await server.as("anonymous")(method, `/site/a/one.txt?${query}`, message);
    assert(status < 300, `${name}: ${status}`);
    const { grants } = JSON.parse((await admin("GET", "/_zs3/public-access?bucket=site")).text);
    assertEquals(grants, [{ action, pattern: "a/*", outcome: "allowed", source: "policy" }]);
  }
});

Deno.test("an object whose ACL anyone can read or change is not reported as private", async () => {
  const server = await openTestServer();
  const admin = server.as("admin");
  await admin("PUT", "/site");
  const everyone = 'uri="http://acs.amazonaws.com/groups/global/AllUsers"';
  const cases = [
    ["write-acp", "shareObjects", "PUT", { headers: { "x-amz-acl": "private" } }],
    ["read-acp", "inspect", "GET", {}],
  ] as const;
  for (const [permission, action, method, message] of cases) {
    await admin("PUT", "/site/a", {
      body: "1",
      headers: { [`x-amz-grant-${permission}`]: everyone },
    });
    const report = await admin("GET", "/_zs3/public-access?bucket=site&objects=true");
    const expected = { action, pattern: "a", outcome: "allowed", source: "objectAcl" };
    assertEquals(JSON.parse(report.text).grants, [expected]);
    assertEquals((await server.as("anonymous")(method, "/site/a?acl", message)).status, 200);
  }
});

Deno.test("a resource whose wildcard covers the slash is not reported as private", async () => {
  const server = await openTestServer();
  const admin = server.as("admin");
  await admin("PUT", "/site");
  await admin("PUT", "/site/a.jpg", { body: "1" });
  const Resource = `${ARN}*.jpg`;
  const Statement = { Effect: "Allow", Principal: "*", Action: "s3:GetObject", Resource };
  await admin("PUT", "/site?policy", {
    body: JSON.stringify({ Version: "2012-10-17", Statement }),
  });
  assertEquals((await server.as("anonymous")("GET", "/site/a.jpg")).status, 200);
  const { grants } = JSON.parse((await admin("GET", "/_zs3/public-access?bucket=site")).text);
  assertEquals(grants, [{
    action: "read",
    pattern: "*.jpg",
    outcome: "allowed",
    source: "policy",
  }]);
});

Deno.test("a bucket is private only if strangers are granted no action at all", async () => {
  const server = await openTestServer();
  const admin = server.as("admin");
  const stranger = await makeUser(server, "sam");
  const anonymous = server.as("anonymous");
  const acl = (name, value) => ({ headers: { [`x-amz-${name}`]: value } });
  const everyone = 'uri="http://acs.amazonaws.com/groups/global/AllUsers"';
  const open = (Action, more) => ({ Effect: "Allow", Principal: "*", Action, ...more });
  const rules = (...statements) => ({ body: JSON.stringify(policy(...statements)) });
  const uploads = open("s3:ListBucketMultipartUploads", { Resource: ARN });
  const homes = open("s3:GetObject", { Resource: `${ARN}/\${aws:username}/*` });
  // No sample key matches both patterns.
  const narrowed = rules(
    open("s3:GetObject", { Resource: `${ARN}/*m/*` }),
    open("s3:GetObject", { Effect: "Deny", NotResource: `${ARN}/*.jpg` }),
  );
  const cases = [
    ["?acl", acl("acl", "authenticated-read"), stranger.s3.bind(stranger), "", "list"],
    [
      "/sam/a.jpg?acl",
      acl("acl", "authenticated-read"),
      stranger.s3.bind(stranger),
      "/sam/a.jpg",
      "read",
    ],
    ["?policy", rules(homes), stranger.s3.bind(stranger), "/sam/a.jpg", "read"],
    ["?acl", acl("grant-read-acp", everyone), anonymous, "?acl", "GetBucketAcl"],
    ["?policy", rules(uploads), anonymous, "?uploads", "ListBucketMultipartUploads"],
    ["?policy", narrowed, anonymous, "/sam/a.jpg", undefined],
  ];
  const report = async () =>
    JSON.parse((await admin("GET", "/_zs3/public-access?bucket=site&objects=true")).text);
  for (const [setting, message, client, path, expected] of cases) {
    await admin("PUT", "/site");
    await admin("PUT", "/site/sam/a.jpg", { body: "1" });
    assertEquals((await report()).isPrivate, true);
    assertEquals((await admin("PUT", `/site${setting}`, message)).code, undefined);
    assertEquals((await client("GET", `/site${path}`)).status, 200, path);
    const { isPrivate, grants: [grant] } = await report();
    assertEquals([isPrivate, grant?.name ?? grant?.action], [false, expected]);
    assertEquals(grant?.needsCredentials, client === anonymous ? undefined : true);
    await admin("DELETE", "/site/sam/a.jpg");
    await admin("DELETE", "/site");
  }
});

Deno.test("a public statement that no sample meets may be public where it reaches", async () => {
  const server = await openTestServer();
  const admin = server.as("admin");
  const stranger = await makeUser(server, "sam");
  await admin("PUT", "/site");
  await admin("PUT", "/site/a/b/one.txt", { body: "1" });
  const ask = async (prefix) =>
    JSON.parse((await admin("GET", `/_zs3/public-access?bucket=site&prefix=${prefix}`)).text);
  const open = { Effect: "Allow", Principal: "*", Action: "s3:GetObject", Resource: `${ARN}/a/*` };
  const cases = [
    [{ StringLike: { "aws:userid": "AIDA*" } }, 200, [true, true, true, false]],
    [{ StringEquals: { "aws:username": "ann" } }, 403, [false, false, false, false]],
  ];
  for (const [Condition, status, expected] of cases) {
    await admin("PUT", "/site?policy", { body: JSON.stringify(policy({ ...open, Condition })) });
    assertEquals((await stranger.s3("GET", "/site/a/b/one.txt")).status, status);
    const reports = await Promise.all(["", "a%2F", "a%2Fb%2F", "c%2F"].map(ask));
    assertEquals(reports.map(({ mayBePublic }) => mayBePublic), expected);
  }
});

Deno.test("a public listing that no sample meets may be public in every folder", async () => {
  const server = await openTestServer();
  const admin = server.as("admin");
  const stranger = await makeUser(server, "sam");
  await admin("PUT", "/site");
  const users = { "aws:userid": "AIDA*" };
  const cases = [
    ["s3:ListBucket", users, true],
    ["s3:ListBucket", { ...users, "s3:prefix": "b/*" }, false],
    ["s3:GetBucketLocation", users, false],
  ];
  for (const [Action, StringLike, isListed] of cases) {
    const open = { ...allow(Action, ARN), Principal: "*", Condition: { StringLike } };
    await admin("PUT", "/site?policy", { body: JSON.stringify(policy(open)) });
    assertEquals((await stranger.s3("GET", "/site?prefix=a%2F")).status === 200, isListed);
    const { text } = await admin("GET", "/_zs3/public-access?bucket=site&prefix=a%2F");
    assertEquals(JSON.parse(text).mayBePublic, isListed);
  }
});

Deno.test("a read that needs a version id is reported with its action", async () => {
  const server = await openTestServer();
  const admin = server.as("admin");
  await admin("PUT", "/site");
  for (const key of ["top.txt", "a/one.txt"]) await admin("PUT", `/site/${key}`, { body: "1" });
  const open = (Action, Resource) => ({ Effect: "Allow", Principal: "*", Action, Resource });
  const rules = policy(open("s3:GetObjectVersion", `${ARN}/*`), open("s3:GetObject", `${ARN}/a/*`));
  await admin("PUT", "/site?policy", { body: JSON.stringify(rules) });
  const paths = ["top.txt", "top.txt?versionId=null", "a/one.txt"];
  const replies = await Promise.all(
    paths.map((it) => server.as("anonymous")("GET", `/site/${it}`)),
  );
  assertEquals(replies.map(({ status }) => status), [403, 200, 200]);
  const { grants } = JSON.parse((await admin("GET", "/_zs3/public-access?bucket=site")).text);
  const found = grants.map(({ pattern, name }) => [pattern, name]);
  assertEquals(found, [["*", "GetObjectVersion"], ["a/*", undefined]]);
});

Deno.test("a grant that was found hides no other grant", async (t) => {
  const server = await openTestServer();
  const admin = server.as("admin");
  const anonymous = server.as("anonymous");
  const stranger = await makeUser(server, "sam");
  await admin("PUT", "/site");
  await admin("PUT", "/site/a/one.txt", { body: "1" });
  const open = (Action, Resource, Condition) => ({
    ...allow(Action, Resource),
    Principal: "*",
    Condition,
  });
  const ask = async (prefix, ...statements) => {
    const body = JSON.stringify(policy(...statements));
    assertEquals((await admin("PUT", "/site?policy", { body })).code, undefined);
    const { text } = await admin("GET", `/_zs3/public-access?bucket=site&prefix=${prefix}`);
    const { grants, mayBePublic } = JSON.parse(text);
    const found = grants.map((it) => `${it.name ?? it.action} ${it.pattern} ${it.outcome}`);
    return { found, mayBePublic };
  };

  await t.step("a conditional read below a public read of versions", async () => {
    const fromPage = { StringEquals: { "aws:Referer": REFERER.referer } };
    for (const pattern of ["*", "a/*"]) {
      const plain = open("s3:GetObject", `${ARN}/${pattern}`, fromPage);
      assertEquals(await ask("", open("s3:GetObjectVersion", `${ARN}/*`), plain), {
        found: ["GetObjectVersion * allowed", `read ${pattern} conditional`],
        mayBePublic: false,
      });
      assertEquals((await anonymous("GET", "/site/a/one.txt", { headers: REFERER })).status, 200);
    }
  });

  await t.step("a denial of a suffix inside a public folder", async () => {
    const denial = { ...open("s3:GetObject", `${ARN}/*.txt`), Effect: "Deny" };
    for (const prefix of ["", "a%2F"]) {
      assertEquals(await ask(prefix, open("s3:GetObject", `${ARN}/a/*`), denial), {
        found: ["read a/* allowed", "read a/*.txt refused"],
        mayBePublic: false,
      });
    }
    assertEquals((await anonymous("GET", "/site/a/one.txt")).status, 403);
  });

  await t.step("a denial of a folder, among the keys with a public suffix", async () => {
    const denial = { ...open("s3:GetObject", `${ARN}/a/*`), Effect: "Deny" };
    const { found } = await ask("", open("s3:GetObject", `${ARN}/*.txt`), denial);
    assertEquals(found, ["read *.txt allowed", "read a/*.txt refused"]);
    assertEquals((await anonymous("GET", "/site/a/one.txt")).status, 403);
  });

  await t.step("a denial of a suffix is not repeated for each folder", async () => {
    const denial = { ...open("s3:GetObject", `${ARN}/*.txt`), Effect: "Deny" };
    const grants = ["*", "a/*", "c/*"].map((it) => open("s3:GetObject", `${ARN}/${it}`));
    const { found } = await ask("", ...grants, denial);
    assertEquals(found, ["read * allowed", "read *.txt refused"]);
  });

  await t.step("a statement that no sample meets", async () => {
    const known = open("s3:GetObject", `${ARN}/c/*`);
    const undecided = open("s3:GetObject", `${ARN}/a/*`, { StringLike: { "aws:userid": "AIDA*" } });
    const found = ["read c/* allowed"];
    assertEquals(await ask("c%2F", known, undecided), { found, mayBePublic: false });
    assertEquals(await ask("", known, undecided), { found, mayBePublic: true });
    assertEquals((await stranger.s3("GET", "/site/a/one.txt")).status, 200);
  });

  await t.step("a rarer action, but not the region that clients ask for", async () => {
    const rare = open(["s3:GetBucketLocation", "s3:ListBucketMultipartUploads"], ARN);
    assertEquals(await ask("", open("s3:GetObject", `${ARN}/*`), rare), {
      found: ["read * allowed", "ListBucketMultipartUploads * allowed"],
      mayBePublic: false,
    });
    assertEquals((await anonymous("GET", "/site?uploads")).status, 200);
  });
});

Deno.test("only a caller who may read the policy gets the report", async () => {
  const server = await openTestServer();
  await server.as("admin")("PUT", "/site");
  assertEquals((await server.as("alice")("GET", "/_zs3/public-access?bucket=site")).status, 403);
});
