/** Opens every screen and dialog of the console, with enough data to show each part. */

import {
  CreateBucketCommand,
  PutBucketVersioningCommand,
  PutObjectCommand,
} from "@aws-sdk/client-s3";
import { allow, policy } from "../../support/clients/actions.ts";
import type { AwsClient } from "../../support/clients/aws_client.ts";
import type { ConsoleVisit } from "../../support/clients/console_visit.ts";
import { TempDir } from "../../support/temp_dir.ts";
import { adminVisitOf } from "../admin/admin_visit.ts";

const Bucket = "tour";
const SETTINGS = [
  "Public access",
  "Versioning",
  "Object lock",
  "Size limit",
  "Encryption",
  "Website",
  "CORS",
  "Block",
];

/** Starts on the sign-in screen, and calls `inspect` with the name of each view once it is idle. */
export async function tourConsole(
  t: Deno.TestContext,
  visit: ConsoleVisit,
  client: AwsClient,
  inspect: (name: string) => Promise<void>,
) {
  const { page } = visit;
  const bob = await addData(t, visit, client);
  const look = async (name: string) => {
    await page.waitForSelector(".loading, [aria-busy=true]:not(h2)", { hidden: true });
    await inspect(name);
  };
  const screen = async (hash: string, text: string) => {
    await visit.open(`#/${hash}`);
    await visit.sees(text);
    await look(`#/${hash}`);
  };
  // A click by script needs one round trip, and far less time than a query by accessible name.
  const click = (name: string) => page.waitForFunction(clickControl, { polling: "mutation" }, name);
  const countDialogs = () => page.$$eval("dialog", (all) => all.length);
  const seesDialogs = (count: number) =>
    page.waitForFunction(`document.querySelectorAll("dialog").length === ${count}`);
  /** Opens a dialog with a button, inspects it and its nested dialogs, and closes it. */
  const dialog = async (button: string, ...nested: string[]) => {
    const depth = await countDialogs();
    await click(button);
    await seesDialogs(depth + 1);
    await look(button);
    for (const inner of nested) await dialog(inner);
    await page.evaluate(`document.querySelectorAll("dialog")[${depth}].close()`);
    await seesDialogs(depth);
  };

  await page.waitForSelector(".sign-in input");
  await look("sign-in");
  await visit.signIn();
  await screen("", Bucket);
  await dialog("Create bucket");

  await screen(`objects/${Bucket}/missing/`, "This folder is empty");
  await screen("objects/missing/", "The request failed");
  await screen(`objects/${Bucket}/docs/?key=docs%2Fa.txt`, "Versions");
  for (const name of ["Share", "Edit tags", "Permanently delete this version"]) await dialog(name);
  await screen(`objects/${Bucket}/docs/`, "2 entries");
  await click("More actions");
  await look("menu");
  for (
    const name of ["Total size", "Share", "Public access", "View at an earlier time", "New folder"]
  ) {
    await dialog(name);
  }
  await click("Show as a grid");
  await look("grid");
  await click("Show as a list");
  await click("Select a.txt");
  await visit.sees("1 selected");
  await look("selection");
  for (const name of ["Rename", "Move", "Delete"]) await dialog(name);

  await using temp = await TempDir.make();
  await Deno.writeTextFile(`${temp.path}/a.txt`, "new");
  await (await page.$("input[type=file]")).uploadFile(`${temp.path}/a.txt`);
  await visit.sees("Replace the existing object?");
  await look("conflict");
  await click("Skip");
  await visit.sees("1 skipped");
  await look("uploads");
  await click("Close uploads");

  await screen(`objects/${Bucket}/?at=2100-01-01T00:00:00.000Z`, "This is the state of");
  await dialog("Restore this bucket");

  await screen(`settings/${Bucket}`, "Only pages on localhost");
  for (const name of SETTINGS) await dialog(`Change${name}`);
  await dialog("ChangeLifecycle", "Add a rule");
  await dialog("ChangeEvents", "Add a rule");
  await dialog("EditPolicy");
  await dialog("Delete");

  await screen("caches", "All requests by access key");
  await dialog("Create cache");
  await screen(`cache/${Bucket}-cache`, "Hit rate");
  await dialog("Remove");
  await screen("status", "Background jobs");
  await screen("requests", "Latest requests");
  await screen("replication", `${Bucket}-copy`);
  await dialog("Add rule");
  for (const [tab, kind, name] of [["users", "user", "bob"], ["groups", "group", "staff"]]) {
    await screen(tab, name);
    await dialog(`Create ${kind}`);
    await dialog(name, `Delete ${kind}`);
  }
  await screen("users", "bob");
  await dialog("Add member", "Add folder");
  await screen("policies", "own-keys");
  await dialog("Create policy");
  await dialog("own-keys", "Delete policy");
  await screen("keys", "configuration");

  await visit.press("Sign out");
  await visit.sees("Password or secret key");
  await visit.signIn(bob.keys.accessKeyId, bob.keys.secretKey);
  await screen("status", "For administrators");
  await visit.open("#/keys");
  await click("New access key");
  await visit.sees("Save the secret key");
  await look("own access keys");
}

/** Creates objects, a replication rule, a cache and identities, and returns the user. */
async function addData(t: Deno.TestContext, visit: ConsoleVisit, client: AwsClient) {
  const { admin, makeUser } = adminVisitOf(t, visit);
  for (const name of [Bucket, `${Bucket}-copy`]) {
    await client.send(new CreateBucketCommand({ Bucket: name }));
  }
  const VersioningConfiguration = { Status: "Enabled" };
  await client.send(new PutBucketVersioningCommand({ Bucket, VersioningConfiguration }));
  for (const Key of ["docs/a.txt", "docs/a.txt", "docs/more/b.txt"]) {
    await client.send(new PutObjectCommand({ Bucket, Key, Body: "hello" }));
  }
  const rule = JSON.stringify({ url: `${visit.program.url}/${Bucket}-copy`, ...admin.keys });
  await admin.s3("POST", `/_zs3/replication/add?bucket=${Bucket}`, rule, { "x-zs3-command": "1" });
  const cache = JSON.stringify({ name: `${Bucket}-cache`, size: "1G" });
  await admin.s3("POST", "/_zs3/caches/create", cache, { "x-zs3-command": "1" });
  const bob = await makeUser("bob");
  await admin.do("CreateGroup", { GroupName: "staff" });
  await admin.do("AddUserToGroup", { GroupName: "staff", UserName: "bob" });
  const PolicyDocument = policy(allow(["iam:*AccessKey*"]));
  await admin.do("CreatePolicy", { PolicyName: "own-keys", PolicyDocument });
  const PolicyArn = "arn:aws:iam::000000000000:policy/own-keys";
  await admin.do("AttachUserPolicy", { UserName: "bob", PolicyArn });
  return bob;
}

/** Runs in the page. Clicks the named control in the topmost dialog, or else on the screen. */
function clickControl(name: string): boolean {
  const scope = Array.from(document.querySelectorAll("dialog")).at(-1) ?? document;
  const control = Array.from(scope.querySelectorAll("button:enabled, input:enabled"))
    .find(({ ariaLabel, textContent }) => (ariaLabel ?? textContent) === name);
  control?.click();
  return control !== undefined;
}
