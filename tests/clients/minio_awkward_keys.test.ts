/** Compares MinIO's extensions between a real MinIO and zs3, on keys that need escaping. */

import { assertEquals } from "@std/assert";
import { AwsClient } from "aws4fetch";
import { existsSync } from "node:fs";
import { canRunSideBySide, type Side, startSideBySide } from "../support/clients/side_by_side.ts";
import { TempDir } from "../support/temp_dir.ts";
import { until, WAIT_MS_MAX } from "../support/until.ts";
import { send } from "./minio_data_set.ts";

const KEYS = [
  ...["my file.txt", "café.jpg", "a+b", "100%", "%20", "dir é/a b+c", "日本語/😀"],
  ...["it's (1)!*~", 'a&b=<c>"d"', "what?#;,:@$", "back\\slash [x]{y}|^`"],
].sort();

const pathOf = (bucket: string, key: string) =>
  `/${bucket}/${key.split("/").map(encodeURIComponent).join("/")}`;

async function putAll({ url }: Side, bucket: string, headers = {}): Promise<void> {
  for (const key of KEYS) {
    const { status, text } = await send(url, "PUT", pathOf(bucket, key), { body: key, headers });
    assertEquals(status, 200, text);
  }
}

Deno.test("MinIO's extensions on awkward keys", { ignore: !canRunSideBySide }, async (t) => {
  const messages = { "/minio": [], "/zs3": [] };
  await using receiver = Deno.serve(
    { hostname: "127.0.0.1", port: 0, onListen: () => {} },
    async (request) => {
      const text = await request.text();
      if (text !== "") messages[new URL(request.url).pathname].push(JSON.parse(text));
      return new Response();
    },
  );
  await using servers = await startSideBySide((name) => ({
    MINIO_NOTIFY_WEBHOOK_ENABLE_HOOK: "on",
    MINIO_NOTIFY_WEBHOOK_ENDPOINT_HOOK: `http://127.0.0.1:${receiver.addr.port}/${name}`,
  }));
  const { same } = servers;

  await t.step("the event stream has plain keys, and filters on them", async () => {
    assertEquals(await same((side) => listen(side, "all", "", KEYS.length)), KEYS);
    const filter = `&prefix=${encodeURIComponent("dir é/")}&suffix=${encodeURIComponent(" b+c")}`;
    assertEquals(await same((side) => listen(side, "some", filter, 1)), ["dir é/a b+c"]);
  });

  await t.step("mc mirror --watch copies new objects", async () => {
    assertEquals(await same(mirrorNewObjects), KEYS);
  });

  await t.step("webhooks receive encoded keys", async () => {
    await same(async (side) => {
      await side.mc.run("mb", "s/hook");
      await side.mc.run("event", "add", "s/hook", "arn:minio:sqs::HOOK:webhook", "--event=put");
      await putAll(side, "hook");
      const received = messages[`/${side.name}`];
      await until(() => received.length >= KEYS.length, "the events");
      return received.map(({ Key, Records }) => [Key, Records[0].s3.object.key]).sort();
    });
  });

  await t.step("listings with metadata and tags", async () => {
    const found = await same(async (side) => {
      await side.mc.run("mb", "--with-versioning", "s/find");
      await putAll(side, "find", { "x-amz-meta-a": "b <&> c", "x-amz-tagging": "k%20y=v%2Bw" });
      const flags = [["--metadata=a=^b <&> c$"], ["--tags=k y=^v.w$"], [
        "--versions",
        "--tags=k y=v",
      ]];
      const lists = await Promise.all(flags.map((it) => side.mc.json("find", "s/find", ...it)));
      return lists.map((list) =>
        list.map(({ key }) => key.replace(/ \([\w.-]{20,}\)$/, "")).sort()
      );
    });
    assertEquals(found.map(({ length }) => length), [KEYS.length, KEYS.length, KEYS.length]);
  });

  await t.step("prefixes that are excluded from versioning", async () => {
    const excluded = await same(async (side) => {
      await side.mc.run("mb", "s/excluded");
      await side.mc.run("version", "enable", "s/excluded", "--excluded-prefixes=dir é/,*本語/");
      await putAll(side, "excluded");
      const listed = await side.mc.json("ls", "--recursive", "--versions", "s/excluded");
      return listed.filter(({ versionId }) => versionId === "null").map(({ key }) => key);
    });
    assertEquals(excluded, ["dir é/a b+c", "日本語/😀"]);
  });

  await t.step("the entries of an archive", async () => {
    const body = await makeArchive();
    const extracted = await same(async ({ url, mc }) => {
      await mc.run("mb", "s/tar");
      const headers = {
        "x-amz-meta-snowball-auto-extract": "true",
        "x-amz-meta-minio-snowball-prefix": "a b+%20",
      };
      assertEquals((await send(url, "PUT", "/tar/a.tar", { body, headers })).status, 200);
      return (await mc.json("ls", "--recursive", "s/tar")).map(({ key }) => key).sort();
    });
    assertEquals(extracted, KEYS.map((key) => `a b+%20/${key}`));
  });

  await t.step(
    "a double slash lists the buckets, and a public link can be a download",
    async () => {
      const outcome = await same(async ({ url, mc }) => {
        await mc.run("anonymous", "set", "download", "s/hook");
        const query = `?response-content-disposition=${
          encodeURIComponent('attachment; filename="a b"')
        }`;
        const link = await send(url, "GET", pathOf("hook", "café.jpg") + query, {
          as: "anonymous",
        });
        const { text } = await send(url, "GET", "//");
        return [link.text, link.headers.get("content-disposition"), text.includes("<Name>hook<")];
      });
      assertEquals(outcome, ["café.jpg", 'attachment; filename="a b"', true]);
    },
  );
});

/** Returns the keys of the first `count` events of a new bucket. */
async function listen(side: Side, bucket: string, filter: string, count: number) {
  await side.mc.run("mb", `s/${bucket}`);
  const credentials = { accessKeyId: "minioadmin", secretAccessKey: "minioadmin" };
  const client = new AwsClient({ ...credentials, service: "s3", retries: 0 });
  // MinIO sends the response's headers with its first heartbeat.
  const url = `${side.url}/${bucket}?events=s3:ObjectCreated:*&ping=1${filter}`;
  const { body } = await client.fetch(url, { signal: AbortSignal.timeout(WAIT_MS_MAX) });
  await putAll(side, bucket);
  let text = "";
  for await (const chunk of body.pipeThrough(new TextDecoderStream())) {
    text += chunk;
    const lines = text.split("\n").slice(0, -1);
    const records = lines.flatMap((line) => JSON.parse(line).Records ?? []);
    if (records.length >= count) return records.map(({ s3 }) => s3.object.key).sort();
  }
}

/** Returns the content of the files that mc has copied because of events. */
async function mirrorNewObjects(side: Side): Promise<string[]> {
  const { mc, url } = side;
  await mc.run("mb", "s/live");
  Deno.mkdirSync(`${mc.dir}/copy`);
  await using mirror = mc.spawn("mirror", "--watch", "--overwrite", "s/live", "copy");
  mirror.stdout.pipeTo(new WritableStream());
  // The initial listing may copy the first file, but only an event can copy the second.
  for (const key of ["1", "0"]) {
    await until(async () => {
      await send(url, "PUT", `/live/${key}`, { body: key });
      return existsSync(`${mc.dir}/copy/${key}`);
    }, "the watch");
  }
  await putAll(side, "live");
  const paths = KEYS.map((key) => `${mc.dir}/copy/${key}`);
  await until(() => paths.every(existsSync), () => `${paths.filter((it) => !existsSync(it))}`);
  return paths.map((path) => Deno.readTextFileSync(path));
}

async function makeArchive(): Promise<Uint8Array> {
  await using temp = await TempDir.make();
  for (const key of KEYS) {
    Deno.mkdirSync(`${temp.path}/${key}`.replace(/[^/]*$/, ""), { recursive: true });
    Deno.writeTextFileSync(`${temp.path}/${key}`, key);
  }
  const args = ["-c", "--format=pax", "--no-unquote", "-C", temp.path, ...KEYS];
  return (await new Deno.Command("tar", { args }).output()).stdout;
}
