// Tags: soak

/** Tests names, forms, commands and protected files in the console. The soak tier adds Firefox. */

import { assert, assertEquals, assertStringIncludes } from "@std/assert";
import puppeteer from "puppeteer-core";
import { allow, endpointOf, policy, TestUser } from "../../support/clients/actions.ts";
import {
  addMembers,
  BROWSERS,
  ENVIRONMENT,
  ROOT,
  SECRET_KEY,
  visit,
} from "../../support/clients/console_browsers.ts";
import { DESKTOP, stepsOf } from "../../support/clients/console_visit.ts";
import { findTool, runTool } from "../../support/clients/tools.ts";
import { untilCopied } from "../../support/copies/until_copied.ts";
import { clientOf } from "../../support/copies/whole_server.ts";
import { Program, programCommand } from "../../support/programs/program.ts";
import { TempDir } from "../../support/temp_dir.ts";
import { until } from "../../support/until.ts";

const VERSIONING = "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>";
const curl = findTool("curl");

for (const [name, options] of Object.entries(BROWSERS)) {
  Deno.test(`console: everyday use in ${name}`, { ignore: !options }, async (t) => {
    const step = stepsOf(t);
    await using temp = await TempDir.make();
    Deno.mkdirSync(`${temp.path}/archive`);
    // S3 lists 999.jpg on the second page.
    for (let at = 1; at <= 1_010; at++) {
      Deno.writeTextFileSync(`${temp.path}/archive/${at}.jpg`, "");
    }
    await using program = await Program.start({
      flags: ["--console-port=0", "--durability=relaxed"],
      environment: {
        ...ENVIRONMENT,
        ZS3_BUCKETS: `archive:dir=${temp.path}/archive:readonly,docs`,
      },
    });
    const server = clientOf(program.url, ROOT);
    await server.must("PUT", "/docs?versioning", VERSIONING);
    for (let at = 1; at <= 13; at++) await server.must("PUT", `/docs/${at}.txt`, "text");
    await using browser = await puppeteer.launch({ ...options, defaultViewport: DESKTOP });
    const user = await visit(browser, program, name);
    const { page, click, press, sees } = user;
    const closed = () => page.waitForSelector("dialog", { hidden: true });
    const textOf = (selector) => page.$eval(selector, (it) => it.innerText);
    const seesFirstRows = (...names) =>
      until(async () => {
        const rows = await page.$$eval("tbody a", (links) => links.map((it) => it.title));
        return rows.slice(0, names.length).join() === names.join();
      }, `the rows ${names}`);
    const commandsAt = async (hash) => {
      await page.goto(`${user.url}/#/${hash}`);
      await page.reload();
      await page.waitForSelector("[aria-label=Command]");
      await user.look(hash.replace("/", "-"));
      return await page.$$eval("[aria-label=Command]", (all) => all.map((it) => it.value));
    };
    /** Runs a line as it was shown, in a shell that knows only the credentials. */
    const run = async (line, more = {}) => {
      const script = `zs3() { ${
        programCommand().map((it) => `'${it}'`).join(" ")
      } "$@"; }; ${line}`;
      const environment = { ...ENVIRONMENT, ...more };
      return (await runTool({ path: "sh", version: "" }, ["-c", script], { environment })).stdout;
    };

    await step("Enter signs in, and the error goes with the next edit", async () => {
      await page.locator("[name=username]").fill(ROOT.accessKeyId);
      await press("Enter");
      await sees("Fill in both fields.");
      await page.type("[name=password]", ROOT.secretAccessKey);
      await page.waitForSelector(".fault", { hidden: true });
      await press("Enter");
      await page.waitForSelector(".frame h1");
    });

    await step("names sort naturally across list pages, and the order stays", async () => {
      await user.open("archive/", "1.jpg");
      await sees("1,010 entries");
      await seesFirstRows("1.jpg", "2.jpg", "3.jpg");
      const choose = async (order) => {
        await click('[aria-label^="Sort"]');
        await click(`.menu ::-p-text(${order})`);
      };
      await choose("Name, Z to A");
      await seesFirstRows("1010.jpg", "1009.jpg");
      await user.open("docs/", "13.txt");
      await seesFirstRows("13.txt", "12.txt", "11.txt", "10.txt", "9.txt");
      await choose("Name, A to Z");
    });

    await step("a read-only folder offers the administrator no writes", async () => {
      await user.open("archive/", "1.jpg");
      await click('a[title="1.jpg"]');
      await sees("This folder is served read-only.");
      await sees("Metadata");
      await user.select("2.jpg");
      await sees("1 selected");
      await press("Delete");
      const shown = await user.text();
      assertEquals(shown.match(/Upload|New folder|Rename|Move|Restore|Delete|Edit/g), null);
      assertEquals(await page.$("dialog"), null);
      await user.look("read-only");
    });

    await step("a deletion names its files, and its notice has Undo from the start", async () => {
      await user.open("docs/", "1.txt");
      await user.select("1.txt");
      await user.holding("Shift", () => user.select("12.txt"));
      await click(".selection .danger");
      await sees("Delete 12 entries?");
      const names = Array.from({ length: 10 }, (_, at) => `${at + 1}.txt`);
      assertStringIncludes(
        (await textOf("dialog")).replace(/\s+/g, " "),
        `${names.join(" ")} and 2 more`,
      );
      await user.look("delete");
      await page.evaluate(() => {
        const record = () =>
          globalThis.firstNotice ??= document.querySelector(".notice")?.textContent;
        new MutationObserver(record).observe(document.body, { childList: true, subtree: true });
      });
      await click("dialog [type=submit]");
      await closed();
      assertEquals(await page.evaluate("firstNotice"), "Deleted 12 objectsUndo");
      await click(".notice .undo");
      await sees("12 files restored");
    });

    await step("a bad header gets a sentence, which goes when it is corrected", async () => {
      await click('a[title="13.txt"]');
      await click('[aria-label="Edit metadata"]');
      await click("dialog ::-p-text(Add another)");
      await page.locator('[aria-label="Value 2"]').fill("Ann");
      await page.locator('[aria-label="Name 2"]').fill("taken by");
      await press("Enter");
      await sees("“taken by” is not a valid name.");
      await page.locator('[aria-label="Name 2"]').fill("taken-by");
      await page.waitForSelector("dialog .fault", { hidden: true });
      await press("Enter");
      await closed();
      const { headers } = await server.must("HEAD", "/docs/13.txt");
      assertEquals(headers.get("x-amz-meta-taken-by"), "Ann");
    });

    await step("the error of a button goes when the button is pressed again", async () => {
      await page.evaluate(() => {
        const original = fetch;
        globalThis.fetch = (url, init) => {
          if (init.method !== "PUT") return original(url, init);
          globalThis.fetch = original;
          return Promise.reject(new TypeError("offline"));
        };
      });
      await sees("taken-by");
      await click('.versions [aria-label="Restore"]');
      await sees("Cannot connect");
      await click('.versions [aria-label="Restore"]');
      await sees("Version restored");
      assertEquals(await page.$(".notice.error"), null);
    });

    await step("Enter submits from a drop-down list, and Ctrl+Enter from a textarea", async () => {
      await page.goto(`${user.url}/#/policies`);
      await click("button::-p-text(Create policy)");
      await page.locator("dialog input").fill("reader");
      await page.select("dialog select", "Manage own access keys");
      await page.focus("dialog textarea");
      await user.holding("Control", () => press("Enter"));
      await sees("Save policy");
      await page.goto(`${user.url}/#/replication`);
      await page.reload();
      await click("button::-p-text(Add rule)");
      await page.focus("dialog select");
      await press("Enter");
      await sees("Choose the bucket to copy.");
    });

    await step(
      "only a permitted user bypasses governance retention, after a question",
      async () => {
        await server.must("PUT", "/locked", "", { "x-amz-bucket-object-lock-enabled": "true" });
        const { headers } = await server.must("PUT", "/locked/a.txt", "kept", {
          "x-amz-object-lock-mode": "GOVERNANCE",
          "x-amz-object-lock-retain-until-date": "2099-01-01T12:00:00Z",
          "content-md5": "TYtghPPRZ7dsrGaiKpG+Ag==",
        });
        await server.must("PUT", "/locked/a.txt", "newer");
        const version = `/locked/a.txt?versionId=${headers.get("x-amz-version-id")}`;
        await addMembers(program, "locked");
        const admin = new TestUser(endpointOf(program), {
          ...ROOT,
          secretKey: ROOT.secretAccessKey,
        });
        const askAfterGrant = async (...actions) => {
          const PolicyDocument = policy(allow(actions));
          await admin.do("PutUserPolicy", { UserName: "ann", PolicyName: "more", PolicyDocument });
          await user.open("locked/", "a.txt");
          await click('a[title="a.txt"]');
          await click('.versions li:last-child [aria-label="Permanently delete this version"]');
          await sees("Governance retention protects this version until");
          assert(await page.$("dialog [type=submit]:disabled"));
        };
        await user.signIn("ann", SECRET_KEY);
        await askAfterGrant("s3:DeleteObjectVersion");
        await sees("You may not bypass it.");
        await askAfterGrant("s3:DeleteObjectVersion", "s3:BypassGovernanceRetention");
        await user.look("governance");
        assertEquals((await server.send("HEAD", version)).status, 200);
        await click("label::-p-text(Bypass the retention)");
        await click("dialog [type=submit]");
        await closed();
        assertEquals((await server.send("HEAD", version)).status, 404);
        await user.signIn(ROOT.accessKeyId, ROOT.secretAccessKey);
      },
    );

    await step("the commands on a cache's page work", async () => {
      await run(`zs3 cache create builds --size=10M --port=${new URL(program.url).port}`);
      const [create, example] = await commandsAt("cache/builds");
      const { writeToken } = JSON.parse(await run(`${create} --json`));
      if (curl) assertEquals(await run(example, { TOKEN: writeToken }), "hello");
    });

    await step("the empty Replication page offers a command that adds a mirror", async () => {
      const [add] = await commandsAt("replication");
      await run(add.replace(/--to=\S+/, `--to=${temp.path}/mirror --exclude=archive`));
      await sees("The whole server");
    });

    await step("the command on a problem's card reaches this server", async () => {
      await untilCopied(server);
      const keys = Array.from({ length: 110 }, (_, at) => `/docs/many/${at}`);
      await Promise.all(keys.map((key) => server.must("PUT", key, "text")));
      await untilCopied(server);
      await Promise.all(keys.map((key) => server.must("DELETE", key)));
      await until(async () => (await server.status()).problems.some((it) => /accept/.test(it)));
      await run((await commandsAt("status")).find((it) => it.includes("accept")));
      await until(async () => !(await server.status()).problems.some((it) => /accept/.test(it)));
    });
    assertEquals(user.faults, []);
  });
}
