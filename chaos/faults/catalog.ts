/**
 * Declares every kind of fault: where it can act, what it does, and what it costs. The command line
 * loads this file, so it imports little. `acts/running.ts` maps each `action` to its function.
 */
import * as shared from "../../sim/frontends/proptest/calls/catalog.ts";
import type { Client } from "../relay/exchange.ts";
import type { Target } from "./traffic/targets.ts";

/** A group has the simulator's name if the simulator has the fault. */
export type Group =
  | "call-failures"
  | "interleavings"
  | "rollbacks"
  | "regions"
  | "elections"
  | "crashes"
  | "pauses"
  | "blackouts";

/** Before the store gets the request, or before the client gets the answer. */
export type Moment = "request" | "answer";

/** What ends a wait early, or which nodes a fault affects. */
export type Variant = "time" | "write" | "key" | "access" | "leader" | "follower" | "all";

export type ActName =
  | "cut"
  | "late"
  | "repeatedWrite"
  | "split"
  | "hold"
  | "rollback"
  | "lostLock"
  | "busy"
  | "splitRegion"
  | "merge"
  | "move"
  | "newLeader"
  | "newPdLeader"
  | "stopNodes";

/** One way in which a kind can act. A schedule names it by its moment and variant. */
export interface Choice {
  readonly action: ActName;
  readonly moment: Moment;
  readonly variant: Variant;
  /** From 0 to 1: how likely it is, compared to the other choices of all kinds. */
  readonly weight: number;
  /** Scales the weight at a request. It is 0 or false where the fault is impossible. */
  readonly at: (target: Target) => number | boolean;
  /** The longest wait or stop. A seed draws one of these. */
  readonly seconds?: readonly number[];
  /**
   * For how long it usually delays a program. A cut takes as long as its client repeats a call, and
   * a hold is measured during the run.
   */
  readonly costMs: number | Readonly<Record<Client, number>> | "cut" | "hold";
  /** The kind for which this choice is a quicker way to fail the same call. */
  readonly replaces?: string;
}

export interface KindRecord {
  readonly group: Group;
  /** The stores and the members of PD that it needs, if more than one. */
  readonly stores?: number;
  readonly members?: number;
  /** Of the faults with one resource, only one acts at a time. */
  readonly resource?: "hold" | "cluster";
  /** Whether a call usually succeeds at once afterwards, so that no retry follows. */
  readonly isHarmless?: boolean;
  readonly stops?: {
    readonly nodes: "stores" | "members" | "both";
    readonly how: "kill" | "stop" | "pause";
  };
  readonly choices: readonly Choice[];
}

type At = Choice["at"];

const isRead = ({ request }: Target): boolean => shared.isRead(request);
const isRawWrite = ({ request }: Target): boolean => request.kind === "write";
const isLock = ({ request }: Target): boolean => request.kind === "lock";
const isPrewrite = ({ request }: Target): boolean => request.kind === "prewrite";
const isRawBatch: At = ({ request }) => shared.isRawBatch(request);
const beforeCommit: At = (target) => isRawWrite(target) || isPrewrite(target);
const locksPrimary: At = ({ lockedKeys, txn }) => lockedKeys.some((key) => key === txn?.primary);
/** A commit that depends on no read can mostly be repeated, so it has fewer bugs. */
const commit: At = ({ commits, txn }) => commits && (txn!.hasRead === true || 0.8);
const decisive: At = (target) => isRawWrite(target) || commit(target);
/** Reads of single keys are the most frequent requests, and the least affected by such faults. */
const anywhere: At = ({ request }) => request.kind === "scan" || shared.isWrite(request) || 0.3;

/** Mostly shorter than the 2 s after which the clients for Rust and Python repeat a request. */
const HOLD = [1.5, 1.5, 1.5, 1.5, 5];
const DOWN = [0.1, 1, 3];
const PAUSE = [0.5, 3, 5];
/** A late request arrives then at the latest. That is after any client has given up. */
const LATE = [90];

const TIMED = { variant: "time", weight: 1 } as const;
const BEFORE = { ...TIMED, moment: "request" } as const;
const AFTER = { ...TIMED, moment: "answer" } as const;
const CUT = { ...TIMED, costMs: "cut" } as const;
const LOST_ANSWER = { ...CUT, ...shared.LOST_ANSWER } as const;
const LOST_REQUEST = { ...CUT, ...shared.LOST_REQUEST } as const;
const LATE_AFTER_CUT = { ...CUT, ...shared.LATE_WRITE, variant: "access" } as const;
const PARTIAL_BATCH = { ...CUT, ...shared.PARTIAL_BATCH } as const;
const HELD_REQUEST = { ...TIMED, ...shared.HELD_REQUEST, costMs: "hold", seconds: HOLD } as const;
const HELD_ANSWER = { ...HELD_REQUEST, ...shared.HELD_ANSWER } as const;

/** Only client-go needs `store-error`: nothing else ends its repeats of these calls before 40 s. */
const forGo = (at: At): Pick<Choice, "at" | "costMs"> => ({
  at: (target) => target.exchange.client === "go" && at(target),
  costMs: 50,
});

const regionChange = (act: ActName, weight: number, costMs: number): Omit<KindRecord, "group"> => ({
  resource: "cluster",
  isHarmless: true,
  choices: [{ ...BEFORE, action: act, weight, at: anywhere, costMs }],
});

function nodeFault(group: Group, stops: NonNullable<KindRecord["stops"]>): KindRecord {
  const seconds = stops.how === "pause" ? PAUSE : DOWN;
  const variants: readonly Variant[] =
    stops.nodes === "both" ? ["all"] : ["leader", "follower", "all"];
  const choices = (["request", "answer"] as const).flatMap((moment) =>
    variants.map((variant): Choice => {
      const weight = variant === "follower" ? 0.3 : 1;
      return { action: "stopNodes", moment, variant, weight, at: anywhere, seconds, costMs: 4000 };
    }),
  );
  const size = stops.nodes === "members" ? { members: 3 } : { stores: 3 };
  return { group, ...size, resource: "cluster", stops, choices };
}

export type Kind =
  | "lost-answer"
  | "lost-request"
  | "late-commit"
  | "cut-off"
  | "failed-read"
  | "repeated-write"
  | "late-write"
  | "partial-batch"
  | "store-error"
  | "hold"
  | "rollback"
  | "lost-lock"
  | "split"
  | "merge"
  | "move"
  | "busy"
  | "new-leader"
  | "new-pd-leader"
  | "store-kill"
  | "store-restart"
  | "pd-kill"
  | "pd-restart"
  | "store-pause"
  | "pd-pause"
  | "blackout";

export const CATALOG: Readonly<Record<Kind, KindRecord>> = {
  "lost-answer": { group: "call-failures", choices: [{ ...LOST_ANSWER, at: decisive }] },
  "lost-request": { group: "call-failures", choices: [{ ...LOST_REQUEST, at: decisive }] },
  "late-commit": {
    group: "call-failures",
    choices: [{ ...LATE_AFTER_CUT, weight: 0.6, at: commit, seconds: LATE }],
  },
  "cut-off": {
    group: "call-failures",
    choices: [
      { ...LOST_ANSWER, weight: 0.6, at: (one) => isPrewrite(one) && !one.commits },
      { ...LOST_ANSWER, weight: 0.1, at: isLock },
    ],
  },
  "failed-read": { group: "call-failures", choices: [{ ...LOST_REQUEST, at: isRead }] },
  "repeated-write": {
    group: "call-failures",
    choices: [
      {
        ...AFTER,
        action: "repeatedWrite",
        variant: "key",
        at: isRawWrite,
        seconds: [0, 0, 0.5],
        costMs: 150,
      },
      { ...AFTER, action: "repeatedWrite", variant: "key", weight: 0.2, at: commit, costMs: 100 },
    ],
  },
  "late-write": {
    group: "call-failures",
    choices: [
      { ...LATE_AFTER_CUT, variant: "key", weight: 0.7, at: isRawWrite, seconds: [3], costMs: 100 },
      { ...LATE_AFTER_CUT, weight: 0.3, at: isRawWrite, seconds: LATE },
    ],
  },
  "partial-batch": { group: "call-failures", choices: [{ ...PARTIAL_BATCH, at: isRawBatch }] },
  "store-error": {
    group: "call-failures",
    choices: [
      { ...LOST_ANSWER, ...forGo(isRawWrite), replaces: "lost-answer" },
      { ...LOST_REQUEST, ...forGo(isRawWrite), replaces: "lost-request" },
      { ...LOST_REQUEST, ...forGo(isRead), replaces: "failed-read" },
      { ...LOST_REQUEST, ...forGo(isLock), weight: 0.5, replaces: "cut-off" },
      {
        ...LATE_AFTER_CUT,
        ...forGo(isRawWrite),
        weight: 0.3,
        seconds: LATE,
        replaces: "late-write",
      },
      { ...PARTIAL_BATCH, ...forGo(isRawBatch), variant: "key", replaces: "partial-batch" },
    ],
  },
  hold: {
    group: "interleavings",
    resource: "hold",
    isHarmless: true,
    choices: [
      { ...HELD_REQUEST, variant: "write", at: beforeCommit },
      { ...HELD_REQUEST, variant: "key", weight: 0.3, at: beforeCommit },
      { ...HELD_REQUEST, weight: 0.3, at: beforeCommit, seconds: [0.1, 0.5, 1.5] },
      { ...HELD_REQUEST, variant: "write", weight: 0.4, at: (one) => isLock(one) || isRead(one) },
      { ...HELD_ANSWER, variant: "write", weight: 0.8, at: isRead },
      { ...HELD_ANSWER, variant: "key", weight: 0.6, at: isRead },
      { ...HELD_ANSWER, weight: 0.4, at: decisive, seconds: [0.1, 0.5, 1.5, 5] },
    ],
  },
  rollback: {
    group: "rollbacks",
    choices: [
      { ...BEFORE, action: "rollback", at: (one) => one.commits && !isPrewrite(one), costMs: 40 },
      { ...BEFORE, action: "rollback", weight: 0.7, at: locksPrimary, costMs: 40 },
    ],
  },
  "lost-lock": {
    group: "rollbacks",
    choices: [
      {
        ...BEFORE,
        action: "lostLock",
        variant: "key",
        at: ({ lockedKeys }) => lockedKeys.length > 0,
        seconds: [1],
        costMs: 1000,
      },
    ],
  },
  split: { group: "regions", ...regionChange("splitRegion", 1, 150) },
  merge: { group: "regions", ...regionChange("merge", 0.6, 1000) },
  // A move needs a store without a replica.
  move: { group: "regions", stores: 4, ...regionChange("move", 0.6, 1500) },
  busy: {
    group: "regions",
    choices: [
      {
        ...BEFORE,
        action: "busy",
        weight: 0.4,
        at: () => true,
        costMs: { go: 1500, rutile: 1500, rust: 100, java: 1500, other: 1500 },
      },
    ],
  },
  "new-leader": { group: "elections", stores: 3, ...regionChange("newLeader", 0.6, 500) },
  "new-pd-leader": { group: "elections", members: 3, ...regionChange("newPdLeader", 1, 2000) },
  "store-kill": nodeFault("crashes", { nodes: "stores", how: "kill" }),
  "store-restart": nodeFault("crashes", { nodes: "stores", how: "stop" }),
  "pd-kill": nodeFault("crashes", { nodes: "members", how: "kill" }),
  "pd-restart": nodeFault("crashes", { nodes: "members", how: "stop" }),
  "store-pause": nodeFault("pauses", { nodes: "stores", how: "pause" }),
  "pd-pause": nodeFault("pauses", { nodes: "members", how: "pause" }),
  blackout: nodeFault("blackouts", { nodes: "both", how: "kill" }),
};
