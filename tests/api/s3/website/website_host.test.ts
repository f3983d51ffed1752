import { assertEquals } from "@std/assert";
import { bucketOfHost } from "../../../../src/api/s3/recognize.ts";
import { authorityOf } from "../../../../src/base/http/incoming_request.ts";

const HOSTS = {
  "site.web.test": "website",
  "Site.Web.Test:9000": "website",
  "a.b.web.test": "website",
  "web.test": "server",
  "web.test.example": "server",
  "localhost:9000": "server",
  "": "server",
  // Invalid host names, which the request's handler rejects later.
  '"': "server",
  "a/b": "server",
};

Deno.test("only subdomains of a website domain are websites, and no host name throws", () => {
  for (const [host, by] of Object.entries(HOSTS)) {
    const request = new Request("http://localhost/_zs3/status", { headers: { host } });
    const bucket = bucketOfHost(authorityOf(request), ["web.test"]);
    assertEquals(bucket === undefined ? "server" : "website", by, host);
  }
});
