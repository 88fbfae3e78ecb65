/** The bounds that are explored. The tests run only the small ones. */
import { type MvccBounds, MvccModel } from "./mvcc/model.ts";
import type { Plan } from "./mvcc/transaction.ts";
import { demote, type EventKind, promote, type RaftBounds } from "./raft/events.ts";
import { RaftModel } from "./raft/model.ts";
import { explore, type Result } from "./search.ts";

export type Space = () => Result;

const group =
  (bounds: RaftBounds): Space =>
  () =>
    explore(new RaftModel(bounds));

/** Explores each of the bounds in turn, and adds up their states. */
const databases =
  (all: readonly MvccBounds[]): Space =>
  () => {
    let total: Result = { states: 0, reached: [] };
    for (const bounds of all) {
      const one = explore(new MvccModel(bounds));
      const reached = [...new Set([...total.reached, ...one.reached])].sort();
      total = { ...one, states: total.states + one.states, reached };
      if (one.violation !== undefined) break;
    }
    return total;
  };

const inOrder = (...kinds: EventKind[]): RaftBounds["events"] => kinds.map((kind) => [kind]);
const anyOf = (count: number, ...kinds: EventKind[]): RaftBounds["events"] =>
  Array.from({ length: count }, () => kinds);

/** Two transactions have each other's primary as their secondary. The value `x*300` is long. */
const FIRST: Plan["writes"] = [
  ["a", ""],
  ["b", "x*300"],
];
const SECOND: Plan["writes"] = [
  ["b", "y"],
  ["a", undefined],
];
const MODES = ["two_phase", "async", "fallback", "one_phase"] as const;

const plan = (commit: Plan["commit"], writes: Plan["writes"], isPessimistic = false): Plan => ({
  commit,
  isPessimistic,
  writes: commit === "one_phase" ? writes.filter(([key]) => key === "b") : writes,
});

const everyPlan = (writes: Plan["writes"]): readonly Plan[] =>
  MODES.flatMap((mode) => [plan(mode, writes), plan(mode, writes, true)]);

export const SMALL: Readonly<Record<string, Space>> = {
  promotion: group({
    voters: 3,
    learners: 1,
    events: inOrder("change", "timeout"),
    changes: [[promote(4)]],
  }),
  changes: group({ voters: 2, learners: 1, events: inOrder("change", "timeout") }),
  "joint-learner": group({
    voters: 3,
    events: inOrder("change", "change", "timeout"),
    changes: [
      [demote(2), demote(3)],
      [demote(1), promote(2)],
    ],
  }),
  hibernation: group({
    voters: 3,
    hibernates: true,
    events: [...anyOf(3, "wait", "keepalive", "restart"), ["campaign"]],
  }),
  "earlier-start": group({
    voters: 3,
    hibernates: true,
    events: [
      ...inOrder("wait", "keepalive", "late_keepalive", "late_keepalive"),
      ...anyOf(4, "wait", "keepalive", "campaign"),
      ["campaign"],
    ],
    losses: 0,
  }),
  "slow-disk": group({ voters: 3, events: inOrder("write", "restart"), delays: 1 }),
  conflicts: databases([
    { plans: [plan("two_phase", FIRST), plan("async", SECOND)] },
    { plans: [plan("async", FIRST, true), plan("one_phase", SECOND)] },
  ]),
  reader: databases(MODES.map((mode) => ({ plans: [plan(mode, FIRST)], reads: true }))),
  gc: databases([{ plans: [plan("two_phase", FIRST), plan("one_phase", SECOND)], collects: true }]),
};

export const LARGE: Readonly<Record<string, Space>> = {
  "four-peers": group({ voters: 3, learners: 1, events: inOrder("change", "timeout"), losses: 3 }),
  "three-events": group({
    voters: 2,
    learners: 1,
    events: [["change"], ["change", "timeout", "restart", "transfer", "write"], ["timeout"]],
  }),
  "late-messages": group({
    voters: 2,
    learners: 1,
    events: inOrder("change", "timeout"),
    delays: 1,
    losses: 2,
  }),
  "long-hibernation": group({
    voters: 3,
    hibernates: true,
    events: [...anyOf(4, "wait", "keepalive", "restart", "wake", "hibernate"), ["campaign"]],
  }),
  "earlier-starts": group({
    voters: 3,
    hibernates: true,
    events: [
      ...inOrder("wait", "late_keepalive", "late_keepalive"),
      ...anyOf(4, "wait", "keepalive", "late_keepalive", "hibernate"),
      ["campaign"],
    ],
    losses: 1,
  }),
  "aborted-transfer": group({
    voters: 3,
    hibernates: true,
    events: inOrder("transfer", "wait", "heartbeat", "heartbeat", "keepalive"),
    delays: 1,
    losses: 3,
  }),
  "gc-of-pairs": databases([
    { plans: [plan("two_phase", FIRST), plan("async", SECOND)], collects: true },
    { plans: [plan("async", FIRST, true), plan("one_phase", SECOND)], collects: true },
  ]),
  "reader-of-pairs": databases([
    { plans: [plan("fallback", FIRST), plan("two_phase", SECOND)], reads: true },
  ]),
  "all-modes": databases(
    everyPlan(FIRST).flatMap((a) => everyPlan(SECOND).map((b) => ({ plans: [a, b] }))),
  ),
};
