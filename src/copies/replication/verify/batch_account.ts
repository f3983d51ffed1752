/** Enters the results of `zs3 replication verify` in an account, for the command and the status. */

import type { Account } from "../../../jobs/account.ts";
import type { VerifiedBatch } from "./verify_batch.ts";

type Difference = VerifiedBatch["differences"][number];

/** `enter` can print around each difference. `nameOf` gives a key its name in the account. */
export function enterBatch(
  account: Account,
  { differences, unverified, omissions = [], verified }: VerifiedBatch,
  nameOf: (key: string) => string,
  enter: (difference: Difference, add: () => void) => void = (_, add) => add(),
): void {
  for (const it of differences) enter(it, () => account.add("failed", nameOf(it.key), it.reason));
  for (const { key, reason } of unverified) account.add("notVerified", nameOf(key), reason);
  for (const { outcome, key, reason } of omissions) account.add(outcome, nameOf(key), reason);
  account.addVerified(verified);
}
