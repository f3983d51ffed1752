import { isThisMachine } from "../../base/http/this_machine.ts";
import { RemoteError } from "./remote_error.ts";

/** Returns the error that forbids exchanging an encrypted object's plaintext with `origin`. */
export function findTransportError(origin: string): RemoteError | undefined {
  const { protocol, hostname } = new URL(origin);
  if (protocol === "https:" || isThisMachine(hostname)) return undefined;
  const message = "an encrypted object is not transferred over plain http: use an https URL";
  return new RemoteError("InsecureTransport", message);
}
