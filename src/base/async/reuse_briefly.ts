/** Returns a function that shares the result of `read` until `reuseMs` after it has arrived. */
export function reuseBriefly<T>(read: () => Promise<T>, reuseMs: number): () => Promise<T> {
  let result: Promise<T> | undefined;
  let expiresMs = 0;
  const onSettled = () => void (expiresMs = performance.now() + reuseMs);
  return () => {
    if (result !== undefined && performance.now() <= expiresMs) return result;
    expiresMs = Infinity;
    result = read();
    result.then(onSettled, onSettled);
    return result;
  };
}
