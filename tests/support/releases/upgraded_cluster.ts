/** Three nodes of an earlier release, whose objects a test checks across their upgrade. */

import { assertEquals } from "@std/assert";
import { NodeGroup } from "../cluster/node_group.ts";
import { emptyDatabase } from "../cluster/postgres.ts";
import { clientOf } from "../copies/whole_server.ts";

const ROOT = { accessKeyId: "minioadmin", secretAccessKey: "minioadmin" };

/** Starts peers, or nodes on `database`. No request is retried. */
export async function startOldCluster(main: string, database?: string) {
  if (database !== undefined) await emptyDatabase(database);
  const flagsOf = (index: number, port: number): string[] => {
    if (database !== undefined) return [`--index=${database}`];
    return index === 0 ? [] : [`--bootstrap=127.0.0.1:${port}`];
  };
  const group = await NodeGroup.start(3, flagsOf, main);
  const client = (index: number) => clientOf(`http://127.0.0.1:${group.port + index}`, ROOT);
  const keys: string[] = [];
  return Object.assign(group, {
    keys,
    /** Writes an object that occupies one unique block. */
    async put(index: number): Promise<void> {
      if (keys.length === 0) await client(index).must("PUT", "/bkt");
      const key = crypto.randomUUID();
      await client(index).must("PUT", `/bkt/${key}`, key.padEnd(5000));
      keys.push(key);
    },
    async assertServes(index: number, wanted = keys): Promise<void> {
      for (const key of wanted) {
        assertEquals((await client(index).must("GET", `/bkt/${key}`)).text, key.padEnd(5000));
      }
    },
  });
}
