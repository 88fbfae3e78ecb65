/**
 * Lists the faults that a request can have
 * (docs/design/testing-programs.md#faults-at-a-programs-calls).
 */
import type { PlannedFaultEvent } from "../../../base/decisions/schedule.ts";
import type { CallFaultName } from "../faults.ts";
import { describeRequest, isWrite, type Request } from "./requests.ts";
import type { RequestFault } from "../../../faults/request-fault.ts";

/** A request that a process is about to send. */
export interface Target extends Pick<RequestFault, "client" | "site" | "number"> {
  readonly request: Request;
  readonly atUs: number;
  readonly canCrash: boolean;
  /** Whether the process starts again after a crash. */
  readonly restarts: boolean;
  /** Counts the process's requests of this source and kind, from 1. */
  readonly rank: number;
  /** Equal for a request and its retries. */
  readonly series: number;
  /** The number of series that the run has begun. */
  readonly position: number;
  /** Whether most of the requests that `rank` counts were retries, polls or heartbeats. */
  readonly isRepetitive: boolean;
  /** Counts the process's writes of this source and these keys since one has succeeded, from 1. */
  readonly attempt: number;
  /** How often the process has sent this request since the program last wrote. */
  readonly repeats: number;
  /** How many requests the process has sent since it last wrote. */
  readonly sinceWrite: number;
  /** Whether a write of this source is held by `OVERLAP`, and whether it has one of these keys. */
  readonly held: "none" | "disjoint" | "rival";
}

export interface AimedFault extends PlannedFaultEvent {
  readonly strike: RequestFault;
}

export type Choice = readonly [
  weight: number,
  action: RequestFault["action"],
  moment: RequestFault["moment"],
  until: RequestFault["until"],
  /** A seed draws one of these durations. `everyFault` takes the first. */
  seconds: readonly number[],
];

/** Longer than the default timeout of any call, and of any two calls. */
const [CUT, LONG_CUT] = [[65], [125]];
const DOWN = [0.1, 0.1, 1, 5];
/** Most of the pauses outlast locks of 3 s or 20 s, and usual leases. */
const PAUSE = [70, 0.5, 4, 8, 15, 15, 35, 70, 70, 130];
const LONG_PAUSE = [130, 15, 70, 70, 130, 330];
const HOLD = [10];
const DELAY = [3, 0.02, 0.2, 1, 3, 10];
/** Longer than the ten minutes for which a cluster keeps old versions. */
const COLLECTED = [660];

/** Lets a write overlap with as many others as it can without a conflict. */
export const OVERLAP: Choice = [1, "hold", "request", "rival", HOLD];

/** Lets the others do all that they can between a call's reads and its write. */
export const OVERTAKEN: Choice = [1, "hold", "request", "time", HOLD];

/** Lets the requests of others reach an outside service first, also after a lease has ended. */
const BEFORE_FETCH: Choice = [1, "pause", "request", "time", [70, 15, 35, 70]];

const CHOICES: Readonly<Record<CallFaultName, readonly Choice[]>> = {
  "call-failures": [
    [4, "cut", "request", "failure", CUT],
    [11, "cut", "answer", "failure", CUT],
    [1, "cut", "request", "failures", LONG_CUT],
    [2, "cut", "answer", "failures", LONG_CUT],
    [3, "late", "request", "failure", CUT],
    [10, "split", "request", "failure", CUT],
  ],
  "call-crashes": [
    [3, "crash", "request", "time", DOWN],
    [3, "crash", "answer", "time", DOWN],
    [1, "crash", "after", "time", DOWN],
  ],
  "call-pauses": [
    [2, "pause", "request", "time", PAUSE],
    [3, "pause", "answer", "time", PAUSE],
    [1, "pause", "after", "time", PAUSE],
    [1, "pause", "request", "key", LONG_PAUSE],
    [2, "pause", "answer", "key", LONG_PAUSE],
    [1, "pause", "after", "key", LONG_PAUSE],
  ],
  interleavings: [
    [1, "hold", "request", "read", HOLD],
    [2, "hold", "request", "write", HOLD],
    OVERLAP,
    [4, "hold", "request", "table", HOLD],
    [2, "hold", "request", "key", HOLD],
    [4, "hold", "request", "time", DELAY],
    [2, "hold", "answer", "table", HOLD],
    [2, "hold", "answer", "time", DELAY],
  ],
  "old-snapshots": [[1, "collect", "after", "time", COLLECTED]],
};

function isPossible({ request, canCrash }: Target, [, action, moment, until]: Choice): boolean {
  const { kind, keys } = request;
  if (kind === "watch" && moment === "request") return false;
  if (kind === "sleep" && moment !== "after") return false;
  if (action === "crash") return canCrash;
  // An embedded database has no network, and stands still when its process does.
  if (request.isEmbedded === true && action !== "hold") return moment === "after";
  if (action === "late" || until === "rival") return isWrite(request);
  if (action === "split") return kind === "write" && keys.some((key) => key !== keys[0]);
  return action !== "hold" || keys.length > 0 || (until !== "table" && until !== "key");
}

export function faultOf(
  target: Target,
  [, action, moment, until]: Choice,
  seconds: number,
): AimedFault {
  const { client, site, number, atUs } = target;
  const request = describeRequest(target.request);
  return {
    name: `fault/${action}`,
    atUs,
    lastsUs: Math.round(seconds * 1_000_000),
    strike: { type: "at_request", client, site, number, request, action, moment, until },
  };
}

export function choicesOf(target: Target, name: CallFaultName): readonly Choice[] {
  if (target.request.kind === "fetch") return name === "call-pauses" ? [BEFORE_FETCH] : [];
  return CHOICES[name].filter((choice) => isPossible(target, choice));
}

export const everyFault = (target: Target, names: readonly CallFaultName[]): AimedFault[] =>
  names
    .flatMap((name) => choicesOf(target, name))
    .map((choice) => faultOf(target, choice, choice[4][0]!));
