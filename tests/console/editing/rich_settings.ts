/** Tests that an editor changes only what the user has changed. */

import { assertEquals, assertMatch } from "@std/assert";
import { ROOT } from "../../support/clients/console_browsers.ts";

const SETTINGS = {
  encryption: `<ServerSideEncryptionConfiguration><Rule><ApplyServerSideEncryptionByDefault>
    <SSEAlgorithm>aws:kms</SSEAlgorithm><KMSMasterKeyID>my-key</KMSMasterKeyID>
    </ApplyServerSideEncryptionByDefault><BlockedEncryptionTypes><EncryptionType>SSE-C</EncryptionType>
    </BlockedEncryptionTypes></Rule></ServerSideEncryptionConfiguration>`,
  website: `<WebsiteConfiguration><IndexDocument><Suffix>index.html</Suffix></IndexDocument>
    <RoutingRules><RoutingRule><Redirect><HostName>new.example</HostName></Redirect></RoutingRule>
    </RoutingRules></WebsiteConfiguration>`,
  versioning: `<VersioningConfiguration><Status>Enabled</Status>
    <ExcludedPrefixes><Prefix>tmp/</Prefix></ExcludedPrefixes></VersioningConfiguration>`,
  lifecycle: `<LifecycleConfiguration><Rule><ID>logs</ID><Status>Enabled</Status>
    <Filter><Tag><Key>kind</Key><Value>log</Value></Tag></Filter><Expiration><Days>9</Days></Expiration>
    </Rule></LifecycleConfiguration>`,
  cors: `<CORSConfiguration><CORSRule><AllowedMethod>GET</AllowedMethod>
    <AllowedOrigin>https://a.example</AllowedOrigin><MaxAgeSeconds>60</MaxAgeSeconds></CORSRule>
    </CORSConfiguration>`,
  notification: `<NotificationConfiguration><QueueConfiguration><Id>thumbs</Id>
    <Queue>arn:minio:sqs::hook:webhook</Queue><Event>s3:ObjectTagging:Put</Event>
    </QueueConfiguration></NotificationConfiguration>`,
};

export async function testRichSettings(step, user): Promise<void> {
  const { server, press, fill, sees, seesDialogs, has } = user;
  await server.must("PUT", "/rich");
  for (const [name, body] of Object.entries(SETTINGS)) {
    await server.must("PUT", `/rich?${name}`, body);
  }
  const readAll = () => Promise.all(Object.keys(SETTINGS).map((it) => user.read(`/rich?${it}`)));

  await step("saving without a change changes nothing", async () => {
    const before = await readAll();
    await user.open("settings/rich", "Enabled, except tmp/");
    for (const title of ["Encryption", "Website", "Size limit", "Public access", "Block"]) {
      await press(`Change${title}`);
      await seesDialogs(1);
      await press("Save");
      await seesDialogs(0);
    }
    await press("ChangeVersioning");
    await sees("Suspending also removes the exclusion of tmp/.");
    await press("Cancel");
    await user.look("rich-settings");
    assertEquals(await readAll(), before);
  });

  await step("a change of one field keeps the others", async () => {
    await press("ChangeWebsite");
    await fill("Error document", "404.html");
    await press("Save");
    await sees("index.html, 404.html, 1 routing rule");
    await press("ChangeEncryption");
    await fill("Encrypt", "");
    await press("Save");
    await sees("Only on client request. SSE-C is blocked.");
    await has("/rich?website", "new.example");
    await has("/rich?encryption", "SSE-C");
  });

  await step("rules are described fully, and edited in place", async () => {
    await press("ChangeLifecycle", "Edit: Objects after 9 days, tagged kind=log (logs)");
    await fill("Key prefix", "old/");
    await user.look("rule");
    await press("Save", "Save this rule");
    await sees("Objects after 9 days, in old/, tagged kind=log (logs)");
    await seesDialogs(1);
    await press("Close", "ChangeEvents", "Edit: hook is notified of s3:ObjectTagging:Put (thumbs)");
    await fill("Key suffix", ".jpg");
    await press("Save");
    await seesDialogs(1);
    await has("/rich?notification", "thumbs", "s3:ObjectTagging:Put", ".jpg");
    await press("Close", "ChangeCORS", "Edit: https://a.example: GET, cached for 60 s");
    await fill("Allowed origins", "https://b.example/app");
    await sees("No browser sends the origin https://b.example/app.");
    await fill("Allowed origins", "https://b.example");
    await press("Save");
    await sees("https://b.example: GET, cached for 60 s");
    assertEquals((await user.read("/rich?cors")).match(/<CORSRule>/g).length, 1);
  });

  await step("the last CORS rule is removed only after a question", async () => {
    const remove = "Remove: https://b.example: GET, cached for 60 s";
    await user.open("settings/rich", "https://b.example");
    await press("ChangeCORS", remove);
    await sees("Without a rule, every origin is allowed.");
    await press("Cancel");
    await seesDialogs(1);
    await has("/rich?cors", "https://b.example");
    await press(remove, "Remove");
    await sees("Any origin");
    assertEquals((await server.send("GET", "/rich?cors")).status, 404);
  });

  await step("a Deny with a misspelled action is not saved", async () => {
    const Resource = "arn:aws:s3:::rich/*";
    const Statement = { Effect: "Deny", Principal: "*", Action: "s3:DeleteObjects", Resource };
    await user.open("settings/rich", "Settings");
    await press("EditPolicy");
    await fill("Policy", JSON.stringify({ Version: "2012-10-17", Statement }));
    await press("Save");
    await sees("The policy was not saved");
    assertEquals((await server.send("GET", "/rich?policy")).status, 404);
  });

  await step("a change of metadata keeps the date of a file that it encrypts", async () => {
    await server.must("PUT", "/inbox/old.jpg", "a", { "x-zs3-file-time": "1420070400" });
    const encryption = SETTINGS.encryption.replace(/aws:kms.*/, "AES256</SSEAlgorithm>");
    await server.must("PUT", "/inbox?encryption", encryption);
    await user.open("objects/inbox/?key=old.jpg", "Metadata");
    await press("Edit metadata");
    await fill("Value 1", "image/jpeg");
    await press("Save");
    await seesDialogs(0);
    const { headers } = await server.must("HEAD", "/inbox/old.jpg?x-zs3-file-time=true");
    assertEquals(headers.get("x-amz-server-side-encryption"), "AES256");
    assertEquals(headers.get("x-zs3-file-time"), "1420070400");
  });

  await step("a change of metadata keeps the retention and the legal hold", async () => {
    await server.must("PUT", "/held", "", { "x-amz-bucket-object-lock-enabled": "true" });
    const lock = {
      "x-amz-object-lock-mode": "GOVERNANCE",
      "x-amz-object-lock-retain-until-date": "2099-01-01T00:00:00.000Z",
      "x-amz-object-lock-legal-hold": "ON",
    };
    await server.must("PUT", "/held/a.txt", "a", lock);
    await user.open("objects/held/?key=a.txt", "Legal hold");
    await press("Edit metadata", "Add another");
    await fill("Name 2", "Author");
    await fill("Value 2", "Zoë");
    await press("Save");
    await seesDialogs(0);
    const { headers } = await server.must("HEAD", "/held/a.txt");
    assertEquals(Object.keys(lock).map((name) => headers.get(name)), Object.values(lock));
    assertMatch(headers.get("x-amz-meta-author"), /Zo/);
  });

  await step("a rename asks before it leaves a lock behind", async () => {
    await server.must("PUT", "/held/case/b.txt", "b", { "x-amz-object-lock-legal-hold": "ON" });
    await user.open("objects/held/", "case");
    await user.select("case/");
    await press("Rename");
    await fill("New name", "closed");
    await press("Rename");
    await sees("A retention or legal hold does not follow a moved object.");
    await press("Cancel");
    await sees("Nothing was renamed.");
    assertEquals(await user.read("/held/case/b.txt"), "b");
    assertEquals((await server.send("HEAD", "/held/closed/b.txt")).status, 404);
    await press("Rename", "Continue");
    await seesDialogs(0);
    assertEquals(await user.read("/held/closed/b.txt"), "b");
    assertMatch(await user.read("/held?versions&prefix=case/"), /<Version><Key>case\/b.txt</);
  });

  await step("New folder keeps the metadata of a folder that exists", async () => {
    await server.must("PUT", "/rich/mounted/", "", { "x-amz-meta-mode": "448" });
    await user.open("objects/rich/", "mounted");
    await press("New folder");
    await fill("Name", "mounted");
    await press("Create");
    await seesDialogs(0);
    const { headers } = await server.must("HEAD", "/rich/mounted/");
    assertEquals(headers.get("x-amz-meta-mode"), "448");
  });

  await step("a user who may not read a lock or an ACL ends neither unknowingly", async () => {
    const Action = ["s3:ListBucket", "s3:GetObject", "s3:PutObject", "s3:*ObjectTagging"]
      .concat("s3:DeleteObject");
    const Statement = { Effect: "Allow", Action, Resource: "*" };
    const PolicyDocument = JSON.stringify({ Version: "2012-10-17", Statement });
    await user.iam.do("CreateUser", { UserName: "eve" });
    await user.iam.do("PutUserPolicy", { UserName: "eve", PolicyName: "edit", PolicyDocument });
    const key = await user.iam.do("CreateAccessKey", { UserName: "eve", AccessKeyId: "eve-key" });
    await server.must("PUT", "/held/free.txt", "a");
    await server.must("PUT", "/held/open.txt", "a", { "x-amz-acl": "public-read" });
    const edit = async (name) => {
      await user.open(`objects/held/?key=${name}`, "Metadata");
      await press("Edit metadata");
      await sees("saving resets it to private");
      await fill("Value 1", "text/x-edited");
      await press("Save");
    };
    await user.signIn("eve", /<SecretAccessKey>(.*?)</.exec(key)[1]);
    try {
      await edit("a.txt");
      await user.page.waitForSelector("dialog [role=alert]");
      const { headers } = await server.must("HEAD", "/held/a.txt");
      assertEquals(headers.get("x-amz-object-lock-legal-hold"), "ON");
      assertEquals(headers.get("x-amz-object-lock-mode"), "GOVERNANCE");
      await edit("free.txt");
      await seesDialogs(0);
      const edited = await server.must("HEAD", "/held/free.txt");
      assertEquals(edited.headers.get("content-type"), "text/x-edited");

      await user.open("objects/held/", "open.txt");
      await user.select("open.txt");
      await press("Rename");
      await fill("New name", "moved.txt");
      await press("Rename");
      await sees("Moving them resets the ACLs to private");
      await press("Cancel");
      await sees("Nothing was renamed.");
      assertEquals(await user.anonymous("GET", "/held/open.txt"), 200);
      assertEquals((await server.send("HEAD", "/held/moved.txt")).status, 404);
      await press("Rename", "Continue");
      await seesDialogs(0);
      assertEquals(await user.anonymous("GET", "/held/moved.txt"), 403);
    } finally {
      await user.signIn(ROOT.accessKeyId, ROOT.secretAccessKey);
    }
  });
}
