/** The forms for an object's tags and metadata. Each name is a field of its own. */

import { type Form, listPairs, type Values } from "./form.ts";

export const TAGS_FORM: Form<Values> = { read: (tags) => tags, write: withPairs };

const TYPE = "content-type";
const USER = "x-amz-meta-";

/** Edits the headers that a copy of the object onto itself sends. */
export const METADATA_FORM: Form<Values> = {
  read: (headers) => ({
    [TYPE]: headers[TYPE],
    ...Object.fromEntries(
      listPairs(headers).filter(([name]) => name.startsWith(USER))
        .map(([name, value]) => [fieldOf(name), value]),
    ),
  }),
  write(headers, changes) {
    const named = Object.entries(changes).map(([name, value]) =>
      name === TYPE ? [name, value || headers[TYPE]] : [headerOf(name), value]
    );
    return withPairs(headers, Object.fromEntries(named));
  },
};

/** Omits the prefix of a user-defined header, unless the rest would name another header. */
function fieldOf(header: string): string {
  const name = header.slice(USER.length);
  return name === TYPE || name.startsWith(USER) ? header : name;
}

function headerOf(field: string): string {
  return field.startsWith(USER) ? field : USER + field;
}

function withPairs(pairs: Values, changes: Values): Values {
  return Object.fromEntries(listPairs({ ...pairs, ...changes }));
}
