/** Shows one replication target with its state, rules and failures. */

import type { ComponentChildren } from "preact";
import type { ServerTargetReport } from "../../../../copies/replication/server/server_report.ts";
import type { TargetReport } from "../../../../copies/replication/sync/target_report.ts";
import type { CheckReport } from "../../../../copies/replication/targets/check.ts";
import type { ReplicationRule } from "../../../../store/rules/replication_targets.ts";
import { client } from "../../api/client.ts";
import { readRules, removeRule } from "../../api/replication.ts";
import { ConsequenceDialog } from "../../parts/consequence_dialog.tsx";
import { ConfirmButton, DialogButton } from "../../parts/dialog.tsx";
import { Figure } from "../../parts/figure.tsx";
import {
  counted,
  formatBytes,
  formatCount,
  formatDateTime,
  formatKeep,
  formatMoment,
  formatSeconds,
} from "../../parts/format.ts";
import { useShownAs } from "../../parts/use_shown.ts";
import { Problems } from "../status/problem_card.tsx";
import { SheetDialog } from "./sheet_dialog.tsx";
import { VerifyDialog } from "./verify_dialog.tsx";

const STATES: Readonly<Record<TargetReport["state"], string>> = {
  current: "Up to date",
  unknown: "Unknown",
  copying: "Copying",
  behind: "Catching up",
  down: "Interrupted",
  off: "No enabled rule",
};

const RESULTS: Readonly<Record<CheckReport["result"], string>> = {
  passed: "Passed",
  incomplete: "Incomplete",
  unreachable: "Could not reach the copy",
  failed: "Failed",
};

const EXTENTS: Readonly<Record<CheckReport["kind"], string>> = {
  verify: "hashes only",
  read: "all content",
  drill: "a sample",
  restore: "the restored files",
};

interface TargetCardProps {
  readonly target: TargetReport;
  /** Whether the user may remove the target. */
  readonly canChange: boolean;
  readonly onChange: () => void;
}

export function TargetCard({ target, canChange, onChange }: TargetCardProps) {
  const { bucket, failures, failedObjects } = target;
  const buckets = [target];
  return (
    <Card
      {...{ target, buckets, bucket, onChange }}
      canChange={canChange && !target.serverTargetId}
    >
      {target.currentAsOf && <p class="hint">Current as of {target.currentAsOf}</p>}
      {target.searchNote && <p class="hint">Files: {target.searchNote}</p>}
      <Problems problems={target.problemDetails} onChange={onChange} />
      {failures.length > 0 && (
        <details>
          <summary>
            Failed objects
            {failures.length < failedObjects && ` (the first ${formatCount(failures.length)})`}
          </summary>
          {failures.map(({ key, reason }) => (
            <p key={key}>
              <code>{key}</code> {reason}
            </p>
          ))}
        </details>
      )}
      <RuleList target={target} onChange={onChange} />
    </Card>
  );
}

interface ServerTargetCardProps extends Omit<TargetCardProps, "target"> {
  readonly server: ServerTargetReport;
  /** The targets of the buckets that this target receives. */
  readonly buckets: readonly TargetReport[];
}

export function ServerTargetCard({ server, buckets, canChange, onChange }: ServerTargetCardProps) {
  const { url, savedAt, excluded, included } = server;
  const facts = {
    Buckets: counted(server.buckets, "bucket"),
    ...(/^https?:/.test(url) && { "Users and settings copied": formatTime(savedAt) }),
  };
  return (
    <Card target={server} {...{ buckets, facts, canChange, onChange }}>
      <Problems problems={server.problemDetails} onChange={onChange} />
      <p>
        All buckets except caches{excluded.length > 0 && ` and ${excluded.join(", ")}`}
        {included.length > 0 && `, but including ${included.join(", ")}`}
        {!server.past && `, ${server.copiesDeletions ? "with" : "without"} deletions`}
        {server.isEncrypted && ", encrypted"}
      </p>
      {server.isEncrypted && canChange && (
        <DialogButton dialog={<SheetDialog id={server.id} />}>Recovery sheet</DialogButton>
      )}
    </Card>
  );
}

interface CardProps extends Omit<TargetCardProps, "target"> {
  readonly target: TargetReport | ServerTargetReport;
  /** The source bucket. A target for the whole server has none. */
  readonly bucket?: string;
  /** The reports of the buckets that the target receives. */
  readonly buckets: readonly TargetReport[];
  readonly facts?: Readonly<Record<string, string>>;
  readonly children: ComponentChildren;
}

/** Renders the heading, the button and the facts that every kind of target has. */
function Card({ target, bucket, buckets, facts, canChange, onChange, children }: CardProps) {
  const { id, url, isDeclared } = target;
  const hasSettings = bucket === undefined || !/^https?:/.test(url);
  const query = bucket === undefined ? { all: "true", id } : { bucket, id };
  const remove = () => client.command("replication/remove", undefined, { query }).then(onChange);
  const shown = Object.entries({ ...factsOf(target, buckets), ...facts });
  const drillNote = buckets.find((it) => it.drillNote)?.drillNote;
  const verify = <VerifyDialog {...{ url, hasSettings, buckets, onChange }} />;
  return (
    <article class="target">
      <header class="section-head">
        <h3>{url}</h3>
        {canChange && <DialogButton icon="check" dialog={verify}>Verify…</DialogButton>}
        {canChange && !isDeclared && (
          <ConfirmButton
            icon="trash"
            label={`Remove the target ${url} of ${bucket ?? "the server"}`}
            question="Remove the target?"
            onConfirm={remove}
          >
            {bucket === undefined
              ? `The server will no longer be copied to ${url}. The copy there is kept.`
              : `Changes to ${bucket} will no longer be copied to ${url}. The objects there are kept.`}
          </ConfirmButton>
        )}
      </header>
      {isDeclared && <p class="hint">This target is set in the server's configuration.</p>}
      <dl>
        {shown.map(([name, value]) => <Figure key={name} {...{ name, value }} />)}
      </dl>
      {target.lastCheck?.reason && <p class="hint">Last check: {target.lastCheck.reason}</p>}
      {drillNote && <p class="hint">Last restore drill: {drillNote}</p>}
      {children}
    </article>
  );
}

function factsOf(target: CardProps["target"], buckets: CardProps["buckets"]) {
  const { state, past, bytesPerSecond, timetable } = target;
  const sum = (valueOf: (report: TargetReport) => number | undefined) =>
    buckets.reduce((total, report) => total + (valueOf(report) ?? 0), 0);
  const failed = sum((it) => it.failedObjects);
  const copied = sum((it) => it.copiedObjects);
  const done = sum((it) => it.firstCopy?.bytes);
  const total = sum((it) => it.firstCopy?.totalBytes);
  return {
    State: state === "current" && failed > 0 ? "Incomplete" : STATES[state],
    ...(total > 0 && { "First copy": `${formatBytes(done)} of ${formatBytes(total)}` }),
    "Reaches back to": past ? formatTime(past.reachesBackTo) : "Keeps no past",
    "Last check": describeCheck(target),
    ...(past && {
      "Keeps states for": formatKeep(target.keepMs ?? 0),
      "Size, counted daily": past.storedBytes ? formatBytes(past.storedBytes) : "Not yet",
      "Earlier states": `${counted(past.objects, "state")}, ${formatBytes(past.bytes)}`,
    }),
    Lag: formatSeconds(buckets.reduce((max, { lagSeconds }) => Math.max(max, lagSeconds), 0)),
    Backlog: counted(sum((it) => it.backlog), "change"),
    Failed: counted(failed, "object"),
    Copied: `${counted(copied, "object")}, ${formatBytes(sum((it) => it.copiedBytes))}`,
    ...(bytesPerSecond && { Limit: timetable ?? `${formatBytes(bytesPerSecond)}/s` }),
  };
}

function describeCheck({ lastCheck, hasFailedDrill }: CardProps["target"]): string {
  if (!lastCheck) return hasFailedDrill ? "Failed" : "None yet";
  const { at, kind, result } = lastCheck;
  const extent = result === "passed" ? `, ${EXTENTS[kind]}` : "";
  const earlier = hasFailedDrill && result !== "failed" ? ". An earlier failure stands" : "";
  return `${RESULTS[result]}: ${formatDateTime(new Date(at))}${extent}${earlier}`;
}

function formatTime(time?: string | null): string {
  return time ? formatMoment(new Date(time)) : "Not yet";
}

/** Lists the rules. A target's only rule is removed together with the target. */
function RuleList(props: Omit<TargetCardProps, "canChange">) {
  const { rules, overriddenRules, isDeclared } = props.target;
  return (
    <ul class="rules">
      {rules.map((rule) => (
        <li key={rule.id}>
          <span>
            {describe(rule)}
            {overriddenRules?.includes(rule.id) && " (overridden by a rule above)"}
          </span>
          {rules.length > 1 && !isDeclared && (
            <DialogButton
              kind="quiet"
              icon="trash"
              label={`Remove the rule: ${describe(rule)}`}
              dialog={<RemoveRuleDialog {...props} rule={rule} />}
            />
          )}
        </li>
      ))}
    </ul>
  );
}

function RemoveRuleDialog(props: Omit<TargetCardProps, "canChange"> & { rule: ReplicationRule }) {
  const { target: { bucket, id, url, rules }, onChange } = props;
  const { state = rules, confirm } = useShownAs(rules, () => readRules(bucket, id));
  const rule = state.find((it) => it.id === props.rule.id) ?? props.rule;
  const plan = { action: "removeRule", bucket, url, id: rule.id } as const;
  const submit = () => confirm().then(() => removeRule(bucket, rule)).then(onChange);
  return (
    <ConsequenceDialog title="Remove the rule?" action="Remove" planned={plan} onConfirm={submit}>
      <p class="key">{describe(rule)}</p>
      <p>Objects that only this rule selects will no longer be copied to {url}.</p>
      <p>The removal itself deletes nothing there.</p>
    </ConsequenceDialog>
  );
}

function describe({ prefix, copiesDeletions, isEnabled }: ReplicationRule): string {
  const objects = prefix === "" ? "All objects" : `Keys that start with ${prefix}`;
  const deletions = copiesDeletions ? "with deletions" : "without deletions";
  return `${objects}, ${deletions}${isEnabled ? "" : " (disabled)"}`;
}
