import { assertEquals, assertRejects } from "@std/assert";
import { configLines } from "../../../src/cli/commands/config_command.ts";
import { loadConfig } from "../../../src/server/config/load.ts";
import { UsageError } from "../../../src/server/config/usage_error.ts";
import { TempDir } from "../../support/temp_dir.ts";

Deno.test("a variable with _FILE names a file that has the value", async () => {
  await using temp = await TempDir.make();
  await Deno.writeTextFile(`${temp.path}/user`, "root\n");
  await Deno.writeTextFile(`${temp.path}/password`, "longsecret\n");
  for (
    const [user, password] of [["MINIO_ROOT_USER", "MINIO_ROOT_PASSWORD"], [
      "ZS3_ACCESS_KEY",
      "ZS3_SECRET_KEY",
    ]]
  ) {
    const { config } = await loadConfig([], {
      [`${user}_FILE`]: `${temp.path}/user`,
      [`${password}_FILE`]: `${temp.path}/password`,
    });
    const root = { accessKeyId: "root", secretKey: "longsecret", role: "admin" } as const;
    assertEquals([config.keyPairs, config.usesDefaultKeys], [[root], false]);
  }
});

Deno.test("a missing or empty secret file is an error instead of enabling the default credentials", async () => {
  await using temp = await TempDir.make();
  await Deno.writeTextFile(`${temp.path}/empty`, "\n");
  const cases = [
    [`${temp.path}/none`, `${temp.path}/none can't be read: `],
    [`${temp.path}/empty`, `${temp.path}/empty is empty`],
    ["zs3-no-such-secret", "zs3-no-such-secret is neither in /run/secrets nor in the working"],
  ] as const;
  for (const [path, message] of cases) {
    const load = () => loadConfig([], { ZS3_SECRET_KEY_FILE: path });
    await assertRejects(load, UsageError, `ZS3_SECRET_KEY_FILE: ${message}`);
  }
  assertEquals(
    (await loadConfig(["help"], { ZS3_SECRET_KEY_FILE: "none" })).config.command,
    "help",
  );
});

Deno.test("zs3 config names a _FILE variable only if its file supplied the value", async () => {
  await using temp = await TempDir.make();
  const secret = `${temp.path}/secret`;
  const env = `${temp.path}/env`;
  await Deno.writeTextFile(secret, "from-secret-file\n");
  await Deno.writeTextFile(env, "MINIO_ROOT_PASSWORD=from-env-file\n");
  const credentials = { MINIO_ROOT_USER: "root", MINIO_ROOT_PASSWORD: "from-variable" };
  const cases = [
    [{ MINIO_ROOT_PASSWORD_FILE: secret }, "MINIO_ROOT_PASSWORD_FILE"],
    // The image sets this name although the file may not exist.
    [{ MINIO_ROOT_PASSWORD_FILE: "secret_key" }, "MINIO_ROOT_PASSWORD"],
    [{ MINIO_ROOT_PASSWORD_FILE: secret, MINIO_CONFIG_ENV_FILE: env }, "MINIO_ROOT_PASSWORD"],
  ] as const;
  for (const [variables, origin] of cases) {
    const lines = configLines(await loadConfig(["config"], { ...credentials, ...variables }));
    const row = lines.find((line) => line.startsWith("secret-key "));
    assertEquals(row?.split(/ +/), ["secret-key", "***", origin]);
  }
});
