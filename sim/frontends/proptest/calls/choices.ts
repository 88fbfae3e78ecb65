/**
 * Lists the faults that a request can have
 * (docs/design/testing-programs.md#faults-at-a-programs-calls).
 */
import type { PlannedFaultEvent } from "../../../base/decisions/schedule.ts";
import type { CallFaultName } from "../faults.ts";
import * as shared from "./catalog.ts";
import type { CallLine } from "./reached.ts";
import { describeRequest, type Request } from "./requests.ts";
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
  /** Where the program has made the call. */
  readonly stack?: CallLine["stack"] | undefined;
}

export interface Choice extends Pick<RequestFault, "action" | "moment" | "until"> {
  readonly weight: number;
  /** A seed draws one of these durations. `everyFault` takes the first. */
  readonly seconds: readonly number[];
}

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
export const OVERLAP: Choice = { ...shared.HELD_REQUEST, until: "rival", weight: 1, seconds: HOLD };

/** Lets the others do all that they can between a call's reads and its write. */
export const OVERTAKEN: Choice = {
  ...shared.HELD_REQUEST,
  until: "time",
  weight: 1,
  seconds: HOLD,
};

/** Lets the requests of others reach an outside service first, also after a lease has ended. */
const BEFORE_FETCH: Choice = {
  action: "pause",
  moment: "request",
  until: "time",
  weight: 1,
  seconds: [70, 15, 35, 70],
};

const CHOICES: Readonly<Record<CallFaultName, readonly Choice[]>> = {
  "call-failures": [
    { ...shared.LOST_REQUEST, until: "failure", weight: 4, seconds: CUT },
    { ...shared.LOST_ANSWER, until: "failure", weight: 11, seconds: CUT },
    { ...shared.LOST_REQUEST, until: "failures", weight: 1, seconds: LONG_CUT },
    { ...shared.LOST_ANSWER, until: "failures", weight: 2, seconds: LONG_CUT },
    { ...shared.LATE_WRITE, until: "failure", weight: 3, seconds: CUT },
    { ...shared.PARTIAL_BATCH, until: "failure", weight: 10, seconds: CUT },
  ],
  "call-crashes": [
    { action: "crash", moment: "request", until: "time", weight: 3, seconds: DOWN },
    { action: "crash", moment: "answer", until: "time", weight: 3, seconds: DOWN },
    { action: "crash", moment: "after", until: "time", weight: 1, seconds: DOWN },
  ],
  "call-pauses": [
    { action: "pause", moment: "request", until: "time", weight: 2, seconds: PAUSE },
    { action: "pause", moment: "answer", until: "time", weight: 3, seconds: PAUSE },
    { action: "pause", moment: "after", until: "time", weight: 1, seconds: PAUSE },
    { action: "pause", moment: "request", until: "key", weight: 1, seconds: LONG_PAUSE },
    { action: "pause", moment: "answer", until: "key", weight: 2, seconds: LONG_PAUSE },
    { action: "pause", moment: "after", until: "key", weight: 1, seconds: LONG_PAUSE },
  ],
  interleavings: [
    { ...shared.HELD_REQUEST, until: "read", weight: 1, seconds: HOLD },
    { ...shared.HELD_REQUEST, until: "write", weight: 2, seconds: HOLD },
    OVERLAP,
    { ...shared.HELD_REQUEST, until: "table", weight: 4, seconds: HOLD },
    { ...shared.HELD_REQUEST, until: "key", weight: 2, seconds: HOLD },
    { ...shared.HELD_REQUEST, until: "time", weight: 4, seconds: DELAY },
    { ...shared.HELD_ANSWER, until: "table", weight: 2, seconds: HOLD },
    { ...shared.HELD_ANSWER, until: "time", weight: 2, seconds: DELAY },
  ],
  "old-snapshots": [
    { action: "collect", moment: "after", until: "time", weight: 1, seconds: COLLECTED },
  ],
};

function isPossible({ request, canCrash }: Target, { action, moment, until }: Choice): boolean {
  const { kind, keys } = request;
  if (kind === "watch" && moment === "request") return false;
  if (kind === "sleep" && moment !== "after") return false;
  if (action === "crash") return canCrash;
  // An embedded database has no network, and stands still when its process does.
  if (request.isEmbedded === true && action !== "hold") return moment === "after";
  if (action === "late" || until === "rival") return shared.isWrite(request);
  if (action === "split") return shared.isRawBatch(request);
  return action !== "hold" || keys.length > 0 || (until !== "table" && until !== "key");
}

export function faultOf(
  target: Target,
  { action, moment, until }: Choice,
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
    .map((choice) => faultOf(target, choice, choice.seconds[0]!));
