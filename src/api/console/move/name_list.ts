const NAMES_MAX = 3;

/** Counts names, and retains the first few for a sentence. */
export class NameList {
  readonly #names: string[] = [];
  #count = 0;

  get count(): number {
    return this.#count;
  }

  get names(): readonly string[] {
    return this.#names;
  }

  add(name: string): void {
    if (++this.#count <= NAMES_MAX) this.#names.push(name);
  }

  toString(): string {
    const hidden = this.#count - this.#names.length;
    return this.#names.join(", ") + (hidden > 0 ? ` and ${hidden} more` : "");
  }
}
