/**
 * Draws the faults of a run, without knowing how many requests its program will send
 * (docs/design/042-call-faults.md#drawing).
 */
import { baseOf, type Decisions, seededDraws } from "../../../base/decisions/decisions.ts";
import { CERTAIN, chance, pick, pickWeighted, quickRandom } from "../../../base/random.ts";
import type { CallFaultName } from "../faults.ts";
import { type AimedFault, choicesOf, faultOf, OVERLAP, type Target } from "./choices.ts";
import { isWrite } from "./requests.ts";
import { increment } from "./targets.ts";

/** Decides whether a request has a fault. */
export type Draw = (target: Target) => AimedFault | undefined;

/** The share of the sources that have faults in a run, and the chance at each of their writes. */
type Profile = readonly [share: number, rate: number];

const FREQUENT: readonly Profile[] = [
  [1, 0.45],
  [0.8, 0.5],
  [0.45, 0.5],
  [1, 0.1],
];
/** A crash or a pause keeps a process from its later calls, so most runs have few. */
const RARE: readonly Profile[] = [
  [0.6, 0.4],
  [0.25, 0.5],
  [0.15, 0.4],
  [1, 0.03],
];
/** After so many faults of one kind at one source, each halves the chance, so that a run ends. */
const MAX_FAULTS = 30;
/** A process has recovered after a write without a fault, or after so many other requests. */
const RECOVERY = 8;
/** So many requests after its write, a process may still act on a lease that it has taken. */
const AFTER_WRITE = 4;
/**
 * The chances, in millionths, that a run overlaps its writes in pairs, and that a source takes
 * part.
 */
const PAIRED_RUNS = 650_000;
const PAIRED_SOURCES = 850_000;
/** The chance that a write is held if no other is, and in place of another. */
const HELD = { none: 900_000, disjoint: 400_000 };
/** Fewer than a transaction has attempts. */
const MAX_PAIRS = 12;
const MAX_SOURCE_PAIRS = 100;
const PAIR_SECONDS = [0.5, 2, 10];

export function drawingFaults(decisions: Decisions, name: CallFaultName): Draw {
  const ofRun = seededDraws(decisions, `fault/${name}`);
  const isHold = name === "interleavings";
  const [share, rate] = pick(ofRun, isHold || name === "call-failures" ? FREQUENT : RARE);
  const isPaired = isHold && chance(ofRun, PAIRED_RUNS);
  const pairs = isPaired ? drawingPairs(decisions, pick(ofRun, PAIR_SECONDS)) : undefined;
  const random = quickRandom();
  const bySource = new Map<number, number>();
  const bySeries = new Map<number, number>();
  /** By process, the faults from which it has not recovered, and its requests since the last. */
  const recent = new Map<string, { readonly faults: number; requests: number }>();
  const draw: Draw = (target) => {
    const { client, request, rank, series, repeats } = target;
    const { source = -1, kind } = request;
    random.reseed(baseOf(decisions, `fault/${name}/${source}`), 0);
    if (!chance(random, Math.floor(CERTAIN * share))) return undefined;
    // Only repetitions have a lower chance, so that retries succeed.
    const earlier = Math.max(bySeries.get(series) ?? 0, recent.get(client)?.faults ?? 0);
    const excess = Math.max(0, (bySource.get(source) ?? 0) - MAX_FAULTS);
    const divisor = (1 + repeats * repeats) * (1 + 3 * earlier * earlier * earlier) * (1 << excess);
    random.reseed(baseOf(decisions, `fault/${name}/${client}/${source}/${kind}`), rank);
    if (!chance(random, Math.floor((CERTAIN * rate * weightOf(target, name)) / divisor)))
      return undefined;
    const choices = choicesOf(target, name).map((one) => [one[0], one] as const);
    if (choices.length === 0) return undefined;
    increment(bySource, source);
    increment(bySeries, series);
    const choice = pickWeighted(random, choices);
    return faultOf(target, choice, pick(random, choice[4]));
  };
  return (target) => {
    const { client, request } = target;
    if (pairs !== undefined && isWrite(request)) return pairs(target);
    const [fault, last] = [draw(target), recent.get(client)];
    if (fault !== undefined) recent.set(client, { faults: (last?.faults ?? 0) + 1, requests: 0 });
    else if (last && (isWrite(request) || ++last.requests === RECOVERY)) recent.delete(client);
    return fault;
  };
}

function weightOf({ request, sinceWrite }: Target, name: CallFaultName): number {
  if (isWrite(request)) return 1;
  if (request.kind === "timestamp request") return 0.03;
  if (name === "call-pauses" && sinceWrite < AFTER_WRITE) return request.kind === "sleep" ? 1 : 0.5;
  return name === "interleavings" ? 0.4 : 0.1;
}

/** Keeps one write of a source held, because often only one pair of many breaks an invariant. */
function drawingPairs(decisions: Decisions, seconds: number): Draw {
  const random = quickRandom();
  const counts = new Map<string, number>();
  return (target) => {
    const { client, rank, request, held } = target;
    const { source, kind, keys } = request;
    // By its commit request, a transaction has locked its keys and validated its reads.
    if (kind === "commit" || held === "rival") return undefined;
    if (!chance(random.reseed(baseOf(decisions, `fault/pairs/${source}`), 0), PAIRED_SOURCES))
      return undefined;
    random.reseed(baseOf(decisions, `fault/pairs/${client}/${source}`), rank);
    if (!chance(random, HELD[held])) return undefined;
    const isAllowed =
      increment(counts, `${source} ${keys.join()}`) <= MAX_PAIRS &&
      increment(counts, `${source}`) <= MAX_SOURCE_PAIRS;
    return isAllowed ? faultOf(target, OVERLAP, seconds) : undefined;
  };
}
