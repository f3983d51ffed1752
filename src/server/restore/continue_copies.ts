/** Makes a server that was restored from its mirror the owner of the mirror and the S3 targets. */

import { SecretCipher } from "../../api/access/identities/secret_cipher.ts";
import { messageOf } from "../../base/errors.ts";
import type { ImportRun } from "../../jobs/import/import_report.ts";
import { SiteClients } from "../../jobs/replication/bucket/site_clients.ts";
import { statMark } from "../../jobs/replication/mirror/mirror_identity.ts";
import { listMirrorTargets } from "../../jobs/replication/mirror/server_files.ts";
import { allowOwner, findOwner } from "../../jobs/replication/targets/ownership.ts";
import {
  listServerTargets,
  type ServerTarget,
} from "../../jobs/replication/targets/server_target.ts";
import { ServerTargetStore } from "../../jobs/replication/targets/server_target_store.ts";
import type { Store } from "../../store/store.ts";
import type { Config } from "../config/config.ts";

export interface Succession {
  readonly config: Config;
  /** The mirror's path. */
  readonly from: string;
  readonly mirror: Store<unknown>;
  readonly store: Store<unknown>;
}

export async function continueCopies(
  succession: Succession,
  { account, print }: ImportRun,
): Promise<void> {
  const { config: { keyPairs, cluster }, from, mirror, store } = succession;
  // A backup may be much older than the targets, so it takes none of them over.
  if (statMark(from) === undefined) return;
  const cipher = new SecretCipher(keyPairs, cluster?.clusterSecret);
  // A mirror lists only the targets on S3 servers as its own.
  for (const server of await listServerTargets(mirror)) {
    try {
      using root = await new SiteClients(server.url, cipher).open(server);
      const owner = await findOwner(root);
      if (owner !== undefined) await allowOwner(store, server.id, owner);
      print(`the restored server continues the copy at ${server.url}`);
    } catch (error) {
      const remedy = "start the server, and run zs3 replication add --all --take-over";
      account.add(
        "leftOut",
        server.url,
        `this copy is not continued (${messageOf(error)}): ${remedy}`,
      );
    }
  }
  if (cluster !== undefined) return;
  const saved = await listMirrorTargets(mirror);
  const own = saved.length === 1 ? saved[0] : saved.find(({ url }) => url === from);
  if (own === undefined) {
    return print(`to continue the mirror, start the server and add ${from} as a target again`);
  }
  await addMirror(succession, own);
  print(`the restored server continues the mirror ${from}`);
}

/** Adds the mirror as a target for `--all`, with the options of `earlier`. */
export async function addMirror(
  { config, from, store }: Succession,
  earlier: ServerTarget,
): Promise<void> {
  const servers = new ServerTargetStore(store, new SecretCipher(config.keyPairs, undefined));
  if ((await servers.list()).some(({ url }) => url === from)) return;
  const rules = [{ prefix: "", copiesDeletions: true }];
  await servers.add({ ...earlier, url: from, accessKeyId: "", secretKey: "", rules });
}
