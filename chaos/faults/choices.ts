/** Lists the faults that a request can have. */
import type { Key } from "../../engine/base/bytes.ts";
import { PrewriteRequest_PessimisticAction } from "../../engine/protocol/gen/kvrpcpb.ts";
import { isWrite, type Request } from "../../sim/frontends/simulation/calls/requests.ts";
import type { Exchange } from "../relay/exchange.ts";
import { GROUPS, type Kind } from "./kinds.ts";
import type { Transaction } from "./transactions.ts";

const { DO_PESSIMISTIC_CHECK } = PrewriteRequest_PessimisticAction;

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

/** From 0, where the fault is impossible, to 1. */
type Share = (target: Target) => number | boolean;
/** A seed draws one of these. */
type Seconds = readonly number[] | ((target: Target) => readonly number[]);

export type Choice = readonly [Kind, Fault["moment"], Variant, weight: number, Share, Seconds?];

export const isRead = ({ request }: Target): boolean => /read|scan/.test(request.kind);
const isRaw = ({ request }: Target): boolean => request.kind === "write";
const isLock: Share = ({ request }) => request.kind === "lock";
const isPrewrite = ({ request }: Target): boolean => request.kind === "prewrite";
const isBatch: Share = (target) => isRaw(target) && new Set(target.request.keys).size > 1;
const beforeCommit: Share = (target) => isRaw(target) || isPrewrite(target);
const anywhere: Share = ({ request }) => isWrite(request) || request.kind === "scan" || 0.3;

/** The keys of a prewrite on which its transaction has pessimistic locks. */
export function lockedKeys({ exchange: { call } }: Target): readonly Key[] {
  if (call.method !== "KvPrewrite") return [];
  const { mutations, pessimisticActions: actions } = call.request;
  return mutations.filter((_, i) => actions[i] === DO_PESSIMISTIC_CHECK).map(({ key }) => key);
}

/** A commit that depends on no read can mostly be repeated, and client-go gives up slowly. */
const commit: Share = ({ commits, txn, exchange }) =>
  commits && (txn!.hasRead || (exchange.isBatched ? 0.3 : 0.6));
const decisive: Share = (target) => isRaw(target) || commit(target);

/**
 * A transaction stays cut off for longer than any client repeats a call. The repeat of any other
 * call looks like the program's own retry, so its cut is only a little longer than the client's
 * repeats: 2 s for those that send unary calls, and 20 s for those that send batches.
 */
function untilItFails(target: Target): readonly number[] {
  if (target.txn !== undefined && !isRead(target)) return [60];
  return target.exchange.isBatched ? [3, 22, 22] : [2.5];
}

/** Mostly shorter than the 2 s after which the clients for Rust and Python repeat a request. */
const HOLD = [1.5, 1.5, 1.5, 1.5, 5];
const DOWN = [0.1, 1, 3];
const PAUSE = [0.5, 3, 5];

export const CHOICES: readonly Choice[] = [
  ["lost-answer", "answer", "time", 1, decisive, untilItFails],
  ["lost-request", "request", "time", 1, decisive, untilItFails],
  ["late-commit", "request", "access", 0.4, commit, untilItFails],
  ["cut-off", "answer", "time", 0.6, (one) => isPrewrite(one) && !one.commits, untilItFails],
  ["cut-off", "answer", "time", 0.1, isLock, untilItFails],
  ["failed-read", "request", "time", 0.6, isRead, untilItFails],
  ["repeated-write", "answer", "key", 1, isRaw, [0, 0.5]],
  ["repeated-write", "answer", "key", 0.2, commit],
  ["late-write", "request", "key", 0.7, isRaw, [3]],
  ["late-write", "request", "access", 0.3, isRaw, untilItFails],
  ["partial-batch", "request", "time", 1, isBatch, untilItFails],
  ["hold", "request", "write", 1, beforeCommit, HOLD],
  ["hold", "request", "key", 0.3, beforeCommit, HOLD],
  ["hold", "request", "time", 0.3, beforeCommit, [0.1, 0.5, 1.5]],
  ["hold", "request", "write", 0.4, (one) => isLock(one) || isRead(one), HOLD],
  ["hold", "answer", "write", 0.8, isRead, HOLD],
  ["hold", "answer", "key", 0.6, isRead, HOLD],
  ["hold", "answer", "time", 0.4, decisive, [0.1, 0.5, 1.5, 5]],
  ["rollback", "request", "time", 1, (one) => one.commits && !isPrewrite(one)],
  [
    "rollback",
    "request",
    "time",
    0.7,
    (one) => lockedKeys(one).some((key) => key === one.txn?.primary),
  ],
  ["lost-lock", "request", "key", 1, (one) => lockedKeys(one).length > 0, [1]],
  ["busy", "request", "time", 0.4, () => true],
  ["split", "request", "time", 1, anywhere],
  ["merge", "request", "time", 0.6, anywhere],
  ["move", "request", "time", 0.6, anywhere],
  ["new-leader", "request", "time", 0.6, anywhere],
  ["new-pd-leader", "request", "time", 1, anywhere],
  ...(["request", "answer"] as const).flatMap((moment): Choice[] => [
    ...[...GROUPS.crashes, ...GROUPS.pauses].flatMap((kind): Choice[] => {
      const seconds = kind.endsWith("pause") ? PAUSE : DOWN;
      return [
        [kind, moment, "leader", 1, anywhere, seconds],
        [kind, moment, "follower", 0.3, anywhere, seconds],
        [kind, moment, "all", 1, anywhere, seconds],
      ];
    }),
    ["blackout", moment, "all", 1, anywhere, DOWN],
  ]),
];

export const weightOf = ([, , , weight, share]: Choice, target: Target): number =>
  weight * Number(share(target));

export const choicesFor = ({ kind, moment, variant }: Fault): readonly Choice[] =>
  CHOICES.filter((one) => one[0] === kind && one[1] === moment && one[2] === variant);
