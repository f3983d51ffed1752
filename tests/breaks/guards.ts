/** Breaks of the checks that pause a drain, stop a node's start, or restrain a backup. */

import type { Break } from "./breaks.ts";

export const GUARDS: readonly Break[] = [
  {
    name: "a drain does not pause on a nearly full node",
    file: "cluster/blocks/exchange/local_blocks.ts",
    change: ['if (isShort) throw new S3Error("StorageFull");', ""],
    caughtBy: ["sim/scenarios.test.ts", "nearly full"],
  },
  {
    name: "a large repair takes all of the headroom",
    file: "cluster/blocks/exchange/local_blocks.ts",
    change: [" - this.#borrowedBytes", ""],
    caughtBy: ["cluster/peers/idle_work.test.ts", "a nearly full peer"],
  },
  {
    name: "a drain leaves no headroom for uploads",
    file: "base/disk/disk_reserve.ts",
    change: [" + this.#headroomBytes", ""],
    caughtBy: ["cluster/blocks/drain_room.test.ts", "a twentieth of the disk"],
  },
  {
    name: "a peer migrates beside an older member",
    file: "server/deployments/peers.ts",
    change: ["await rejectOlderMembers(config, dataDir, log);", ""],
    caughtBy: ["server/start_checks.test.ts", "beside an older member"],
  },
  {
    name: "the handshake accepts an older member",
    file: "cluster/transport/hello.ts",
    change: ["newest < ours.oldest", "false"],
    caughtBy: ["cluster/transport/parts.test.ts", "protocol compatibility"],
  },
  {
    name: "a peer accepts the view of an older member",
    file: "cluster/peers/membership/gossip.ts",
    change: ["refusal !== undefined", "false"],
    caughtBy: ["cluster/peers/cluster_id.test.ts", "whose view has the version"],
  },
  {
    name: "a node migrates PostgreSQL beside an older one",
    file: "cluster/postgres/index/schema.ts",
    change: ["if (version > 0) await refuseIfOldServersRun(database, oldest);", ""],
    caughtBy: ["cluster/postgres/postgres_schema.test.ts", "non-adjacent versions"],
  },
  {
    name: "a node starts beside one with another secret",
    file: "server/deployments/secret_check.ts",
    change: ["refusing.length === 0", "true"],
    caughtBy: ["server/start_checks.test.ts", "another secret"],
  },
  {
    name: "a backup deletes the user's BACKUP.old",
    file: "cli/commands/backup_directory.ts",
    change: [".zs3-replaced", ".old"],
    caughtBy: ["copies/setting_up/kept_files.test.ts", "the user's own backups"],
  },
  {
    name: "a backup deletes the user's BACKUP.partial",
    file: "cli/commands/backup_directory.ts",
    change: ["marker !== undefined", "true"],
    caughtBy: ["copies/setting_up/kept_files.test.ts", "the user's own backups"],
  },
  {
    name: "a backup takes the room that the server needs",
    file: "jobs/maintenance/backup_room.ts",
    change: ["SPARED_SHARE = 0.1", "SPARED_SHARE = 0"],
    caughtBy: ["copies/setting_up/backup_room.test.ts", "continues with a shorter --keep"],
  },
  {
    name: "a backup takes a file that is longer for one that has only grown",
    file: "jobs/maintenance/backup_files.ts",
    change: ["!await this.#stillHas(source, to, size)", "false"],
    caughtBy: ["copies/setting_up/same_disk_backup.test.ts", "is not saved torn"],
  },
  {
    name: "the hard links of an earlier backup stay links",
    file: "standalone/maintenance/previous_backup.ts",
    change: ["mayLink || !isSameFile(copy, live)", "true"],
    caughtBy: ["copies/setting_up/same_disk_backup.test.ts", "become copies"],
  },
];
