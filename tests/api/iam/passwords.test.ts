// Tags: slow

/** Tests passwords, the sessions of the console, and the pause after wrong passwords. */

import { assert, assertEquals, assertRejects, assertStringIncludes } from "@std/assert";
import {
  CLIENT_WAITING_MAX,
  FREE_FAILURES,
  networkOf,
  PasswordThrottle,
  WAITING_MAX,
} from "../../../src/api/auth/password_throttle.ts";
import { SIGN_OUTS_MAX } from "../../../src/api/iam/sign_in_actions.ts";
import { S3Error } from "../../../src/base/errors.ts";
import { silentLog } from "../../../src/base/log.ts";
import { formerSecretsOf } from "../../../src/api/access/identities/access_keys.ts";
import { IdentityStore } from "../../../src/api/access/identities/identity_store.ts";
import { addMember } from "../../../src/api/access/member_users.ts";
import {
  administrator,
  allow,
  makeUser,
  policy,
  sessionOf,
  TestUser,
} from "../../support/clients/actions.ts";
import { adminClient } from "../../support/clients/minio_admin.ts";
import { KEY_PAIRS, openTestServer, textOf } from "../../support/clients/s3_client.ts";

const PASSWORD = "correct horse bättery";
const DAY_MS = 86_400_000;

async function openWorld() {
  const server = await openTestServer();
  const admin = administrator(server);
  await admin.s3("PUT", "/bkt");
  for (const key of ["a", "b", "*"]) await admin.s3("PUT", `/bkt/${key.replace("*", "%2A")}`, key);
  const as = (accessKeyId: string, secretKey: string) =>
    new TestUser(server, { accessKeyId, secretKey });
  const add = (name: string, password?: string) =>
    addMember(
      admin.do.bind(admin),
      name,
      [{ bucket: "bkt", prefix: "", isWritable: true }],
      password,
    );
  const addKey = async (UserName: string) => {
    const made = await admin.do("CreateAccessKey", { UserName });
    return as(textOf(made, "AccessKeyId"), textOf(made, "SecretAccessKey"));
  };
  const signIn = async (user: TestUser, Stay = "true") =>
    sessionOf(server, await user.do("SignIn", { Stay }));
  await add("ann", PASSWORD);
  return { server, admin, as, add, addKey, signIn, ann: as("ann", PASSWORD) };
}

async function statusOf(user: TestUser, key = "a"): Promise<number> {
  return (await user.s3("GET", `/bkt/${key}`)).status;
}

Deno.test("a member replaces the generated secret key, and keeps the access key", async () => {
  const { as, add } = await openWorld();
  const bob = as("bob", textOf(await add("bob"), "SecretAccessKey"));
  const answer = await bob.do("SetPassword", { Password: PASSWORD });
  assert(!answer.includes("horse"));
  assertEquals([await statusOf(bob), await statusOf(as("bob", PASSWORD))], [403, 200]);
});

Deno.test("an unsuitable password is refused, and changes nothing", async () => {
  const { admin, ann, add } = await openWorld();
  const long = "x".repeat(257);
  for (
    const Password of ["", "elevenchars", "😀".repeat(6), long, ` ${PASSWORD}`, `a\n${PASSWORD}`]
  ) {
    assertEquals((await ann.act("SetPassword", { Password })).code, "ValidationError", Password);
  }
  assertEquals(await statusOf(ann), 200);
  await assertRejects(() => add("Alexandra-Smith", "alexandra-smith"), Error, "differ");
  assertEquals((await admin.act("GetUser", { UserName: "Alexandra-Smith" })).code, "NoSuchEntity");
});

Deno.test("a name that cannot be an access key gets a generated one, only once", async () => {
  const { admin, as, add } = await openWorld();
  const id = textOf(await add("Jo", PASSWORD), "AccessKeyId");
  const again = await admin.do("SetPassword", { UserName: "Jo", Password: `${PASSWORD}2` });
  assertEquals(textOf(again, "AccessKeyId"), id);
  assertEquals(await statusOf(as(id, `${PASSWORD}2`)), 200);
});

Deno.test("a password does not enable a disabled user", async () => {
  const { server, admin, as } = await openWorld();
  const { keys } = await makeUser(server, "bob", allow("s3:*"));
  const AccessKeyId = keys?.accessKeyId ?? "";
  await admin.do("UpdateAccessKey", { UserName: "bob", AccessKeyId, Status: "Inactive" });
  const answer = await admin.do("SetPassword", { UserName: "bob", Password: PASSWORD });
  assertEquals([textOf(answer, "Status"), await statusOf(as("bob", PASSWORD))], ["Inactive", 403]);
});

Deno.test("setting a password needs the current one, or a permission", async () => {
  const { server, admin, ann, addKey, signIn } = await openWorld();
  const Password = "another long password";
  const tool = await makeUser(server, "tool", allow("s3:*"));
  const session = await signIn(ann);
  const refusals = [
    await session.act("SetPassword", { Password }),
    await session.act("SetPassword", { UserName: "ann", Password }),
    await ann.act("SetPassword", { UserName: "tool", Password }),
    await ann.act("SetPassword", { UserName: "nobody", Password }),
    await tool.act("SetPassword", { Password }),
    await admin.act("SetPassword", { Password }),
    await (await addKey("ann")).act("SetPassword", { Password }),
  ];
  const PolicyDocument = policy({ Effect: "Deny", Action: "iam:ChangePassword", Resource: "*" });
  await admin.do("PutUserPolicy", { UserName: "ann", PolicyName: "no", PolicyDocument });
  refusals.push(await ann.act("SetPassword", { Password }));
  assertEquals(refusals.map(({ code }) => code), refusals.map(() => "AccessDenied"));

  const helper = await signIn(await makeUser(server, "helper", allow("iam:*")));
  await helper.do("SetPassword", { UserName: "ann", Password });
  await helper.do("CreateUser", { UserName: "new" });
  assertEquals(await statusOf(ann), 403);
});

Deno.test("a user gets a session only with a password or Stay, and it expires", async () => {
  const { server, admin, ann, signIn } = await openWorld();
  const tool = await makeUser(server, "tool", allow("s3:*"));
  assert(!(await tool.do("SignIn")).includes("SessionToken"));
  assert(!(await admin.do("SignIn", { Stay: "true" })).includes("SessionToken"));
  const tab = await signIn(ann, "false");
  const staying = await signIn(ann);
  assert(!(await staying.do("SignIn", { Stay: "true" })).includes("SessionToken"));
  assertEquals((await staying.act("GetSessionToken")).code, "AccessDenied");
  server.clock.nowMs += 29 * DAY_MS;
  assertEquals([await statusOf(tab), await statusOf(staying)], [400, 200]);
  server.clock.nowMs += DAY_MS;
  assertEquals((await staying.s3("GET", "/bkt/a")).code, "ExpiredToken");
});

Deno.test("signing out ends one session, and a new password or a removal ends all", async () => {
  const { server, admin, ann, as, signIn } = await openWorld();
  const phone = await signIn(ann);
  const laptop = await signIn(ann);
  const made = await admin.do("CreateAccessKey", { UserName: "ann" });
  const other = as(textOf(made, "AccessKeyId"), textOf(made, "SecretAccessKey"));
  const tablet = await signIn(other);
  const statuses = () => Promise.all([phone, laptop, tablet].map((it) => statusOf(it)));
  await phone.do("SignOut");
  server.clock.nowMs += 29 * DAY_MS;
  await (await signIn(ann)).do("SignOut"); // Drops the sign-outs that have expired.
  assertEquals(await statuses(), [403, 200, 200]);
  await admin.do("SetPassword", { UserName: "ann", Password: PASSWORD });
  assertEquals(await statuses(), [403, 403, 403]);

  const last = await signIn(ann);
  assertEquals(await statusOf(last), 200);
  for (const AccessKeyId of ["ann", textOf(made, "AccessKeyId")]) {
    await admin.do("DeleteAccessKey", { UserName: "ann", AccessKeyId });
  }
  await admin.do("DeleteUserPolicy", { UserName: "ann", PolicyName: "member" });
  await admin.do("DeleteUser", { UserName: "ann" });
  await makeUser(server, "ann", allow("s3:*"));
  await admin.do("SetPassword", { UserName: "ann", Password: PASSWORD });
  assertEquals([await statusOf(ann), await statusOf(last)], [200, 403]);
});

Deno.test("a full list of sign-outs revives no session", async () => {
  const { ann, signIn } = await openWorld();
  const sessions = [];
  for (let count = 0; count <= SIGN_OUTS_MAX; count++) {
    sessions.push(await signIn(ann));
    await sessions[count]?.do("SignOut");
  }
  for (const ended of [sessions[0], sessions.at(-1)]) {
    assertEquals(ended && await statusOf(ended), 403);
  }
  assertEquals(await statusOf(await signIn(ann)), 200);
});

Deno.test("a link's credentials read one object, outlast the session, and end with the password", async () => {
  const { server, ann, signIn } = await openWorld();
  const session = await signIn(ann);
  const link = sessionOf(server, await session.do("GetLinkCredentials", { Path: "bkt/*" }));
  await session.do("SignOut");
  assertEquals((await session.act("GetLinkCredentials", { Path: "bkt/a" })).status, 403);
  assertEquals([await statusOf(link, "%2A"), await statusOf(link, "a")], [200, 403]);
  assertEquals((await link.s3("PUT", "/bkt/%2A", "x")).status, 403);
  assertEquals((await link.act("GetLinkCredentials", { Path: "bkt/a" })).code, "ValidationError");
  await ann.do("SetPassword", { Password: `${PASSWORD}2` });
  assertEquals(await statusOf(link, "%2A"), 403);
});

Deno.test("a new password ends the sessions and links of the user's other access key", async () => {
  const { server, admin, addKey, signIn } = await openWorld();
  const other = await addKey("ann");
  for (const Stay of ["true", "false"]) {
    const session = await signIn(other, Stay);
    const link = sessionOf(server, await session.do("GetLinkCredentials", { Path: "bkt/a" }));
    const statuses = () => Promise.all([other, session, link].map((it) => statusOf(it)));
    assertEquals(await statuses(), [200, 200, 200]);
    await admin.do("SetPassword", { UserName: "ann", Password: PASSWORD + Stay });
    assertEquals(await statuses(), [200, 403, 403]);
  }
});

Deno.test("apps that retry replaced passwords keep out no device", async () => {
  const { admin, as, add } = await openWorld();
  const replaced = [textOf(await add("bob"), "SecretAccessKey"), `${PASSWORD}1`, `${PASSWORD}2`];
  for (const Password of [...replaced.slice(1), PASSWORD]) {
    await admin.do("SetPassword", { UserName: "bob", Password });
  }
  const bob = as("bob", PASSWORD);
  for (const secret of replaced) {
    const retries = Array.from(
      { length: FREE_FAILURES + CLIENT_WAITING_MAX + 1 },
      () => as("bob", secret).s3("GET", "/bkt/a"),
    );
    const [signIn, status] = await Promise.all([bob.act("SignIn"), statusOf(bob)]);
    assertEquals([signIn.status, status], [200, 200]);
    for (const { code } of await Promise.all(retries)) assertEquals(code, "SignatureDoesNotMatch");
  }
});

Deno.test("mc replaces a password in the same way, and a new data key retains the replaced one", async () => {
  const { server, addKey, signIn } = await openWorld();
  const session = await signIn(await addKey("ann"));
  const mc = adminClient(server, KEY_PAIRS.admin);
  assertEquals(await mc("PUT add-user?accessKey=ann", { secretKey: `${PASSWORD}2` }), undefined);
  assertEquals(await statusOf(session), 403);

  const store = new IdentityStore(server.store, [KEY_PAIRS.admin.secretKey], silentLog);
  const before = await store.current();
  await store.replaceSecrets(["changed"]);
  const { identities, dataKey } = await store.current();
  const key = identities.users[0]?.keys[0];
  assert(key && dataKey && dataKey.toHex() !== before.dataKey?.toHex());
  assertEquals(formerSecretsOf(key, dataKey), [PASSWORD]);
});

Deno.test("the queues of other clients do not keep out one that has mistyped", async () => {
  const throttle = new PasswordThrottle(200);
  const fail = () => {
    throw new S3Error("SignatureDoesNotMatch");
  };
  const send = (client: string, count: number, check: () => void) =>
    Array.from(
      { length: count },
      () => throttle.run(client, { check }).then(() => "accepted", (error) => error.code),
    );
  const mistypeThenSend = (client: string, count: number) => {
    send(client, FREE_FAILURES, fail);
    return send(client, count, () => {});
  };
  const others = Array.from(
    { length: WAITING_MAX / CLIENT_WAITING_MAX + 1 },
    (_, index) => mistypeThenSend(`other ${index}`, CLIENT_WAITING_MAX),
  ).flat();
  assertEquals(await Promise.all(mistypeThenSend("home", 1)), ["accepted"]);
  assert((await Promise.all(others)).includes("SlowDown"));
});

Deno.test("wrong passwords delay only their client, whose right password is still accepted", async () => {
  const pauseMs = 100;
  const throttle = new PasswordThrottle(pauseMs);
  const startMs = performance.now();
  const checked: string[] = [];
  const send = (client: string, isRight: boolean) =>
    throttle.run(client, {
      check() {
        checked.push(`${client} ${isRight}`);
        if (!isRight) throw new S3Error("SignatureDoesNotMatch");
      },
    }).then(() => "accepted", (error) => error.code);
  const guesses = Array.from(
    { length: FREE_FAILURES + CLIENT_WAITING_MAX - 1 },
    () => send("home", false),
  );
  const right = send("home", true);
  const excess = send("home", true);
  const elsewhere = Array.from({ length: 200 }, () => send("away", true));
  assertEquals(checked.length, FREE_FAILURES + elsewhere.length);
  assertEquals(new Set(await Promise.all(guesses)), new Set(["SignatureDoesNotMatch"]));
  assertEquals([await right, await excess], ["accepted", "SlowDown"]);
  assertEquals(checked.filter((it) => it === "home true").length, 1);
  assert(performance.now() - startMs > (CLIENT_WAITING_MAX - 1) * pauseMs);
});

function openThrottle(pauseMs: number) {
  const throttle = new PasswordThrottle(pauseMs);
  const checked: string[] = [];
  const send = (agent: string, isRight: boolean) => {
    const check = () => {
      checked.push(agent);
      if (!isRight) throw new S3Error("SignatureDoesNotMatch");
    };
    return throttle.run("home", { agent, check }).then(() => "accepted", (error) => error.code);
  };
  const flood = (agentOf: (index: number) => string) =>
    Array.from({ length: 3 * CLIENT_WAITING_MAX }, (_, index) => send(agentOf(index), false));
  return { checked, send, flood };
}

Deno.test("a new device precedes a guesser that has filled the queue, even after a typo", async () => {
  const { checked, send, flood } = openThrottle(20);
  const guesses = flood(() => "guesser");
  assertEquals(await send("phone", false), "SignatureDoesNotMatch");
  assertEquals(checked.indexOf("phone"), FREE_FAILURES);
  guesses.push(...flood(() => "guesser"));
  assertEquals(await send("phone", true), "accepted");
  await Promise.all(guesses);
});

Deno.test("a changing User-Agent delays no working app, and gains no guesses", async () => {
  const { checked, send, flood } = openThrottle(20);
  await send("app", true);
  const guesses = flood((index) => `guesser ${index}`);
  const requests = Array.from({ length: 100 }, () => send("app", true));
  assertEquals(checked.length, 1 + FREE_FAILURES + requests.length);
  guesses.push(...flood(() => "app"));
  assertEquals(checked.length, 2 + FREE_FAILURES + requests.length);
  assertEquals(new Set(await Promise.all(requests)), new Set(["accepted"]));
  await Promise.all(guesses);
});

Deno.test("an app works while another at its address sends wrong passwords", async () => {
  const { ann, as } = await openWorld();
  const read = async () =>
    (await ann.s3("GET", "/bkt/a", undefined, { "user-agent": "app" })).status;
  assertEquals(await read(), 200);
  for (let count = 0; count < FREE_FAILURES; count++) await statusOf(as("ann", "wrong"));
  // These have the right password, so that the queue ends after one pause.
  const waiting = Array.from({ length: CLIENT_WAITING_MAX + 1 }, () => statusOf(ann));
  assertEquals([await Promise.race(waiting), await read()], [503, 200]);
  await Promise.all(waiting);
});

Deno.test("the addresses of one IPv6 network are one client", () => {
  const cases = {
    "10.0.0.5": "10.0.0.5",
    "::ffff:10.0.0.5": "10.0.0.5",
    "2001:DB8:0:7:1:2:3:4": "2001:db8:0:7",
    "2001:db8::7:1:2:3:4": "2001:db8:0:7",
    "fe80::1%eth0": "fe80:0:0:0",
    "": "",
  };
  for (const [address, network] of Object.entries(cases)) assertEquals(networkOf(address), network);
});

Deno.test("browsers get in while the apps at their address are refused", async () => {
  const { server, ann, as } = await openWorld();
  const answer = await ann.do("SignIn");
  for (let count = 0; count < FREE_FAILURES; count++) await statusOf(as("ann", "wrong"));
  // These have the right password, so that the queue ends after one pause.
  const waiting = Array.from({ length: CLIENT_WAITING_MAX + 1 }, () => ann.s3("GET", "/bkt/a"));
  assertStringIncludes((await Promise.race(waiting)).text, "Too many wrong passwords");
  const answers = await Promise.all([
    ann.act("SignIn", { Device: textOf(answer, "Device") }),
    ann.act("SignIn", { Device: "" }),
    sessionOf(server, answer).s3("GET", "/bkt/a"),
  ]);
  assertEquals(answers.map(({ status }) => status), [200, 200, 200]);
  const statuses = (await Promise.all(waiting)).map(({ status }) => status);
  assertEquals(statuses.filter((status) => status === 200).length, CLIENT_WAITING_MAX);
});

Deno.test("a known browser signs in and changes the password while new ones are refused", async () => {
  const { ann, as } = await openWorld();
  const Device = textOf(await ann.do("SignIn"), "Device");
  for (let count = 0; count < FREE_FAILURES; count++) {
    await as("ann", "wrong").act("SignIn", { Device: `made up ${count}` });
  }
  const waiting = Array.from(
    { length: CLIENT_WAITING_MAX + 1 },
    () => ann.act("SignIn", { Device: "" }),
  );
  assertEquals((await Promise.race(waiting)).status, 503);
  await ann.do("SignIn", { Device });
  await ann.do("SetPassword", { Password: `${PASSWORD}2`, Device });
  await as("ann", `${PASSWORD}2`).do("SignIn", { Device });
  await Promise.all(waiting);
});
