/** Tests that an action names what it does to links, copies and the neighbors of a folder. */

import { assert, assertEquals, assertNotMatch } from "@std/assert";
import { allow, policy } from "../../support/clients/actions.ts";
import { ROOT } from "../../support/clients/console_browsers.ts";
import { STALE } from "./administrator.ts";

const LINK = "This is a symbolic link, which will be replaced by a copy";

/** The server must have a mirror, which the last step removes. */
export async function testSideEffects(step, user, { url, dataDir }): Promise<void> {
  const { server, press, fill, sees, seesDialogs } = user;
  const setVersioning = (bucket, status) =>
    server.must(
      "PUT",
      `/${bucket}?versioning`,
      `<VersioningConfiguration><Status>${status}</Status></VersioningConfiguration>`,
    );

  await step("a change of metadata and a restore warn before they replace a link", async () => {
    await server.must("PUT", "/linked");
    Deno.writeTextFileSync(`${dataDir}/linked/secret`, "secret");
    Deno.symlinkSync("secret", `${dataDir}/linked/link`);
    await user.open("objects/linked/?key=secret", "Download");
    await press("Edit metadata");
    await user.valueOf("Value 1");
    assertNotMatch(await user.text(), /symbolic link/);
    await user.open("objects/linked/?key=link", "Download");
    await press("Edit metadata");
    await sees(LINK);
    await press("Save");
    await seesDialogs(0);
    assert(Deno.lstatSync(`${dataDir}/linked/link`).isSymlink);

    await setVersioning("linked", "Enabled");
    await server.must("PUT", "/linked/link", "plain");
    await user.open("objects/linked/?key=link", "Versions");
    await press("Restore");
    await sees(LINK);
    await press("Cancel");
    assertEquals(await user.read("/linked/link"), "plain");
  });

  await step("a restore refuses a version that has been replaced", async () => {
    await server.must("PUT", "/replaced");
    await server.must("PUT", "/replaced/a", "old");
    await setVersioning("replaced", "Enabled");
    await server.must("PUT", "/replaced/a", "two");
    await user.open("objects/replaced/?key=a", "Versions");
    await setVersioning("replaced", "Suspended");
    await server.must("PUT", "/replaced/a", "new");
    await press("Restore");
    await sees("This version was replaced in the meantime");
  });

  await step("a rename names a public pattern that also covers the neighbors", async () => {
    await server.must("PUT", "/wide");
    await server.must("PUT", "/wide/photos/a", "a");
    const statements = ["photos/*", "photos*"]
      .map((it) => ({ ...allow("s3:GetObject", `arn:aws:s3:::wide/${it}`), Principal: "*" }));
    await server.must("PUT", "/wide?policy", JSON.stringify(policy(...statements)));
    await user.open("objects/wide/", "Show deleted");
    await user.select("photos/");
    await press("Rename");
    await fill("New name", "pictures");
    await press("Rename");
    await sees("This also removes photos*, which matches other names too.");
    await press("Continue");
    await seesDialogs(0);
  });

  await step("the deletion of a bucket says what its copies lose", async () => {
    const addRule = (rule) => {
      const { accessKeyId, secretAccessKey: secretKey } = ROOT;
      const body = JSON.stringify({ url: `${url}/receiver`, accessKeyId, secretKey, ...rule });
      return server.must("POST", "/_zs3/replication/add?bucket=sender", body, {
        "x-zs3-command": "1",
      });
    };
    for (const bucket of ["sender", "receiver"]) await server.must("PUT", `/${bucket}`);
    await addRule({ copiesDeletions: false });
    await user.open("settings/sender", "Delete the bucket");
    await press("Delete");
    await sees("A copy that keeps earlier states deletes these files when its period has passed.");
    assertNotMatch(await user.text(), /copies deletions/);
    await addRule({ copiesDeletions: true });
    await addRule({ prefix: "keep/", copiesDeletions: false });
    await user.open("settings/sender", "Delete the bucket");
    await press("Delete");
    await sees("A target copies deletions until then, and can permanently lose these files too.");
  });

  await step("the removal of a rule says that deletions will be copied", async () => {
    await user.open("replication", "keep/");
    await press("Remove the rule: All objects, with deletions");
    await sees("Removing the rule deletes nothing there.");
    assertNotMatch(await user.text(), /will permanently delete/);
    await press("Cancel");
    await seesDialogs(0);
    await press("Remove the rule: Keys that start with keep/, without deletions");
    await sees("Deleting such an object will permanently delete its copy.");
  });

  await step("a deletion stops if the copy that it promised is gone", async () => {
    await user.open("objects/wide/pictures/", "Show deleted");
    await user.select("a");
    await press("Delete");
    await sees("files can be restored for 30 days");
    await server.replication({}, "remove", "--all");
    await press("Delete");
    await sees(STALE);
    await sees("Deleted files can be restored only with versioning, or from a copy.");
    assertEquals(await user.read("/wide/pictures/a"), "a");
    await press("Delete");
    await seesDialogs(0);
    assertEquals((await server.send("HEAD", "/wide/pictures/a")).status, 404);
  });
}
