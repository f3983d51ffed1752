/** Tests what the list of buckets says about each, and the notice before a rename. */

import { assertEquals } from "@std/assert";
import { PutBucketVersioningCommand } from "@aws-sdk/client-s3";
import { ConsoleVisit } from "../support/clients/console_visit.ts";
import { ObjectClient } from "../support/clients/object_client.ts";
import { startZs3 } from "../support/copies/remote_targets.ts";
import { until } from "../support/until.ts";

export async function listBuckets(): Promise<void> {
  await using target = await startZs3({ buckets: ["copy"] });
  const remote = target.url.replace("//", `//${target.accessKey}:${target.secretKey}@`);
  const flags = ["--buckets=kept:size=1M,plain,site:public", `--replicate=kept=${remote}/copy`];
  await using visit = await ConsoleVisit.start({ flags });
  using client = new ObjectClient(visit.program);
  const VersioningConfiguration = { Status: "Enabled" };
  await client.send(new PutBucketVersioningCommand({ Bucket: "kept", VersioningConfiguration }));
  for (const text of "ab") await client.put("kept", "folder/file", text.repeat(250_000));
  await visit.signIn();

  const expected = [
    /^kept Versioned Copied 1 250 KB 500 KB with versions 47% of 1.0 MB/,
    /^plain 0 0 /,
    /^site Public 0 0 /,
  ];
  const readRows = () =>
    visit.page.$$eval(
      "tbody tr",
      (all) => all.map((row) => row.innerText.replace(/\s+/g, " ").trim()),
    );
  let rows = [];
  let reloadMs = Date.now() + 5_000;
  await until(async () => {
    // The page shows the totals and the state of the copy as they were when it was loaded.
    if (Date.now() > reloadMs) [reloadMs] = [Date.now() + 10_000, await visit.page.reload()];
    rows = await readRows();
    return expected.every((pattern, at) => pattern.test(rows[at]));
  }, () => `the rows: ${rows.join("\n")}`);

  await visit.open("#/objects/kept/");
  await visit.sees("folder/");
  await visit.page.evaluate(failRequests, [
    "/public-access?bucket=site",
    "/kept?versioning",
    "/kept?quota",
    "/_zs3/replication",
  ]);
  await visit.follow("Buckets");
  await visit.sees("Public access unknown");
  await visit.sees("The state of replication is unknown");
  await until(async () => {
    rows = await readRows();
    return /^kept Versioning unknown 1 .* Quota unknown/.test(rows[0]) &&
      /^plain 0 0 /.test(rows[1]) && /^site Public access unknown 0 0 /.test(rows[2]);
  }, () => `the rows: ${rows.join("\n")}`);
  assertEquals(visit.faults, []);
}

/** Runs in the page, and answers the requests whose URL contains one of `parts` with 503. */
function failRequests(parts: string[]): void {
  const send = globalThis.fetch;
  globalThis.fetch = (url, init) =>
    parts.some((part) => String(url).includes(part))
      ? Promise.resolve(new Response(null, { status: 503 }))
      : send(url, init);
}
