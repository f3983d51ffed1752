/** The scrub and the other background jobs of the server. */

import type { PassStatus, ScrubStatus } from "../../../../jobs/maintenance/integrity.ts";
import type { JobStatus } from "../../../../jobs/scheduler.ts";
import { client } from "../../api/client.ts";
import { Button } from "../../parts/button.tsx";
import { counted, formatBytes, formatCount } from "../../parts/format.ts";
import { notify } from "../../parts/notices.tsx";
import { RelativeTime } from "./time.tsx";
import { isRefusal } from "../../parts/use_polling.ts";
import { Table } from "../../parts/table.tsx";
import { Figure } from "../../parts/figure.tsx";

const PURPOSES: Readonly<Record<string, string>> = {
  "lifecycle": "Applies lifecycle rules",
  "upload expiry": "Removes abandoned uploads",
  "quotas": "Enforces bucket quotas",
  "caches": "Saves the last uses, and removes unused objects",
  "cache space": "Evicts from caches when their disk is nearly full",
  "clock": "Notices a wrong clock",
  "access logs": "Writes access logs to buckets",
  "replication": "Copies changes to other servers",
  "events": "Delivers event notifications",
  "read events": "Finds the buckets that report reads",
  "scrub": "Starts a scrub when one is due",
  "object repair": "Restores damaged objects",
  "indexing": "Adds existing files to the index",
  "hashing": "Hashes large files that were added by hand or lack the checksums for downloads",
  "catalog sweep": "Removes expired rows from the index",
  "block scan": "Deletes unreferenced blocks",
  "block repair": "Restores missing copies",
};

export function Scrub(
  { scrub, onStart }: { readonly scrub: ScrubStatus; readonly onStart: () => void },
) {
  const { running, lastPass, nextPass, damaged, damagedCount, repairedCount } = scrub;
  const start = async () => {
    try {
      const { isNew } = await (await client.command("scrub")).json();
      notify(isNew ? "The scrub has started." : "A scrub is already running.");
      onStart();
    } catch (error) {
      if (!isRefusal(error)) throw error;
      notify("Only an administrator from the server's configuration can start a scrub.", true);
    }
  };
  return (
    <section class="scrub">
      <header class="section-head">
        <h2>Scrub</h2>
        {client.session.sessionToken === undefined && <Button onPress={start}>Start scrub</Button>}
      </header>
      <p class="hint">A scrub reads the stored data and verifies its checksums.</p>
      <dl class="figures">
        <Figure
          name="Last scrub"
          value={lastPass === null ? "None yet" : <RelativeTime time={lastPass.ended} />}
          hint={lastPass && resultOf(lastPass)}
        />
        {running === null
          ? (
            <Figure
              name="Next scrub"
              value={nextPass === null ? "Not scheduled" : <RelativeTime time={nextPass} />}
            />
          )
          : <Figure name="Current scrub" value={`${running.percent}%`} hint={resultOf(running)} />}
        <Figure
          name="Damaged objects"
          value={damagedCount === 0 && lastPass === null ? "Unknown" : formatCount(damagedCount)}
          hint={`${formatCount(repairedCount)} repaired since the server started`}
        />
      </dl>
      {damaged.length > 0 && (
        <ul aria-label="Damaged objects">
          {damaged.map(({ bucket, key, versionId, found, reason, repairError }) => (
            <li key={`${bucket}/${key}/${versionId}`}>
              <strong>{bucket}/{key}</strong>
              {versionId !== null && ` (version ${versionId})`}, found{" "}
              <RelativeTime time={found} />: {reason}
              {repairError !== null && <p class="fault">Repair failed: {repairError}</p>}
            </li>
          ))}
          {damagedCount > damaged.length && (
            <li class="hint">and {formatCount(damagedCount - damaged.length)} more</li>
          )}
        </ul>
      )}
    </section>
  );
}

function resultOf({ bytes, found, account }: PassStatus): string {
  const counts = account === null
    ? "the number of verified items is unknown"
    : `${formatCount(account.verified)} verified, ${
      formatCount(account.notVerified)
    } not verified, ` +
      `${formatCount(account.leftOut)} left out, ${formatCount(account.failed)} failed`;
  return `${formatBytes(bytes)} read, ${counted(found, "problem")} found (${counts})`;
}

export function Jobs({ jobs }: { readonly jobs: readonly JobStatus[] }) {
  const rows = jobs.map(({ name, lastRun, backlog, lastError }) => ({
    Job: (
      <>
        <span class="job">{name}</span> <small>{PURPOSES[name]}</small>
        {lastError !== null && (
          <p class="fault">
            Last error <RelativeTime time={lastError.time} />: {lastError.message}
          </p>
        )}
      </>
    ),
    "Last run": lastRun === null ? "not yet" : <RelativeTime time={lastRun} />,
    Backlog: lastRun === null && backlog === 0 ? "unknown" : formatCount(backlog),
  }));
  return (
    <section class="jobs">
      <h2>Background jobs</h2>
      <Table columns={{ Job: "", "Last run": "number", Backlog: "number" }} rows={rows} />
    </section>
  );
}
