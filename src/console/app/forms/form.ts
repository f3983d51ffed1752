/**
 * A form shows some fields of a document that the server stores. It never builds a document from
 * its fields: it applies the user's changes to the server's document, and keeps everything else.
 *
 * Every form MUST be exported by a file of this folder, where the property test of forms finds it.
 */

/** The values of fields by name. In a change, `undefined` removes an entry of a list. */
export type Values = Readonly<Record<string, string | undefined>>;

export interface Form<Document> {
  /** The name that keeps this form's drafts apart from those of the document's other forms. */
  readonly id?: string;
  read(document: Document): Values;
  /** Applies values that differ from the document's. Throws if a value is invalid. */
  write(document: Document, changes: Values): Document;
}

export interface FormField<Document> {
  get(document: Document): string;
  set(document: Document, value: string): Document;
}

/** Returns a form whose fields are written in the order of their declaration. */
export function formOf<Document>(
  fields: Readonly<Record<string, FormField<Document>>>,
  id = "",
): Form<Document> {
  const entries = Object.entries(fields);
  return {
    id,
    read: (document) => Object.fromEntries(entries.map(([name, it]) => [name, it.get(document)])),
    write: (document, changes) =>
      entries.reduce((edited, [name, field]) => {
        const value = changes[name];
        return value === undefined ? edited : field.set(edited, value);
      }, document),
  };
}

/** Returns the document with the user's input. A value that equals the document's is skipped. */
export function applyInput<Document>(
  form: Form<Document>,
  document: Document,
  input: Values,
): Document {
  const values = form.read(document);
  return form.write(document, findChanges(values, { ...values, ...input }));
}

/** Returns the values that `after` has added, changed or removed. */
export function findChanges(before: Values, after: Values): Values {
  const old = new Map(Object.entries(before));
  const now = new Map(Object.entries(after));
  const names = [...old.keys(), ...now.keys()].filter((name) => old.get(name) !== now.get(name));
  return Object.fromEntries(names.map((name) => [name, now.get(name)]));
}

export function listPairs(values: Values): (readonly [name: string, value: string])[] {
  return Object.entries(values).flatMap(([name, value]) =>
    value === undefined ? [] : [[name, value] as const]
  );
}

export function isSame(a: unknown, b: unknown): boolean {
  return JSON.stringify(a) === JSON.stringify(b);
}
