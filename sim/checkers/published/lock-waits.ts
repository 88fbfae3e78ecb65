/**
 * Lock waits last as long as requested, reach the deadlock detector, and end if they form a cycle.
 */
import * as idMap from "../../../engine/base/id-map.ts";
import * as tree from "../../../engine/base/tree.ts";
import type { Key } from "../../../engine/base/bytes.ts";
import type { Ticket } from "../../../engine/base/ids.ts";
import type { TikvReply } from "../../../engine/protocol/services.ts";
import type { Replica } from "../../../engine/region/replica.ts";
import type { StoreState } from "../../../engine/store/state.ts";
import {
  type StoreStep,
  type Problem,
  verify,
  replicaIn,
  unjudged,
  SEVERAL_INPUTS,
} from "../published-step.ts";
import type { Wait } from "../../../engine/concurrency/deadlock.ts";
import type { Waiter } from "../../../engine/concurrency/wait-queues.ts";

export function checkLockWaits(step: StoreStep): void {
  const { before, after } = step;
  if (before.deadlock.detector.graph !== after.deadlock.detector.graph)
    verify(step, "lock manager", cycleProblem(step));
  if (step.after.disk.failure !== undefined) return;
  const hasChanged = before.scheduler.waitQueues !== after.scheduler.waitQueues;
  if (step.inputs.length > 1) {
    if (hasChanged) unjudged(step, "lock manager", SEVERAL_INPUTS);
    return;
  }
  if (hasChanged) verify(step, "lock manager", waitersProblem(step));
  const [input] = step.inputs;
  if (input?.type !== "received" || input.message.type !== "detector" || !step.before.disk.opened)
    return;
  const { message } = input.message;
  if (message.type === "deadlock") {
    const { number, holder } = message.wait;
    const isLeft = activeWaiters(step.after).some(
      ({ ticket, lock }) => ticket === number && lock.lockVersion === holder,
    );
    verify(
      step,
      "lock manager",
      isLeft ? `keeps request ${number} waiting in a deadlock` : undefined,
    );
  } else if (message.type === "waits" && firstRegion(step.after)?.raft.role === "leader") {
    const lost = message.begun.find((wait) => !isHandled(step, wait.waiter));
    verify(step, "lock manager", lost && `ignores the reported wait of transaction ${lost.waiter}`);
  }
}

const activeWaiters = ({ scheduler }: StoreState): readonly Waiter[] =>
  [...tree.entries(scheduler.waitQueues)].flatMap(([, queue]) =>
    queue.filter(({ released }) => released === undefined),
  );

const firstRegion = (state: StoreState): Replica | undefined =>
  replicaIn(state, tree.get(state.replicas.byStart, "" as Key) ?? 0);

const edgesOf = ({ after, nowMs }: StoreStep): readonly Wait[] =>
  [...tree.entries(after.deadlock.detector.graph)].flatMap(([, edges]) =>
    edges.filter(({ expiresAt }) => expiresAt > nowMs),
  );

/** True if the local detector has a wait of the transaction, or a message about one is sent. */
function isHandled(step: StoreStep, startTs: bigint): boolean {
  const waits = [
    ...edgesOf(step),
    ...step.after.deadlock.detector.suspicions.map(({ wait }) => wait),
  ];
  for (const effect of step.effects) {
    if (effect.type !== "send" || effect.message.type !== "detector") continue;
    const { message } = effect.message;
    if (message.type === "waits") waits.push(...message.begun);
    else if (message.type === "deadlock") waits.push(message.wait);
  }
  return waits.some(({ waiter }) => waiter === startTs);
}

function waitersProblem(step: StoreStep): Problem {
  const { before, after, nowMs } = step;
  const [old, current] = [activeWaiters(before), activeWaiters(after)];
  const first = firstRegion(after);
  const knowsDetector = first?.region.peers.some(({ id }) => id === first.raft.leader) === true;
  for (const { ticket, startTs, until } of current.filter((waiter) => !old.includes(waiter))) {
    if (knowsDetector && !isHandled(step, startTs))
      return `does not report the wait of transaction ${startTs}`;
    const call = idMap.get(after.scheduler.running, ticket)?.call;
    if (call?.method !== "KvPessimisticLock") return "lets a request wait that takes no lock";
    const allowedMs = Math.min(
      Number(call.request.waitTimeout) || Infinity,
      after.config.pessimistic.waitMs,
    );
    const isFirstWait = idMap.get(before.scheduler.running, ticket)?.waitsUntil === undefined;
    if (isFirstWait && until !== nowMs + allowedMs)
      return `lets a request wait for ${until - nowMs} ms instead of ${allowedMs}`;
  }
  for (const { ticket, until } of old) {
    const reply = step.effects.find(
      (effect) => effect.type === "reply" && effect.ticket === ticket,
    );
    if (reply?.type !== "reply" || reply.reply.method !== "KvPessimisticLock") continue;
    if (nowMs < until && reply.reply.response.errors[0]?.locked !== undefined)
      return "times a lock wait out early";
  }
  return undefined;
}

/** The edge that would close a cycle belongs among the suspicions instead. */
function cycleProblem(step: StoreStep): Problem {
  for (let edges = edgesOf(step); edges.length > 0;) {
    const waiting = new Set(edges.map(({ waiter }) => waiter));
    const blocked = edges.filter(({ waiter, holder }) => waiter !== holder && waiting.has(holder));
    if (blocked.length === edges.length)
      return `misses a deadlock among transactions ${[...waiting].join(", ")}`;
    edges = blocked;
  }
  return undefined;
}

/** `reply` answers a request of this step. */
export function checkLockReply(
  step: StoreStep,
  ticket: Ticket,
  { method, response }: TikvReply,
): void {
  if (method !== "KvPessimisticLock") {
    const { running } = step.after.scheduler;
    if (running.size === 0 || !idMap.has(running, ticket)) return;
    return verify(step, "latches", `answers ${method} before its write is applied`);
  }
  const chain = response.errors[0]?.deadlock?.waitChain;
  if (chain === undefined) return;
  const isCycle =
    chain.length > 1 && chain.every(({ txn }, at) => chain.at(at - 1)?.waitForTxn === txn);
  verify(
    step,
    "lock manager",
    isCycle ? undefined : "reports a deadlock whose waits form no cycle",
  );
}
