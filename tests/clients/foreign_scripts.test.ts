// Tags: own-process

/**
 * Tests in Chromium and Firefox that a foreign page cannot read an object by running it. Requests
 * to `nas.lan` over plain HTTP have neither Origin nor Sec-Fetch-Site, so only the response
 * protects the object there. Every host name resolves to 127.0.0.1.
 */

import { GetObjectCommand, PutBucketCorsCommand, PutObjectCommand } from "@aws-sdk/client-s3";
import { getSignedUrl } from "@aws-sdk/s3-request-presigner";
import { assertEquals } from "@std/assert";
import { Buffer } from "node:buffer";
import puppeteer from "puppeteer-core";
import { AwsClient } from "../support/clients/aws_client.ts";
import { chromium, findFirefoxOptions, launchOptions } from "../support/clients/browser.ts";
import { Program } from "../support/programs/program.ts";

const PNG = Buffer.from(
  "iVBORw0KGgoAAAANSUhEUgAAAAEAAAABCAYAAAAfFcSJAAAADUlEQVR42mP8z8BQDwAEhQGAhKmMIQAAAABJRU5ErkJggg==",
  "base64",
);
/** A WAV file with 800 samples of 8 bits. */
const WAV = Buffer.concat([
  Buffer.from("UklGRkQDAABXQVZFZm10IBAAAAABAAEAQB8AAEAfAAABAAgAZGF0YSADAAA=", "base64"),
  Buffer.alloc(800, 128),
]);
const OBJECTS = {
  env: ['SECRET="1"', "text/plain"],
  js: ['SECRET="1"', "text/javascript"],
  css: ["body { order: 7 }", "text/css"],
  png: [PNG, "image/png"],
  untypedPng: [PNG, "binary/octet-stream"],
  mistypedPng: [PNG, "text/plain"],
  untypedWav: [WAV, "binary/octet-stream"],
} as const;

const PAGE = `<!doctype html><body><script>
  const add = (tag, properties) => new Promise((resolve) => {
    const element = Object.assign(document.createElement(tag), properties);
    element.onload = element.onloadedmetadata = () => resolve(true);
    element.onerror = () => resolve(false);
    document.body.append(element);
  });
  const shows = (src) => add("img", { src });
  const plays = (src) => add("audio", { src, preload: "metadata" });
  const opens = (src) => add("iframe", { src });
  const runs = async (src) => {
    delete globalThis.SECRET;
    await add("script", { src });
    return "SECRET" in globalThis;
  };
  const styles = (href) =>
    add("link", { rel: "stylesheet", href }).then(() => getComputedStyle(document.body).order === "7");
</script>`;

const MEDIA = {
  "shows(own.png)": true,
  "shows(own.untypedPng)": true,
  "shows(own.mistypedPng)": true,
  "plays(own.untypedWav)": true,
};

/**
 * Puppeteer's defaults turn off the updates, telemetry and background requests of both browsers.
 */
const BROWSERS = {
  Chromium: chromium && launchOptions([
    "--host-resolver-rules=MAP * 127.0.0.1",
    "--no-proxy-server",
    "--disable-component-update",
    "--enable-features=SplitCacheByNetworkIsolationKey",
  ]),
  Firefox: findFirefoxOptions(),
};

async function openWorld() {
  await using stack = new AsyncDisposableStack();
  const program = stack.use(await Program.start({ flags: ["--buckets=bkt,open:public"] }));
  const client = stack.use(new AwsClient(program));
  for (const [Key, [Body, ContentType]] of Object.entries(OBJECTS)) {
    const object = { Key, Body, ContentType, CacheControl: "max-age=3600" };
    for (const Bucket of ["bkt", "open"]) {
      await client.send(new PutObjectCommand({ Bucket, ...object }));
    }
  }
  const pages = stack.use(Deno.serve(
    { hostname: "127.0.0.1", port: 0, onListen: () => {} },
    ({ url }) => {
      const policy = url.endsWith("/hidden") ? "no-referrer" : "origin";
      return new Response(PAGE, {
        headers: { "content-type": "text/html", "referrer-policy": policy },
      });
    },
  ));
  let visits = 0;

  /** Evaluates the expressions in order on a page, with URLs that are not in the cache yet. */
  const assertResults = async (tab, page, server, expected) => {
    const url = `http://${server}:${new URL(program.url).port}`;
    using signer = new AwsClient({ url });
    const expiresIn = 900 + visits++;
    const sign = (Key, ResponseContentType) => {
      const command = new GetObjectCommand({ Bucket: "bkt", Key, ResponseContentType });
      return getSignedUrl(signer, command, { expiresIn });
    };
    const own = { retyped: await sign("env", "text/javascript") };
    const open = {};
    for (const key of Object.keys(OBJECTS)) {
      own[key] = await sign(key);
      open[key] = `${url}/open/${key}?${visits}`;
    }
    const [host, path = ""] = page.split("/");
    await tab.goto(`http://${host}:${pages.addr.port}/${path}`, { timeout: 120_000 });
    await tab.evaluate(`void Object.assign(globalThis, ${JSON.stringify({ own, shared: open })})`);
    const results = {};
    for (const code of Object.keys(expected)) results[code] = await tab.evaluate(code);
    assertEquals(results, expected, `${page} using ${server}`);
  };
  const owned = stack.move();
  return { client, assertResults, [Symbol.asyncDispose]: () => owned.disposeAsync() };
}

for (const [name, options] of Object.entries(BROWSERS)) {
  Deno.test({
    name: `${name} withholds objects from foreign pages`,
    ignore: options === undefined,
    sanitizeOps: false,
    sanitizeResources: false,
    async fn(t) {
      await using browser = await puppeteer.launch({ ...options, timeout: 120_000 });
      await using world = await openWorld();
      const check = world.assertResults.bind(null, await browser.newPage());

      for (const server of ["nas.lan", "127.0.0.1"]) {
        await t.step(`a foreign page only displays what is private on ${server}`, async () => {
          await check("other.example", server, {
            "runs(own.env)": false,
            "runs(own.retyped)": false,
            "styles(own.css)": false,
            "runs(shared.env)": false,
            "runs(shared.js)": true,
            "styles(shared.css)": true,
            ...MEDIA,
          });
        });

        await t.step(`it cannot run a cached response of ${server}`, async () => {
          await check("other.example/hidden", server, {
            "opens(own.js).then(() => runs(own.js))": false,
            "opens(own.env).then(() => runs(own.env))": false,
            "shows(own.retyped).then(() => runs(own.retyped))": false,
            "opens(own.css).then(() => styles(own.css))": false,
          });
        });

        await t.step(`local pages use the private objects of ${server}`, async () => {
          const all = { "runs(own.js)": true, "runs(own.env)": true, "styles(own.css)": true };
          await check("localhost", server, { ...all, ...MEDIA });
          await check(`${server}/hidden`, server, { ...all, ...MEDIA });
          await check("localhost/hidden", server, MEDIA);
        });
      }

      await t.step("a CORS rule admits the scripts of the page that it names", async () => {
        const CORSRules = [{ AllowedMethods: ["GET"], AllowedOrigins: ["http://app.example:*"] }];
        await world.client.send(
          new PutBucketCorsCommand({ Bucket: "bkt", CORSConfiguration: { CORSRules } }),
        );
        await check("app.example", "nas.lan", { "runs(own.js)": true });
        await check("other.example", "nas.lan", { "runs(own.js)": false });
      });
    },
  });
}
