/**
 * Lets the steps of one operation share their lookups. While a name is held, the client sends each
 * kind of lookup for it once, and again only after it has written that name itself.
 */

import type { RemoteRequest } from "./permissions.ts";
import { RemoteError } from "./remote_error.ts";
import { bufferedResponse, type StreamedResponse } from "./response_body.ts";

/** The answers for one name. A write replaces the object, which discards the lookups in flight. */
interface Answers {
  absence?: RemoteError;
  head?: Pick<StreamedResponse, "status" | "headers">;
}

/** Returns true if a listing has shown that the object is absent. */
export type AbsenceCheck = () => Promise<boolean>;

interface Held {
  holders: number;
  answers: Answers;
  readonly isAbsent: AbsenceCheck;
}

/** A shared instance, because capturing a stack trace for each new key is slow. */
const UNLISTED = new RemoteError("NoSuchKey", "the object is not listed", { status: 404 });

export class HeldReads {
  readonly #held = new Map<string, Held>();

  hold(name: string, isAbsent: AbsenceCheck): Disposable {
    const held = this.#held.getOrInsert(name, { holders: 0, answers: {}, isAbsent });
    held.holders++;
    return { [Symbol.dispose]: () => void (--held.holders === 0 && this.#held.delete(name)) };
  }

  /** Remembers only the absence of an object and the response to a HEAD, but no body. */
  async answer(
    { method, key = "", query = {}, headers = {}, isUnshared }: RemoteRequest,
    send: () => Promise<StreamedResponse>,
  ): Promise<StreamedResponse> {
    const held = this.#held.get(key);
    if (held === undefined || isUnshared) return await send();
    if (method !== "GET" && method !== "HEAD") return await send().finally(() => held.answers = {});
    if (Object.values(query).some((it) => it !== undefined)) return await send();
    const { answers } = held;
    if (answers.absence !== undefined) throw answers.absence;
    // Only this header makes a response describe the whole object.
    const isDescription = method === "HEAD" && "x-amz-checksum-mode" in headers;
    if (isDescription && answers.head !== undefined) return bufferedResponse(answers.head);
    try {
      if (await held.isAbsent()) throw UNLISTED;
      const response = await send();
      if (isDescription) answers.head = { status: response.status, headers: response.headers };
      return response;
    } catch (error) {
      const isAbsent = error instanceof RemoteError && error.status === 404 && !error.isRetryable;
      if (isAbsent) answers.absence = error;
      throw error;
    }
  }
}
