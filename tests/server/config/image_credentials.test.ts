/** Tests which commands need credentials with the variables that the Dockerfile sets. */

import { assertEquals, assertThrows } from "@std/assert";
import { execFileSync } from "node:child_process";
import { finalStage, readInstructions, wordsOf } from "../../../scripts/appliance/dockerfile.ts";
import { parseConfig } from "../../../src/server/config/config.ts";

const IMAGE = Object.fromEntries(
  wordsOf(finalStage(await readInstructions()), "ENV")
    .filter((word) => word.startsWith("ZS3_")).map((word) => word.split("=")),
);

const parse = (line: string, environment = {}) =>
  parseConfig(line.split(" ").filter(Boolean), { ...IMAGE, ...environment });

Deno.test("the image's server does not start without credentials", () => {
  for (const line of ["", "serve", "--buckets=photos", "serve --distributed"]) {
    assertThrows(() => parse(line), Error, "set ZS3_ACCESS_KEY and ZS3_SECRET_KEY");
  }
});

Deno.test("the image accepts any credentials that the operator names", () => {
  const environments = [
    { ZS3_ACCESS_KEY: "minioadmin", ZS3_SECRET_KEY: "minioadmin" },
    { MINIO_ROOT_USER: "someone", MINIO_ROOT_PASSWORD: "a-long-secret" },
    { ZS3_ACL: "admin:someone:a-long-secret" },
  ];
  for (const environment of environments) assertEquals(parse("serve", environment).host, "0.0.0.0");
});

Deno.test("the image's other forms and commands need no credentials", () => {
  const lines = [
    "--testing",
    "server /data",
    "minio server /data",
    "localstack",
    "status",
    "doctor",
  ];
  for (const line of [...lines, "backup --to=/backup", "serve --host=127.0.0.1"]) {
    assertEquals(parse(line).usesDefaultKeys, true, line);
  }
});

Deno.test("without a command, only Bitnami's own variables replace credentials", () => {
  const entryPoint = new URL(
    "../../../scripts/appliance/image/docker-entrypoint.sh",
    import.meta.url,
  );
  const script = Deno.readTextFileSync(entryPoint)
    .replace('exec /usr/bin/minio "$@"', 'echo "$* $ZS3_IN_IMAGE"');
  const start = (variables: object) => {
    const env = { PATH: Deno.env.get("PATH"), ...IMAGE, ...variables };
    const output = execFileSync("sh", ["-c", script], { env, encoding: "utf8" });
    const [command, ZS3_IN_IMAGE] = output.trim().split(" ");
    return parse(command, { ...variables, ZS3_IN_IMAGE });
  };
  for (const variables of [{}, { MINIO_UPDATE: "off" }, { MINIO_REGION: "eu-west-1" }]) {
    assertThrows(() => start(variables), Error, "set ZS3_ACCESS_KEY and ZS3_SECRET_KEY");
  }
  for (const variables of [{ MINIO_DEFAULT_BUCKETS: "photos" }, { MINIO_DATA_DIR: "/minio" }]) {
    assertEquals(start(variables).usesDefaultKeys, true);
  }
  const named = start({ MINIO_ROOT_USER: "someone", MINIO_ROOT_PASSWORD: "a-long-secret" });
  assertEquals([named.usesDefaultKeys, named.minio !== undefined], [false, true]);
});
