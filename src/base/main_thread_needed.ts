/**
 * Thrown on a worker, before anything has changed, to forward the request to the main thread. If
 * the body has been read already, the client is asked to retry instead.
 */
export class MainThreadNeeded extends Error {
  constructor() {
    super("the main thread has to answer this");
    this.name = "MainThreadNeeded";
  }
}

/**
 * A shared instance, because capturing a stack trace for each throw is slow. It is created on first
 * use, because an error at the top level makes V8 parse the whole bundle again.
 */
let needed: MainThreadNeeded | undefined;

export function needMainThread(): never {
  throw needed ??= new MainThreadNeeded();
}

/** `await` probes every value for `then`. */
const UNLISTED = new Proxy({}, {
  get: (_, name) => name === "then" ? undefined : needMainThread(),
});

/** Returns `members` as a `T` whose other members throw MainThreadNeeded when they are accessed. */
export function onlyListed<T>(members: Partial<T>): T {
  return Object.setPrototypeOf(members, UNLISTED);
}
