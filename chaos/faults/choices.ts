/** Lists the faults that a request can have. */
import { isWrite, type Request } from "../../sim/frontends/simulation/calls/requests.ts";
import type { Exchange } from "../relay/exchange.ts";
import type { Kind } from "./kinds.ts";
import type { Transaction } from "./transactions.ts";

/** A request of the program that has reached the relay. */
export interface Target {
  readonly exchange: Exchange;
  readonly request: Request;
  readonly txn: Transaction | undefined;
  /** Equal for a request and its repeats. */
  readonly identity: string;
  /** Whether a transaction commits by this request. */
  readonly commits: boolean;
}

/** A fault as a schedule stores it. */
export interface Fault {
  readonly kind: Kind;
  /** The kind of the request and the first words of its keys, such as `prewrite order,stock`. */
  readonly site: string;
  /** Counts the requests of this site, from 1. */
  readonly number: number;
  /** Before the store gets the request, or before the client gets the answer. */
  readonly moment: "request" | "answer";
  /** What ends a wait early, or which nodes a fault affects. */
  readonly variant: Variant;
  readonly seconds: number;
}

export type Variant = "time" | "write" | "key" | "access" | "leader" | "follower" | "all";

export interface Choice extends Pick<Fault, "kind" | "moment" | "variant"> {
  /** From 0, where it is impossible, to 1. */
  readonly weight: (target: Target) => number;
  /** A seed draws one of these durations. */
  readonly seconds: (target: Target) => readonly number[];
}

type Weight = Choice["weight"];

const when =
  (weight: number, holds: (target: Target) => boolean): Weight =>
  (target) =>
    holds(target) ? weight : 0;
const isRaw = ({ request }: Target): boolean => request.kind === "write";
const isRead = ({ request }: Target): boolean => request.kind === "read" || request.kind === "scan";
const isLock = ({ request }: Target): boolean => request.kind === "lock";
const isPrewrite = ({ request }: Target): boolean => request.kind === "prewrite";
const isPessimistic = ({ exchange: { call } }: Target): boolean =>
  call.method === "KvPrewrite" && call.request.forUpdateTs > 0n;
const hasPrimary = ({ exchange: { call } }: Target): boolean =>
  call.method === "KvPrewrite" &&
  call.request.mutations.some(({ key }) => key === call.request.primaryLock);

/** A write that depends on no read can mostly be repeated, and client-go gives up slowly. */
function decisive(target: Target): number {
  const { commits, txn, exchange } = target;
  if (commits) return txn!.hasRead ? 1 : exchange.isBatched ? 0.3 : 0.6;
  return isRaw(target) ? 1 : 0;
}
const times =
  (factor: number, weight: Weight): Weight =>
  (target) =>
    factor * weight(target);
const anywhere: Weight = ({ request }) => (isWrite(request) || request.kind === "scan" ? 1 : 0.3);
const beforeCommit: Weight = (target) => (isRaw(target) || isPrewrite(target) ? 1 : 0);

/**
 * A transaction stays cut off for longer than any client repeats a call. The repeat of any other
 * call looks like the program's own retry, so its cut is only a little longer than the client's
 * repeats: 2 s for those that send unary calls, and 20 s for those that send batches.
 */
function untilItFails(target: Target): readonly number[] {
  if (target.txn !== undefined && !isRead(target)) return [60];
  return target.exchange.isBatched ? [3, 22, 22] : [2.5];
}

const choice = (
  kind: Kind,
  moment: Fault["moment"],
  variant: Variant,
  weight: Weight,
  seconds: Choice["seconds"] | readonly number[] = [0],
): Choice => ({
  kind,
  moment,
  variant,
  weight,
  seconds: typeof seconds === "function" ? seconds : () => seconds,
});

/** Mostly shorter than the 2 s after which the clients for Rust and Python repeat a request. */
const HOLD = [1.5, 1.5, 1.5, 1.5, 5];
const DOWN = [0.1, 1, 3];
const PAUSE = [0.5, 3, 5];

const ofNodes = (kind: Kind, seconds: readonly number[], variants: readonly Variant[]): Choice[] =>
  variants.flatMap((variant) => {
    const weight = times(variant === "follower" ? 0.3 : 1, anywhere);
    return [
      choice(kind, "request", variant, weight, seconds),
      choice(kind, "answer", variant, weight, seconds),
    ];
  });
const ROLES: readonly Variant[] = ["leader", "follower", "all"];

export const CHOICES: readonly Choice[] = [
  choice("lost-answer", "answer", "time", decisive, untilItFails),
  choice("lost-request", "request", "time", decisive, untilItFails),
  choice(
    "late-commit",
    "request",
    "access",
    (one) => (one.commits ? 0.4 * decisive(one) : 0),
    untilItFails,
  ),
  choice(
    "cut-off",
    "answer",
    "time",
    when(0.6, (one) => isPrewrite(one) && !one.commits),
    untilItFails,
  ),
  choice("cut-off", "answer", "time", when(0.1, isLock), untilItFails),
  choice("failed-read", "request", "time", when(0.6, isRead), untilItFails),
  choice(
    "repeated-write",
    "answer",
    "key",
    (one) => (isRaw(one) ? 1 : 0.2 * decisive(one)),
    [0, 0.5],
  ),
  choice("late-write", "request", "key", when(0.7, isRaw), [3]),
  choice("late-write", "request", "access", when(0.3, isRaw), untilItFails),
  choice(
    "partial-batch",
    "request",
    "time",
    when(1, (one) => isRaw(one) && new Set(one.request.keys).size > 1),
    untilItFails,
  ),
  choice("hold", "request", "write", beforeCommit, HOLD),
  choice("hold", "request", "key", times(0.3, beforeCommit), HOLD),
  choice("hold", "request", "time", times(0.3, beforeCommit), [0.1, 0.5, 1.5]),
  choice(
    "hold",
    "request",
    "write",
    when(0.4, (one) => isLock(one) || isRead(one)),
    HOLD,
  ),
  choice("hold", "answer", "write", when(0.8, isRead), HOLD),
  choice("hold", "answer", "key", when(0.6, isRead), HOLD),
  choice("hold", "answer", "time", times(0.4, decisive), [0.1, 0.5, 1.5, 5]),
  choice(
    "rollback",
    "request",
    "time",
    when(1, (one) => one.commits && !isPrewrite(one)),
  ),
  choice(
    "rollback",
    "request",
    "time",
    when(0.7, (one) => isPessimistic(one) && hasPrimary(one)),
  ),
  choice("lost-lock", "request", "key", when(1, isPessimistic), [1]),
  choice(
    "busy",
    "request",
    "time",
    when(0.4, () => true),
  ),
  choice("split", "request", "time", anywhere),
  ...(["merge", "move", "new-leader", "new-pd-leader"] as const).map((kind) =>
    choice(kind, "request", "time", times(0.6, anywhere)),
  ),
  ...ofNodes("store-kill", DOWN, ROLES),
  ...ofNodes("store-restart", DOWN, ROLES),
  ...ofNodes("store-pause", PAUSE, ROLES),
  ...ofNodes("pd-kill", DOWN, ROLES),
  ...ofNodes("pd-restart", DOWN, ROLES),
  ...ofNodes("pd-pause", PAUSE, ROLES),
  ...ofNodes("blackout", DOWN, ["all"]),
];

export const choicesFor = ({ kind, moment, variant }: Fault): readonly Choice[] =>
  CHOICES.filter((one) => one.kind === kind && one.moment === moment && one.variant === variant);
