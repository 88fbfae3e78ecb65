/**
 * Draws the faults of a run, without knowing how many requests its program will send
 * (docs/design/042-call-faults.md#drawing).
 */
import { baseOf, type Decisions, seededDraws } from "../../../base/decisions/decisions.ts";
import { CERTAIN, chance, pick, pickWeighted, quickRandom } from "../../../base/random.ts";
import type { CallFaultName } from "../faults.ts";
import { type AimedFault, choicesOf, faultOf, OVERLAP, type Target } from "./choices.ts";
import { isWrite } from "./requests.ts";

/** Decides whether a request has a fault. */
export type Draw = (target: Target) => AimedFault | undefined;

/** A seed has one of these chances of a fault at the first write of each site. */
const RATES = [0.08, 0.25, 0.5];
/** So many requests after its write, a process may still act on a lease that it has taken. */
const AFTER_WRITE = 4;
/**
 * The chances, in millionths, that a run overlaps its writes in pairs, and that a site takes part.
 */
const PAIRED_RUNS = 650_000;
const PAIRED_SITES = 850_000;
/** The chance that a write is held if no other is, and in place of another. */
const HELD = { none: 900_000, disjoint: 400_000 };
/** Fewer than a transaction has attempts. */
const MAX_PAIRS = 12;

export function drawingFaults(decisions: Decisions, name: CallFaultName): Draw {
  const ofRun = seededDraws(decisions, `fault/${name}`);
  // Holds cost little and fail no call, so a run can have more of them.
  const isHold = name === "interleavings";
  const rate = pick(ofRun, RATES) * (isHold ? 1.6 : 1);
  const pairs = isHold && chance(ofRun, PAIRED_RUNS) ? drawingPairs(decisions) : undefined;
  const random = quickRandom();
  const counts = new Map<string, number>();
  let count = 0;
  return (target) => {
    const { client, site, number, request, rank, repeats } = target;
    if (pairs !== undefined && isWrite(request)) return pairs(target);
    random.reseed(baseOf(decisions, `fault/${name}/${client}/${site}`), number);
    const atSite = counts.get(site) ?? 0;
    // The chance falls with each fault, most of all at the same site, so the program gets on.
    const damping = (1 + 4 * atSite * atSite) * (1 + (count * count) / 3);
    const divisor = Math.sqrt(rank) * (1 + repeats * repeats) * damping;
    const millionths = Math.floor((CERTAIN * rate * weightOf(target, name)) / divisor);
    if (!chance(random, millionths)) return undefined;
    const choices = choicesOf(target, name).map((one) => [one[0], one] as const);
    if (choices.length === 0) return undefined;
    count += 1;
    counts.set(site, atSite + 1);
    const choice = pickWeighted(random, choices);
    return faultOf(target, choice, pick(random, choice[4]));
  };
}

function weightOf({ request, sinceWrite }: Target, name: CallFaultName): number {
  if (isWrite(request)) return 1;
  if (request.kind === "timestamp request") return 0.04;
  if (name === "call-pauses" && sinceWrite < AFTER_WRITE) return request.kind === "sleep" ? 1 : 0.5;
  return name === "interleavings" ? 0.4 : 0.15;
}

/** Keeps one write of a site held, because often only one pair of many breaks an invariant. */
function drawingPairs(decisions: Decisions): Draw {
  const random = quickRandom();
  const counts = new Map<string, number>();
  return (target) => {
    const { client, site, number, request, held } = target;
    const count = counts.get(site) ?? 0;
    // By its commit request, a transaction has locked its keys and validated its reads.
    if (request.kind === "commit" || held === "rival" || count === MAX_PAIRS) return undefined;
    if (!chance(random.reseed(baseOf(decisions, `fault/pairs/${site}`), 0), PAIRED_SITES))
      return undefined;
    random.reseed(baseOf(decisions, `fault/pairs/${client}/${site}`), number);
    if (!chance(random, HELD[held])) return undefined;
    counts.set(site, count + 1);
    return faultOf(target, OVERLAP, OVERLAP[4][0]!);
  };
}
