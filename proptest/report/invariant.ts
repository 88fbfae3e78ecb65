/**
 * Checks a user's invariant at each commit timestamp. That happens after the run, when no lock is
 * left: only then are all commits known, and the check cannot change the run.
 */
import { inRange, type Key } from "../../engine/base/bytes.ts";
import { DEFAULT_KEYSPACE, keyspaceRange, stripPrefix } from "../../engine/base/keyspace.ts";
import { EVERYWHERE } from "../../engine/base/range.ts";
import { physicalOf, Timestamp } from "../../engine/base/timestamp.ts";
import { Cluster } from "../../client/core/routing/cluster.ts";
import type { Snapshot } from "../../client/core/reads/snapshot.ts";
import { idOfName } from "../../engine/placement/keyspaces/keyspaces.ts";
import type { CompleteOptions } from "../../sim/frontends/proptest/options.ts";
import { archiveOf } from "../../sim/checkers/version-archive.ts";
import { firstKeyspace } from "../../sim/cluster/keyspaces.ts";
import { type ConnectedProcess, CONNECTION } from "../../sim/frontends/proptest/process.ts";
import type { World } from "../../sim/kernel/world.ts";
import type { Guard } from "../guard.ts";
import type { Activity } from "./activity.ts";
import { ArchivedSnapshot } from "./archived-snapshot.ts";
import { Recording } from "./recording.ts";
import { recordSnapshot } from "./transactions.ts";

export interface BrokenInvariant {
  readonly commitTs: bigint;
  readonly error: unknown;
  readonly reads: Activity;
}

export function problemOfInvariant(given: unknown, options: CompleteOptions): string | undefined {
  if (given === undefined) return undefined;
  if (typeof given !== "function") return "invariant must be a function of a snapshot";
  if (!options.ttl || options.keyspace.length > 0) return undefined;
  return "invariant needs transactions, which the option ttl turns off; use the option keyspace instead";
}

/** Checks the commits from `fromTs` on, as code of `process`, and returns the first failure. */
export async function checkInvariant(
  invariant: (snapshot: Snapshot) => unknown,
  world: World,
  fromTs: bigint,
  guard: Guard,
  process: ConnectedProcess,
): Promise<BrokenInvariant | undefined> {
  const archive = archiveOf(world);
  const cluster = clusterOf(world, process);
  const { start, end } = cluster.keys.regionRange(EVERYWHERE);
  const commits = archive.commitsByTs.filter(({ encoded }) => inRange(encoded, start, end));
  const all = [...new Set(commits.map(({ commitTs }) => commitTs))];
  const first = all.findLastIndex((commitTs) => commitTs <= fromTs);
  let current: Omit<BrokenInvariant, "error"> | undefined;
  let failure: { readonly error: unknown } | undefined;
  const checkAll = async (): Promise<void> => {
    for (const commitTs of all.slice(Math.max(0, first))) {
      const snapshot = new ArchivedSnapshot(archive, cluster, Timestamp(commitTs));
      current = { commitTs, reads: recordSnapshot(new Recording(world), process.name, snapshot) };
      const nowMs = (): number => physicalOf(snapshot.timestamp);
      const holds = await guard.within({ ...process, nowMs }, () => invariant(snapshot));
      if (holds === false) throw new Error("it returned false");
    }
    current = undefined;
  };
  guard.toEnd(checkAll).catch((error: unknown) => void (failure = { error }));
  // The snapshots answer at once, so all checks end within one turn of the event loop.
  await guard.drain(() => 0);
  if (current === undefined) return undefined;
  failure ??= { error: new Error("it waits for something other than its snapshot") };
  return { ...current, ...failure };
}

/** Has the keys of the process's `txn`, without asking PD for the id of its keyspace. */
function clusterOf(world: World, process: ConnectedProcess): Cluster {
  const { ports: own, endpoints } = process[CONNECTION];
  const ports = { ...own, observer: undefined };
  const name = firstKeyspace(world);
  if (name === undefined) return new Cluster(ports, endpoints, "transactional");
  const { start, end } = keyspaceRange(
    "transactional",
    name === DEFAULT_KEYSPACE ? 0 : idOfName(name),
  );
  const add = (key: Key): Key => (start + key) as Key;
  const keys = { add, strip: (key: Key) => stripPrefix(start, key), end };
  return new Cluster({ ...ports, keys }, endpoints, "transactional");
}
