/**
 * Draws the faults of a run, without knowing how many requests its program will send
 * (docs/design/testing-programs.md#drawing).
 */
import { baseOf, type Decisions, seededDraws } from "../../../base/decisions/decisions.ts";
import { CERTAIN, chance, pick, pickWeighted, quickRandom } from "../../../base/random.ts";
import type { CallFaultName } from "../faults.ts";
import { isWrite } from "./catalog.ts";
import { type AimedFault, choicesOf, faultOf, OVERLAP, OVERTAKEN, type Target } from "./choices.ts";
import { type AllowsExcess, EXCESS_FACTOR } from "./excess.ts";
import { LockWaits } from "./lock-waits.ts";
import { FREQUENT, type Profile, Recovery, retryDivisor } from "./rates.ts";
import { increment } from "./targets.ts";

/** Decides whether a request has a fault. */
export type Draw = (target: Target) => AimedFault | undefined;

/** A crash or a pause keeps a process from its later calls, so most runs have few. */
const RARE: readonly Profile[] = [
  [0.6, 0.4],
  [0.25, 0.5],
  [0.15, 0.4],
  [1, 0.03],
];
/**
 * After so many faults of one kind at one source, each halves the chance, unless `excess.ts` allows
 * it.
 */
const MAX_FAULTS = 30;
/** So many requests after its write, a process may still act on a lease that it has taken. */
const AFTER_WRITE = 4;
/**
 * The chances, in millionths, that a run overlaps its writes in pairs, and that a source takes
 * part.
 */
const PAIRED_RUNS = 550_000;
const PAIRED_SOURCES = 850_000;
/** The chance that a write is held if no other is, and in place of another. */
const HELD = { none: 900_000, disjoint: 400_000 };
/** Fewer than a transaction has attempts. */
const MAX_PAIRS = 12;
const MAX_SOURCE_PAIRS = 100;
const PAIR_SECONDS = [0.5, 2, 10];
/** The chance that a run without pairs holds one write at a time, and the chance at each write. */
const SINGLE_RUNS = 700_000;
const SINGLE: Profile = [1, 0.35];
/** The chance of a pause before a request to an outside service, at any source. */
const AT_FETCH: Profile = [1, 0.5];

export function drawingFaults(
  decisions: Decisions,
  name: CallFaultName,
  allowsExcess: AllowsExcess,
): Draw {
  const ofRun = seededDraws(decisions, `fault/${name}`);
  const isHold = name === "interleavings";
  const profile = pick(ofRun, isHold || name === "call-failures" ? FREQUENT : RARE);
  const isPaired = isHold && chance(ofRun, PAIRED_RUNS);
  const pairs = isPaired
    ? drawingPairs(decisions, pick(ofRun, PAIR_SECONDS), allowsExcess)
    : undefined;
  const isSingle = isHold && !isPaired && chance(ofRun, SINGLE_RUNS);
  /** Until then one request waits to be overtaken, so others get no fault of this kind. */
  let overtakenUntilUs = 0;
  const random = quickRandom();
  const bySource = new Map<number, number>();
  const bySeries = new Map<number, number>();
  const recoveries = new Map<string, Recovery>();
  const draw: Draw = (target) => {
    const { client, request, rank, series, repeats } = target;
    const { source = -1, kind } = request;
    if (target.atUs < overtakenUntilUs) return undefined;
    const [share, rate] = kind === "fetch" ? AT_FETCH : isSingle ? SINGLE : profile;
    random.reseed(baseOf(decisions, `fault/${name}/${source}`), 0);
    if (!chance(random, Math.floor(CERTAIN * share))) return undefined;
    // Only repetitions have a lower chance, so that retries succeed.
    const earlier = Math.max(bySeries.get(series) ?? 0, recoveries.get(client)?.faults ?? 0);
    const excess = Math.max(0, (bySource.get(source) ?? 0) - MAX_FAULTS);
    const isAllowed = excess > 0 && allowsExcess(target);
    const weight =
      (isSingle ? singleWeightOf(target) : weightOf(target, name)) *
      (isAllowed ? EXCESS_FACTOR : 1 / (1 << excess));
    const divisor = (1 + repeats * repeats) * retryDivisor(earlier);
    random.reseed(baseOf(decisions, `fault/${name}/${client}/${source}/${kind}`), rank);
    if (!chance(random, Math.floor((CERTAIN * rate * weight) / divisor))) return undefined;
    const choices = choicesOf(target, name).map((one) => [one.weight, one] as const);
    if (choices.length === 0) return undefined;
    if (!isAllowed) increment(bySource, source);
    increment(bySeries, series);
    const choice = isSingle && isWrite(request) ? OVERTAKEN : pickWeighted(random, choices);
    const fault = faultOf(target, choice, pick(random, choice.seconds));
    if (choice === OVERTAKEN || kind === "fetch") overtakenUntilUs = fault.atUs + fault.lastsUs;
    return fault;
  };
  const drawAny: Draw = (target) => {
    const { client, request } = target;
    if (pairs !== undefined && isWrite(request)) return pairs(target);
    const fault = draw(target);
    const recovery = recoveries.getOrInsertComputed(client, () => new Recovery());
    if (fault === undefined) recovery.noteSpared(isWrite(request));
    else recovery.noteFault();
    return fault;
  };
  return isHold ? unlessLockIsDelayed(drawAny) : drawAny;
}

function unlessLockIsDelayed(draw: Draw): Draw {
  const waits = new LockWaits();
  return (target) => {
    const hold = waits.allowsHold(target) ? draw(target) : undefined;
    if (hold !== undefined) waits.noteHold(hold);
    return hold;
  };
}

export function weightOf({ request, sinceWrite }: Target, name: CallFaultName): number {
  // The failure of such a prewrite leaves no doubt, and keeps the call from its commit request.
  if (name === "call-failures" && request.needsCommit === true) return 0.2;
  if (isWrite(request) || request.kind === "fetch") return 1;
  if (request.kind === "timestamp request") return 0.03;
  if (name === "call-pauses" && sinceWrite < AFTER_WRITE) return request.kind === "sleep" ? 1 : 0.5;
  return name === "interleavings" ? 0.4 : 0.1;
}

/** Nobody can overtake a commit request, whose transaction has locked its keys. */
const singleWeightOf = ({ request }: Target): number =>
  isWrite(request) ? Number(request.kind !== "commit") : 0.1;

/** Keeps one write of a source held, because often only one pair of many breaks an invariant. */
function drawingPairs(decisions: Decisions, seconds: number, allowsExcess: AllowsExcess): Draw {
  const random = quickRandom();
  const counts = new Map<string, number>();
  return (target) => {
    const { client, rank, request, held, series, attempt } = target;
    const { source, kind } = request;
    // By its commit request, a transaction has locked its keys and validated its reads.
    if (kind === "commit" || held === "rival") return undefined;
    if (!chance(random.reseed(baseOf(decisions, `fault/pairs/${source}`), 0), PAIRED_SOURCES))
      return undefined;
    random.reseed(baseOf(decisions, `fault/pairs/${client}/${source}`), rank);
    if (!chance(random, HELD[held])) return undefined;
    const isAllowed =
      Math.max(attempt, increment(counts, `series ${series}`)) <= MAX_PAIRS &&
      (increment(counts, `source ${source}`) <= MAX_SOURCE_PAIRS || allowsExcess(target));
    return isAllowed ? faultOf(target, OVERLAP, seconds) : undefined;
  };
}
