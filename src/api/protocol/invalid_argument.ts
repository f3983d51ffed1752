/** Builds the error for a header, parameter or element with an unusable value. */

import { S3Error } from "../../base/errors.ts";

/** Returns InvalidArgument. `value` is sent to the client, so omit it if it may be a secret. */
export function invalidArgument(message: string, name?: string, value?: string): S3Error {
  const details = {
    ...(name !== undefined && { ArgumentName: name }),
    ...(value !== undefined && { ArgumentValue: value }),
  };
  return new S3Error("InvalidArgument", { message, details });
}
