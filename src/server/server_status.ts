/** Assembles the status document from the deployment, the background jobs and the certificate. */

import type { Status } from "../api/admin/status.ts";
import { VERSION } from "../base/version.ts";
import { findUnrepairedProblems } from "../jobs/maintenance/check_state.ts";
import type { BackgroundJobs } from "./background/background_jobs.ts";
import type { Deployment } from "./deployments/deployment.ts";
import {
  findExpiryMs,
  listCertificateProblems,
  type Validity,
} from "./ports/certificate_expiry.ts";

export interface StatusSources {
  readonly dataDir: string;
  readonly deployment: Deployment;
  readonly jobs: BackgroundJobs;
  /** The certificates in use. The list is empty without TLS. */
  readonly chain: readonly Validity[];
  readonly keyringProblem: string | undefined;
  readonly reloadProblem: string | undefined;
}

export async function readStatus(
  { dataDir, deployment, jobs, chain, keyringProblem, reloadProblem }: StatusSources,
): Promise<Status> {
  const status = await deployment.status();
  const replication = await jobs.replication.status();
  const expiryMs = findExpiryMs(chain);
  return {
    version: VERSION,
    ...(deployment.cluster && { nodeId: deployment.cluster.id }),
    ...status,
    ...replication,
    ...(expiryMs !== undefined && { certificateExpires: new Date(expiryMs).toISOString() }),
    jobs: [...jobs.scheduler.status(), ...status.jobs ?? []],
    scrub: jobs.integrity.status(),
    problems: [
      ...status.problems,
      ...listCertificateProblems(chain, Date.now()),
      ...replication.problems,
      ...jobs.quotas.listProblems(),
      keyringProblem,
      reloadProblem,
      ...jobs.integrity.listProblems(),
      findUnrepairedProblems(dataDir),
      ...jobs.events.listProblems(),
      ...jobs.scheduler.listProblems(),
    ].filter((problem) => problem !== undefined),
  };
}
