/**
 * What the directories `RELEASE/cluster` hold: three members and three stores that were killed with
 * work unfinished. `make-clusters.ts` wrote them, with the real releases.
 *
 * * The member `pd3` has no checkpoint, and lacks the last 1,000 entries. The others have one.
 * * One store lacks `LATE_PAIRS`.
 * * Since 0.2.0, the data is in a keyspace, and `pd3` also lacks the move of its safe point. The
 *   lagging store has missed the ingestion of `IMPORTED`, and a merge is prepared.
 * * Since 0.3.0, the lagging store also lacks the tables and the entry that ingest `UPLOADED`.
 */
import { fileURLToPath } from "node:url";
import type { Node, Nodes } from "../../../bench/cluster/nodes.ts";
import { type Release, RELEASES } from "../../../bench/released.ts";
import { KEYSPACE } from "./fixture.ts";

type Pairs = readonly (readonly [string, string])[];

export const CLUSTER_RELEASES: readonly Release[] = ["0.1.0", "0.2.0", "0.3.0", "0.8.0"];

export const MEMBER_NAMES: readonly string[] = ["pd1", "pd2", "pd3"];

export const clusterFixtureOf = (release: Release): string =>
  fileURLToPath(new URL(`../../../../test/fixtures/releases/${release}/cluster`, import.meta.url));

const pairsOf = (prefix: string, count: number): Pairs =>
  Array.from({ length: count }, (_, i) => [`${prefix}/${100 + i}`, `${prefix} ${i}`]);

/** The regions of these two prefixes are being merged. */
export const MERGED_PAIRS: Pairs = [...pairsOf("m", 10), ...pairsOf("n", 10)];
export const LATE_PAIRS: Pairs = pairsOf("late", 20);
export const IMPORTED: Pairs = pairsOf("imported", 10);
/** These are raw keys. */
export const UPLOADED: Pairs = pairsOf("uploaded", 10);

/** `facts.json` */
export interface ClusterFacts {
  readonly clusterId: number;
  readonly laggingStore: string;
  /** Since 0.2.0. The safe point is in decimal. */
  readonly keyspace?: { readonly id: number; readonly safePoint: string };
}

/** Creates the nodes of a release's cluster. `storeToml` is added to the stores' files. */
export async function clusterNodes(
  nodes: Nodes,
  release: Release,
  storeToml: string = "",
): Promise<{ members: Node[]; stores: Node[] }> {
  const hasKeyspaces = RELEASES[release].level >= 2;
  const preAlloc = hasKeyspaces ? `[keyspace]\npre-alloc = ["${KEYSPACE}"]\n` : "";
  const members = await nodes.founders(MEMBER_NAMES, `[gc]\nenable = false\n${preAlloc}`);
  const toml = `[storage]\n${hasKeyspaces ? "api-version = 2" : "enable-ttl = false"}\n${storeToml}`;
  const stores = await Promise.all(
    ["s1", "s2", "s3"].map((one) => nodes.store(one, members, toml)),
  );
  return { members, stores };
}
