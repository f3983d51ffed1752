/** Assembles the checks of a server's master keys, and `zs3 rekey`. */

import { diskFiles } from "../../base/disk/files.ts";
import type { Problem } from "../../base/problem.ts";
import { KeyAgreement } from "../../cluster/members/key_agreement.ts";
import { type RekeyReport, retireKey } from "../../jobs/maintenance/retire_key.ts";
import { changeKeyRecord, listAgreedKeys, withKeys } from "../../store/encryption/key_record.ts";
import type { Config } from "../config/config.ts";
import type { Deployment } from "../deployments/deployment.ts";
import { MissingKeys } from "./missing_keys.ts";

export interface ServerKeys extends AsyncDisposable {
  /** Runs the first checks. Call it when the store is ready. */
  start(): Promise<void>;
  /** Returns the problems of this node, and those of the whole cluster. */
  examine(isRoutine: boolean): Promise<{ own: Problem[]; shared: Problem[] }>;
  readonly retire: (name: string) => Promise<RekeyReport>;
}

export async function openServerKeys(config: Config, deployment: Deployment): Promise<ServerKeys> {
  const { store, cluster, cooperation: { keys: peers } } = deployment;
  const { dataDir } = config;
  const missing = new MissingKeys(store, config);
  await missing.record();
  const agreement = peers && new KeyAgreement({
    store,
    peers,
    agreed: listAgreedKeys(dataDir, store.masterKeys.all),
    // If this fails, the node learns the agreement from the others after a restart.
    save: (keys) =>
      changeKeyRecord(dataDir, diskFiles, (it) => withKeys(it, keys, "agreed")).catch(() => {}),
    onCompared: (ids) => missing.setMemberKeys(ids),
    listAbsent: () => missing.listAbsent(),
  });
  agreement?.enforce();
  return {
    async start() {
      const compared = agreement?.compare().then((answers) =>
        // The last node with a key may have stopped before this one joined.
        missing.recordRemote(answers.flatMap(({ keys }) => keys?.absent ?? []))
      );
      // The search continues in the background, and status reports its result.
      Promise.resolve(compared).then(() => missing.listProblems(false)).catch(() => {});
      if (store.masterKeys.all.length > 0) await compared;
    },
    async examine(isRoutine) {
      if (cluster?.isReady() === false) return { own: [], shared: [] };
      const address = cluster?.peers().find(({ id }) => id === cluster.id)?.address ?? "this node";
      // The comparison comes first, because it finds the keys that no member has any longer.
      const shared = await agreement?.listProblems(address) ?? [];
      return { own: await missing.listProblems(isRoutine), shared };
    },
    async retire(name) {
      const report = await retireKey(store, name, () => agreement?.checkBeforeRekey(name));
      await missing.listProblems(false);
      return report;
    },
    [Symbol.asyncDispose]: () => missing[Symbol.asyncDispose](),
  };
}
