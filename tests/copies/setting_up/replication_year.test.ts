// Tags: slow, soak, own-process

/** Lives through a year with the default settings, and compares both copies with a model. */

import { assert, assertEquals, assertMatch } from "@std/assert";
import { dirname } from "node:path";
import { DAY, HOUR, MINUTE, openAgingCopies, sum } from "../../support/copies/aging_copies.ts";
import { errorReply } from "../../support/copies/provider_quirks.ts";
import { withSeed } from "../../support/seed.ts";

const FILE_BYTES = 70_000;
const KEEP = 30 * DAY;
/** The longest time between two visits of the owner. */
const PAUSE_DAYS_MAX = Deno.env.get("ZS3_TEST_EXHAUSTIVE") ? 8 : 20;

class Year {
  files: Record<string, string> = {};
  /** The files at the end of each visit. No two visits are on the same day. */
  moments = [];
  /** The times at which content was replaced or removed. */
  endsMs = [];
  serial = 0;

  constructor(readonly world, readonly random) {}

  pick(items) {
    return items[this.random.below(items.length)];
  }

  newKey(): string {
    return `folder${this.random.below(3)}/file${this.serial++}`;
  }

  forget(key: string): void {
    if (key in this.files) this.endsMs.push(this.world.clock.now());
    delete this.files[key];
  }

  async write(key: string): Promise<void> {
    this.forget(key);
    const body = (this.files[key] = `text ${this.serial++}`).padEnd(FILE_BYTES);
    if (this.random.below(2)) await this.world.writeFile(key, body);
    else await this.world.server.must("PUT", `/photos/${key}`, body);
  }

  /** Edits, renames, deletes and creates one file each. */
  async work(): Promise<void> {
    const { server, folder, notice } = this.world;
    const keys = Object.keys(this.files);
    const [edited, moved, deleted] = [0, 1, 2].map(() =>
      keys.splice(this.random.below(keys.length), 1)[0]
    );
    await this.write(edited);
    await this.write(this.newKey());
    if (this.random.below(2)) await server.must("DELETE", `/photos/${deleted}`);
    else await Deno.remove(`${folder}/${deleted}`);
    const to = this.newKey();
    await Deno.mkdir(dirname(`${folder}/${to}`), { recursive: true });
    await Deno.rename(`${folder}/${moved}`, `${folder}/${to}`);
    this.files[to] = this.files[moved];
    for (const key of [deleted, moved]) this.forget(key);
    for (const key of [deleted, moved, to]) await notice(key);
  }

  async moment(...problems: string[]) {
    const { settle, clock } = this.world;
    await settle(...problems);
    clock.advance(MINUTE);
    const moment = { atMs: clock.now(), files: { ...this.files } };
    clock.advance(MINUTE);
    await settle(...problems);
    return moment;
  }

  async pass(days: number, ...problems: string[]): Promise<void> {
    const { clock } = this.world;
    // The daily work is due at 03:00.
    clock.advance(new Date(clock.now() + days * DAY).setHours(4) - clock.now());
    await this.world.settle(...problems);
  }

  async assertRestores({ atMs, files }, bucket = "photos"): Promise<void> {
    for (const from of this.world.copies) {
      assertEquals(await this.world.restore(from, bucket, atMs), files, from);
    }
  }

  /** Returns the moments that the copies must still have. */
  recent() {
    return this.moments.filter(({ atMs }) => atMs > this.world.clock.now() - KEEP + HOUR);
  }

  /** Waits until nothing is left that ended more than a day before --keep, and all is counted. */
  async assertBounded(): Promise<void> {
    const { clock, until, listStored, copies } = this.world;
    const earlier = this.endsMs.filter((ms) => ms > clock.now() - KEEP - DAY - HOUR).length;

    const current = Object.keys(this.files).length;
    await until(async ({ serverTargets }) =>
      (await listStored("photos")).every((files, index) => {
        const { past } = serverTargets.find(({ url }) => url === copies[index]);
        const content = sum(files.filter(({ size }) => size === FILE_BYTES));
        // The records take less than one file.
        return sum(files) < (current + earlier + 1) * FILE_BYTES &&
          content === current * FILE_BYTES + past.bytes;
      }), `at most ${earlier} earlier objects, all of them counted`);
  }
}

async function workWithWrongClock(year: Year, wrongMs: number) {
  const { world } = year;
  const setClock = async (ms: number) => {
    await world.stop();
    world.clock.wrongMs = ms;
    await world.start();
  };
  const before = await year.moment();
  const problems = wrongMs < 0 ? ["clock-behind"] : [];
  await setClock(wrongMs);
  const unchanged = await year.moment(...problems);
  await year.work();
  const changed = await year.moment(...problems);
  await setClock(0);
  if (wrongMs > 0) {
    await world.settle("clock-behind");
    assertMatch(await world.run("accept"), /^accepted.*the clock went back/);
  }
  await world.settle();
  const after = await year.moment();
  await year.pass(1);
  await year.work();
  await world.settle();
  for (const moment of [before, unchanged, after]) await year.assertRestores(moment);
  // Each file is either right or named.
  for (const from of world.copies) {
    const { files, output } = await world.tryRestore(from, "photos", changed.atMs);
    const keys = Object.keys({ ...files, ...changed.files });
    for (const key of keys.filter((key) => files[key] !== changed.files[key])) {
      assert(wrongMs > 0, `${key} at ${from}: ${output}`);
      assertMatch(output, new RegExp(`${key}: not verified: the server's clock was wrong`));
    }
  }
}

const EVENTS: Record<string, (year: Year) => Promise<void>> = {
  async "a restart"({ world }) {
    await world.stop();
    world.clock.advance(5 * MINUTE);
    await world.start();
  },
  "a clock that is ahead": (year) => workWithWrongClock(year, 40 * DAY),
  "a clock that is behind": (year) => workWithWrongClock(year, -400 * DAY),
  "a clock that is an hour behind": (year) => workWithWrongClock(year, -HOUR),
  async "a file that is saved and ruined within the hour"(year) {
    const key = year.pick(Object.keys(year.files));
    const saved = [];
    for (let count = 0; count < 4; count++) {
      await year.write(key);
      saved.push(await year.moment());
    }
    await year.assertRestores(saved[0]);
  },
  async "an outage of both copies"(year) {
    const { target, mirror, until, clock } = year.world;
    target.faults.add(() => Promise.resolve(errorReply(403, "AccessDenied")));
    await Deno.rename(mirror, `${mirror}.away`);
    await year.work();
    clock.advance(2 * DAY);
    await until(
      (it) => it.problemDetails.filter(({ kind }) => kind === "target-down").length === 2,
      "two alerts",
    );
    target.faults.clear();
    await Deno.rename(`${mirror}.away`, mirror);
  },
  async "a missing disk"(year) {
    const { folder, until, clock, notice } = year.world;
    await Deno.rename(folder, `${folder}.away`);
    await notice("any");
    await until(({ problems }) => /missing/.test(problems), "an alert");
    const before = await year.world.listStored("photos");
    clock.advance(35 * DAY);
    await until(
      ({ serverTargets }) => serverTargets.every((it) => /missing/.test(it.problems)),
      "two holds",
    );
    const contentOf = (files) => files.filter(({ size }) => size === FILE_BYTES).length;
    assertEquals((await year.world.listStored("photos")).map(contentOf), before.map(contentOf));
    await Deno.rename(`${folder}.away`, folder);
  },
  async "a mass change that nobody answers"(year) {
    const good = await year.moment();
    for (const key of Object.keys(year.files)) await year.write(key);
    await year.world.settle("mass-change");
    await EVENTS["a restart"](year);
    await year.world.settle("mass-change");
    await year.pass(45, "mass-change");
    await year.assertRestores(good);
    assertMatch(await year.world.run("accept", "photos"), /^accepted.*objects in photos/);
  },
  async "a full target"(year) {
    const { world } = year;
    for (let count = 0; count < 3; count++) {
      await year.work();
      await year.pass(1);
    }
    world.limitTarget(sum(await world.listRemote()) - 1);
    await year.write(year.pick(Object.keys(year.files)));
    await world.until(
      ({ problems }) => /filled its target|QuotaExceeded/.test(problems),
      "an alert",
    );
    const add = (keep: string) => world.run("add", "--all", `--to=${world.copies[1]}`, keep);
    assertMatch(await add("--keep=1h"), /for 1 hour deletes .* up to \d+ earlier objects/);
    await world.settle();
    world.target.faults.clear();
    await add("--keep=30d");
    year.moments = [];
  },
  async "a deleted bucket"(year) {
    const { server: { must }, until, listStored } = year.world;
    await must("PUT", "/project");
    await must("PUT", "/project/plan", "the plan");
    const { atMs } = await year.moment();
    await must("DELETE", "/project/plan");
    await year.moment();
    await must("DELETE", "/project");
    await until(
      ({ serverTargets }) => serverTargets.every((it) => it.past.deletedBuckets.length === 1),
      "its count",
    );
    await year.pass(28);
    await year.assertRestores({ atMs, files: { plan: "the plan" } }, "project");
    await year.pass(3);
    await until(async () => (await listStored("project")).flat().length === 0, "its expiry");
  },
};

Deno.test("both copies are still right after a year", (t) =>
  withSeed(import.meta.url, async (random) => {
    await using world = await openAgingCopies();
    const year = new Year(world, random);
    const endMs = world.clock.now() + 365 * DAY;
    await world.start();
    for (let count = 0; count < 24; count++) await year.write(year.newKey());
    await world.add();
    await world.settle();
    await year.pass(2);
    const visit = async (event: (year: Year) => Promise<void>) => {
      await year.pass(1 + random.below(PAUSE_DAYS_MAX));
      await year.assertBounded();
      await event(year);
      year.moments.push(await year.moment());
    };
    const check = async () => {
      await year.assertRestores(year.pick(year.recent()));
      await world.run("verify", "--all", "--read");
    };
    for (const names = Object.keys(EVENTS); names.length > 0;) {
      const [name] = names.splice(random.below(names.length), 1);
      const untilMs = endMs - (names.length + 1) * 34 * DAY;
      const hasPassed = await t.step(name, async () => {
        do await visit(() => year.work()); while (world.clock.now() < untilMs);
        await visit(EVENTS[name]);
        await check();
      });
      assert(hasPassed, name);
    }
    while (world.clock.now() < endMs) await visit(() => year.work());
    await check();
    // An object that a fast clock has dated needs its record until that date has expired.
    await year.pass(41);
    await year.work();
    await world.settle();
    await year.pass(32);
    await year.assertBounded();
    await world.until(
      async () =>
        !(await world.listStored("photos")).flat().some(({ key }) =>
          /\/(past|versions|keys)\//.test(key)
        ),
      "the expiry of all records",
    );
  }));
