/** Directs default AWS clients to a server, as scripts/python/zs3/_environment.py does. */

import type { TestServer } from "./types.d.ts";

/** The variables that select an account or an endpoint. Others, such as AWS_S3_BUCKET, remain. */
const ACCOUNT_VARIABLE =
  /^AWS_.*(?:ENDPOINT|PROFILE|ACCESS_KEY|SECRET_KEY|TOKEN|CREDENTIAL|ROLE_ARN|DEFAULTS_MODE)/i;

export function applyEnv(
  { env, dataDir }: Pick<TestServer, "env" | "dataDir">,
  variables: Record<string, string | undefined>,
): void {
  for (const name of Object.keys(variables)) {
    if (ACCOUNT_VARIABLE.test(name)) delete variables[name];
  }
  let direct = variables["no_proxy"] || variables["NO_PROXY"] || "127.0.0.1";
  if (direct !== "*" && !direct.split(",").includes("127.0.0.1")) direct += ",127.0.0.1";
  const missingFile = `${dataDir}/.no-aws-config`;
  Object.assign(variables, env, {
    AWS_CONFIG_FILE: missingFile,
    AWS_SHARED_CREDENTIALS_FILE: missingFile,
    AWS_EC2_METADATA_DISABLED: "true",
    no_proxy: direct,
    NO_PROXY: direct,
  });
}
