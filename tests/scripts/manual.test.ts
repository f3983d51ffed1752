/**
 * Checks the documentation without running it. tests/e2e/packaging/readme.test.ts runs its
 * commands.
 */

import { existsSync, readdirSync } from "node:fs";
import { assert, assertEquals } from "@std/assert";
import { describeReferences } from "../../scripts/reference_pages.ts";
import { METRIC_GROUPS } from "../../src/server/metrics/descriptions.ts";
import { matches } from "../support/transcripts.ts";

const ROOT = new URL("../../", import.meta.url);
const read = (path) => Deno.readTextFileSync(new URL(path, ROOT));

function listFiles(extension) {
  return [".github", "bench", "scripts", "src", "tests"].flatMap((folder) =>
    readdirSync(new URL(folder, ROOT), { recursive: true })
      .filter((name) => name.endsWith(extension))
      .map((name) => `${folder}/${name.replaceAll("\\", "/")}`)
  );
}

const withoutCodeBlocks = (text) => text.replace(/^```.*?^```$/gms, "");

/** Returns the anchors that GitHub derives from a page's headings. */
function anchorsOf(text) {
  return Array.from(
    withoutCodeBlocks(text).matchAll(/^#+ (.*)$/gm),
    ([, heading]) => heading.toLowerCase().replace(/[^\p{L}\d _-]/gu, "").replaceAll(" ", "-"),
  );
}

Deno.test("every relative link in the documentation leads to a file and a heading", () => {
  const broken = [];
  let links = 0;
  for (const page of ["README.md", ...listFiles(".md")]) {
    for (const [, link] of withoutCodeBlocks(read(page)).matchAll(/\]\((?!\w+:)([^)\s]+)\)/g)) {
      links++;
      const target = new URL(link, new URL(page, ROOT));
      const anchor = target.hash.slice(1);
      target.hash = "";
      const isValid = existsSync(target) &&
        (anchor === "" || anchorsOf(read(target)).includes(anchor));
      if (!isValid) broken.push(`${page}: ${link}`);
    }
  }
  assertEquals(broken, []);
  assert(links > 50, `found only ${links} links`);
});

Deno.test("no relative link leads out of the manual, because zs3 help prints only its pages", () => {
  const pages = listFiles(".md").filter((path) => path.startsWith("src/manual/"));
  assertEquals(pages.flatMap((path) => read(path).match(/\]\((?!\w+:)[^)]*\/[^)]*\)/g) ?? []), []);
});

Deno.test("the design decisions name every package that the program imports", () => {
  const sources = listFiles(".ts").concat(listFiles(".tsx"))
    .filter((path) => path.startsWith("src/")).map(read).join("\n");
  const packages = Object.keys(JSON.parse(read("deno.json")).imports)
    .filter((name) => new RegExp(`(from |import\\()"${name}"`).test(sources))
    .map((name) => /^(?:@[^/]+\/)?[^/]+/.exec(name)[0]);
  assert(packages.includes("pg"));
  const decisions = read("src/DECISIONS.md");
  assertEquals(packages.filter((name) => !decisions.includes(`\`${name}\``)), []);
});

Deno.test("the README links to every part of the manual's index", () => {
  const [, ...parts] = anchorsOf(read("src/manual/index.md"));
  assertEquals(read("README.md").match(/(?<=manual\/index\.md#)\w+/g), parts);
});

Deno.test("the README shows the start that the tutorial's test compares with the program", () => {
  const [, shown] = /^```text\n(.*?)^```$/ms.exec(read("README.md"));
  const [, tested] = /^\$ zs3\n.*\n([^]*?)^```$/m.exec(read("src/manual/tutorial.md"));
  assert(matches(shown, tested), shown);
});

for (const [name, text] of Object.entries(describeReferences())) {
  Deno.test(`src/manual/${name} is current`, () => {
    const words = (page) => page.replace(/-+/g, "-").trim().split(/\s+/);
    assertEquals(
      words(read(`src/manual/${name}`)),
      words(text),
      "run `deno run -A scripts/reference_pages.ts`",
    );
  });
}

Deno.test("the page on metrics lists every metric that the source declares", () => {
  // minio.md lists the metrics derived from these under MinIO's names.
  const exempt = ["src/api/minio/metrics.ts", "src/server/metrics/descriptions.ts"];
  const source = listFiles(".ts")
    .filter((path) => path.startsWith("src/") && !exempt.includes(path))
    .map((path) => read(path)).join("\n");
  assertEquals(
    source.match(/\.(?:counter|gauge|histogram)\(/g),
    null,
    "describe metrics in src/server/metrics/descriptions.ts, and add them with `exposeValues`",
  );
  const names = Object.values(METRIC_GROUPS).flatMap(Object.keys);
  assertEquals(names.filter((name) => !new RegExp(`\\b${name}[:"]`).test(source)), []);
  assertEquals(read("src/manual/metrics.md").match(/^\| `/gm).length, names.length);
});
