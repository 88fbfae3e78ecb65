/**
 * The settings in which servers may differ, and which a restart may change while the data stay.
 * Each draw begins again from the seed's settings, so that a value moves in both directions.
 */
import { type Decisions, seededDraws, settle } from "../base/decisions/decisions.ts";
import { below, type Choice, pick, type Random, sample } from "../base/random.ts";
import type { Knobs } from "../kernel/knobs.ts";
import { smallValuesOf } from "./small-limits.ts";

type Values = { readonly [Name in keyof Knobs]?: readonly Knobs[Name][] };

const MAX_CHANGES = 20;
/** The shortest that a seed draws for a whole cluster. */
const MIN_ELECTION_MS = 600;

export function drawSettings(knobs: Knobs, random: Random): Partial<Knobs> {
  const all = Object.entries(changeableValues(knobs)) as [string, unknown[]][];
  const changed = sample(random, all, 1 + below(random, MAX_CHANGES));
  return {
    // Leases rest on it, so it is always drawn.
    electionMs: pick(random, electionTimeouts(knobs)),
    ...Object.fromEntries(changed.map(([name, values]) => [name, pick(random, values)])),
  };
}

/** The lease follows the election timeout. */
export function withSettings(knobs: Knobs, settings: Partial<Knobs>): Knobs {
  const leaseMs = (knobs.leaseMs * (settings.electionMs ?? knobs.electionMs)) / knobs.electionMs;
  return { ...knobs, leaseMs: Math.floor(leaseMs), ...settings };
}

/** What a server first starts with. A schedule names a difference as in `store 1/tickMs`. */
export function ownKnobs(decisions: Decisions, knobs: Knobs, server: string): Knobs {
  if (!knobs.unequalSettings) return knobs;
  const drawn = drawSettings(knobs, seededDraws(decisions, `knob/${server}`));
  const settled = Object.entries(drawn).map(([name, value]) => {
    const common = (knobs[name as keyof Knobs] ?? 0) as Choice;
    return [name, settle(decisions, `${server}/${name}`, value as Choice, common)] as const;
  });
  return withSettings(knobs, Object.fromEntries(settled) as Partial<Knobs>);
}

function electionTimeouts({ electionMs, heartbeatMs }: Knobs): readonly number[] {
  const leastMs = Math.min(Math.max(MIN_ELECTION_MS, 2 * heartbeatMs), electionMs);
  return [0.25, 0.5, 1, 2].map((times) => Math.max(leastMs, Math.floor(electionMs * times)));
}

export const changeableValues = (knobs: Knobs): Values => ({
  ...Object.fromEntries(
    Object.entries(smallValuesOf(knobs)).map(([path, values]) => [path, [0, ...values]]),
  ),
  electionMs: electionTimeouts(knobs),
  storeHeartbeatMs: [knobs.storeHeartbeatMs, 1.5 * knobs.storeHeartbeatMs],
  maxAppendBytes: [1, 4000, 1 << 20],
  maxApplyBytes: [1, 4000, 1 << 20],
  maxInflightMessages: [1, 8, 256],
  segmentBytes: [2000, 200_000, 1 << 20],
  sliceBytes: [200, 1 << 16],
  freezeLogBytes: [2000, 1 << 15, 1 << 24],
  memtableBytes: [2000, 1 << 15, 1 << 24],
  cacheBytes: [0, 1 << 20],
  memoryBytes: [1 << 21, 64 << 20],
  blockBytes: [64, 1 << 10, 1 << 14],
  restartInterval: [1, 16],
  compression: ["none", "lz4"],
  filterBits: [0, 10],
  tableBytes: [300, 1 << 13, 1 << 20],
  levelZeroTables: [1, 4, 8],
  levelBytes: [500, 1 << 14, 1 << 20],
  manifestBytes: [200, 1 << 13],
  retainedEntries: [0, 50, 500],
  chunkBytes: [1000, 1 << 16],
  batchBytes: [1, 1 << 16],
  placementCheckpointEntries: [5, 500],
  windowMs: [20, 3000],
  heartbeatMs: [50, 150].map((ms) => Math.min(ms, Math.floor(electionTimeouts(knobs)[0]! / 2))),
  maxInflightBytes: [500, 16 << 20],
  maxUncommittedBytes: [3000, 16 << 20],
  preallocateBytes: [0, 2048, 8192],
  reserveBytes: [0, 100_000],
  admittedBytesPerSecond: [10_000, 1 << 20],
  lineBytes: [0, 1 << 14],
  compressFrom: [1, 7],
  partitionBlocks: [2, 128],
  levelGrowth: [2, 10],
  compactions: [1, 4],
  compactionBytesPerSecond: [0, 1 << 18, 1 << 22],
  debtBytes: [1000, 1 << 24],
  idBatch: [1, 1000],
  inMemoryLocks: [true, false],
  pipelinedLocks: [true, false],
  lockWaitMs: [10, 1000],
  snapshotGiveUpMs: [1000, 5000],
  chunkRetryMs: [50, 500],
  sweepRecords: [1, 64],
  compactionFilter: [true, false],
  resolvedTs: [true, false],
  resolveMs: [50, 3000],
  regionHeartbeatMs: [200, 3000],
  regionEntries: [160, 1_000_000],
  spaceCheckMs: [200, 2000],
  readSliceWork: [1500, 256 << 10],
  hibernates: [true, false],
  hibernateMs: [100, 3000],
  ingestBytes: [1, 1 << 20],
  maxTombstones: [3, 1024],
  oneWayMerges: [true, false],
});
