import { assertEquals, assertMatch } from "@std/assert";
import { bannerLines, baseUrl, readyLine } from "../../src/server/log/banner.ts";
import { parseConfig } from "../../src/server/config/config.ts";

const URLS: readonly (readonly [words: readonly string[], url: string])[] = [
  [[], "http://127.0.0.1:1234"],
  [["--host=::"], "http://[::1]:1234"],
  [["--host=::1"], "http://[::1]:1234"],
  [["--host=example.com"], "http://example.com:1234"],
  [["--tls-cert=c", "--tls-key=k"], "https://127.0.0.1:1234"],
];

for (const [words, url] of URLS) {
  Deno.test(`the URL for ${words.join(" ") || "no flags"} is one that a client can use`, () => {
    assertEquals(baseUrl(parseConfig(words, {}), 1234), url);
    assertEquals(readyLine(url), `zs3 ready ${url}`);
  });
}

Deno.test("the banner warns about the default credentials and shows a working command", () => {
  const text = bannerLines(parseConfig([], {}), "http://127.0.0.1:9000").join("\n");
  assertMatch(text, /warning .*minioadmin/);
  assertMatch(
    text,
    /AWS_ACCESS_KEY_ID=minioadmin AWS_SECRET_ACCESS_KEY=minioadmin aws --endpoint-url http:\/\/127\.0\.0\.1:9000 s3 ls$/m,
  );
});

const DEFAULT_CREDENTIAL_WARNINGS:
  readonly (readonly [words: readonly string[], warning: RegExp])[] = [
    [[], /in use, so only this machine is served/],
    [["--host=0.0.0.0"], /in use, and anyone who can reach this port can use them/],
    [["--access-key=minioadmin", "--secret-key=minioadmin"], /anyone who can reach this port/],
    [["--host=::1", "--access-key=minioadmin", "--secret-key=minioadmin"], /^(?!.*warning)/s],
  ];

for (const [words, warning] of DEFAULT_CREDENTIAL_WARNINGS) {
  Deno.test(`with ${words.join(" ") || "no flags"} one line states who can use the default credentials`, () => {
    assertMatch(bannerLines(parseConfig(words, {}), "http://127.0.0.1:9000").join("\n"), warning);
  });
}

Deno.test("the banner does not show configured credentials", () => {
  const words = ["--access-key=rootkey", "--secret-key=rootsecret", "--acl=reader:rkey:rsecret-1"];
  const text = bannerLines(parseConfig(words, {}), "http://127.0.0.1:9000").join("\n");
  for (const hidden of ["rootkey", "rootsecret", "rkey", "rsecret", "minioadmin", "warning"]) {
    assertEquals(text.includes(hidden), false, hidden);
  }
});

Deno.test("a short secret key causes a warning and is not shown", () => {
  const words = ["--access-key=root", "--secret-key=short!"];
  const text = bannerLines(parseConfig(words, {}), "http://127.0.0.1:9000").join("\n");
  assertMatch(text, /warning .*fewer than 8 characters/);
  for (const hidden of ["root", "short!"]) assertEquals(text.includes(hidden), false, hidden);
});

Deno.test("a node's banner shows its replication settings but no secret", () => {
  const words = ["-d", "--bootstrap=a:1,b:2", "--cluster-secret=hush-hush", "--replicas=5"];
  const text = bannerLines(parseConfig(words, {}), "http://127.0.0.1:9000").join("\n");
  assertMatch(
    text,
    /cluster .*replicas 5, write quorum 3, read quorum 3; bootstrap nodes a:1, b:2; LAN discovery/,
  );
  assertEquals(text.includes("hush"), false);
  assertEquals(text.includes("--cluster-secret"), false);
});

Deno.test("with --index the banner shows the database address but not the password", () => {
  const words = ["-d", "--cluster-secret=hush-hush", "--index=postgres://me:hush@db.example/zs3"];
  const text = bannerLines(parseConfig(words, {}), "http://127.0.0.1:9000").join("\n");
  assertMatch(
    text,
    /cluster .*write quorum 2; metadata and membership in PostgreSQL at db\.example:5432/,
  );
  assertEquals(text.includes("hush"), false);
});

Deno.test("a node's banner says how many failures the cluster survives", () => {
  const cases = {
    "--replicas=2": /survives the failure of 1 node out of 3 or more/,
    "--replicas=3": /survives the failure of 1 node out of 3 or more/,
    "--replicas=5": /survives the failure of 2 nodes out of 5 or more/,
    "--replicas=1": /the failure of any node interrupts requests/,
    "--write-quorum=3": /survives the failure of 2 nodes out of 5 or more/,
    "--write-quorum=3 --index=postgres://db.example/zs3":
      /survives the failure of 2 nodes out of 5 or more/,
  };
  for (const [words, expected] of Object.entries(cases)) {
    const config = parseConfig(["-d", "--cluster-secret=hush-hush", ...words.split(" ")], {});
    assertMatch(bannerLines(config, "http://127.0.0.1:9000").join("\n"), expected);
  }
});

const ONE_MACHINE: readonly (readonly [words: readonly string[], remedy: RegExp])[] = [
  [["-d"], /start every node with --access-key=admin --secret-key=[0-9a-f]{32}$/m],
  [["-d", "--host=0.0.0.0"], /start every node with --cluster-secret=[0-9a-f]{32}$/m],
  [
    ["-d", "--access-key=minioadmin", "--secret-key=minioadmin"],
    /with --cluster-secret=[0-9a-f]{32}$/m,
  ],
];

for (const [words, remedy] of ONE_MACHINE) {
  Deno.test(`${words.join(" ")}: one line states that the cluster is local only and suggests a new secret`, () => {
    const text = () => bannerLines(parseConfig(words, {}), "http://127.0.0.1:9000").join("\n");
    const [found] = remedy.exec(text()) ?? [];
    assertMatch(text(), remedy);
    assertEquals(text().match(/start every node/g)?.length, 1);
    assertEquals(text().includes(String(found)), false);
  });
}

Deno.test("a node that joins another suggests no secret of its own", () => {
  for (const flags of [[], ["--host=0.0.0.0"]]) {
    const config = parseConfig(["-d", "--bootstrap=localhost:9001", ...flags], {});
    const text = bannerLines(config, "http://127.0.0.1:9000").join("\n");
    assertMatch(text, /with the same --(?:access-key and --secret-key|cluster-secret)$/m);
    assertEquals(/[0-9a-f]{32}/.test(text), false);
  }
});
