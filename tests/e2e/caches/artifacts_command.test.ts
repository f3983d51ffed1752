import { assertEquals, assertMatch } from "@std/assert";
import { AwsClient } from "aws4fetch";
import { runArtifacts } from "../../../src/cli/commands/artifacts_command.ts";
import { startServer } from "../../../src/mod.ts";
import { parseConfig } from "../../../src/server/config/config.ts";

Deno.test("zs3 artifacts create", async (t) => {
  await using server = await startServer({ buckets: ["photos", "cache:size=1M:evict"] });
  const create = (line) => run(`create ${line}`);
  const run = async (line) => {
    const words = `artifacts ${line} --port=${new URL(server.url).port}`.split(" ");
    let output = "";
    try {
      await runArtifacts(parseConfig(words, {}), (text) => output += text, () => {});
      return output;
    } catch (error) {
      return `error: ${error.message}`;
    }
  };
  const clientOf = (keys) => async (method, path, body) => {
    const client = new AwsClient({ ...keys, service: "s3", retries: 0 });
    const response = await client.fetch(`${server.url}/${path}`, { method, body });
    await response.bytes();
    return response.status;
  };
  const clientsOf = (output) =>
    output.matchAll(/KEY_ID=(\S+) AWS_SECRET_ACCESS_KEY=(\S+)/g)
      .map(([, accessKeyId, secretAccessKey]) => clientOf({ accessKeyId, secretAccessKey }));
  const admin = clientOf(server.clientConfig.credentials);
  const [write, read] = clientsOf(await create("builds --days=10"));
  await admin("PUT", "photos/a", "a");

  await t.step("the printed credentials can use only the objects of this bucket", async () => {
    assertEquals([await write("PUT", "builds/a", "a"), await read("GET", "builds/a")], [200, 200]);
    assertEquals(await read("PUT", "builds/a", "b"), 403);
    for (const line of ["GET photos/a", "PUT new", "DELETE builds?lifecycle", "DELETE builds"]) {
      assertEquals(await write(...line.split(" ")), 403, line);
    }
  });

  await t.step("bad input, a cache and a bucket with objects are refused", async () => {
    for (const days of ["", " --days=0", " --days=1.5"]) {
      assertMatch(await create(`new${days}`), /^error.*--days/);
    }
    assertMatch(await create("Not_Valid --days=1"), /^error.*bucket name/);
    assertMatch(await create("cache --days=1 --force"), /^error.*is a cache/);
    assertMatch(await create("photos --days=1"), /^error.*--force/);
    assertEquals(await admin("GET", "photos?lifecycle"), 404);
  });

  await t.step("objects expire after the latest number of days", async () => {
    assertMatch(await create("builds --days=10"), /builds exists/);
    assertMatch(await create("builds --days=30"), /was updated.* 30 days/);
    assertEquals(await admin("GET", "builds?lifecycle"), 200);
    await server.advanceClock("29d");
    assertEquals(await read("GET", "builds/a"), 200);
    await server.advanceClock("3d");
    assertEquals([await read("GET", "builds/a"), await admin("GET", "photos/a")], [404, 200]);
  });

  await t.step(
    "--prefix keeps releases, also when the command is repeated without it",
    async () => {
      const [pipeline] = clientsOf(await create("web --days=14 --prefix=builds/"));
      for (const key of ["builds/1", "releases/1.0"]) await pipeline("PUT", `web/${key}`, "a");
      assertMatch(await create("web --days=14"), /web exists.* in builds\/ .* the others stay/);
      assertMatch(await create("web --days=7 --force"), /was updated.* in builds\/ .* 7 days/);
      const refusal = /^error.* 1 object version, such as "releases\/1.0".*--prefix.* are deleted/;
      assertMatch(await create("web --days=7 --prefix=/"), refusal);
      assertMatch(await create("web --days=7 --prefix=releases/"), refusal);
      for (const prefix of ["builds", "/builds/", "builds/*/"]) {
        assertMatch(await create(`web --days=7 --prefix=${prefix}`), /^error.*final slash/);
      }
      await server.advanceClock("400d");
      assertEquals(await pipeline("GET", "web/builds/1"), 404);
      assertEquals(await pipeline("GET", "web/releases/1.0"), 200);
    },
  );

  await t.step("an expiry that was narrowed by hand stays narrow", async () => {
    const narrow = (id, status = "Enabled") =>
      admin(
        "PUT",
        "app?lifecycle",
        `<LifecycleConfiguration><Rule><ID>${id}</ID><Status>${status}</Status><Filter><Prefix>builds/` +
          "</Prefix></Filter><Expiration><Days>14</Days></Expiration></Rule></LifecycleConfiguration>",
      );
    await create("app --days=14");
    for (const key of ["builds/1", "releases/1.0"]) await admin("PUT", `app/${key}`, "a");
    assertEquals(await narrow("zs3-artifacts"), 200);
    assertMatch(await create("app --days=14"), / in builds\/ .*AWS_SECRET_ACCESS_KEY/s);
    await narrow("zs3-artifacts", "Disabled");
    assertMatch(await create("app --days=14"), /^error.* such as "builds\/1"\./);
    await narrow("own");
    assertMatch(await run("list"), /^app .*changed by hand$/m);
    assertMatch(await create("app --days=14"), /^error.* such as "releases\/1.0"\./);
    assertMatch(await create("app --days=14 --prefix=builds/"), /the others stay/);
    await server.advanceClock("16d");
    assertEquals(await admin("GET", "app/releases/1.0"), 200);
  });

  await t.step("printing the credentials again never widens an expiry", async () => {
    const rule = (id, prefix, action) =>
      `<Rule><ID>${id}</ID><Status>Enabled</Status><Filter><Prefix>${prefix}</Prefix></Filter>` +
      `${action}</Rule>`;
    const setRules = async (...rules) => {
      const body = `<LifecycleConfiguration>${rules.join("")}</LifecycleConfiguration>`;
      assertEquals(await admin("PUT", "tool?lifecycle", body), 200);
    };
    const expiry = "<Expiration><Days>14</Days></Expiration>";
    const abort = "<AbortIncompleteMultipartUpload><DaysAfterInitiation>14</DaysAfterInitiation>" +
      "</AbortIncompleteMultipartUpload>";
    await admin("PUT", "tool");
    await admin("PUT", "tool/builds/1", "a");
    // The expiry is narrowed before the first release.
    await setRules(rule("own", "builds/", expiry));
    assertMatch(await create("tool --days=14"), /^error.* only some keys.*"builds\/".*--prefix/);
    await admin("PUT", "tool/releases/1.0", "a");
    // The command's own rule remains, but no longer expires objects.
    await setRules(rule("own", "builds/", expiry), rule("zs3-artifacts", "", abort));
    assertMatch(await create("tool --days=14"), /^error.* such as "releases\/1.0"\./);
    await server.advanceClock("16d");
    assertEquals(await admin("GET", "tool/releases/1.0"), 200);
    assertEquals(await admin("DELETE", "tool?lifecycle"), 204);
  });

  await t.step("--size refuses uploads and evicts nothing, and list shows it", async () => {
    const put = (key) => admin("PUT", `web/${key}`, new Uint8Array(600_000));
    assertMatch(await create("web --days=7 --size=lots"), /^error.*--size/);
    await create("web --days=7 --size=1M");
    assertMatch(await create("web --days=7"), /exists.*refuses uploads/s);
    assertEquals([await put("releases/2.0"), await put("builds/2")], [200, 400]);
    const listed = JSON.parse(await run("list --json"));
    assertEquals(
      listed.map(({ name, days, prefix, sizeBytes }) => [name, days, prefix, sizeBytes]),
      [
        ["app", 14, "builds/", null],
        ["builds", 30, "", null],
        ["web", 7, "builds/", 1024 ** 2],
      ],
    );
    assertMatch(await run("list"), /^bucket +used +size .*^web +600(?:\.0)? [kK]B +1\.0 MB /ms);
    await create("web --days=7 --size=off");
    assertMatch(await run("list"), /^web +600(?:\.0)? [kK]B +no limit /m);
    assertEquals([await put("builds/2"), await admin("GET", "web/releases/2.0")], [200, 200]);
  });

  await t.step("--rotate revokes the credentials, and --force converts a bucket", async () => {
    const [rotated] = clientsOf(await create("builds --days=30 --rotate"));
    assertEquals([await write("GET", "builds"), await rotated("GET", "builds")], [403, 200]);
    assertEquals(JSON.parse(await create("photos --days=1 --force --json")).outcome, "converted");
  });
});

Deno.test("zs3 artifacts create describes a bucket of a node that runs 1.0.0-rc.3", async () => {
  const keys = { accessKey: "a", secretKey: "b" };
  const bucket = { name: "web", days: 3, outcome: "created", write: keys, read: keys };
  const answer = { ...bucket, endpoint: "http://s3", region: "us-east-1", warnings: [] };
  const options = { hostname: "127.0.0.1", port: 0, onListen() {} };
  await using node = Deno.serve(options, () => Response.json(answer));
  const words = ["artifacts", "create", "web", "--days=3", `--port=${node.addr.port}`];
  let output = "";
  await runArtifacts(parseConfig(words, {}), (text) => output += text, () => {});
  assertMatch(output, /^# The bucket web was created. Its objects expire after 3 days.\nunset /);
});
