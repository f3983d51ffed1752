/** Checks the harness that fails a test for an internal error of one of its servers. */

import { assertThrows } from "@std/assert";
import { parseConfig } from "../../src/server/config/config.ts";
import { lineLog } from "../../src/server/log/log.ts";
import { createServerLog } from "../../src/server/log/server_log.ts";
import { assertNoInternalErrors, expectFaults, watchLogLine } from "../support/internal_errors.ts";

const REQUEST = {
  requestId: "ID",
  timeMs: 0,
  method: "GET",
  operation: "GetObject",
  durationMs: 1,
  bucket: "photos",
  key: 'a "b" 500 c',
  accessKeyId: "key",
  clientAddress: "127.0.0.1",
};

const LOGS = {
  "the text log of a child process": () => lineLog("text", watchLogLine, "error"),
  "the JSON log of a child process": () => lineLog("json", watchLogLine),
  "a disabled log in this process": () => createServerLog(parseConfig(["--log=off"], {}), () => {}),
};

for (const [name, open] of Object.entries(LOGS)) {
  Deno.test(`${name} reveals each undeclared 500 and exception`, () => {
    const log = open();
    log.request({ ...REQUEST, status: 200, sentBytes: 500 });
    log.request({ ...REQUEST, status: 503, errorCode: "SlowDown" });
    log.fault("-", "the directory of the bucket photos is missing");
    assertNoInternalErrors();

    log.request({ ...REQUEST, status: 500, errorCode: "InternalError" });
    assertThrows(assertNoInternalErrors, Error, "InternalError");

    expectFaults(/injected/);
    log.fault("-", new Error("injected"));
    assertNoInternalErrors();
    log.fault("-", new Deno.errors.NotFound("injected"));
    assertThrows(assertNoInternalErrors, Error, "NotFound: injected");
  });
}
