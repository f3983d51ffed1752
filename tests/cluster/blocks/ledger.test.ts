// Tags: soak

/** Tests that garbage collection makes progress across restarts, and never frees a block early. */

import { assert, assertEquals } from "@std/assert";
import { isGarbage } from "../../../src/cluster/blocks/upkeep/block_visit.ts";
import { Leases } from "../../../src/cluster/blocks/ledger/leases.ts";
import { Ledger, openLedgerFile } from "../../../src/cluster/blocks/ledger/ledger.ts";
import { Upkeep } from "../../../src/cluster/blocks/upkeep/upkeep.ts";
import { Counters } from "../../../src/cluster/members/counters.ts";
import { firstAfter } from "../../sim/disk/block_references.ts";
import { TempDir } from "../../support/temp_dir.ts";

const DAY_MS = 86_400_000;
const GRACE_MS = 7 * DAY_MS;
const MANY = Deno.env.get("ZS3_TEST_EXHAUSTIVE") ? 110_000 : 1_200; // 0.3.0 tracked 100,000.

const hashOf = (number) => number.toString(16).padStart(64, "0");

/** One node with unreferenced blocks, a ledger on disk, and clocks that the test sets. */
class Node {
  wallMs = Date.UTC(2030, 0);
  referenced = new Set();

  static async open(kind, count = 1) {
    const node = new Node();
    node.temp = await TempDir.make();
    await Deno.mkdir(`${node.temp.path}/.index`);
    node.kind = kind;
    node.sorted = Array.from({ length: count }, (_, number) => hashOf(number));
    node.held = new Set(node.sorted);
    await node.restart();
    return node;
  }

  /** Starts the node again, without a flush. `whileStopped` may change the files. */
  async restart(whileStopped = () => {}) {
    this.database?.close();
    await whileStopped(`${this.temp.path}/.index/upkeep.db`);
    this.elapsedMs = 0;
    const timers = {
      now: () => this.wallMs,
      elapsed: () => this.elapsedMs,
      after: (_, callback) => (queueMicrotask(() => callback()), () => {}),
    };
    this.database = openLedgerFile(this.temp.path);
    const ledger = new Ledger(this.database, timers);
    this.leases = new Leases(ledger, GRACE_MS);
    const { held, referenced } = this;
    const list = (after, limit) => {
      const [start] = firstAfter(this.sorted, after, 1);
      const page = [];
      for (let n = parseInt(start, 16); n < this.sorted.length && page.length < limit; n++) {
        if (held.has(this.sorted[n])) page.push(this.sorted[n]);
      }
      return page;
    };
    this.upkeep = new Upkeep({
      ledger,
      timers,
      leases: this.leases,
      counters: new Counters(),
      rules: { isGarbage },
      gcGraceMs: GRACE_MS,
      recheckMs: 60_000,
      signal: new AbortController().signal,
      membership: { self: "self" },
      placement: { homes: () => ["self"], epoch: 1, isSettled: true },
      dht: { announce: () => {} },
      blocks: {
        has: (hash) => held.has(hash),
        list,
        remove: (hash) => Promise.resolve(void held.delete(hash)),
      },
      references: {
        find: (hashes) => Promise.resolve(new Set(hashes).intersection(referenced)),
        catchUp: () => Promise.resolve(),
        ...(this.kind === "peers" && { list: () => [] }),
      },
    });
    await this.upkeep.round();
  }

  /** Lets the node run for that long, and returns the number of blocks that are left. */
  async run(ms) {
    this.elapsedMs += ms;
    this.wallMs += ms;
    await this.upkeep.round();
    return this.held.size;
  }

  async [Symbol.asyncDispose]() {
    this.database.close();
    await this.temp[Symbol.asyncDispose]();
  }
}

for (const kind of ["peers", "PostgreSQL"]) {
  Deno.test(`ledger, ${kind}: all garbage is freed after one grace period, despite a restart`, async () => {
    await using node = await Node.open(kind, MANY);
    assertEquals(node.upkeep.waiting, MANY);
    assertEquals(await node.run(6 * DAY_MS), MANY);
    await node.restart();
    assertEquals([await node.run(DAY_MS - 1), node.upkeep.waiting], [MANY, MANY]);
    assertEquals([await node.run(1), node.upkeep.waiting], [0, 0]);
  });

  Deno.test(`ledger, ${kind}: a jump of the wall clock frees nothing`, async () => {
    await using node = await Node.open(kind);
    node.wallMs += 365 * DAY_MS;
    assertEquals(await node.run(DAY_MS), 1);
    await node.restart(() => node.wallMs += 365 * DAY_MS);
    assertEquals(await node.run(6 * DAY_MS - 1), 1);
    node.wallMs = 0;
    assertEquals(await node.run(1), 0);
  });

  for (const isFlushed of [true, false]) {
    Deno.test(`ledger, ${kind}: a lease survives a crash, flushed: ${isFlushed}`, async () => {
      await using node = await Node.open(kind);
      await node.run(6 * DAY_MS);
      node.leases.renew(hashOf(0));
      if (isFlushed) await node.run(0);
      await node.restart();
      assertEquals(await node.run(GRACE_MS - 1), 1);
      await node.run(1);
      assertEquals(await node.run(GRACE_MS), 0);
    });
  }

  for (const loss of ["deleted", "corrupt"]) {
    Deno.test(`ledger, ${kind}: a ${loss} file starts the grace period again`, async () => {
      await using node = await Node.open(kind);
      await node.run(6 * DAY_MS);
      await node.restart(async (path) => {
        if (loss === "deleted") return await Deno.remove(path);
        await Deno.writeFile(path, (await Deno.readFile(path)).fill(7, 4096));
      });
      assertEquals([await node.run(GRACE_MS - 1), await node.run(1)], [1, 0]);
    });
  }

  Deno.test(`ledger, ${kind}: a reference that came and went starts the grace period again`, async () => {
    await using node = await Node.open(kind);
    await node.run(6 * DAY_MS);
    node.upkeep.noteChange(hashOf(0));
    await node.run(0);
    await node.restart();
    assertEquals([await node.run(GRACE_MS - 1), await node.run(1)], [1, 0]);
  });

  Deno.test(`ledger, ${kind}: all leases survive a restart`, async () => {
    await using node = await Node.open(kind, MANY);
    for (const hash of node.sorted) node.leases.renew(hash);
    await node.run(DAY_MS);
    await node.restart();
    assert(node.sorted.every((hash) => node.leases.isLeased(hash)));
  });
}
