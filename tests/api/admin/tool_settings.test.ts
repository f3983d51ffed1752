import { assert, assertEquals, assertStringIncludes } from "@std/assert";
import { listToolSettings } from "../../../src/api/admin/caches/tool_settings.ts";

Deno.test("the steps of the cache actions name this server, and contain no secret key", () => {
  const origins = {
    "https://cache.example.com": ['endpoint: "cache.example.com"', "insecure: false"],
    "http://[::1]:9000": ['endpoint: "::1"', "port: 9000", "insecure: true"],
  };
  for (const [origin, inputs] of Object.entries(origins)) {
    const settings = listToolSettings({ origin, name: "builds", region: "eu", token: "id:s3cr3t" });
    const [runsOn, tespkg] = ["runs-on/cache", "tespkg/actions-cache"]
      .map((name) => settings.find(({ tool }) => tool === name).text);
    assertStringIncludes(runsOn, `RUNS_ON_S3_BUCKET_ENDPOINT: ${origin}\n`);
    assertEquals(tespkg.match(/(?:endpoint|port|insecure): .*/g), inputs);
    assert(!(runsOn + tespkg).includes("s3cr3t"));
  }
});
