/**
 * Decides the next step of unsafe recovery from one report of every surviving store. A gap is a
 * range that no leader serves. The regions in the gaps are detached, new regions take over their
 * newest data, and the remaining detached replicas are destroyed. A quarantined replica reports
 * each of its intact and damaged ranges.
 */
import { EMPTY_KEY } from "../../base/bytes.ts";
import { gapsIn, intersecting } from "../../base/range-set.ts";
import { EVERYWHERE, type KeyRange } from "../../base/range.ts";
import { type ReplicaReport, ReplicaStatus } from "../../protocol/gen/recoverypb.ts";
import type { Observations } from "../catalog/recovery-state.ts";

export interface ReportedReplica extends ReplicaReport {
  readonly store: number;
}

/** The range of a new region, and the replica whose data it gets. */
export interface Replacement extends KeyRange {
  readonly source: ReportedReplica | undefined;
}

export interface RecoveryStep {
  readonly observations: Observations;
  readonly detach: readonly ReportedReplica[];
  readonly create: readonly Replacement[];
  readonly destroy: readonly ReportedReplica[];
  readonly isFinished: boolean;
}

export const noObservations = (): Observations => ({
  waitedMs: new Map(),
  gaps: [],
  isStopped: false,
});

/** A region with a surviving quorum gets this many election timeouts to serve by itself. */
const GRACE_ELECTIONS = 20;
/** And this much for each other such region, because stores wake hibernating ones gradually. */
const GRACE_PER_REGION_MS = 5;
const MAX_SOURCES_PER_ROUND = 1024;
const MAX_KEY_BYTES_PER_ROUND = 1 << 20;

export function planStep(
  replicas: readonly ReportedReplica[],
  before: Observations,
  elapsedMs: number,
  electionMs: number,
): RecoveryStep {
  const having = (status: ReplicaStatus): readonly ReportedReplica[] =>
    replicas.filter((replica) => replica.status === status);
  const detached = having(ReplicaStatus.DETACHED);
  const abandoned = regionsOf(detached);
  const leaders = having(ReplicaStatus.SERVING).filter(({ region }) => !abandoned.has(region));
  const served = regionsOf(leaders);
  const viable = regionsOf(having(ReplicaStatus.VIABLE));
  const gaps = gapsIn(EVERYWHERE, leaders);
  const isInGap = (range: KeyRange): boolean => intersecting(gaps, range).length > 0;
  const attached = replicas.filter(({ status }) => status !== ReplicaStatus.DETACHED);
  const running = regionsOf(attached.filter(isInGap));
  const waitedMs = new Map<number, number>();
  for (const region of running) {
    // A lagging replica of a served region catches up, or learns of its removal.
    if (served.has(region)) continue;
    // A round that has waited for a store does not show that elections fail.
    const ms = (before.waitedMs.get(region) ?? 0) + Math.min(elapsedMs, electionMs);
    if (
      viable.has(region) &&
      ms < GRACE_ELECTIONS * electionMs + GRACE_PER_REGION_MS * running.size
    )
      waitedMs.set(region, ms);
    else abandoned.add(region);
  }
  const detach = attached.filter(({ region }) => abandoned.has(region));
  const isStopped = running.size === 0 && detach.length === 0;
  // Stores report at different times, so one round can miss a region that is moving.
  const isConfirmed = isStopped && before.isStopped && areEqual(gaps, before.gaps);
  const sources = detached.filter(isInGap);
  const needed = new Set(sources.map(nameOf));
  return {
    observations: { waitedMs, gaps, isStopped },
    detach,
    create: isConfirmed ? limited(replacementsOf(gaps, sources)) : [],
    destroy: isConfirmed ? detached.filter((replica) => !needed.has(nameOf(replica))) : [],
    isFinished: isConfirmed && gaps.length === 0 && detached.length === 0,
  };
}

const nameOf = ({ store, region }: ReportedReplica): string => `${store}/${region}`;

const regionsOf = (replicas: readonly ReportedReplica[]): Set<number> =>
  new Set(replicas.map(({ region }) => region));

const areEqual = (a: readonly KeyRange[], b: readonly KeyRange[]): boolean =>
  a.length === b.length &&
  a.every(({ start, end }, i) => start === b[i]!.start && end === b[i]!.end);

/** Cuts the gaps wherever the best source changes. */
function replacementsOf(
  gaps: readonly KeyRange[],
  sources: readonly ReportedReplica[],
): readonly Replacement[] {
  const borders = new Set([...gaps, ...sources].flatMap(({ start, end }) => [start, end]));
  const slices = [...borders]
    .sort((a, b) => (a < b ? -1 : 1))
    .map((start, i, keys) => ({
      start,
      end: keys[i + 1] ?? EMPTY_KEY,
      holders: [] as ReportedReplica[],
    }))
    .filter((slice) => intersecting(gaps, slice).length > 0);
  for (const source of sources) {
    for (const { holders } of intersecting(slices, source)) holders.push(source);
  }
  const replacements: Replacement[] = [];
  for (const { start, end, holders } of slices) {
    const source = newestOf(holders.filter(({ damaged }) => !damaged)) ?? newestOf(holders);
    const last = replacements.at(-1);
    if (last?.end === start && last.source === source)
      replacements[replacements.length - 1] = { ...last, end };
    else replacements.push({ start, end, source });
  }
  return replacements;
}

/** The highest version names the last owner of a key. Its replicas compare as in an election. */
function newestOf(holders: readonly ReportedReplica[]): ReportedReplica | undefined {
  const [owner] = holders.toSorted((a, b) => b.version - a.version);
  return holders
    .filter(({ region }) => region === owner?.region)
    .sort((a, b) => b.lastTerm - a.lastTerm || b.lastIndex - a.lastIndex)[0];
}

/** The ranges of one source stay together: its store deletes what no new region takes. */
function limited(replacements: readonly Replacement[]): readonly Replacement[] {
  const taken = new Set<KeyRange | string>();
  let bytes = 0;
  return replacements.filter((replacement) => {
    const { start, end } = replacement;
    const source = replacement.source === undefined ? replacement : nameOf(replacement.source);
    if (taken.size < MAX_SOURCES_PER_ROUND && bytes < MAX_KEY_BYTES_PER_ROUND) taken.add(source);
    bytes += start.length + end.length;
    return taken.has(source);
  });
}
