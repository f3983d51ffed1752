/** Shows one replication target with its state, rules and failures. */

import type { ComponentChildren } from "preact";
import type { ServerTargetReport } from "../../../../jobs/replication/server/server_report.ts";
import type { TargetReport } from "../../../../jobs/replication/target_report.ts";
import type { ReplicationRule } from "../../../../store/rules/replication_targets.ts";
import { removeRule } from "../../api/replication.ts";
import { useClient } from "../../parts/client_context.ts";
import { ConfirmButton } from "../../parts/confirm_button.tsx";
import {
  counted,
  formatBytes,
  formatCount,
  formatDateTime,
  formatSeconds,
} from "../../parts/format.ts";

export const STATES: Readonly<Record<TargetReport["state"], string>> = {
  current: "Up to date",
  unknown: "Unknown",
  copying: "Copying",
  behind: "Catching up",
  down: "Interrupted",
  off: "No enabled rule",
};

export interface TargetCardProps {
  readonly target: TargetReport;
  /** Whether the user may remove the target. */
  readonly canChange: boolean;
  readonly onChange: () => void;
}

export function TargetCard({ target, canChange, onChange }: TargetCardProps) {
  const { bucket, state, problems, failures, failedObjects } = target;
  const hasFailed = state === "current" && failedObjects > 0;
  const facts = {
    State: hasFailed ? "Incomplete" : STATES[state],
    Lag: formatSeconds(target.lagSeconds),
    Backlog: counted(target.backlog, "change"),
    Failed: counted(failedObjects, "object"),
    Copied: `${counted(target.copiedObjects, "object")}, ${formatBytes(target.copiedBytes)}`,
  };
  return (
    <Card {...{ target, facts, bucket, onChange }} canChange={canChange && !target.serverTargetId}>
      {target.drillNote && <p class="hint">Last restore drill: {target.drillNote}</p>}
      {target.searchNote && <p class="hint">Files: {target.searchNote}</p>}
      {problems.map((text, at) => <p key={at} class="problem">{text}</p>)}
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

interface CardProps extends Omit<TargetCardProps, "target"> {
  readonly target: TargetReport | ServerTargetReport;
  /** The source bucket. A target for the whole server has none. */
  readonly bucket?: string;
  readonly facts: Readonly<Record<string, string>>;
  readonly children: ComponentChildren;
}

/** Renders the heading, the button and the facts that every kind of target has. */
export function Card({ target, bucket, facts, canChange, onChange, children }: CardProps) {
  const { id, url, isDeclared, provedAt, bytesPerSecond } = target;
  const client = useClient();
  const query = bucket === undefined ? { all: "true", id } : { bucket, id };
  const remove = () => client.command("replication/remove", undefined, { query }).then(onChange);
  const allFacts = {
    ...facts,
    "Proved restorable": provedAt ? formatDateTime(new Date(provedAt)) : "Not yet",
    ...(bytesPerSecond && { Limit: `${formatBytes(bytesPerSecond)}/s` }),
  };
  return (
    <article class="target">
      <header class="section-head">
        <h3>{url}</h3>
        {canChange && !isDeclared && (
          <ConfirmButton
            icon="trash"
            label={`Remove the target ${url} of ${bucket ?? "the server"}`}
            question="Remove the target?"
            action="Remove"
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
        {Object.entries(allFacts).map(([name, text]) => (
          <div key={name}>
            <dt class="hint">{name}</dt>
            <dd>{text}</dd>
          </div>
        ))}
      </dl>
      {children}
    </article>
  );
}

/** Lists the rules. A target's only rule is removed together with the target. */
function RuleList(
  { target: { bucket, url, rules, isDeclared }, onChange }: Omit<TargetCardProps, "canChange">,
) {
  const client = useClient();
  const remove = async (rule: ReplicationRule) => {
    await removeRule(client, bucket, rule);
    onChange();
  };
  return (
    <ul class="rules">
      {rules.map((rule) => (
        <li key={rule.id}>
          <span>{describe(rule)}</span>
          {rules.length > 1 && !isDeclared && (
            <ConfirmButton
              icon="trash"
              label={`Remove the rule: ${describe(rule)}`}
              question="Remove the rule?"
              action="Remove"
              onConfirm={() => remove(rule)}
            >
              Objects that only this rule selects will no longer be copied to{" "}
              {url}. The objects there are kept.
            </ConfirmButton>
          )}
        </li>
      ))}
    </ul>
  );
}

function describe({ prefix, copiesDeletions, isEnabled }: ReplicationRule): string {
  const objects = prefix === "" ? "All objects" : `Keys that start with ${prefix}`;
  const deletions = copiesDeletions ? "with deletions" : "without deletions";
  return `${objects}, ${deletions}${isEnabled ? "" : " (disabled)"}`;
}
