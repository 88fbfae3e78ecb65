/**
 * Draws the faults of a run that *sweeps* the program's lines. At a constant rate for each request,
 * the busy lines get nearly all faults, and those keep the program from reaching its rare lines. In
 * a sweep, each line gets a few faults, however often it runs, and different ones each time
 * (docs/design/testing-programs.md#sweeps).
 */
import { baseOf, type Decisions, seededDraws } from "../../../base/decisions/decisions.ts";
import { CERTAIN, chance, pick, pickWeighted, quickRandom } from "../../../base/random.ts";
import type { CallFaultName } from "../faults.ts";
import { isRead, isWrite } from "./catalog.ts";
import { type Choice, choicesOf, faultOf, type Target } from "./choices.ts";
import { type Draw, weightOf } from "./draws.ts";
import { isLibraryWork, type Request } from "./requests.ts";

interface Mix {
  readonly weights: Readonly<Partial<Record<CallFaultName, number>>>;
  /**
   * Whether an outage may last for two calls, and the steady draws never rest. That lets leases
   * end, but leaves time for few faults in a test that heals after some seconds.
   */
  readonly isSlow: boolean;
}

interface Pace {
  /** Multiplies the chance of each fault. */
  readonly strength: number;
  /**
   * After so many writes the run has half its strength, so that it can get past its first lines.
   */
  readonly rampWrites: number;
  /**
   * Multiplies the chance of a crash in a process that does not restart. It has only one, which its
   * first lines must not always get.
   */
  readonly finalCrash: number;
}

/** Mutable: the requests of one kind that a line has sent in this run, in any process. */
interface Visits {
  readonly number: number;
  count: number;
  /** The run's number of writes at the last request. */
  lastWrites: number;
  readonly faults: Choice[];
}

/** The chance that a run sweeps, in millionths. The others have only the steady draws. */
const SWEEPING_RUNS = 750_000;
/** The steady draws begin after at least so many writes in a row from known lines. */
const SETTLING_WRITES = 4;
/** Even the first call of a line sometimes passes, so that the run reaches the lines after it. */
const MAX_CHANCE = 0.85;

const PACES: readonly Pace[] = [
  { strength: 1.2, rampWrites: 0, finalCrash: 0.7 },
  { strength: 0.4, rampWrites: 0, finalCrash: 0.7 },
  { strength: 1.5, rampWrites: 12, finalCrash: 0.4 },
  { strength: 1.5, rampWrites: 50, finalCrash: 0.4 },
];

/** A crash ends the work of a process that does not restart, so some runs have few. */
const MIXES: readonly Mix[] = [
  { weights: { "call-crashes": 100, "call-failures": 10, "call-pauses": 1 }, isSlow: false },
  { weights: { "call-crashes": 5, "call-failures": 100, "call-pauses": 1 }, isSlow: false },
  { weights: { "call-crashes": 100, "call-failures": 70, "call-pauses": 1 }, isSlow: false },
  { weights: { "call-crashes": 3, "call-failures": 3, "call-pauses": 4 }, isSlow: true },
];

/** A fault that a line has not had yet weighs so many times more than one that it has had. */
const NEW_FAULT = 8;
/** At a write's answer, the write has had its effect and the program does not know that. */
const AT_ANSWER = 2;
/** A prewrite's faults leave no doubt if a commit request must follow. */
const BEFORE_COMMIT = 0.3;
/**
 * From this time on, reads fail as often as writes. Earlier, their timeouts would keep a test that
 * heals soon from its writes.
 */
const FAILING_READS_US = 60_000_000;
/**
 * The chance that a run spares some of its processes, and that it spares one of them. A consumer
 * reaches its lines only if some producer gets through all of its own.
 */
const [SPARING_RUNS, SPARED_PROCESSES] = [500_000, 500_000];

/** Puts a sweep before the `steady` draws, if the run has one. */
export function withSweep(
  decisions: Decisions,
  names: readonly CallFaultName[],
  steady: Draw,
): Draw {
  const ofRun = seededDraws(decisions, "fault/sweep");
  const [pace, mix] = [pick(ofRun, PACES), pick(ofRun, MIXES)];
  const swept = names.filter((name) => name in mix.weights);
  if (swept.length === 0 || !chance(ofRun, SWEEPING_RUNS)) return steady;
  const all = sweeping(decisions, swept, pace, mix);
  const sweep = chance(ofRun, SPARING_RUNS) ? sparingProcesses(decisions, all) : all;
  const lines = new Set<number | undefined>();
  let sinceNewLine = 0;
  return (target) => {
    const { request } = target;
    if (isWrite(request)) {
      const { size } = lines;
      for (const source of sourcesOf(request)) lines.add(source);
      sinceNewLine = lines.size > size ? 0 : sinceNewLine + 1;
    }
    // Once the program only repeats its lines, a bug may need a fault at one call of many.
    const isSettled = sinceNewLine >= Math.max(SETTLING_WRITES, lines.size);
    return sweep(target) ?? (isSettled || mix.isSlow ? steady(target) : undefined);
  };
}

const sourcesOf = ({ source, writers = [] }: Request): (number | undefined)[] => [
  source,
  ...writers,
];

/** A process is spared only while another one has sent a request and is not. */
function sparingProcesses(decisions: Decisions, draw: Draw): Draw {
  const random = quickRandom();
  let hasVictim = false;
  return (target) => {
    random.reseed(baseOf(decisions, `fault/sweep/${target.client}`), 0);
    const isSpared = chance(random, SPARED_PROCESSES);
    hasVictim ||= !isSpared && target.canCrash;
    return isSpared && hasVictim ? undefined : draw(target);
  };
}

function sweeping(
  decisions: Decisions,
  swept: readonly CallFaultName[],
  { strength, rampWrites, finalCrash }: Pace,
  { weights, isSlow }: Mix,
): Draw {
  const random = quickRandom();
  const byLine = new Map<string, Visits>();
  let writes = 0;
  /** Returns the line that is most due, and the share of the run's writes that it has sat out. */
  const visit = ({ request }: Target): { readonly line: Visits; readonly due: number } => {
    if (isWrite(request)) writes += 1;
    const lines = sourcesOf(request).map((source) => {
      const line = byLine.getOrInsertComputed(`${source} ${request.kind}`, () => ({
        number: byLine.size,
        count: 0,
        lastWrites: -1,
        faults: [],
      }));
      const due = (writes - line.lastWrites) / (writes + 1 + rampWrites) / (1 + line.faults.length);
      line.count += 1;
      line.lastWrites = writes;
      return { line, due };
    });
    return lines.reduce((most, one) => (one.due >= most.due ? one : most));
  };
  return (target) => {
    const { request } = target;
    if (isLibraryWork(request)) return undefined;
    const { line, due } = visit(target);
    const kinds = swept.filter((name) => choicesOf(target, name).length > 0);
    if (kinds.length === 0) return undefined;
    random.reseed(baseOf(decisions, `fault/sweep/${line.number}`), line.count);
    const name = pickWeighted(
      random,
      kinds.map((one) => [weights[one]!, one] as const),
    );
    const isFailingRead =
      name === "call-failures" && isRead(request) && target.atUs >= FAILING_READS_US;
    const weight =
      (isFailingRead ? 1 : weightOf(target, name)) *
      (request.needsCommit === true ? BEFORE_COMMIT : 1) *
      (name === "call-crashes" && !target.restarts ? finalCrash : 1);
    const share = Math.min(MAX_CHANCE, strength * due) * weight;
    if (!chance(random, Math.floor(CERTAIN * share))) return undefined;
    const choice = pickWeighted(
      random,
      choicesOf(target, name)
        .filter(({ until }) => isSlow || until !== "failures")
        .map((one) => [weightAt(line, target, one), one] as const),
    );
    line.faults.push(choice);
    return faultOf(target, choice, pick(random, choice.seconds));
  };
}

function weightAt({ faults }: Visits, { request }: Target, choice: Choice): number {
  const { weight, moment } = choice;
  const isBlind = moment === "answer" && isWrite(request);
  return weight * (faults.includes(choice) ? 1 : NEW_FAULT) * (isBlind ? AT_ANSWER : 1);
}
