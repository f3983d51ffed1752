// Tags: slow, soak

/** After `restore --all`, the same clients with the same credentials get the same answers. */

import { hash } from "node:crypto";
import { assertEquals, assertMatch, assertStringIncludes } from "@std/assert";
import { pastNameOf, PASTS } from "../../../src/copies/replication/past/key_past.ts";
import {
  administrator,
  allow,
  endpointOf,
  makeUserAs,
  policy,
} from "../../support/clients/actions.ts";
import { patternBytes } from "../../support/bytes.ts";
import { IS_EXHAUSTIVE } from "../../support/exhaustive.ts";
import { emptyDatabase, openTestDatabase } from "../../support/cluster/postgres.ts";
import { Program } from "../../support/programs/program.ts";
import { startProviderMock } from "../../support/copies/provider_mock.ts";
import { createRemoteBucket } from "../../support/copies/remote_targets.ts";
import { textOf } from "../../support/clients/s3_client.ts";
import { type Credentials, readAnswers } from "../../support/releases/same_answers.ts";
import { TempDir } from "../../support/temp_dir.ts";
import { ADMIN, clientOf, restoreAll } from "../../support/copies/whole_server.ts";

const CUSTOMER_KEY = new Uint8Array(32).fill(3);
const SSE_C = {
  "x-amz-server-side-encryption-customer-algorithm": "AES256",
  "x-amz-server-side-encryption-customer-key": CUSTOMER_KEY.toBase64(),
  "x-amz-server-side-encryption-customer-key-md5": hash("md5", CUSTOMER_KEY, "base64"),
};
const SSE = { "x-amz-server-side-encryption": "AES256" };
const MASTER_KEY = { ZS3_ENCRYPTION_KEYS: `main:${new Uint8Array(32).fill(9).toBase64()}` };
/** The buckets that the clients other than the administrator read. */
const BUCKETS = ["plain"];

const database = IS_EXHAUSTIVE ? await openTestDatabase() : undefined;
const DEPLOYMENTS: Record<string, string[]> = {
  "a single server": [],
  ...(IS_EXHAUSTIVE && { "peers": ["--distributed", "--discovery=off"] }),
  ...(database && { "PostgreSQL": ["--distributed", `--index=${database}`] }),
};

for (const [name, flags] of Object.entries(DEPLOYMENTS)) {
  Deno.test(`${name}: a restored server gives the same answers, and continues the copy`, async () => {
    await using target = await startProviderMock();
    await using temp = await TempDir.make();
    await createRemoteBucket(target, "backup");
    const url = `${target.url}/backup/site`;
    // The cluster secret is lost with the cluster, and a restore must not need it.
    const newEnvironment = () => ({
      ...MASTER_KEY,
      ZS3_ACCESS_KEY: ADMIN.accessKeyId,
      ZS3_SECRET_KEY: ADMIN.secretAccessKey,
      ...(flags.length > 0 && { ZS3_CLUSTER_SECRET: crypto.randomUUID() }),
    });
    const readAll = (server: string, clients: readonly (Credentials | undefined)[]) => {
      const headersOf = (key: string) => key === "customer" ? SSE_C : {};
      return Promise.all(
        clients.map((credentials, index) =>
          readAnswers(server, credentials, { headersOf, ...(index > 0 && { buckets: BUCKETS }) })
        ),
      );
    };

    await using lost = new AsyncDisposableStack();
    const first = newEnvironment();
    const original = lost.use(await Program.start({ flags, environment: first }));
    const joining = name === "peers" ? [`--bootstrap=${new URL(original.url).host}`] : [];
    for (let others = flags.length > 0 ? 2 : 0; others > 0; others--) {
      lost.use(await Program.start({ flags: [...flags, ...joining], environment: first }));
    }
    const source = clientOf(original.url);
    await fillBefore(source);
    const added = await source.replication(target, "add", "--all", `--to=${url}`);
    assertEquals(added.code, 0, added.output);
    assertStringIncludes(added.output, "the administrator's access key and secret key");
    await source.settle();
    const users = await addUsers(original.url);
    await fillAfter(source);
    await source.settle();
    const verified = await source.replication(target, "verify", "--all", "--read");
    assertMatch(verified.output, /: no problems/);
    const clients = [ADMIN, undefined, ...users];
    const expected = await readAll(original.url, clients);
    assertEquals(expected[2]["/plain/kept"].status, 200);
    await lost.disposeAsync();
    if (name === "PostgreSQL") await emptyDatabase(database);

    const environment = newEnvironment();
    const dataDir = `${temp.path}/restored`;
    const words = [`--from=${url}`, `--data-dir=${dataDir}`, ...flags];
    await using stack = new AsyncDisposableStack();
    const start = async () => stack.use(await Program.start({ flags, environment, dataDir }));
    // The nodes of a PostgreSQL cluster must run, because they receive the blocks.
    const running = name === "PostgreSQL" ? await start() : undefined;
    target.requests.length = 0;
    const restored = await restoreAll(
      target,
      running ? words.toSpliced(1, 1, `--data-dir=${temp.path}/command`) : words,
      environment,
    );
    assertMatch(restored.output, /: no problems/);
    const successor = running ?? await start();
    const actual = await readAll(successor.url, clients);
    for (const [index, answers] of expected.entries()) {
      for (const path in answers) assertEquals(actual[index][path], answers[path], path);
    }
    assertEquals(actual, expected);

    const next = clientOf(successor.url);
    await next.must("PUT", "/plain/after-restore", "new");
    await next.settle();
    const uploads = target.requests.filter(({ method }) => method === "PUT" || method === "POST")
      .map(({ bucket, key }) => `/${bucket}/${key}`).filter((path) =>
        !/probe|\/\.zs3\/(owner|state|.*(keys|complete|manifest|folders$))/.test(path)
      );
    // The comparison and the queue can both reach the new key. If the comparison is first, it
    // writes a record of the key's arrival. The later PUT of the object is refused.
    const record = pastNameOf("after-restore").replace(PASTS, "");
    const others = uploads.filter((path) => !path.includes(record));
    assertEquals([...new Set(others)], ["/backup/site/plain/after-restore"]);
    const direct = clientOf(target.direct.url, {
      accessKeyId: target.accessKey,
      secretAccessKey: target.secretKey,
    });
    assertEquals((await direct.must("GET", "/backup/site/versions/edited")).text, "third");
  });
}

type Client = ReturnType<typeof clientOf>;

const versioning = (status: string): string =>
  `<VersioningConfiguration><Status>${status}</Status></VersioningConfiguration>`;
const TAGGING = "<Tagging><TagSet><Tag><Key>team</Key><Value>a</Value></Tag></TagSet></Tagging>";

/** Writes what the first comparison has to find. */
async function fillBefore(client: Client): Promise<void> {
  const { must } = client;
  for (const bucket of ["plain", "versions"]) await must("PUT", `/${bucket}`);
  await must("PUT", "/plain/kept", "kept", { "x-amz-meta-color": "red", "cache-control": "no" });
  await must("PUT", "/plain/deleted", "deleted");
  await must("PUT", "/plain/public", "public", { "x-amz-acl": "public-read" });
  await must("PUT", "/plain/made-private", "secret", { "x-amz-acl": "public-read" });
  await must("PUT", "/plain/customer", "for one customer", SSE_C);
  await must("PUT", "/plain/encrypted", "encrypted", SSE);
  await must("PUT", "/versions/edited", "before versioning");
  await must("PUT", "/versions?versioning", versioning("Enabled"));
  await must("PUT", "/versions/edited", "first", SSE);
  await must("PUT", "/versions/hidden", "hidden");
  await must("DELETE", "/versions/hidden");
  await must("PUT", "/versions/empty", "");
  await uploadParts(client, "/versions/large");
}

/** Writes what the queue has to carry. */
async function fillAfter(client: Client): Promise<void> {
  const { must } = client;
  const put = async (path: string, body: string, headers = {}): Promise<string> =>
    `${path}?versionId=${(await must("PUT", path, body, headers)).headers.get("x-amz-version-id")}`;
  await must("DELETE", "/plain/deleted");
  await must("PUT", "/plain/made-private?acl", "", { "x-amz-acl": "private" });
  await must("PUT", "/plain/d%C3%A9j%C3%A0%20vu/%2B", "x", { "x-amz-tagging": "a=b" });
  await must("PUT", "/plain/cold", "cold", { "x-amz-storage-class": "STANDARD_IA" });
  const second = await put("/versions/edited", "second");
  const dropped = await put("/versions/edited", "dropped");
  await put("/versions/edited", "third", {
    "x-amz-checksum-sha256": hash("sha256", "third", "base64"),
  });
  await put("/versions/large", "small now");
  await put("/versions/empty", "not empty");
  await client.settle();
  await must("DELETE", dropped);
  await must("PUT", `${second}&tagging`, TAGGING);
  await must("DELETE", "/versions/only-a-marker");

  await must("PUT", "/empty");
  await must("PUT", "/locked", "", { "x-amz-bucket-object-lock-enabled": "true" });
  const held = await put("/locked/record", "first", {
    "x-amz-object-lock-mode": "COMPLIANCE",
    "x-amz-object-lock-retain-until-date": "2099-01-01T00:00:00Z",
    "content-md5": hash("md5", "first", "base64"),
  });
  await put("/locked/record", "second");
  await must("PUT", `${held}&legal-hold`, "<LegalHold><Status>ON</Status></LegalHold>");

  const readable = { ...allow("s3:ListBucketVersions", "arn:aws:s3:::plain"), Principal: "*" };
  await must("PUT", "/plain?policy", JSON.stringify(policy(readable)));
  await must("PUT", "/plain?tagging", TAGGING);
  await must(
    "PUT",
    "/minio/admin/v3/set-bucket-quota?bucket=plain",
    '{"size":1000000000,"quotatype":"hard"}',
  );
  const rule =
    "<Rule><Status>Enabled</Status><Filter/><Expiration><Days>900</Days></Expiration></Rule>";
  await must(
    "PUT",
    "/versions?lifecycle",
    `<LifecycleConfiguration>${rule}</LifecycleConfiguration>`,
  );
  const cors =
    "<CORSRule><AllowedOrigin>*</AllowedOrigin><AllowedMethod>GET</AllowedMethod></CORSRule>";
  await must("PUT", "/empty?cors", `<CORSConfiguration>${cors}</CORSConfiguration>`);
}

async function uploadParts({ must }: Client, path: string): Promise<void> {
  const upload = `${path}?uploadId=${
    textOf((await must("POST", `${path}?uploads`)).text, "UploadId")
  }`;
  let parts = "";
  for (const [index, size] of [5 * 2 ** 20, 1000].entries()) {
    const { headers } = await must("PUT", `${upload}&partNumber=${index + 1}`, patternBytes(size));
    parts += `<Part><PartNumber>${index + 1}</PartNumber><ETag>${
      headers.get("etag")
    }</ETag></Part>`;
  }
  await must("POST", upload, `<CompleteMultipartUpload>${parts}</CompleteMultipartUpload>`);
}

/** Returns the credentials of a user, and of a session of that user. */
async function addUsers(url: string): Promise<Credentials[]> {
  const endpoint = endpointOf({ url });
  const admin = administrator(endpoint, { ...ADMIN, secretKey: ADMIN.secretAccessKey });
  const alice = await makeUserAs(admin, endpoint, "alice", allow("s3:*", "arn:aws:s3:::plain*"));
  await admin.do("CreateGroup", { GroupName: "team" });
  await admin.do("AddUserToGroup", { GroupName: "team", UserName: "alice" });
  await admin.do("CreatePolicy", { PolicyName: "read", PolicyDocument: policy(allow("s3:Get*")) });
  const session = await alice.do("GetSessionToken");
  const [accessKeyId, secretAccessKey, sessionToken] = [
    "AccessKeyId",
    "SecretAccessKey",
    "SessionToken",
  ]
    .map((name) => textOf(session, name));
  return [
    { accessKeyId: alice.keys.accessKeyId, secretAccessKey: alice.keys.secretKey },
    { accessKeyId, secretAccessKey, sessionToken },
  ];
}
