/** The default HTML error page of a website, with the wording of S3's website endpoint. */

import { STATUS_TEXT } from "@std/http/status";
import type { S3Error } from "../../../base/errors.ts";
import { errorMessage } from "../../protocol/error_reply.ts";
import { text } from "../../protocol/xml.ts";

const REASONS: Readonly<Record<number, string>> = {
  ...STATUS_TEXT,
  416: "Requested Range Not Satisfiable",
};

/** Renders the page. `inDocument` is the error from reading the custom error document, if any. */
export function errorPage(
  error: S3Error,
  { status, requestId }: { readonly status: number; readonly requestId: string },
  inDocument?: S3Error,
): string {
  const title = `${status} ${REASONS[status] ?? "Error"}`;
  const second = inDocument === undefined ? "" : `
<h3>An Error Occurred While Attempting to Retrieve a Custom Error Document</h3>
<ul>
${describe(inDocument)}
</ul>`;
  return `<!doctype html>
<html>
<head><title>${title}</title></head>
<body>
<h1>${title}</h1>
<ul>
${describe(error)}
${item("RequestId", requestId)}
</ul>${second}
<hr/>
</body>
</html>
`;
}

function describe(error: S3Error): string {
  return [
    item("Code", error.code),
    item("Message", errorMessage(error)),
    ...Object.entries(error.details).map(([name, value]) => item(name, value)),
  ].join("\n");
}

function item(name: string, value: string): string {
  return `<li>${text(name)}: ${text(value)}</li>`;
}
