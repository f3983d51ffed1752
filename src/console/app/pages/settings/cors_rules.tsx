/** The editor for CORS rules, which determine the origins that may access a bucket. */

import { SERVER } from "../../api/server.ts";
import { CORS_FORM, findOriginFault } from "../../forms/rule_forms.ts";
import { node, splitList, textIn } from "../../forms/xml_tree.ts";
import { Field } from "../../parts/field.tsx";
import { describeWith, ruleSetting } from "./rule_setting.tsx";
import { findCorsFault } from "./setting_faults.ts";

const LOCAL = "Only pages on localhost, because the server has the default credentials";
const DEFAULTS = { methods: "GET, HEAD", headers: "*", exposed: "ETag" };

export const CORS = ruleSetting({
  name: "cors",
  title: "CORS",
  hint: "The origins that may access this bucket from a browser.",
  none: SERVER.usesDefaultKeys ? LOCAL : "Any origin",
  lastRuleWarning: SERVER.usesDefaultKeys ? "" : "Without a rule, every origin is allowed.",
  form: CORS_FORM,
  findFault: findCorsFault,
  create: () => CORS_FORM.write(node("CORSRule"), DEFAULTS),
  describe(rule) {
    const { origins = "", methods, headers, exposed } = CORS_FORM.read(rule);
    const seconds = textIn(rule, "MaxAgeSeconds");
    return describeWith(
      rule,
      `${origins === "*" ? "Any origin" : origins}: ${methods}`,
      headers && `with the headers ${headers}`,
      exposed && `exposes ${exposed}`,
      seconds && `cached for ${seconds} s`,
      splitList(origins).some(findOriginFault) && "has an origin that no browser sends",
    );
  },
  render: ({ values: { origins = "" }, bind }) => (
    <>
      <Field
        label="Allowed origins"
        {...bind("origins")}
        placeholder="https://app.example.com"
        hint="Separate them with commas. Each may have one * wildcard."
        fault={splitList(origins).map(findOriginFault).find(Boolean)}
      />
      <Field
        label="Allowed methods"
        {...bind("methods")}
        hint="Add PUT and POST for uploads, and DELETE for deletions."
      />
      <div class="field-pair">
        <Field label="Allowed headers" {...bind("headers")} />
        <Field label="Exposed headers" {...bind("exposed")} />
      </div>
    </>
  ),
});
