/** Tests that the settings' editors refuse, by a field's label, exactly what the server refuses. */

import { assertEquals, assertStringIncludes } from "@std/assert";
import { LOCK_FORM, WEBSITE_FORM } from "../../src/console/app/forms/bucket_forms.ts";
import { CORS_FORM, EVENT_FORM, LIFECYCLE_FORM } from "../../src/console/app/forms/rule_forms.ts";
import { formatTree, node, parseTree } from "../../src/console/app/forms/xml_tree.ts";
import * as faults from "../../src/console/app/pages/settings/setting_faults.ts";
import { openTestServer } from "../support/clients/s3_client.ts";

const RULE = "<Rule><Status>Enabled</Status><Expiration><Days>30</Days></Expiration>";
const LIFECYCLE = {
  name: "lifecycle",
  root: "LifecycleConfiguration",
  form: LIFECYCLE_FORM,
  findFault: faults.findLifecycleFault,
};

/** Each case has the user's input, and a part of its message unless the input is valid. */
const EDITORS = [{
  ...LIFECYCLE,
  start: `${RULE}<Filter/></Rule>`,
  cases: [
    [{ objectDays: "", uploadDays: "1" }],
    [{ objectDays: "" }, "at least one field"],
    [{ objectDays: "0" }, "“Delete objects after days”"],
    [{ versionDays: "a week" }, "“Delete noncurrent versions after days”"],
    [{ uploadDays: "9999999999" }, "“Abort incomplete uploads after days”"],
  ],
}, {
  ...LIFECYCLE,
  start: `${RULE}<Filter><ObjectSizeLessThan>9</ObjectSizeLessThan></Filter></Rule>`,
  cases: [[{ prefix: "a" }], [{ uploadDays: "1" }, "“Abort incomplete uploads after days”"]],
}, {
  name: "cors",
  root: "CORSConfiguration",
  form: CORS_FORM,
  findFault: faults.findCorsFault,
  start: "<CORSRule><AllowedOrigin>*</AllowedOrigin><AllowedMethod>GET</AllowedMethod></CORSRule>",
  cases: [
    [{ methods: "get, put", headers: "*", exposed: "ETag, x-amz-version-id" }],
    [{ origins: "" }, "“Allowed origins”"],
    [{ origins: "*.*.example" }, "“Allowed origins”"],
    [{ methods: "" }, "“Allowed methods”"],
    [{ methods: "patch" }, "“Allowed methods”"],
    [{ headers: "x-*-*" }, "“Allowed headers”"],
    [{ exposed: "*" }, "“Exposed headers”"],
  ],
}, {
  name: "notification",
  root: "NotificationConfiguration",
  form: EVENT_FORM,
  findFault: faults.findEventFault,
  start: "<QueueConfiguration><Event>s3:ObjectCreated:*</Event></QueueConfiguration>",
  cases: [[{ target: "hook" }], [{}, "“Webhook”"], [{ target: " " }, "“Webhook”"]],
}, {
  name: "object-lock",
  form: LOCK_FORM,
  findFault: faults.findLockFault,
  start: "<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled>" +
    "</ObjectLockConfiguration>",
  cases: [
    [{}],
    [{ retention: "GOVERNANCE 36500 Days" }],
    [{ retention: "GOVERNANCE  Days" }, "“Period”"],
    [{ retention: "GOVERNANCE 1.5 Days" }, "“Period”"],
    [{ retention: "COMPLIANCE 101 Years" }, "“Period”"],
  ],
}, {
  name: "website",
  form: WEBSITE_FORM,
  findFault: faults.findWebsiteFault,
  start: "<WebsiteConfiguration/>",
  cases: [
    [{ index: "index.html", errorKey: "errors/404.html" }],
    [{ host: "www.example.com:8443" }],
    [{ index: "site/index.html" }, "“Index document”"],
    [{ errorKey: "404.html" }, "“Index document”"],
    [{ index: "index.html", errorKey: "../404.html" }, "“Error document”"],
    [{ host: "https://example.com" }, "“Redirect to”"],
    [{ host: "example.com", index: "index.html" }, "“Redirect to”"],
  ],
}];

Deno.test("an editor names the field of any input that the server would refuse", async () => {
  const webhooks = [{ name: "hook", url: "http://127.0.0.1:1" }];
  const send = (await openTestServer({ webhooks })).as("admin");
  await send("PUT", "/site", { headers: { "x-amz-bucket-object-lock-enabled": "true" } });
  for (const { name, root, form, findFault, start, cases } of EDITORS) {
    for (const [input, message] of cases) {
      const edited = form.write(parseTree(start), input);
      const body = formatTree(root ? node(root, [edited]) : edited);
      const { status } = await send("PUT", `/site?${name}`, { body });
      assertEquals(status, message ? 400 : 200, body);
      if (message) assertStringIncludes(findFault(edited) ?? "", message, body);
      else assertEquals(findFault(edited), undefined, body);
    }
  }
});
