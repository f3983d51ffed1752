/** The replication settings, and the quorum arithmetic that records and blocks share. */

export interface QuorumTerms {
  /** The number of replicas that a block should have (`--replicas`). */
  readonly replicas: number;
  /** The number of nodes that must store a write before it is acknowledged (`--write-quorum`). */
  readonly writeQuorum: number;
  /** The minimum number of nodes that must respond to a read (`--read-quorum`). */
  readonly readQuorum: number;
}

/**
 * Returns how many of `nodes` may fail at the same time while every request still succeeds. Only
 * `writeQuorum` copies of the latest writes are certain to exist.
 */
export function failuresSurvived(
  terms: QuorumTerms,
  nodes: number,
  metadata: "peers" | "database",
): number {
  const written = writesNeeded(terms, nodes);
  const spare = nodes - (metadata === "peers" ? Math.max(written, terms.readQuorum) : written);
  return Math.max(0, Math.min(written - 1, spare));
}

/** Returns how many acknowledgements make a write durable when `voters` nodes count towards it. */
export function writesNeeded({ writeQuorum }: QuorumTerms, voters: number): number {
  return Math.max(1, Math.min(writeQuorum, voters));
}
