/** Runs the server's background jobs on simulated peers, with a webhook and a target in memory. */

import { silentLog } from "../../src/base/log.ts";
import { EventDelivery } from "../../src/jobs/events/delivery.ts";
import { Lifecycle } from "../../src/jobs/lifecycle.ts";
import { Quotas } from "../../src/jobs/quotas/quotas.ts";
import { Replication } from "../../src/copies/replication/replication.ts";
import { Scheduler } from "../../src/jobs/scheduler.ts";
import { expireUploads } from "../../src/jobs/upload_expiry.ts";
import { findObject } from "../../src/store/find_object.ts";
import type { OpenNode } from "./sim_cluster.ts";

export const ARCHIVE = "archive";
export const WEBHOOK_ARN = "arn:minio:sqs::sim:webhook";
const DAY_MS = 20_000;
const WEBHOOK = { name: "sim", url: "sim://webhook", token: undefined };
const TARGET = {
  bucket: ARCHIVE,
  url: "http://127.0.0.1/copy",
  region: "us-east-1",
  accessKeyId: "sim",
  secretKey: "sim",
  rules: [{ prefix: "", copiesDeletions: true }],
};
const CIPHER = {
  encrypt: (text) => Promise.resolve(text),
  decrypt: (text) => Promise.resolve({ text, isOutdated: false }),
};

/** Replaces `fetch` with the webhook until it is disposed of. */
export class SimJobs implements Disposable {
  /** The keys whose events the webhook has received. */
  readonly notified = new Set<string>();
  /** The content id of each key on the target. */
  readonly copies = new Map<string, string>();
  /** Delays the webhook's response, which lets the events queue up. */
  pause = () => Promise.resolve();
  readonly #opened = new DisposableStack();
  readonly #folder = Deno.makeTempDirSync();
  #starts = 0;

  constructor() {
    this.#opened.defer(() => Deno.removeSync(this.#folder, { recursive: true }));
    this.#opened.adopt(globalThis.fetch, (original) => globalThis.fetch = original);
    globalThis.fetch = async (_, { body }) => {
      await this.pause();
      this.notified.add(JSON.parse(body).Records[0].s3.object.key);
      return { ok: true };
    };
  }

  /** Adds the jobs to each node, as `openJobs` does in a server. */
  addTo(open: OpenNode): OpenNode {
    return async (parts, fail) => {
      const node = await open(parts, fail);
      node.peer.ready.then(() => this.#start(node.peer, parts.timers)).catch(fail);
      return node;
    };
  }

  [Symbol.dispose](): void {
    this.#opened.dispose();
  }

  #start(peer, timers): void {
    const { store, reads, store: { index, listeners } } = peer;
    const common = { store, timers, clock: timers, log: silentLog, region: TARGET.region };
    const sending = { ...common, isOwn: (bucket) => peer.isNearestReachableTo(bucket) };
    const expiring = { ...common, isOwn: (bucket) => peer.isNearestTo(bucket) };
    const events = new EventDelivery({ ...sending, index, listeners, webhooks: [WEBHOOK] });
    const replication = new Replication({ ...sending, cipher: CIPHER, declared: [TARGET] });
    const site = this.#openSite(store);
    replication.sites.of = () => site;
    const { copies } = replication;
    const lifecycle = new Lifecycle({ ...expiring, copies, dayMs: DAY_MS });
    const quotas = store.quotas = new Quotas({
      ...common,
      copies,
      folder: `${this.#folder}/${this.#starts++}`,
      fetchPeerReads: reads.ask.bind(reads),
      announce: reads.announce.bind(reads),
    });
    // Closes the tables. The rest of the disposal would wait for virtual time.
    this.#opened.defer(() => void quotas[Symbol.asyncDispose]());
    reads.own = (bucket, keys) => quotas.readsOf(bucket, keys);
    reads.onChanges = (bucket, changes) => quotas.notePeerChanges(bucket, changes);
    const jobs = [
      ["events", 500, (pass) => events.run(pass)],
      ["replication", 5_000, (pass) => replication.run(pass)],
      ["lifecycle", 10_000, (pass) => lifecycle.run(pass)],
      ["uploads", 60_000, (pass) => expireUploads({ ...expiring, ageMsMax: 300_000 }, pass)],
      ["quotas", 10_000, (pass) => quotas.run(pass)],
      ["caches", 5_000, (pass) => quotas.maintainCaches(pass)],
    ].map(([name, intervalMs, run]) => ({ name, intervalMs, run }));
    new Scheduler(jobs, common).start();
  }

  #openSite(store) {
    const findId = async (key) => (await findObject(store, { bucket: ARCHIVE, key }))?.meta.user.id;
    const copy = async (key, { mayDelete }) => {
      const id = await findId(key);
      if (id !== undefined) this.copies.set(key, id);
      else if (mayDelete) this.copies.delete(key);
      return { outcome: id === undefined ? "gone" : "copied", bytes: 0 };
    };
    const open = () => {
      const closing = new AbortController();
      return Promise.resolve({
        kind: "bucket",
        signal: closing.signal,
        copy,
        sharingLookups: (_keys, work) => work(),
        ping: () => Promise.resolve(),
        list: () => Promise.resolve({}),
        within: (_, work) => work,
        inspect: async ({ key }) => ({
          kind: await findId(key) === this.copies.get(key) ? "verified" : "missing",
        }),
        findExtras: () => Promise.resolve({ keys: [] }),
        [Symbol.dispose]: () => closing.abort(),
      });
    };
    return { open, update() {}, findProbe() {} };
  }
}
