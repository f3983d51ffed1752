import { assertEquals, assertRejects } from "@std/assert";
import { loadWithService } from "../../src/cli/service_settings.ts";
import { LINUX_ONLY } from "../support/platform.ts";
import { TempDir } from "../support/temp_dir.ts";

async function load(text: string, line: string, environment = {}) {
  await using temp = await TempDir.make();
  await Deno.writeTextFile(`${temp.path}/zs3.env`, text);
  return (await loadWithService(line.split(" "), environment, `${temp.path}/zs3.env`)).config;
}

Deno.test("only a command for the service gets its settings", LINUX_ONLY, async () => {
  const text = "ZS3_ACCESS_KEY=service\nZS3_SECRET_KEY=a-long-secret\n";
  const cases = [
    ["status", true],
    ["replication status", true],
    ["doctor", true],
    ["check --data-dir=/var/lib/zs3/", true],
    ["serve", false],
    ["check --repair", false],
    ["doctor --data-dir=/srv/other", false],
    ["status --host=other.example", false],
    ["status --port=9100", false],
    ["status", false, { MINIO_ROOT_USER: "someone", MINIO_ROOT_PASSWORD: "another-secret" }],
  ] as const;
  for (const [line, isForService, environment] of cases) {
    const { keyPairs } = await load(text, line, environment);
    assertEquals(keyPairs[0].accessKeyId === "service", isForService, line);
  }
  assertEquals((await load(text, "doctor")).dataDir, "/var/lib/zs3");
  assertEquals((await load("ZS3_REGION=a", "status", { ZS3_REGION: "b" })).region, "b");
});

Deno.test("the service's settings are read as systemd reads them", LINUX_ONLY, async () => {
  const values = {
    "  it's a #secret$  ": "it's a #secret$",
    "'single \\ \" quotes'": 'single \\ " quotes',
    '"double \\" \\$ \\n quotes" ': 'double " $ \\n quotes',
    "continued\\\nline\\\\": "continuedline\\",
  };
  for (const [written, meant] of Object.entries(values)) {
    const text = `; note\nZS3_SECRET_KEY =${written}\n#ZS3_SECRET_KEY=old\nZS3_ACCESS_KEY=admin`;
    assertEquals((await load(text, "status")).keyPairs[0].secretKey, meant);
  }
  await assertRejects(() => load("ZS3_PORT=1\0", "status"), Error, "zs3.env is not UTF-8");
});
